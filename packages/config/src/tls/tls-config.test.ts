import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { ConfigRemarks } from '@ringledger/base'
import { parseProperties } from '@ringledger/base'
import { makeSelfSigned } from '@ringledger/network'
import { loadRelayConfig } from '../relay-config.ts'
import { describeTls, readClientTls, readTlsSettings } from './tls-config.ts'

function read(text: string, variables: Record<string, string> = {}) {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  const tls = readTlsSettings(parseProperties(Buffer.from(text)).entries, variables, remarks)
  return { ...remarks, ...tls }
}

function filesIn(t: TestContext): { directory: string; certPath: string; keyPath: string } {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const [certPath, keyPath] = [join(directory, 'cert.pem'), join(directory, 'key.pem')]
  const { cert, key } = makeSelfSigned('test')
  writeFileSync(certPath, cert)
  writeFileSync(keyPath, key)
  return { directory, certPath, keyPath }
}

test('without settings a port takes TLS with a certificate of its own, as in RocketMQ', () => {
  const { server, client, problems, warnings } = read('listenPort=1')
  assert.deepEqual([server.mode, server.selfSigned, client], ['permissive', true, undefined])
  assert.deepEqual([problems, warnings], [[], []])
  assert.match(describeTls(server), /^TLS: permissive, with a self-signed certificate/)
})

test('the file of the server counts more than tls.properties, and that more than JAVA_OPT', (t) => {
  const { directory, certPath, keyPath } = filesIn(t)
  const path = join(directory, 'tls.properties')
  const files = `tls.server.certPath=${certPath}\ntls.server.keyPath=${keyPath}\n`
  writeFileSync(path, `${files}tls.server.need.client.auth=optional\n`)
  const JAVA_OPT = `-server -Dtls.config.file=${path} -Dtls.server.mode=ENFORCING`
  const own = `tls.server.need.client.auth=require\ntls.server.trustCertPath=${certPath}`
  const { server, client, problems } = read(own, { JAVA_OPT })
  assert.deepEqual(problems, [])
  assert.equal(server.mode, 'enforcing')
  assert.deepEqual([server.selfSigned, server.certPath], [false, certPath])
  assert.deepEqual([server.clientCertificate, server.verifiesClients], ['require', true])
  assert.equal(client?.verifiesServer, true, 'who demands TLS also speaks it')
  assert.equal(read('useTLS=false', { JAVA_OPT }).client, undefined)
  assert.ok(read('useTLS=true').client)
  assert.equal(describeTls(server), `TLS: enforcing, with the certificate in ${certPath}`)
})

test('less protection than the settings ask for is rejected', (t) => {
  const { certPath, keyPath } = filesIn(t)
  const files = `tls.server.certPath=${certPath}\ntls.server.keyPath=${keyPath}\n`
  const cases = [
    ['tls.server.mode=enforced', /tls.server.mode="enforced": must be one of disabled, /],
    ['tls.server.mode=enforcing\ntls.test.mode.enable=false', /there is no certificate/],
    ['tls.server.need.client.auth=require', /verifying clients requires a server certificate/],
    [`${files}tls.server.authClient=true`, /needs tls.server.need.client.auth=require/],
    [`${files}tls.server.need.client.auth=require`, /set tls.server.trustCertPath/],
    [`tls.server.certPath=${certPath}`, /needs its key/],
    ['tls.server.certPath=/none.pem\ntls.server.keyPath=/none.key', /there is no such file/],
    [`tls.server.certPath=${certPath}\ntls.server.keyPath=${certPath}`, /tls.server: cannot use/],
    ['tls.config.file=/none.properties', /cannot read \/none.properties/],
    ['tls.server.needClientAuth=require', /unknown setting "tls.server.needClientAuth"/],
    ['tls.enable=true\ntls.client.trustCertPath=/none.pem', /tls.client: cannot read \/none.pem/],
    ['tls.peer.mode=enforcing', /tls.peer: replicas need a certificate/],
  ] as const
  for (const [text, reason] of cases) {
    assert.match(
      read(text)
        .problems.map(({ message }) => message)
        .join('\n'),
      reason,
      text,
    )
  }
  const any = `${files}tls.server.need.client.auth=require\ntls.server.authClient=false`
  assert.match(read(any).warnings[0]!.message, /clients may present any certificate/)
  assert.match(read(`${files}tls.test.mode.enable=true`).warnings[0]!.message, /is ignored/)
})

test('a relay verifies the brokers, and passes TLS through without any TLS setting', (t) => {
  const { certPath, keyPath } = filesIn(t)
  const load = (keys, isLocal = false) => loadRelayConfig(undefined, keys, {}, isLocal)
  const effect = (keys, isLocal = false) => {
    const { server, client } = load(keys, isLocal).tls
    if (server.mode === 'disabled') return 'passes through'
    return client.verifiesServer ? 'verifies' : 'accepts any'
  }
  assert.equal(effect({}), 'passes through')
  assert.equal(effect({}, true), 'verifies')
  assert.equal(effect({ 'tls.client.authServer': 'false' }), 'accepts any')
  for (const keys of [
    { 'tls.enable': 'true' },
    { 'tls.server.mode': 'enforcing' },
    { 'tls.server.mode': 'permissive' },
    { 'tls.client.trustCertPath': certPath },
    { 'tls.server.certPath': certPath, 'tls.server.keyPath': keyPath },
  ]) {
    assert.equal(effect(keys), 'verifies', JSON.stringify(keys))
  }
  assert.deepEqual([load({}).warnings, load({}, true).warnings], [[], []])
  const { warnings } = load({ 'tls.enable': 'true' })
  assert.match(warnings.join(), /tls.client.trustCertPath is not set/)
})

test('a client speaks TLS when an option or JAVA_OPT says so', () => {
  const remarks: ConfigRemarks = { problems: [], warnings: [] }
  assert.equal(readClientTls({}, false, remarks), undefined)
  assert.equal(readClientTls({}, true, remarks)?.verifiesServer, true)
  const JAVA_OPT = '-Dtls.enable=true -Dtls.client.authServer=false'
  assert.equal(readClientTls({ JAVA_OPT }, false, remarks)?.verifiesServer, false)
  assert.deepEqual(remarks.problems, [])
})
