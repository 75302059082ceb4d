import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DRAIN_LIMIT_MS,
  ROSTER_ANNOUNCED_MS,
  ROSTER_KEPT_MS,
  ROSTER_LISTED_MS,
} from '@ringledger/network'
import { decodeMessage, RequestCode, ResponseCode, RocketMqVersion } from '@ringledger/protocol'
import { decodeStateRecord, defaultTopicConfig, STATE_TOPIC } from '@ringledger/store/state'
import { PROGRESS_REPORTED } from '../../../../shared/core-port-api.ts'
import { TestBroker } from '../../../broker-agent-fake.ts'
import { send } from '../../pop/pop-client-fake.ts'
import { MAX_ROSTER_BYTES } from './roster.ts'
import { MAX_ROSTER_RECORD_BYTES } from './roster-log.ts'

const GO_VERSION = 1_795_407_239_000_000_000

/** A follower in term 1, whose `written` has the rosters that it writes as the leader. */
function replica(t, settings = {}) {
  const broker = new TestBroker(settings)
  t.after(() => {
    broker.agent.checkInvariants()
    broker.close()
  })
  const written = []
  const append = broker.port.append.bind(broker.port)
  broker.port.append = (slot, bytes, ...rest) => {
    const { topic, body } = decodeMessage(bytes, 0)
    const record = topic === STATE_TOPIC && decodeStateRecord(body.toString())
    if (record?.roster) written.push({ ...record, sizeBytes: body.length })
    return append(slot, bytes, ...rest)
  }
  broker.writeRecord({ kind: 'topic', config: defaultTopicConfig('T', 1) })
  broker.port.commit()
  broker.follow(1)
  return Object.assign(broker, { written })
}

function apply(follower, ...records) {
  for (const { roster } of records) follower.writeRecord({ kind: 'offsets', entries: [], roster })
  follower.port.commit()
  follower.run()
}

/** Passes on what the leader has to write. */
function replicate(leader, ...followers) {
  leader.advance(1_000)
  const records = leader.written.splice(0)
  for (const follower of followers) apply(follower, ...records)
  return records
}

function heartbeat(broker, connectionId, clientID, more = {}) {
  const { groups = ['G'], subString = 'A', subVersion = GO_VERSION, client, ...mode } = more
  if (!broker.agent.context.connections.has(connectionId)) broker.connect(connectionId)
  const subscriptionDataSet = [{ topic: 'T', subString, subVersion }]
  const consumerDataSet = groups.map((groupName) => ({ groupName, ...mode, subscriptionDataSet }))
  const body = JSON.stringify({ clientID, consumerDataSet })
  const request = { code: RequestCode.HEART_BEAT, body, connectionId, language: 'GO', ...client }
  assert.equal(broker.request(request).code, ResponseCode.SUCCESS)
}

/** The bodies that a pull without a subscription gets, or its response code. */
function pulled(broker, language = 'GO') {
  const ext = {
    ...{ consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: '0', maxMsgNums: '32' },
    ...{ sysFlag: '0', commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' },
  }
  const { code, body } = broker.request({ code: RequestCode.PULL_MESSAGE, ext, language })
  const texts = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    texts.push(decodeMessage(body, at).body.toString())
  }
  return code === ResponseCode.SUCCESS ? texts : code
}

function listed(broker, consumerGroup = 'G') {
  const request = { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext: { consumerGroup } }
  const { code, body } = broker.request(request)
  return code === ResponseCode.SUCCESS ? JSON.parse(body).consumerIdList : []
}

function elect(broker, term) {
  broker.lead(term)
  for (const tag of ['A', 'B']) send(broker, tag, tag)
  return broker
}

/** A leader with two consumers, and a follower that has no heartbeat from them. */
function pair(t) {
  const [leader, follower] = [replica(t).lead(1), replica(t)]
  heartbeat(leader, 2, 'one')
  heartbeat(leader, 3, 'two')
  replicate(leader, follower)
  return { leader, follower }
}

function linkPeer(leader, peerConnects) {
  const view = { leads: true, members: [], peerConnects }
  leader.port.deliver((events) => events.onMembers(PROGRESS_REPORTED, '', view))
}

function notified(broker) {
  return broker
    .frames()
    .filter(({ command }) => command.code === RequestCode.NOTIFY_CONSUMER_IDS_CHANGED)
    .map(({ connectionId }) => connectionId)
}

test('a new leader without heartbeats filters pulls and lists all consumers', (t) => {
  const { follower } = pair(t)
  follower.advance(3_600_000)
  elect(follower, 2)
  assert.deepEqual([pulled(follower), listed(follower)], [['A'], ['one', 'two']])
  assert.equal(pulled(follower, 'JAVA'), ResponseCode.SUBSCRIPTION_NOT_EXIST)
  heartbeat(follower, 2, 'two', { subString: 'B' })
  assert.deepEqual([pulled(follower), listed(follower)], [['B'], ['one', 'two']])
})

test('no operator is told that a consumer of the roster is connected', (t) => {
  const [inheriting, unaware] = [pair(t).follower, replica(t)].map((broker) => {
    elect(broker, 2)
    pulled(broker)
    const ext = { consumerGroup: 'G', group: 'G', topic: 'T', clientId: 'one' }
    const { GET_CONSUMER_CONNECTION_LIST, GET_CONSUMER_RUNNING_INFO, QUERY_TOPIC_CONSUME_BY_WHO } =
      RequestCode
    const codes = [
      GET_CONSUMER_CONNECTION_LIST,
      GET_CONSUMER_RUNNING_INFO,
      QUERY_TOPIC_CONSUME_BY_WHO,
    ]
    const { consumers } = broker.agent.context
    return [
      ...codes
        .map((code) => broker.request({ code, ext }))
        .map(({ code, body }) => [code, `${body}`]),
      [consumers.usage, [...consumers.groups()], consumers.of('G').members],
    ]
  })
  assert.deepEqual(inheriting, unaware)
  assert.equal(inheriting[0][0], ResponseCode.CONSUMER_NOT_ONLINE)
})

test('a silent consumer loses its queues, and later its subscription', (t) => {
  const follower = elect(pair(t).follower, 2)
  heartbeat(follower, 2, 'one', { groups: ['G'] })
  follower.advance(ROSTER_LISTED_MS - 1)
  notified(follower)
  assert.deepEqual(listed(follower), ['one', 'two'])
  follower.advance(1)
  assert.deepEqual([listed(follower), notified(follower)], [['one'], [2]])
  follower.disconnect(2)
  follower.advance(ROSTER_KEPT_MS - ROSTER_LISTED_MS - 1)
  assert.deepEqual([listed(follower), pulled(follower)], [[], ['A']])
  follower.written.length = 0
  follower.advance(1)
  assert.equal(pulled(follower), ResponseCode.SUBSCRIPTION_NOT_EXIST)
  assert.deepEqual(replicate(follower)[0].roster.rows, [['G', '', [], []]])
})

const JAVA = { language: 'JAVA', version: RocketMqVersion.V5_2_0 }
const OLD_JAVA = { ...JAVA, version: JAVA.version - 1 }
for (const [who, clients, isCrash, listedMs] of [
  ['Java 5.2', [JAVA, JAVA], true, ROSTER_ANNOUNCED_MS],
  ['Java 5.2', [JAVA, JAVA], false, ROSTER_LISTED_MS],
  ['Java 5.1 beside 5.2', [JAVA, OLD_JAVA], true, ROSTER_LISTED_MS],
  ['Go', [{ ...JAVA, language: 'GO' }, JAVA], true, ROSTER_LISTED_MS],
]) {
  test(`${who} has ${listedMs} ms after a ${isCrash ? 'crash' : 'transfer'}`, (t) => {
    const [leader, follower] = [replica(t).lead(1), replica(t)]
    heartbeat(leader, 2, 'one', { client: clients[0] })
    heartbeat(leader, 3, 'two', { client: clients[1] })
    replicate(leader, follower)
    follower.port.deliver((events) => events.onRole('leader', 2, 'n0', 0, isCrash))
    elect(follower, 2)
    heartbeat(follower, 2, 'one', { client: clients[0] })
    follower.advance(listedMs - 1)
    notified(follower)
    assert.deepEqual(listed(follower), ['one', 'two'])
    follower.advance(1)
    assert.deepEqual([listed(follower), notified(follower)], [['one'], [2]])
  })
}

function commit(broker, queueId) {
  const ext = { consumerGroup: 'G', topic: 'T', queueId: `${queueId}`, commitOffset: '0' }
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
}

/** After a transfer: `one` has connected and commits queue 0, and `two` has had queue 1. */
function transferred(t, { client = JAVA, groupAddress = '10.0.0.9:10901', topic } = {}) {
  const [leader, follower] = [replica(t).lead(1), replica(t, { groupAddress })]
  heartbeat(leader, 2, 'one', { client })
  heartbeat(leader, 3, 'two', { client })
  follower.writeRecord({ kind: 'topic', config: defaultTopicConfig('T', 2) })
  follower.writeRecord({ kind: 'offsets', entries: [0, 1].map((id) => ['T', 'G', id, 0]) })
  follower.writeRecord({ kind: 'topic', config: { ...defaultTopicConfig('T', 2), ...topic } })
  replicate(leader, follower)
  heartbeat(follower.lead(2), 2, 'one', { client })
  return follower
}

function consumeAsOne(broker, forMs) {
  broker.advance(forMs - 1_000)
  commit(broker, 0)
  broker.advance(1_000)
}

test('after a transfer, a queue without commits ends the wait as a crash does', (t) => {
  const [leader, third] = [transferred(t), replica(t)]
  leader.advance(DRAIN_LIMIT_MS)
  commit(leader, 1)
  consumeAsOne(leader, ROSTER_ANNOUNCED_MS - DRAIN_LIMIT_MS - 1)
  notified(leader)
  assert.deepEqual(listed(leader), ['one', 'two'])
  leader.advance(1)
  assert.deepEqual([listed(leader), notified(leader)], [['one'], [2]])
  third.follow(2)
  replicate(leader, third)
  assert.deepEqual(listed(third.lead(3)), ['one'])
})

function setPop(broker) {
  const body = JSON.stringify({ topic: 'T', consumerGroup: 'G', mode: 'POP' })
  broker.request({ code: RequestCode.SET_MESSAGE_REQUEST_MODE, body })
}

for (const [why, options, meanwhile] of [
  ['its commits are forwarded', {}, (broker) => commit(broker, 1)],
  ['its consumer group pops', {}, setPop],
  ['its queue was removed', { topic: { readQueueNums: 1 } }],
  ['its topic is not readable', { topic: { perm: 2 } }],
  ['it runs Java 5.1', { client: OLD_JAVA }],
  ['there is no group address', { groupAddress: '' }],
]) {
  test(`after a transfer, a silent consumer stays listed if ${why}`, (t) => {
    const leader = transferred(t, options)
    consumeAsOne(leader, 5_000)
    meanwhile?.(leader)
    consumeAsOne(leader, ROSTER_LISTED_MS - 5_000 - 1)
    assert.deepEqual(listed(leader), ['one', 'two'])
  })
}

test('passing an entry on does not extend its life', (t) => {
  const [second, third] = [elect(pair(t).follower, 2), replica(t)]
  second.advance(ROSTER_LISTED_MS - 10_000)
  second.written.length = 0
  third.follow(2)
  linkPeer(second, 1)
  replicate(second, third)
  elect(third, 3)
  assert.deepEqual(listed(third), ['one', 'two'])
  third.advance(10_000)
  assert.deepEqual(listed(third), [])
})

test('entries age while there is no leader', (t) => {
  const { follower } = pair(t)
  follower.port.deliver((events) => events.onRole('candidate', 2, '', 0))
  follower.run()
  follower.advance(ROSTER_LISTED_MS)
  assert.deepEqual(listed(elect(follower, 3)), [])
})

test('rows of a leader that this process has not known are of unknown age', (t) => {
  const roster = {
    term: 7,
    rows: [['G', 'CLUSTERING', [['one'], ['two', 0]], [['T', 'TAG', 'A', 0]]]],
  }
  const [replaying, starting] = [replica(t), replica(t)]
  apply(replaying, { roster })
  elect(replaying, 8)
  assert.deepEqual(
    [listed(replaying), pulled(replaying)],
    [[], ResponseCode.SUBSCRIPTION_NOT_EXIST],
  )
  // The log may be faster than the report of the role.
  apply(starting, { roster })
  starting.follow(1)
  starting.advance(1_000)
  starting.follow(7)
  assert.deepEqual(listed(elect(starting, 8)), ['one', 'two'])
})

test('followers learn of exits and new filters, and plain heartbeats write nothing', (t) => {
  const { leader, follower } = pair(t)
  heartbeat(leader, 2, 'one')
  assert.deepEqual(replicate(leader), [])
  leader.disconnect(3)
  assert.equal(replicate(leader, follower).length, 1)
  heartbeat(leader, 2, 'one', { subString: 'B', subVersion: 2 * GO_VERSION })
  replicate(leader, follower)
  elect(follower, 2)
  assert.deepEqual([pulled(follower), listed(follower)], [['B'], ['one']])
})

test('an exit that a replica sees itself overrides the roster', (t) => {
  const { follower } = pair(t)
  heartbeat(follower, 2, 'one')
  follower.disconnect(2)
  assert.deepEqual(listed(elect(follower, 2)), ['two'])
  const ext = { clientID: 'two', consumerGroup: 'G' }
  follower.request({ code: RequestCode.UNREGISTER_CLIENT, ext })
  assert.deepEqual([listed(follower), pulled(follower)], [[], ResponseCode.SUBSCRIPTION_NOT_EXIST])
})

test('the reset of a drain is no exit', (t) => {
  const leader = elect(replica(t), 1)
  heartbeat(leader, 2, 'one')
  leader.port.deliver((events) => events.onEndLongPolls(2))
  leader.disconnect(2)
  assert.deepEqual([pulled(leader), listed(leader)], [['A'], ['one']])
  leader.advance(ROSTER_LISTED_MS)
  assert.deepEqual(listed(leader), [])
})

test('the roster outlives a snapshot, but not a gap in the log', (t) => {
  const [restored, reset] = ['snapshot', 'reset'].map((cause) => {
    const { follower } = pair(t)
    follower.agent.onReplaced(cause)
    return listed(elect(follower, 2))
  })
  assert.deepEqual([restored, reset], [['one', 'two'], []])
})

test('a deleted consumer group leaves no row', (t) => {
  const follower = elect(pair(t).follower, 2)
  follower.writeRecord({ kind: 'deleteGroup', group: 'G', cleanOffset: true })
  follower.port.commit()
  follower.run()
  assert.deepEqual(listed(follower), [])
})

test('a peer that connects gets all rows, in bounded records and one at a time', (t) => {
  const [leader, follower] = [replica(t).lead(1), replica(t)]
  const groups = Array.from({ length: 450 }, (_, at) => `G${at}`)
  heartbeat(leader, 2, 'one', { groups, subString: 'A'.repeat(2_000) })
  while (replicate(leader).length > 0);
  leader.port.autoCommit = false
  linkPeer(leader, 1)
  assert.equal(replicate(leader, follower).length, 1)
  assert.deepEqual(replicate(leader), [])
  leader.port.autoCommit = true
  leader.port.commit()
  for (;;) {
    const records = replicate(leader, follower)
    if (records.length === 0) break
    assert.ok(records.length === 1 && records[0].sizeBytes <= MAX_ROSTER_RECORD_BYTES)
  }
  follower.lead(2)
  assert.deepEqual(new Set(groups.map((group) => listed(follower, group).join())), new Set(['one']))
})

test('a row that has grown too large is deleted, and a failed write is repeated', (t) => {
  const { leader, follower } = pair(t)
  leader.port.rejects = true
  heartbeat(leader, 4, 'x'.repeat(MAX_ROSTER_RECORD_BYTES))
  replicate(leader)
  leader.port.rejects = false
  replicate(leader, follower)
  assert.deepEqual(listed(elect(follower, 2)), [])
})

test('the memory of a roster is bounded', (t) => {
  const { roster } = replica(t).agent.context.consumers
  const filters = [['T', 'TAG', 'A'.repeat(100_000), 0]]
  const rows = Array.from({ length: 100 }, (_, at) => [`G${at}`, 'CLUSTERING', [['one']], filters])
  roster.take({ term: 1, rows })
  const count = [...roster.groups()].length
  assert.ok(count > 0 && count <= MAX_ROSTER_BYTES / 800_000)
})

test('a single replica writes no roster', (t) => {
  const leader = replica(t, { peers: [{ id: 'n0', host: '127.0.0.1', port: 1 }] }).lead(1)
  heartbeat(leader, 2, 'one')
  assert.deepEqual(replicate(leader), [])
})

test('a malformed roster is ignored, as older releases ignore every one', () => {
  const row = ['G', 'CLUSTERING', [['one', 5]], [['T', 'TAG', '*', GO_VERSION]]]
  const decode = (roster) =>
    decodeStateRecord(JSON.stringify({ kind: 'offsets', entries: [], roster }))
  assert.deepEqual(decode({ term: 1, rows: [row] }).roster.rows, [row])
  const badRows = [null, ['G'], row.with(0, 1), row.with(2, [['one', -1]]), row.with(2, ['one'])]
  badRows.push(row.with(3, [['T', 'TAG', '*']]), row.with(3, [['T', 'TAG', 1, 0]]))
  const bad = [
    null,
    [],
    { rows: [] },
    { term: 1 },
    ...badRows.map((one) => ({ term: 1, rows: [one] })),
  ]
  for (const roster of bad) assert.deepEqual(decode(roster), { kind: 'offsets', entries: [] })
})

test("a restarted leader knows whether the consumers reach the replicas' own addresses", (t) => {
  for (const isForGroup of [false, true]) {
    const [leader, follower] = [replica(t).lead(1), replica(t)]
    leader.connect(7, '127.0.0.1', isForGroup)
    heartbeat(leader, 7, 'a')
    replicate(leader, follower)
    follower.lead(2)
    assert.deepEqual(listed(follower), ['a'])
    assert.equal(follower.agent.context.consumers.of('G').reachesReplicas, !isForGroup)
  }
})
