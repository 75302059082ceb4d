import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { TestCa } from '../../network/src/tls/certificates-fake.ts'
import { Connection, identityCheck } from './connection.ts'

/** Sends a request to a TLS server that resets the connection when the request arrives. */
async function requestAcrossReset(t: TestContext, tlsOf: (ca: Buffer) => object) {
  const ca = new TestCa(t)
  const { certPath, keyPath } = ca.sign('server')
  const files = { cert: readFileSync(certPath), key: readFileSync(keyPath) }
  const server = createServer((raw) => {
    new TLSSocket(raw, { isServer: true, ...files })
      .on('error', () => {})
      .once('data', () => raw.resetAndDestroy())
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const connection = new Connection(`127.0.0.1:${server.address().port}`, {
    options: { nameServers: '', tls: tlsOf(readFileSync(ca.certPath)) },
    nameServers: [],
    probe: () => ({ code: 0 }),
    onRequest() {},
  })
  return await connection.request({ code: 0 }, 60_000)
}

for (const [name, tlsOf] of Object.entries({
  trusted: (ca) => ({ ca, checkServerIdentity() {} }),
  unverified: () => ({ rejectUnauthorized: false }),
})) {
  test(`a reset is transient on a connection whose certificate is ${name}`, async (t) => {
    await assert.rejects(requestAcrossReset(t, tlsOf), { code: 'UNAVAILABLE', message: /RESET/ })
  })
}

test('a rejected certificate is an error of the configuration', async (t) => {
  const request = requestAcrossReset(t, () => ({}))
  await assert.rejects(request, { code: 'BAD_CONFIG', message: /certificate/ })
})

test("a broker's address is accepted with the certificate of a name server's name, and no other", () => {
  const check = identityCheck(['mq1.example:9876', '10.0.0.9:9876'])
  const isAccepted = (host, subjectaltname) => !check(host, { subject: {}, subjectaltname })
  assert.ok(isAccepted('10.0.0.1', 'IP Address:10.0.0.1'))
  assert.ok(isAccepted('10.0.0.1', 'DNS:mq1.example'))
  assert.ok(!isAccepted('10.0.0.1', 'DNS:other.example'))
  assert.ok(!isAccepted('10.0.0.1', 'IP Address:10.0.0.9'))
  assert.ok(!isAccepted('other.example', 'DNS:mq1.example'))
})
