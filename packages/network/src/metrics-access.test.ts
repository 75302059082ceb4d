import assert from 'node:assert/strict'
import { test } from 'node:test'
import { metricsAccessOf, rejectScrape } from './metrics-access.ts'

function admits(access, remoteAddress, headers) {
  let status = 200
  const writeHead = (code) => ({ end: () => (status = code) })
  const isRejected = rejectScrape({ socket: { remoteAddress }, headers }, { writeHead }, access)
  assert.equal(status, isRejected ? 401 : 200)
  return !isRejected
}

const accessOf = (host, hasUsers, token = '') =>
  metricsAccessOf({ host, hasUsers }, { RINGLEDGER_METRICS_TOKEN: token })

test('another host needs the token, unless there are neither users nor a token', () => {
  const remote = (access, authorization = undefined) =>
    admits(access, '10.0.0.9', { host: 'localhost:5557', authorization })
  assert.equal(remote(accessOf('0.0.0.0', false)), true)
  for (const header of [undefined, 'Bearer ', 'Bearer undefined']) {
    assert.equal(remote(accessOf('0.0.0.0', true), header), false)
  }
  for (const hasUsers of [false, true]) {
    const access = accessOf('0.0.0.0', hasUsers, 'secret\n')
    assert.equal(remote(access, 'Bearer secret'), true)
    for (const header of [undefined, 'Bearer ', 'Bearer secre', 'Bearer secrets', 'secret']) {
      assert.equal(remote(access, header), false, header)
    }
  }
})

test('with users or a token, a program on this host needs the token too', () => {
  const local = (access, authorization) =>
    admits(access, '127.0.0.1', { host: 'localhost', authorization })
  for (const header of [undefined, 'Bearer ']) {
    assert.equal(local(accessOf('127.0.0.1', true), header), false)
    assert.equal(local(accessOf('127.0.0.1', false, 'secret'), header), false)
  }
  assert.equal(local(accessOf('127.0.0.1', true, 'secret'), 'Bearer secret'), true)
})

test('without either, loopback serves programs, but no web page with its own host name', () => {
  const access = accessOf('127.0.0.1', false)
  for (const host of ['127.0.0.1:5557', 'localhost', '[::1]:5557', undefined]) {
    assert.equal(admits(access, '::ffff:127.0.0.1', { host }), true, host)
  }
  for (const host of ['evil.example:5557', '127.0.0.1.evil.example', '', 'a b']) {
    assert.equal(admits(access, '127.0.0.1', { host }), false, host)
  }
})
