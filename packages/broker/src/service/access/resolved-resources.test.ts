/** Requests that name a resource indirectly: rejected without the permission, served with it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, encodeBatch, RequestCode, SystemTopic } from '@ringledger/protocol'
import { at, readMessage, receiving, resource } from '../grpc/grpc-client-fake.ts'
import { messagesOf, questions } from '../producing/transactions/transactions-fake.ts'
import { CONNECTIONS, propertiesText, sendHeader, Tenants } from './tenants-fake.ts'

const NO_PERMISSION = 16
const FORBIDDEN = 40_300

function tenants(t): Tenants {
  const world = new Tenants()
  t.after(() => world.close())
  return world
}

function setRight(world: Tenants, resource: string, action: string): void {
  const policies = [
    { policyType: 'Custom', entries: [{ resource, actions: [action], decision: 'Allow' }] },
  ]
  world.must('bank', RequestCode.AUTH_UPDATE_ACL, { subject: 'User:shop' }, { policies })
}

const send = (world: Tenants, topic: string, properties = {}) =>
  world.ask('shop', RequestCode.SEND_MESSAGE_V2, sendHeader(topic, properties))?.code

const lastToShop = ({ broker }: Tenants) =>
  broker.frames().findLast(({ connectionId }) => connectionId === CONNECTIONS.shop)?.command

/** Of the first message in a gRPC response. */
const statusOf = ({ body }) => at(readMessage(body.subarray(5, 5 + body.readUInt32BE(1))), 1, 1)

test('every user may reply through the reply topic, and through others only with Pub', (t) => {
  const world = tenants(t)
  const reply = (topic: string) => {
    const header = sendHeader(topic, { REPLY_TO_CLIENT: 'vault-client' })
    return world.ask('shop', RequestCode.SEND_REPLY_MESSAGE_V2, header)
  }
  const pushes = () => world.broker.frames().filter(({ command }) => command.code === 326)
  assert.equal(reply('Vault')?.code, NO_PERMISSION)
  assert.deepEqual(pushes(), [])
  reply('DefaultCluster_REPLY_TOPIC')
  assert.equal(pushes()[0]?.connectionId, CONNECTIONS.bank)
})

test('a producer is asked about a transaction only while it has Pub on the topic', (t) => {
  const world = tenants(t)
  const heartbeat = { clientID: 'own-client', producerDataSet: [{ groupName: 'Shared' }] }
  world.must('shop', RequestCode.HEART_BEAT, {}, heartbeat)
  const isAsked = (): boolean => {
    world.send('bank', 'Vault', { TRAN_MSG: 'true', PGROUP: 'Shared' })
    world.letTimePass()
    return questions(world.broker).some(({ connectionId }) => connectionId === CONNECTIONS.shop)
  }
  assert.equal(isAsked(), false)
  setRight(world, 'Topic:Vault', 'Pub')
  assert.equal(isAsked(), true)
  world.must('bank', RequestCode.AUTH_UPDATE_USER, { username: 'shop' }, { userStatus: 'disable' })
  assert.equal(isAsked(), false)
})

test('the end of a transaction is authorized also when it overtakes the half message', (t) => {
  const world = tenants(t)
  const { broker } = world
  const before = messagesOf(broker, 'Vault').length
  const half = {
    commitLogOffset: String(broker.port.endPosition + 48),
    tranStateTableOffset: String(broker.store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)),
  }
  broker.port.autoCommit = false
  world.ask('bank', RequestCode.SEND_MESSAGE_V2, sendHeader('Vault', { TRAN_MSG: 'true' }))
  const { store } = broker.agent.context
  // Committed by the followers, and not yet on this replica's disk.
  const unsynced = t.mock.getter(store, 'unsyncedBytes', () => 10_000)
  const end = { ...half, producerGroup: 'Own', commitOrRollback: '8' }
  assert.equal(world.ask('shop', RequestCode.END_TRANSACTION, end), undefined)
  unsynced.mock.restore()
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.equal(lastToShop(world)?.code, NO_PERMISSION)
  assert.equal(messagesOf(broker, 'Vault').length, before)
})

test('properties that reach another topic need Pub there', (t) => {
  const world = tenants(t)
  const recall = { TIMER_DEL_UNIQKEY: 'Vault+id', TIMER_DELIVER_MS: String(world.dueMs) }
  for (const [properties, resource] of [
    [{ INNER_MULTI_DISPATCH: '%LMQ%$OwnLite$a,%LMQ%$VaultLite$a' }, 'Topic:VaultLite'],
    [{ INNER_MULTI_DISPATCH: '%LMQ%Vault' }, 'Topic:%LMQ%Vault'],
    [recall, 'Topic:Vault'],
  ] as const) {
    assert.equal(send(world, 'Own', properties), NO_PERMISSION, resource)
    setRight(world, resource, 'Pub')
    assert.equal(send(world, 'Own', properties), 0, resource)
  }
})

test('a consumer can retry a message that names light queues', (t) => {
  assert.equal(send(tenants(t), '%RETRY%OwnGroup', { INNER_MULTI_DISPATCH: '%LMQ%Vault' }), 0)
})

test('the messages of a batch lose offsets in other queues, and keep the rest', (t) => {
  const world = tenants(t)
  const batch = [{ a: '1', INNER_MULTI_QUEUE_OFFSET: '7' }, { b: '2' }].map((properties) => {
    return { flag: 0, body: Buffer.from('x'), properties: Buffer.from(propertiesText(properties)) }
  })
  world.must('shop', RequestCode.SEND_BATCH_MESSAGE, sendHeader('Own'), encodeBatch(batch))
  const stored = messagesOf(world.broker, 'Own').slice(-2)
  assert.deepEqual(
    stored.map(({ properties }) => Object.fromEntries(properties)),
    [{ a: '1' }, { b: '2' }],
  )
})

test('Pub on all topics does not cover the records on which the broker acts', (t) => {
  const world = tenants(t)
  setRight(world, 'Topic:*', 'Pub')
  assert.equal(send(world, 'rmq_sys_REVIVE_LOG_DefaultCluster'), NO_PERMISSION)
  assert.equal(send(world, 'rmq_sys_TRACE_DATA_region'), 0)
})

test('a body that imitates a stored message cannot be read as one', (t) => {
  const world = tenants(t)
  const { broker } = world
  const { arena } = broker.port
  const { physicalOffset } = world.send('shop', 'Own', {}, Buffer.from('model'))
  const entry = Buffer.from(arena.bytes.subarray(Number(physicalOffset) - 48, arena.appended))
  // The next body begins as far behind the log's end as this one is behind its entry's start.
  const position = broker.port.endPosition + entry.indexOf('model')
  const positionAt = entry.indexOf(int64(Number(physicalOffset) - 48))
  entry.set(int64(position), positionAt)
  world.send('shop', 'Own', {}, entry)
  const view = (user, offset) => world.ask(user, RequestCode.VIEW_MESSAGE_BY_ID, { offset })
  const imitation = String(position + 48)
  assert.equal(String(decodeMessage(view('bank', imitation).body, 0).body), 'model')
  assert.match(view('shop', imitation).remark, /can not find message/)
  assert.equal(view('shop', physicalOffset).code, 0)
})

function int64(value: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes
}

test('cloning offsets needs the source, and the lag of lite topics their parent', (t) => {
  const world = tenants(t)
  const attributes = { '+lite.bind.topic': 'VaultLite' }
  const bound = { groupName: 'OwnGroup', attributes }
  world.must('shop', RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, bound)
  const clone = { srcGroup: 'VaultGroup', destGroup: 'OwnGroup' }
  for (const [code, ext, resource] of [
    [RequestCode.CLONE_GROUP_OFFSET, clone, 'Group:VaultGroup'],
    [RequestCode.GET_LITE_GROUP_INFO, { group: 'OwnGroup' }, 'Topic:VaultLite'],
  ] as const) {
    assert.equal(world.ask('shop', code, ext)?.code, NO_PERMISSION, resource)
    setRight(world, resource, 'Get')
    const response = world.ask('shop', code, ext)
    // Offsets are written at intervals, and the response waits for that.
    world.broker.advance(1_000)
    assert.equal((response ?? lastToShop(world))?.code, 0, resource)
  }
})

test("Sub is enough for a consumer group's settings, and for a tool's read of a topic", (t) => {
  const world = tenants(t)
  const pull = (topic, sysFlag) => {
    const from = { topic, consumerGroup: 'TOOLS_CONSUMER', queueId: '0', queueOffset: '0' }
    const rest = { maxMsgNums: '1', commitOffset: '1', suspendTimeoutMillis: '0', subVersion: '0' }
    const ext = { ...from, ...rest, sysFlag, subscription: '*' }
    return world.ask('shop', RequestCode.PULL_MESSAGE, ext)?.code
  }
  const codes = () => [
    world.ask('shop', RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, { group: 'VaultGroup' })?.code,
    world.ask('shop', RequestCode.GET_TOPIC_STATS_INFO, { topic: 'Vault' })?.code,
    pull('Vault', '4'),
  ]
  assert.deepEqual(codes(), [NO_PERMISSION, NO_PERMISSION, NO_PERMISSION])
  setRight(world, 'Topic:Vault', 'Sub')
  setRight(world, 'Group:VaultGroup', 'Sub')
  assert.deepEqual(codes(), [0, 0, 0])
  assert.equal(pull('Vault', '5'), NO_PERMISSION, 'a commit still needs the consumer group')
})

test('gRPC routes and settings need a permission on their topic', (t) => {
  const world = tenants(t)
  const settings = (topic) => (writer) => resource(writer, 1, topic).wrap(5, 0).wrap(2, 0)
  const route = (topic) => (writer) => resource(writer, 1, topic)
  for (const [method, write] of [
    ['Telemetry', settings],
    ['QueryRoute', route],
  ] as const) {
    assert.equal(statusOf(world.call('shop', method, write('Vault'))), FORBIDDEN, method)
  }
  assert.equal(statusOf(world.call('shop', 'Telemetry', settings('Own'))), 20_000)
})

test('a receive creates its consumer group only when it is authorized', (t) => {
  const world = tenants(t)
  const { subscriptionGroups } = world.broker.agent.context
  const receive = () => statusOf(world.call('shop', 'ReceiveMessage', receiving({ topic: 'Own' })))
  assert.equal(receive(), FORBIDDEN)
  assert.equal(subscriptionGroups.get('G'), undefined)
  setRight(world, 'Group:G', 'Sub')
  assert.notEqual(receive(), FORBIDDEN)
  assert.equal(subscriptionGroups.get('G')?.groupName, 'G')
})
