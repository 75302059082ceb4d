/** What `doctor`, `clusterList` and the metrics say about a real relay and its clients. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { jsonBody, RequestCode } from '@ringledger/protocol'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { TestCa } from '../../packages/network/src/tls/certificates-fake.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { startRelay } from '../harness/relay.ts'

const cluster = useCluster({ nodes: 3, groupAddress: 'balanced', settings: STEADY_LEADER })

/** That breaks the signature, which `mqadmin` does not verify by default. */
function backdate(certPath: string): number {
  const { raw } = new X509Certificate(readFileSync(certPath))
  raw.write('2001', raw.indexOf('99991231'))
  writeFileSync(certPath, new X509Certificate(raw).toString())
  return Date.parse(new X509Certificate(raw).validTo) / 1_000
}

/** A path to the name server that only the relay takes. */
async function pathTo(t, address: string) {
  const path = { address: '', isOpen: true }
  const server = createServer((client) => {
    const upstream = connect(Number(address.split(':')[1]), '127.0.0.1')
    for (const socket of [client, upstream]) socket.on('error', () => {})
    upstream.pipe(client).on('close', () => upstream.destroy())
    client.on('data', (bytes) => (path.isOpen ? upstream.write(bytes) : client.destroy()))
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  t.after(() => void server.close())
  path.address = `127.0.0.1:${server.address().port}`
  return path
}

async function joinAsGo(t, address: string): Promise<void> {
  const client = new RemotingClient()
  t.after(() => client.close())
  await client.connect(address)
  const body = jsonBody({ clientID: 'go@1', producerDataSet: [{ groupName: 'P' }] })
  const heartbeat = { code: RequestCode.HEART_BEAT, body, language: 'GO' }
  assert.equal((await client.request(heartbeat, 60_000)).code, 0)
}

test("a relay's certificate, its name servers, and clients that bypass it", async (t) => {
  const brokers = cluster()
  // The brokers generate their certificates.
  const unverified = 'tls.client.authServer=false'
  const admin = (...words) =>
    runAdmin([...words, '-n', brokers.nameServer], { JAVA_OPT: `-D${unverified}` })
  const authority = new TestCa(t)
  const { certPath, keyPath } = authority.sign('relay')
  const endsAtSeconds = backdate(certPath)
  const path = await pathTo(t, brokers.nameServer)
  const tls = [`tls.server.certPath=${certPath}`, `tls.server.keyPath=${keyPath}`, unverified]
  const relay = await startRelay(brokers, '-n', path.address, 'tls.test.mode.enable=false', ...tls)
  t.after(() => relay.process.end('SIGKILL'))
  const reaches = (name, isWanted) =>
    eventually(async () => isWanted(await relay.metric(name)) || undefined, { what: name })
  // A small disk of the host is no concern here.
  const findings = async () =>
    JSON.parse((await admin('doctor', '--tls', '--json')).out).filter(({ problem }) =>
      problem.includes(brokers.groupAddress),
    )
  await admin('doctor', '--wait', '120')

  path.isOpen = false
  await reaches('has_name_server', (value) => value === 0)
  assert.equal(await relay.metric('certificate_expiry_timestamp_seconds'), endsAtSeconds)
  const [cutOff, certificate] = await findings()
  assert.deepEqual([cutOff.kind, certificate.kind], ['relayCutOff', 'certificateEnds'])
  assert.match(cutOff.advice, /restart the relay with tls.enable=true/)
  assert.match(certificate.advice, /also on every relay/)
  assert.match((await admin('clusterList', '--relays')).out, /no name server responds/)

  path.isOpen = true
  authority.sign('relay')
  await reaches('has_name_server', (value) => value === 1)
  await reaches('certificate_expiry_timestamp_seconds', (value) => value > endsAtSeconds)
  await reaches('unusable_replicas', (value) => value === 0)
  assert.deepEqual(await findings(), [])

  await joinAsGo(t, brokers.addressOf(await brokers.leader()))
  const direct = await admin('doctor', '--json')
  assert.match(direct.err, /^hint: remoting clients \(Go\) .* can wait 30 s.*\n.*ringledger relay/m)
  assert.doesNotMatch(direct.out, /30 s/)
  await joinAsGo(t, brokers.groupAddress)
  assert.doesNotMatch((await admin('doctor')).err, /can wait 30 s/)
})
