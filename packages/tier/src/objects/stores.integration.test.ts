import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as sdk from '@aws-sdk/client-s3'
import { openObjectStore } from './open-store.ts'
import { listAll, remove, upload } from './retries.ts'
import { S3Store } from './s3-store.ts'

process.env.AWS_EC2_METADATA_DISABLED = 'true'
const SETTINGS = {
  bucket: 'b',
  prefix: 'p/q',
  region: 'us-east-1',
  accessKey: 'access',
  secretKey: 'secret',
  isPathStyle: true,
}
const DIGITS = Buffer.from('123456789')
const MD5_ETAG = '"25f9e794323b453885f5181f1b624d0b"'

async function s3(t, respond, baseTimeoutMs = 600_000, settings = {}) {
  const server = createServer(respond).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const endpoint = `http://127.0.0.1:${server.address().port}`
  return new S3Store(sdk, { ...SETTINGS, ...settings, endpoint }, baseTimeoutMs)
}

test('a directory stores private objects, but only in a bucket that exists', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'objects-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const store = await openObjectStore({ ...SETTINGS, endpoint: `file://${directory}` })
  await assert.rejects(store.put('d/1', Buffer.from('one')), { code: 'bucket' })
  await assert.rejects(store.list(''), { code: 'bucket' })
  assert.deepEqual(readdirSync(directory), [])
  mkdirSync(join(directory, 'b'))
  assert.deepEqual(await listAll(store, 'd/'), [])
  for (const key of ['d/2', 'd/1', 'd/sub/3']) await store.put(key, Buffer.from(`object ${key}`))
  assert.equal(statSync(join(directory, 'b/p/q/d/1')).mode & 0o777, 0o600)
  assert.deepEqual(await listAll(store, 'd/'), ['1', '2', 'sub/'])
  assert.equal(String(await store.get('d/2', { offset: 3, sizeBytes: 3 })), 'ect')
  await assert.rejects(store.get('d/2', { offset: 3, sizeBytes: 30 }), { code: 'corrupt' })
  await store.delete('d/1')
  await store.delete('d/1')
  await assert.rejects(store.get('d/1'), { code: 'missing' })
})

test("the errors of Amazon's API name their cause", async (t) => {
  for (const [status, name, code, message] of [
    [301, 'PermanentRedirect', 'region', /set objectStoreRegion=eu-west-1/],
    [400, 'AuthorizationHeaderMalformed', 'region', /not in the region us-east-1/],
    [403, 'RequestTimeTooSkewed', 'clock', /the clock of this host/],
    [403, 'AccessDenied', 'denied', /access is denied/],
    [400, 'ExpiredToken', 'credentials', /renew the temporary keys/],
    [400, 'InvalidToken', 'credentials', /renew the temporary keys/],
    [401, 'Unauthorized', 'denied', /check the keys/],
    [416, 'InvalidRange', 'corrupt', /ends before the requested range/],
    [503, 'SlowDown', 'throttled', /overloaded/],
    [500, 'InternalError', 'other', /InternalError, HTTP 500/],
  ]) {
    const store = await s3(t, (_request, response) => {
      response.writeHead(status, { 'x-amz-bucket-region': 'eu-west-1' })
      response.end(`<Error><Code>${name}</Code><Message>text</Message></Error>`)
    })
    await assert.rejects(store.list(''), { code, message })
  }
})

test('a listing follows its pages, and another response is no empty bucket', async (t) => {
  const store = await s3(t, ({ url }, response) => {
    const more = '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>'
    const [key, end] = url.includes('token=t') ? [2, '<IsTruncated>false</IsTruncated>'] : [1, more]
    response.end(
      `<ListBucketResult><Contents><Key>p/q/d/${key}</Key></Contents>${end}</ListBucketResult>`,
    )
  })
  assert.deepEqual(await listAll(store, 'd/'), ['1', '2'])
  const page = await s3(t, (_request, response) => response.end('<html>a proxy</html>'))
  await assert.rejects(page.list(''), /not a listing of S3/)
  await assert.rejects(page.get('d/1', { offset: 0, sizeBytes: 9 }), /not from S3/)
})

test('a range is returned only if the response has exactly its bytes', async (t) => {
  const get = async (body) => {
    const store = await s3(t, (_request, response) => {
      response.writeHead(206, { 'content-range': 'bytes 2-5/9' }).write(body.slice(0, 2))
      response.end(body.slice(2))
    })
    return String(await store.get('d/1', { offset: 2, sizeBytes: 4 }))
  }
  assert.equal(await get('2345'), '2345')
  for (const body of ['', '234', '23456']) await assert.rejects(get(body), { code: 'corrupt' })
})

test('the whole object is accepted in place of a range', async (t) => {
  const get = async (offset, sizeBytes, headers = { etag: MD5_ETAG }) => {
    const store = await s3(t, (_request, response) => {
      response.writeHead(200, headers).write('123')
      response.end('456789')
    })
    return String(await store.get('d/1', { offset, sizeBytes }))
  }
  assert.equal(await get(0, 9, {}), '123456789')
  assert.deepEqual([await get(0, 2), await get(2, 4), await get(5, 4)], ['12', '3456', '6789'])
  await assert.rejects(get(5, 5), { code: 'corrupt' })
  await assert.rejects(get(0, 1, {}), /not from S3/)
})

test("a proxy's page with the status 200 is no upload, deletion or object", async (t) => {
  const store = await s3(t, (_request, response) => {
    response.writeHead(200, { 'content-type': 'text/html', etag: '"5f-2a"' }).end('Back soon')
  })
  const failure = { code: 'other', message: /not from S3/ }
  await Promise.all([
    assert.rejects(upload(store, 'd/1', DIGITS), failure),
    assert.rejects(remove(store, 'd/1'), failure),
    assert.rejects(store.get('d/1'), failure),
    assert.rejects(store.get('d/1', { offset: 0, sizeBytes: 9 }), failure),
  ])
})

test("a range of a proxy's page is neither an object nor a corrupt one", async (t) => {
  for (const status of [206, 416]) {
    const store = await s3(t, (_request, response) => {
      const headers = { 'content-type': 'text/html', 'content-range': 'bytes 0-8/9' }
      response.writeHead(status, headers).end('Back soon')
    })
    for (const sizeBytes of [9, 100])
      await assert.rejects(store.get('d/1', { offset: 0, sizeBytes }), { code: 'other' })
  }
})

test('an expired token makes the store read its keys again', async (t) => {
  const respond = ({ headers }, response) =>
    headers.authorization.includes('renewed/')
      ? response.writeHead(204).end()
      : response.writeHead(400).end('<Error><Code>ExpiredToken</Code></Error>')
  const currentKeys = () => ({ accessKey: 'renewed', secretKey: 'secret' })
  const store = await s3(t, respond, undefined, { currentKeys })
  assert.equal(await store.delete('d/1'), true)
})

test('only an upload or a deletion that its response does not confirm is read back', async (t) => {
  for (const [etag, deleted, wanted] of [
    [MD5_ETAG, 204, 'PUT DELETE'],
    ['"encrypted"', 200, 'PUT GET DELETE GET'],
  ]) {
    const methods = []
    const store = await s3(t, ({ method }, response) => {
      methods.push(method)
      if (method === 'PUT') response.writeHead(200, { etag }).end()
      else if (method === 'DELETE') response.writeHead(deleted).end()
      else if (!methods.includes('DELETE')) response.end(DIGITS)
      else response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>')
    })
    await upload(store, 'd/1', DIGITS)
    await remove(store, 'd/1')
    assert.equal(methods.join(' '), wanted)
  }
})

test('a response whose body stalls ends at the time limit', async (t) => {
  const stall = (_request, response) => response.writeHead(200, { 'content-length': 9 }).write('a')
  await assert.rejects((await s3(t, stall, 200)).get('d/1'), { code: 'timeout' })
})

test('uploads omit MD5 only for a service that has confirmed a CRC-32', async (t) => {
  const CRC = 'x-amz-checksum-crc32'
  for (const [service, wanted] of Object.entries({
    confirms: ['md5 crc', 'crc'],
    ignores: ['md5 crc', 'md5'],
    rejects: ['md5 crc', 'md5', 'md5'],
    closes: ['md5 crc', 'md5', 'md5'],
    forgets: ['md5 crc', 'crc', 'md5 crc'],
  })) {
    const sent = []
    const store = await s3(t, ({ headers }, response) => {
      const md5 = headers['content-md5'] === 'JfnnlDI7RTiF9RgfG2JNCw==' ? ['md5'] : []
      sent.push([...md5, ...(headers[CRC] === 'y/Q5Jg==' ? ['crc'] : [])].join(' '))
      if (service === 'closes' && headers[CRC]) return response.destroy()
      const confirms = service === 'confirms' || (service === 'forgets' && sent.length === 1)
      response.setHeader('etag', MD5_ETAG)
      if (confirms) response.setHeader(CRC, headers[CRC])
      response.writeHead(service === 'rejects' && headers[CRC] ? 501 : 200).end()
    })
    for (const key of ['1', '2']) assert.ok(await store.put(key, DIGITS))
    assert.deepEqual(sent, wanted, service)
  }
})

/** Accepts only the access key that `keys.valid` names. */
async function keyedStore(t, keys, settings) {
  const server = createServer(({ headers }, response) => {
    const isValid = headers.authorization.includes(`Credential=${keys.valid}/`)
    response
      .writeHead(isValid ? 204 : 403)
      .end(isValid ? '' : '<Error><Code>InvalidAccessKeyId</Code></Error>')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const address = `http://127.0.0.1:${server.address().port}`
  return new S3Store(sdk, { ...SETTINGS, ...settings(address) })
}

function setEnvironment(t, values) {
  const before = { ...process.env }
  Object.assign(process.env, values)
  t.after(() => {
    for (const name of Object.keys(values)) delete process.env[name]
    Object.assign(process.env, before)
  })
}

test('a replaced key is used without a failed request, from the settings or a credentials file', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'keys-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'credentials')
  setEnvironment(t, { AWS_SHARED_CREDENTIALS_FILE: file, AWS_PROFILE: 'test' })
  const keys = {}
  const currentKeys = () => ({ accessKey: keys.valid, secretKey: 'secret' })
  for (const more of [{ currentKeys }, { accessKey: '' }]) {
    const store = await keyedStore(t, keys, (endpoint) => ({ endpoint, ...more }))
    for (const valid of ['access', 'new']) {
      keys.valid = valid
      writeFileSync(file, `[test]\naws_access_key_id=${valid}\naws_secret_access_key=secret\n`)
      assert.equal(await store.delete('k'), true)
    }
  }
})

test("with Node's switch, requests go through the proxy of the environment", async (t) => {
  // Nothing listens at the endpoint itself.
  const store = await keyedStore(t, { valid: 'access' }, (proxy) => {
    setEnvironment(t, {
      NODE_USE_ENV_PROXY: '1',
      http_proxy: proxy,
      no_proxy: 'none',
      NO_PROXY: 'none',
    })
    return { endpoint: 'http://127.0.0.1:1' }
  })
  assert.equal(await store.delete('k'), true)
})
