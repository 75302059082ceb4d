/** TLS with real Java clients, from a cluster that takes both to one that demands certificates. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { makeSelfSigned } from '@ringledger/network'
import { RequestCode } from '@ringledger/protocol'
import type { ClientDriver, Program } from '../harness/client-driver.ts'
import { newDriver, newName, produce, QUEUES, useDriver } from '../harness/client-test.ts'
import { BROKER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { assertNoneLost, type Sent } from '../harness/messages.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const directory = mkdtempSync(join(tmpdir(), 'certificates-'))
after(() => rmSync(directory, { recursive: true }))

/** Options for a side that has the certificate `name` and trusts that of `other`. */
function options(side: 'server' | 'client', name: string, other: string): string[] {
  const path = (file: string) => join(directory, file)
  return [
    '-Dtls.test.mode.enable=false',
    `-Dtls.${side}.certPath=${path(`${name}.pem`)}`,
    `-Dtls.${side}.keyPath=${path(`${name}.key`)}`,
    `-Dtls.${side}.trustCertPath=${path(`${other}.pem`)}`,
  ]
}

for (const name of ['server', 'client', 'stranger']) {
  const { cert, key } = makeSelfSigned(name)
  writeFileSync(join(directory, `${name}.pem`), cert)
  writeFileSync(join(directory, `${name}.key`), key)
}

const ownConnections = ['-Dtls.client.authServer=true', ...options('client', 'client', 'server')]
const members = ['certPath', 'keyPath'].map((file) => {
  return `-Dtls.peer.${file}=${join(directory, file === 'keyPath' ? 'server.key' : 'server.pem')}`
})
const ofServers = [...options('server', 'server', 'client'), ...ownConnections, ...members].join(
  ' ',
)
const permissive = `${ofServers} -Dtls.peer.mode=permissive`
const enforcing = `${ofServers} -Dtls.peer.mode=enforcing -Dtls.server.mode=enforcing -Dtls.server.need.client.auth=require -Dtls.server.authClient=true`
// The name server takes it from here, too.
process.env.JAVA_OPT = permissive
let ofBrokers = permissive
const cluster = useCluster({ nodes: 3, environment: () => ({ JAVA_OPT: ofBrokers }) })

function secureClient(home: string, name: string): Program {
  const program = javaClient('5.4.0', home)
  const tls = ['-Dtls.enable=true', '-Dtls.client.authServer=true']
  return { ...program, args: [...tls, ...options('client', name, 'server'), ...program.args] }
}

const secure = useDriver(cluster, (home) => secureClient(home, 'client'))

async function assertConsumed(driver: ClientDriver, topic: string, sent: readonly Sent[]) {
  const missing = new Set(sent.map(({ key }) => key))
  let seen = 0
  await driver.until(`${sent.length} messages of ${topic}`, () => {
    for (; seen < driver.deliveries.length; seen++) missing.delete(driver.deliveries[seen]!.key)
    return missing.size === 0
  })
  assertNoneLost(driver.deliveries, sent)
}

test('a permissive cluster takes clients with and without TLS', { skip }, async (context) => {
  const clear = newDriver(context, cluster(), (home) => javaClient('5.4.0', home))
  const topic = newName('Both')
  await cluster().createTopic(topic, QUEUES)
  await secure().call('join', { topic, group: newName('both-group'), member: 'm1' })
  const sent = await Promise.all([
    produce(secure(), { topic, mode: 'async', count: 1_000 }),
    produce(clear, { topic, mode: 'async', count: 1_000 }),
  ])
  assert.equal(sent.flat().length, 2_000)
  await assertConsumed(secure(), topic, sent.flat())
})

test('brokers demand certificates one by one, and one is killed, while a client sends', {
  skip,
}, async (context) => {
  const topic = newName('Moved')
  await cluster().createTopic(topic, QUEUES)
  await secure().call('join', { topic, group: newName('moved-group'), member: 'm2' })
  const values = { topic, mode: 'sync', queues: QUEUES, broker: BROKER_NAME }
  const producer = new LiveProducer({ driver: secure(), values, round: 200 })
  await producer.more(200)
  ofBrokers = enforcing
  for (const id of cluster().ids) {
    await cluster().kill(id, 'SIGTERM')
    await cluster().restart(id)
    await producer.more(200)
  }
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  await producer.more(200)
  const sent = await producer.stop()
  await assertConsumed(secure(), topic, sent)

  const next = await cluster().leader()
  assert.match(cluster().logOf(next), /peer n\d connected \(.*, TLS\)/)
  const question = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
  await assert.rejects(ask(cluster().addressOf(next), question), /the connection with .* ended/)
  const status = ['brokerStatus', '-b', cluster().addressOf(next)]
  const env = { JAVA_OPT: `-Dtls.enable=true ${ownConnections.join(' ')}` }
  const responded = await runMqadmin(status, env)
  assert.equal(responded.code, 0, responded.stderr)
  const rejected = await runMqadmin(status)
  assert.match(rejected.stderr, /it may require TLS/)
  const stranger = newDriver(context, cluster(), (home) => secureClient(home, 'stranger'))
  const trying = produce(stranger, { topic, mode: 'sync', count: 1 }).catch(() => 'ended')
  await eventually(
    async () => cluster().logOf(next).includes('presented no certificate') || undefined,
    {
      what: 'the refusal of a client with another certificate',
    },
  )
  assert.equal(stranger.sent.length, 0)
  await stranger.kill()
  assert.equal(await trying, 'ended')
})
