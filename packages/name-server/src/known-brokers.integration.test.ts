import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { KNOWN_BROKERS_NAMESPACE, parseKnownBroker } from '@ringledger/protocol'
import { KnownBrokers } from './known-brokers.ts'
import { KvConfig } from './kv.ts'
import { silentLog } from './log.ts'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

const NODE = { clusterName: 'C', brokerName: 'b', brokerAddr: '10.0.0.1:1', brokerId: 0 }

function started(kv = KvConfig.open(undefined)) {
  const clock = new FakeClock()
  const known = new KnownBrokers(kv, clock, silentLog)
  const of = (name: string) => parseKnownBroker(kv.get(KNOWN_BROKERS_NAMESPACE, name) ?? '')
  return { kv, clock, known, of }
}

test('a group is remembered with the names of its members, and since when it is gone', () => {
  const { clock, known, of } = started()
  known.registered({ ...NODE, selfId: 'n0' })
  known.registered({ ...NODE, brokerAddr: '10.0.0.2:1', brokerId: 2, selfId: 'n1' })
  const members = { '10.0.0.1:1': 'n0', '10.0.0.2:1': 'n1' }
  assert.deepEqual(of('b'), { cluster: 'C', members })
  known.gone('b')
  const goneAtMs = clock.wallMs()
  clock.advance(1_000)
  known.gone('b')
  assert.deepEqual(of('b'), { cluster: 'C', members, goneAtMs })
  known.registered({ ...NODE, selfId: 'n0' })
  assert.deepEqual(of('b'), { cluster: 'C', members })
})

test('a member with a new address takes the place of the old one', () => {
  const { known, of } = started()
  for (const brokerAddr of ['10.0.0.1:1', '10.0.0.7:1']) {
    known.registered({ ...NODE, brokerAddr, selfId: 'n0' })
  }
  assert.deepEqual(of('b')?.members, { '10.0.0.7:1': 'n0' })
})

test('a member that does not tell its id keeps the one that it had before it led', () => {
  const { known, of } = started()
  for (const brokerId of [2, 0]) known.registered({ ...NODE, brokerId })
  assert.deepEqual(of('b')?.members, { '10.0.0.1:1': '2' })
})

test('invented names do not fill the table: the group that is gone for the longest time goes', () => {
  const { clock, known, kv } = started()
  for (const brokerName of ['old', 'older']) known.registered({ ...NODE, brokerName })
  known.gone('older')
  clock.advance(1_000)
  known.gone('old')
  for (let at = 0; at < 999; at++) known.registered({ ...NODE, brokerName: `b${at}` })
  const names = kv.list(KNOWN_BROKERS_NAMESPACE)
  assert.deepEqual([names?.size, names?.has('old'), names?.has('older')], [1_000, true, false])
})

async function named(t: TestContext, kvConfigPath: string) {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', kvConfigPath })
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  const known = async () => {
    const ext = { namespace: KNOWN_BROKERS_NAMESPACE }
    const { body } = await client.request({ code: 219, ext })
    return parseKnownBroker(JSON.parse(String(body)).table.b)
  }
  return { server, client, known }
}

test('a name server that was restarted still knows the group whose members are dead', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-known-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'kvConfig.json')
  const first = await named(t, path)
  const broker = await RawClient.connect(first.server.port)
  const ext = { ...NODE, haServerAddr: '10.0.0.1:2', dLegerSelfId: 'n0' }
  assert.equal((await broker.request({ code: 103, ext })).code, 0)
  const members = { '10.0.0.1:1': 'n0' }
  assert.deepEqual(await first.known(), { cluster: 'C', members })
  const closed = { brokerName: NODE.brokerName, brokerAddr: NODE.brokerAddr, clusterName: 'C' }
  await broker.request({ code: 104, ext: { ...closed, brokerId: 0 } })
  await broker.close()
  assert.ok(((await first.known())?.goneAtMs ?? 0) > 0)
  await first.server.close()
  const second = await named(t, path)
  assert.deepEqual((await second.known())?.members, members)
})

test('a route is sorted by name, and tells brokers the queues of absent broker groups', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-known-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  let { server, client } = await named(t, join(directory, 'kvConfig.json'))
  const identity = (brokerName: string, clusterName = 'C') => {
    return { ...NODE, clusterName, brokerName, brokerAddr: `${brokerName}:1` }
  }
  const register = (brokerName: string, perm: number, cluster?: string) => {
    const queues = { perm, readQueueNums: 4, writeQueueNums: 3, topicSysFlag: 0 }
    const topicConfigSerializeWrapper = {
      dataVersion: { counter: 1 },
      topicConfigTable: { T: queues, TBW102: queues },
    }
    const body = Buffer.from(JSON.stringify({ topicConfigSerializeWrapper }))
    return client.request({
      code: 103,
      ext: { ...identity(brokerName, cluster), haServerAddr: 'h:2' },
      body,
    })
  }
  const route = (topic: string, more = {}) => client.request({ code: 105, ext: { topic, ...more } })
  const absent = async (topic = 'T') =>
    (await route(topic, { absentBeside: 'a' })).ext.absentBrokers
  await register('readOnly', 4)
  await register('b', 6)
  await register('foreign', 6, 'Other')
  await register('a', 6)
  const { queueDatas } = JSON.parse(String((await route('T')).body))
  assert.deepEqual(
    queueDatas.map(({ brokerName }) => brokerName),
    ['a', 'b', 'foreign', 'readOnly'],
  )
  assert.equal(await absent(), undefined)
  for (const name of ['readOnly', 'b', 'foreign']) {
    await client.request({ code: 104, ext: identity(name) })
  }
  assert.deepEqual([await absent(), await absent('Elsewhere')], ['b:3', undefined])
  const follower = { ...identity('b'), haServerAddr: 'h:2', brokerId: 1 }
  assert.equal((await client.request({ code: 103, ext: follower })).code, 0)
  assert.equal(await absent(), 'b:3', 'a restarted follower may not know the topic yet')
  await client.request({ code: 104, ext: follower })
  assert.equal(await absent(), 'b:3')
  assert.equal((await route('T')).ext.absentBrokers, undefined, 'clients do not get it')
  await server.close()
  ;({ server, client } = await named(t, join(directory, 'kvConfig.json')))
  await register('a', 6)
  assert.equal(await absent(), 'readOnly:;b:', 'a restart forgets the queues')
  await client.request({ code: 102, ext: { namespace: KNOWN_BROKERS_NAMESPACE, key: 'b' } })
  assert.equal(await absent(), 'readOnly:')
})
