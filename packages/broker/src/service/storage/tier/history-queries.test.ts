import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  RequestCode as Code,
  decodeMessage,
  parseJsonBody,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import { popLeader } from '../../consuming/pop/pop-client-fake.ts'
import {
  commit,
  statusOf,
  subscribe,
  timelineOf,
} from '../../consuming/timeline/timeline-client-fake.ts'
import {
  BUCKET,
  FakeHistory,
  MISSING,
  numbersIn,
  OUTAGE,
  pullRequest,
  range,
  sendNumbers,
} from './history-fake.ts'

const { SERVICE_NOT_AVAILABLE, QUERY_NOT_FOUND } = ResponseCode
const QUEUE = { topic: 'T', queueId: '0' }

/** Queue 0 has the numbers below 10 in its history, and those up to 13 in the log. */
function archived(t) {
  const broker = popLeader(t, BUCKET)
  const history = new FakeHistory(broker).keep('T')
  const startMs = broker.clock.wallMs()
  sendNumbers(broker, 0, 10)
  history.archive()
  sendNumbers(broker, 10, 13)
  const ask = (code, fields, result?, body?) => {
    const ext = Object.fromEntries(Object.entries(fields).map(([name, one]) => [name, `${one}`]))
    return history.request({ code, ext, body: body && JSON.stringify(body) }, result)
  }
  const timeOf = (number) => startMs + number * 1_000
  const positionOf = (number) => history.packed[number].message.physicalOffset
  return { broker, history, ask, timeOf, positionOf }
}

test('a search by time spans history and log, and needs the bucket only below the log', (t) => {
  const { history, ask, timeOf } = archived(t)
  const search = (timestamp, boundaryType = 'lower') =>
    Number(ask(Code.SEARCH_OFFSET_BY_TIMESTAMP, { ...QUEUE, timestamp, boundaryType }).ext.offset)
  assert.deepEqual(
    [0, timeOf(11), timeOf(10) + 1, timeOf(20)].map((ms) => search(ms)),
    [0, 11, 11, 13],
  )
  assert.deepEqual(history.served, [])
  for (const number of range(0, 13)) {
    assert.deepEqual([search(timeOf(number) - 1), search(timeOf(number))], [number, number])
    assert.equal(search(timeOf(number), 'upper'), number)
  }
  assert.equal(search(timeOf(9) + 500, 'upper'), 9)
  history.expire('T', [[0, 4]])
  assert.equal(search(timeOf(2)), 4)
  assert.equal(Number(ask(Code.GET_EARLIEST_MSG_STORETIME, QUEUE).ext.timestamp), timeOf(4))
})

test('a search by time on a replica that cannot read its log yet is an error', (t) => {
  const { broker, ask, timeOf } = archived(t)
  t.mock.method(broker.store.reader, 'storeTimestampAt', () => -1)
  Object.defineProperty(broker.store, 'committedPosition', { value: 0 })
  const { code } = ask(Code.SEARCH_OFFSET_BY_TIMESTAMP, { ...QUEUE, timestamp: timeOf(11) })
  assert.equal(code, SERVICE_NOT_AVAILABLE)
})

test('so are queries by key and by id for a message in that log', (t) => {
  const { broker, ask, timeOf } = archived(t)
  const byKey = { topic: 'T', key: 'id11', maxNum: 1, beginTimestamp: 0, endTimestamp: timeOf(20) }
  const offset = decodeMessage(ask(Code.QUERY_MESSAGE, byKey).body, 0).physicalOffset
  t.mock.method(broker.store.reader, 'sizeAt', () => -1)
  t.mock.method(broker.store.reader, 'indexed', (physicalOffset) => ({ physicalOffset, read() {} }))
  Object.defineProperty(broker.store, 'committedPosition', { value: 0 })
  assert.equal(ask(Code.QUERY_MESSAGE, byKey).code, SERVICE_NOT_AVAILABLE)
  assert.equal(ask(Code.VIEW_MESSAGE_BY_ID, { offset }).code, SERVICE_NOT_AVAILABLE)
})

test('a replica without its tables does not take a missing queue for an empty one', (t) => {
  const { broker, ask, timeOf } = archived(t)
  Object.defineProperty(broker.store, 'lacksState', { value: true })
  const search = { ...QUEUE, queueId: 1, timestamp: timeOf(3) }
  assert.equal(ask(Code.SEARCH_OFFSET_BY_TIMESTAMP, search).code, SERVICE_NOT_AVAILABLE)
})

test('a read that cannot wait for the bucket succeeds when it is repeated', (t) => {
  const { broker, history, timeOf } = archived(t)

  const search = () =>
    broker.store.history.offsetByTime(broker.store.queues.find('T', 0), timeOf(3), 'lower')
  assert.throws(search, /reads too much at once/)
  history.respond()
  assert.equal(search(), 3)
})

test('a reset by time moves into the history, or changes nothing', (t) => {
  const { broker, ask, timeOf } = archived(t)
  subscribe(broker, 'G', '*')
  commit(broker, 'G', 13)
  const reset = (result?) =>
    ask(
      Code.INVOKE_BROKER_TO_RESET_OFFSET,
      { topic: 'T', group: 'G', timestamp: timeOf(3) },
      result,
    )
  assert.equal(reset(OUTAGE).code, SERVICE_NOT_AVAILABLE)
  assert.equal(broker.agent.context.offsets.query('T', 'G', 0), 13)
  broker.advance(1_000)
  assert.equal(reset().code, 0)
  assert.equal(broker.agent.context.offsets.query('T', 'G', 0), 3)
})

test('a query by key joins log and history, and a failure is not an empty result', (t) => {
  const { broker, history, ask, timeOf } = archived(t)
  const all = { topic: 'T', maxNum: 32, beginTimestamp: 0, endTimestamp: timeOf(99) }
  const query = (fields, result?) => ask(Code.QUERY_MESSAGE, { ...all, ...fields }, result)
  assert.deepEqual(numbersIn(query({ key: 'key0', beginTimestamp: timeOf(11) })), [12])
  assert.deepEqual(numbersIn(query({ key: 'id11', _UNIQUE_KEY_QUERY: true })), [11])
  assert.deepEqual(history.served, [])
  assert.equal(query({ key: 'key0' }, OUTAGE).code, SERVICE_NOT_AVAILABLE)
  const tooWide = { kind: 'failed', reason: 'tooWide', message: 'narrow the time range' }
  assert.equal(query({ key: 'key1' }, tooWide).remark, tooWide.message)
  broker.advance(1_000)
  assert.deepEqual(numbersIn(query({ key: 'key0' })), [12, 9, 6, 3, 0])
  assert.deepEqual(numbersIn(query({ key: 'key0', maxNum: 2 })), [12, 9])
  assert.deepEqual(numbersIn(query({ key: 'id4', _UNIQUE_KEY_QUERY: true })), [4])
  history.expire('T', [[0, 5]])
  assert.deepEqual(numbersIn(query({ key: 'key0' })), [12, 9, 6])
  assert.equal(query({ key: 'id4', _UNIQUE_KEY_QUERY: true }).code, QUERY_NOT_FOUND)
})

test('pages by key continue into the history, and those by tag say that they cannot', (t) => {
  const { ask, timeOf } = archived(t)
  const all = { topic: 'T', maxNum: 2, beginTimestamp: 0, endTimestamp: timeOf(99) }
  const found = []
  for (let belowOffset = 2 ** 50; belowOffset > 0;) {
    const page = ask(Code.QUERY_MESSAGE, { ...all, key: 'key0', belowOffset })
    if (page.code === 0) found.push(...numbersIn(page))
    belowOffset = Number(page.ext.nextBelowOffset)
  }
  assert.deepEqual(found, [12, 9, 6, 3, 0])
  const byTag = { ...all, key: 'none', indexType: 'T', belowOffset: 2 ** 50 }
  assert.equal(ask(Code.QUERY_MESSAGE, byTag).ext.isCut, 'true')
  assert.equal(ask(Code.QUERY_MESSAGE, { ...byTag, beginTimestamp: timeOf(11) }).ext.isCut, 'false')
})

test('a query after an accepted loss gets no failure of an earlier lookup', (t) => {
  const { history, ask, timeOf, positionOf } = archived(t)
  history.archive()
  const byKey = { topic: 'T', maxNum: 32, beginTimestamp: 0, endTimestamp: timeOf(99) }
  const partial = { kind: 'key', count: 0, bytes: new Uint8Array(0), loss: 'GET failed' }
  const queries = [
    [Code.SEARCH_OFFSET_BY_TIMESTAMP, { ...QUEUE, timestamp: timeOf(3) }, MISSING],
    [Code.GET_EARLIEST_MSG_STORETIME, QUEUE, MISSING],
    [Code.VIEW_MESSAGE_BY_ID, { offset: positionOf(3) }, MISSING],
    [Code.QUERY_MESSAGE, { ...byKey, key: 'id3' }, MISSING],
    [Code.QUERY_MESSAGE, { ...byKey, key: 'unknown' }, partial],
  ]
  for (const query of queries) assert.equal(ask(...query).code, SERVICE_NOT_AVAILABLE)
  history.acceptLoss('T', 1)
  assert.deepEqual(
    queries.map(([code, fields]) => ask(code, fields).code),
    [0, 0, 0, 0, QUERY_NOT_FOUND],
  )
})

test('a query by id finds no message that has expired, was purged, or lost its topic', (t) => {
  const { broker, history, ask, positionOf } = archived(t)
  const view = (offset, result?) => ask(Code.VIEW_MESSAGE_BY_ID, { offset }, result)
  const assertAbsent = (offset) => assert.match(view(offset).remark, /^can not find message/)
  assert.equal(view(positionOf(2), OUTAGE).code, SERVICE_NOT_AVAILABLE)
  broker.advance(1_000)
  assert.deepEqual(numbersIn(view(positionOf(2))), [2])
  for (const offset of [-1, 0, positionOf(2) + 1]) assertAbsent(offset)
  history.expire('T', [[0, 3]])
  assertAbsent(positionOf(2))
  assert.deepEqual(numbersIn(view(positionOf(3))), [3])
  history.keep('Other')
  assert.equal(ask(Code.PURGE_TOPIC, { topic: 'T' }).code, 0)
  assertAbsent(positionOf(3))
  assert.equal(ask(Code.DELETE_TOPIC_IN_BROKER, { topic: 'T' }).code, 0)
  history.keep('T')
  assertAbsent(positionOf(3))
})

test('a query by id needs the permission for the topic of the message', (t) => {
  const access = {
    ...{ authenticationEnabled: true, authorizationEnabled: true },
    ...{ authenticationWhitelist: [Code.UPDATE_AND_CREATE_TOPIC, Code.SEND_MESSAGE_V2] },
    ...{ authorizationWhitelist: [Code.UPDATE_AND_CREATE_TOPIC, Code.SEND_MESSAGE_V2] },
    firstUsers: [{ accessKey: 'root', secretKey: 'root-password' }],
  }
  const broker = popLeader(t, { ...BUCKET, access })
  const history = new FakeHistory(broker).keep('Own').keep('T')
  const ask = (user, code, ext, content = {}) => {
    const request = { code, ext, body: Buffer.from(JSON.stringify(content)), version: 493 }
    return history.request(signed(request, { accessKey: user, secretKey: `${user}-password` }))
  }
  const allow = (resource) => {
    const entries = [{ resource, actions: ['All'], decision: 'Allow' }]
    const policies = [{ policyType: 'Custom', entries }]
    assert.equal(ask('root', Code.AUTH_CREATE_ACL, { subject: 'User:shop' }, { policies }).code, 0)
  }
  ask('root', Code.AUTH_CREATE_USER, { username: 'shop' }, { password: 'shop-password' })
  allow('Topic:Own')
  sendNumbers(broker, 0, 1)
  history.archive()
  const ext = { topic: 'Own', offset: `${history.packed[0].message.physicalOffset}` }
  assert.match(ask('shop', Code.VIEW_MESSAGE_BY_ID, ext).remark, /no permission to access Topic:T/)
  allow('Topic:T')
  assert.deepEqual(numbersIn(ask('shop', Code.VIEW_MESSAGE_BY_ID, ext)), [0])
})

test('dead letters come from the history, have their own, and survive a discard', (t) => {
  const { broker, history, ask, positionOf } = archived(t)
  history.keep('%DLQ%G', 1)
  history.request(pullRequest(0))
  const lookupCount = history.served.length
  for (const number of [1, 2, 3]) {
    const back = { group: 'G', offset: positionOf(number), delayLevel: -1 }
    assert.equal(ask(Code.CONSUMER_SEND_MSG_BACK, back).code, 0)
  }
  assert.equal(history.served.length, lookupCount)
  history.archive()
  const letters = { group: 'G', queueId: 0, fromOffset: 0, toOffset: 3 }
  assert.equal(ask(Code.GET_DEAD_LETTERS, letters, OUTAGE).code, SERVICE_NOT_AVAILABLE)
  broker.advance(1_000)
  const discarded = ask(Code.DISCARD_DEAD_LETTERS, letters, undefined, { ranges: [[1, 2]] })
  assert.equal(parseJsonBody(discarded.body).count, 1)
  assert.deepEqual(numbersIn(ask(Code.GET_DEAD_LETTERS, letters)), [1, 3])
})

test('the timeline does not call a message consumed whose evidence has left the log', (t) => {
  const { broker, history, ask, positionOf } = archived(t)
  subscribe(broker, 'G', '*')
  ask(Code.CONSUMER_SEND_MSG_BACK, { group: 'G', offset: positionOf(1), delayLevel: -1 })
  commit(broker, 'G', 13)
  const statuses = () => timelineOf(broker, history.packed[1].message).groups.map((g) => g.status)
  assert.deepEqual(statuses(), ['DEAD_LETTERED'])
  history.archive()
  assert.deepEqual(statuses(), [])
})

test('the timeline does not call it consumed if retention overtakes the search', (t) => {
  const { broker, history, ask } = archived(t)
  const cursor = history.pack()
  const { message } = history.packed[11]
  subscribe(broker, 'G', '*')
  commit(broker, 'G', 0)
  ask(Code.CONSUMER_SEND_MSG_BACK, { group: 'G', offset: message.physicalOffset, delayLevel: -1 })
  commit(broker, 'G', 13)
  const { store } = broker
  const findByKey = store.findByKey.bind(store)
  t.mock.method(store, 'findByKey', (topic, ...rest) => {
    if (topic !== '%DLQ%G') return findByKey(topic, ...rest)
    store.logFirstPosition = cursor
    return []
  })
  assert.equal(statusOf(broker, message, 'G'), 'REMOVED')
})

test('a consumer group without an offset chooses its start, without a lookup', (t) => {
  const { history, ask } = archived(t)
  const { code } = ask(Code.QUERY_CONSUMER_OFFSET, { ...QUEUE, consumerGroup: 'New' })
  assert.deepEqual([code, history.served], [QUERY_NOT_FOUND, []])
})

test('scrapes count the history as lag, never wait, and look a time up once', (t) => {
  const { broker, history } = archived(t)
  subscribe(broker, 'G', '*')
  commit(broker, 'G', 2)
  const scrape = () => {
    broker.metricPieces.length = 0
    broker.agent.metrics.request(10_000)
    broker.run()
    const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
    return ['messages', 'latency_milliseconds'].map((name) =>
      Number(new RegExp(`^rocketmq_consumer_lag_${name}.*"T".* (\\d+)$`, 'm').exec(text)[1]),
    )
  }
  const [count, lowerBoundMs] = scrape()
  assert.equal(count, 11)
  history.respond()
  assert.deepEqual([scrape(), scrape()], Array(2).fill([11, lowerBoundMs + 8_000]))
  assert.deepEqual([history.served.length, broker.lookups], [1, []])
})

test('the statistics of a topic have the times of its history, and work during an outage', (t) => {
  const { broker, history, ask, timeOf } = archived(t)
  history.archive()
  const request = { code: Code.GET_TOPIC_STATS_INFO, ext: { topic: 'T' } }
  const opaque = broker.post(request)
  broker.run()
  broker.advance(1_000)
  const unknown = /"lastUpdateTimestamp":0,"maxOffset":13,"minOffset":0/
  assert.match(broker.responseFor(opaque).body.toString(), unknown)
  assert.match(broker.request(request).body.toString(), unknown)
  history.respond()
  const known = `"lastUpdateTimestamp":${timeOf(12)},"maxOffset":13`
  assert.ok(ask(request.code, request.ext).body.toString().includes(known))
})
