import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { connect, createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { Guard, InjectedDefect } from '@ringledger/base'
import { MetricsServer, type MetricsSource } from './metrics-server.ts'

const guard = new Guard(() => {})
const HOST = '127.0.0.1'
const SOURCE: MetricsSource = {
  metrics: () => Promise.resolve({ pieces: ['a 1\n', 'b 2\n'], workMs: 0 }),
  unhealthy: () => '',
  balancing: () => 'drain',
  unready: () => '',
  notLeading: () => '',
  unwritable: () => 'n1 leads',
}

async function listening(t: TestContext, source = SOURCE): Promise<string> {
  const server = new MetricsServer(source, guard)
  t.after(() => server.close())
  const port = await server.listen({ host: HOST, port: 0, isPortNamed: true }, assert.fail)
  return `http://${HOST}:${port}`
}

test('Prometheus gets the text, compressed or not, and probes get their response', async (t) => {
  const url = await listening(t)
  for (const encoding of ['gzip', 'identity']) {
    const response = await fetch(`${url}/metrics`, { headers: { 'accept-encoding': encoding } })
    assert.equal(response.headers.get('content-encoding') ?? 'identity', encoding)
    assert.match(response.headers.get('content-type') ?? '', /^text\/plain; version=0\.0\.4/)
    assert.equal(await response.text(), 'a 1\nb 2\n')
  }
  const states = ['/-/healthy', '/-/ready', '/-/writable', '/etc/passwd'].map(async (path) => {
    const response = await fetch(url + path)
    return [response.status, (await response.text()).trim()]
  })
  const [healthy, ready, writable, other] = await Promise.all(states)
  assert.deepEqual(
    [healthy, ready, writable],
    [
      [200, 'alive'],
      [200, 'yes'],
      [503, 'n1 leads'],
    ],
  )
  assert.equal(other?.[0], 404)
  assert.equal((await fetch(`${url}/-/leader?follower=404`)).status, 404)
  assert.equal((await fetch(`${url}/metrics`, { method: 'POST', body: 'x' })).status, 405)
})

test('a request for another host name needs the token, except for a probe', async (t) => {
  const server = new MetricsServer(SOURCE, guard, { token: 'secret' })
  t.after(() => server.close())
  const port = await server.listen({ host: HOST, port: 0, isPortNamed: true }, assert.fail)
  const statusOf = async (path, more = {}) => {
    const headers = { host: 'mq.example', ...more }
    const [response] = await once(get({ host: HOST, port, path, headers }), 'response')
    return response.resume().statusCode
  }
  assert.equal(await statusOf('/metrics'), 401)
  assert.equal(await statusOf('/metrics', { authorization: 'Bearer secret' }), 200)
  assert.equal(await statusOf('/-/ready'), 200)
})

for (const [kind, request] of [
  ['silent', ''],
  ['half-written', 'GET /-/ready HTTP/1.1\r\n'],
  ['kept-alive', 'GET /-/ready HTTP/1.1\r\nHost: a\r\n\r\n'],
  ['waiting', 'GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n'],
]) {
  test(`${kind} connections are bounded, and keep no probe out`, async (t) => {
    const url = await listening(t, { ...SOURCE, metrics: () => new Promise(() => {}) })
    const evicted = Promise.withResolvers<void>()
    let open = 100
    for (let count = open; count > 0; count--) {
      const socket = connect(Number(new URL(url).port), HOST).on('error', () => {})
      t.after(() => socket.destroy())
      socket.resume().on('close', () => --open === 32 && evicted.resolve())
      await once(socket, 'connect')
      socket.write(request)
    }
    assert.equal((await fetch(`${url}/-/ready`)).status, 200)
    await evicted.promise
  })
}

test('a taken port stops the start only when the operator named it, otherwise the next is taken', async (t) => {
  const other = createServer().listen(0, HOST)
  await once(other, 'listening')
  t.after(() => other.close())
  const { port } = other.address() as { port: number }
  const warnings: string[] = []
  const server = new MetricsServer(SOURCE, guard)
  const warn = (line: string): number => warnings.push(line)
  const next = await server.listen({ host: HOST, port, isPortNamed: false }, warn)
  assert.ok(next > port && next < port + 10, `${next} follows ${port}`)
  assert.deepEqual(warnings, [])
  await server.close()
  const named = new MetricsServer(SOURCE, guard).listen(
    { host: HOST, port, isPortNamed: true },
    warn,
  )
  await assert.rejects(named, { code: 'PORT_BUSY' })
})

test('an exception fails one probe, and the next one gets its response', async (t) => {
  const unready = t.mock.fn(SOURCE.unready)
  unready.mock.mockImplementationOnce(() => {
    throw new InjectedDefect('planned')
  })
  const url = `${await listening(t, { ...SOURCE, unready })}/-/ready`
  const before = guard.count
  assert.deepEqual([(await fetch(url)).status, (await fetch(url)).status], [500, 200])
  assert.equal(guard.count, before + 1)
})
