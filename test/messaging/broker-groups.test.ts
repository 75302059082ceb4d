/** Declarations, cancellations and a consumer group's operations on several broker groups. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Unrecoverable } from '@ringledger/messaging'
import { Cluster } from '../harness/cluster.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { lagBecomes } from './operations.ts'
import { ADMIN, range, Site, take, USER_SETTINGS } from './site.ts'

const JSON_VALUES = { valueEncoding: 'json' } as const
const innerClientAuthenticationCredentials = JSON.stringify(ADMIN)
const settings = { ...USER_SETTINGS, innerClientAuthenticationCredentials }
const site = new Site()
let [first, second]: Cluster[] = []

before(async () => {
  first = await Cluster.start({ nodes: 1, settings })
  second = await Cluster.start({ nodes: 1, settings, beside: { cluster: first, name: 'Second' } })
  site.nameServer = first.nameServer
})
after(async () => {
  await second?.stop()
  await first?.stop()
})

async function open(t, name: string, options = {}) {
  let credentials: typeof ADMIN
  for (const cluster of [first, second]) {
    site.broker = cluster.addressOf('n0')
    credentials = await site.createOwner(name)
  }
  const connect = async () =>
    (await site.connect(t, { tls: undefined, credentials, ...options })).client
  const client = await connect()
  return { connect, client, topic: client.topic(name, JSON_VALUES), group: client.group(name) }
}

const sendToEach = async (topic) => {
  const receipts = await Promise.all(range(16).map((n) => topic.send(n, { orderKey: `key-${n}` })))
  return receipts.map(({ brokerName, queueId }) => `${brokerName} ${queueId}`)
}

test('processes that declare at once all map a key to the same queue', async (t) => {
  const { connect } = await open(t, 'raced')
  const start = async () => {
    const client = await connect()
    await client.declare({ topics: { raced: { queues: 2 } }, groups: { raced: { order: 'key' } } })
    return await sendToEach(client.topic('raced', JSON_VALUES))
  }
  const [places, ...others] = await Promise.all(range(6).map(start))
  assert.equal(new Set(places).size, 4)
  for (const other of others) assert.deepEqual(other, places)
})

test('a topic gains a broker group only while it is unused', async (t) => {
  for (const [name, brokerGroups] of Object.entries({ used: 1, unused: 2 })) {
    const { client, topic } = await open(t, name)
    await first.createTopic(name, 1, ADMIN)
    if (name === 'used') await topic.send(1)
    await client.declare({ topics: { [name]: { deduplicate: true } } })
    assert.equal(new Set(await sendToEach(topic)).size, brokerGroups)
  }
})

test('a cancellation finds its message on any broker group, and reports the newest', async (t) => {
  const { client, topic } = await open(t, 'timers')
  await client.declare({ topics: { timers: { deduplicate: true } } })
  const at = ({ name }: Cluster) => ({ id: 'a', queue: { brokerName: name, queueId: 0 } })
  for (const [one, other] of [
    [first, second],
    [second, first],
  ]) {
    await topic.send(one.name, { ...at(one), delayMs: 86_400_000 })
    assert.equal(await topic.cancel('a'), 'cancelled')
    await topic.send(one.name, { ...at(other), delayMs: 20 })
    await take(topic, { group: 'timers' }, 1)
    assert.equal(await topic.cancel('a'), 'delivered')
  }
})

test('lag, seek and dead letters cover all broker groups', async (t) => {
  const { client, topic, group } = await open(t, 'all')
  await client.declare({ topics: { all: { queues: 2 } }, groups: { all: {} } })
  await sendToEach(topic)
  assert.equal(await group.lag('all'), 16)
  const failing = topic.consume({ group: 'all' }, () => Promise.reject(new Unrecoverable('no')))
  await lagBecomes(group, 0, 'all')
  await failing.close()
  for await (const letter of group.deadLetters()) assert.ok(await letter.resend())
  assert.equal((await take(topic, { group: 'all' }, 16)).length, 16)
  await group.seek('all', new Date(0))
  assert.equal(await group.lag(), 16)
  const table = await mqadminAt(first, ['consumerProgress', '-g', 'all', '--json'], ADMIN)
  assert.equal(JSON.parse(table).diffTotal, 16)
})

test('while a broker group is down, a process can start, but nothing changes or lies', async (t) => {
  const { client, connect } = await open(t, 'down', { sendTimeoutMs: 2_000 })
  const declarations = { topics: { down: {} }, groups: { down: { retries: 3 } } }
  await client.declare(declarations)
  await second.kill('n0', 'SIGTERM')
  const late = await connect()
  const expected = { code: 'UNAVAILABLE', message: /Second/ }
  await Promise.all([
    late.declare(declarations),
    assert.rejects(late.declare({ groups: { down: { retries: 4 } } }), expected),
    assert.rejects(late.topic('down').cancel('a'), expected),
    assert.rejects(late.group('down').lag(), expected),
    assert.rejects(late.group('down').seek('down', new Date()), expected),
    assert.rejects(Array.fromAsync(late.group('down').deadLetters()), expected),
  ])
  const other = (await site.connect(t, { tls: undefined, cluster: 'Other' })).client
  await assert.rejects(other.declare(declarations), { code: 'BAD_CONFIG', message: /TestCluster/ })
})
