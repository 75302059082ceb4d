import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { encodeReviveRecord, reviveTopicOf } from '../groups/revive-queue.ts'
import {
  ack,
  ask,
  got,
  leader,
  pop,
  popRequest,
  send,
  subscribe,
  texts,
  updateGroup,
} from './lite-client-fake.ts'

const INVALID_PARAMETER = 29
const MINUTE_MS = 60_000

test('a client gets the messages of its lite topics, each topic in order', (t) => {
  const broker = leader(t)
  assert.equal(subscribe(broker, 'c1', ['a', 'b'])?.code, 0)
  for (const [liteTopic, body] of [
    ['a', 'a0'],
    ['b', 'b0'],
    ['other', 'x'],
  ] as const) {
    assert.equal(send(broker, liteTopic, body)?.code, 0)
  }
  const first = pop(broker)
  assert.deepEqual(texts(first), ['a0', 'b0'])
  send(broker, 'a', 'a1')
  assert.deepEqual(pop(broker), [], 'a is closed until a0 is acknowledged')
  for (const message of first) assert.equal(ack(broker, message), 0)
  const [next, ...others] = pop(broker)
  assert.deepEqual([next?.text, next?.liteTopic, others.length], ['a1', 'a', 0])
  assert.equal(ack(broker, next!), 0)
  broker.advance(MINUTE_MS)
  assert.deepEqual(pop(broker), [])
})

test('a pop waits for a message; an unacknowledged one is redelivered, with a count', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  assert.equal(broker.request(popRequest('c1', { pollTime: '20000' })), undefined)
  send(broker, 'a', 'a0')
  const [first] = broker.frames().flatMap(({ command }) => got(command))
  assert.deepEqual([first?.text, first?.count], ['a0', '0'])
  assert.deepEqual(pop(broker), [])
  broker.advance(10_000)
  const [again] = pop(broker)
  assert.deepEqual([again?.text, again?.count], ['a0', '1'])
  const longer = { ...again!.receipt, invisibleTime: '30000' }
  assert.equal(broker.request({ code: 200_053, ext: longer })?.code, 0)
  broker.advance(15_000)
  assert.deepEqual(pop(broker), [])
  assert.equal(ack(broker, again!), 0)
  broker.advance(MINUTE_MS)
  assert.deepEqual(pop(broker), [])
})

test('a suspended lite topic delivers nothing until its time, and counts no attempt', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  for (const body of ['a0', 'a1']) send(broker, 'a', body)
  const [first] = pop(broker)
  const later = { ...first!.receipt, invisibleTime: '40000', suspend: 'true' }
  assert.equal(broker.request({ code: 200_053, ext: later })?.code, 0)
  broker.advance(1_000)
  replaceLeader(broker)
  broker.advance(30_000)
  assert.deepEqual(pop(broker), [])
  broker.advance(10_000)
  const counts = () => pop(broker).map(({ text, count }) => [text, count])
  assert.deepEqual(counts(), [
    ['a0', '0'],
    ['a1', '0'],
  ])
  broker.advance(10_000)
  assert.deepEqual(counts(), [
    ['a0', '1'],
    ['a1', '1'],
  ])
})

test('a client that got no response asks again with the same attempt id', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  send(broker, 'a', 'a0')
  const attemptId = 'first'
  assert.deepEqual(texts(pop(broker, 'c1', { attemptId })), ['a0'])
  assert.deepEqual(pop(broker, 'c1', { attemptId: 'second' }), [])
  assert.deepEqual(texts(pop(broker, 'c1', { attemptId })), ['a0'])
})

/** Another node leads in its place, with the same log. No client has said anything to it. */
function replaceLeader(broker: TestBroker, term = 3): void {
  broker.advance(1_000)
  broker.restart(false)
  broker.lead(term)
  broker.run()
}

test('the next leader continues where the group was, with the subscriptions that clients had', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a', 'b'])
  subscribe(broker, 'c1', ['c'])
  subscribe(broker, 'c1', ['b'], { action: 'PARTIAL_REMOVE' })
  subscribe(broker, 'c2', ['a'])
  subscribe(broker, 'c2', [], { action: 'COMPLETE_REMOVE' })
  for (const body of ['a0', 'a1']) send(broker, 'a', body)
  const [first] = pop(broker, 'c1', { maxMsgNum: '1' })
  assert.equal(ack(broker, first!), 0)
  replaceLeader(broker)
  const { liteClients } = broker.agent.context
  assert.deepEqual([liteClients.clientCount, liteClients.subscriptionCount], [1, 2])
  assert.deepEqual(texts(pop(broker)), ['a1'])
  assert.equal(broker.request(popRequest('c1', { pollTime: '20000' })), undefined)
  for (const name of ['b', 'c']) send(broker, name, name)
  assert.deepEqual(texts(broker.frames().flatMap(({ command }) => got(command))), ['c'])
})

test('the log has the subscriptions of a client in young records, however long it lives', (t) => {
  const broker = leader(t)
  const names = Array.from({ length: 2_500 }, (_, at) => `n${at}`)
  subscribe(broker, 'c1', names)
  const records = () => broker.store.queues.maxOffset(reviveTopicOf(broker.agent.context), 1)
  assert.equal(records(), 3)
  const repeat = () => subscribe(broker, 'c1', names, { action: 'COMPLETE_ADD' })?.code
  for (let minute = 0; minute < 59; minute++) {
    broker.advance(MINUTE_MS)
    assert.equal(repeat(), 0)
  }
  assert.equal(records(), 3)
  broker.advance(2 * MINUTE_MS)
  assert.equal(repeat(), 0)
  assert.equal(records(), 6)
  for (const waitMs of [MINUTE_MS, 1_000]) broker.advance(waitMs)
  const group = 'CID_RMQ_SYS_REVIVE_GROUP'
  const used = broker.store.state.offset(reviveTopicOf(broker.agent.context), group, 1)
  assert.equal(used, 2, 'nobody needs the first three')
  replaceLeader(broker)
  assert.equal(broker.agent.context.liteClients.subscriptionCount, 2_500)
})

test('a store of RocketMQ with one revive queue takes subscriptions, too', (t) => {
  const broker = leader(t)
  const { changes } = broker.agent.context
  const config = defaultTopicConfig(reviveTopicOf(broker.agent.context), 1)
  changes.propose({ kind: 'topic', config }, () => {})
  broker.run()
  replaceLeader(broker)
  assert.equal(subscribe(broker, 'c1', ['a'])?.code, 0)
  send(broker, 'a', 'a0')
  assert.deepEqual(texts(pop(broker)), ['a0'])
})

test('what a client writes into the topic of the records changes nothing', (t) => {
  const broker = leader(t)
  const { context } = broker.agent
  const whole = { client: 'c1', group: 'G', topic: 'P', is: 'whole', added: ['a'], removed: [] }
  const bodies = ['', '[]', '{', '{"is":"whole"}']
  const odd = [
    { ...whole, added: ['a/b'] },
    { ...whole, is: '?' },
    { ...whole, group: 'none' },
  ]
  for (const body of [...bodies, ...odd.map((record) => JSON.stringify(record))]) {
    const slot = context.topics.slotOf(reviveTopicOf(context), 1)
    context.port.append(slot, encodeReviveRecord(context, 1, 'lite', body), () => {})
  }
  replaceLeader(broker)
  assert.equal(broker.agent.context.liteClients.clientCount, 0)
  assert.equal(subscribe(broker, 'c1', ['a'])?.code, 0)
})

test('a group with lite.sub.wildcard gets all lite topics, each message once', (t) => {
  const broker = leader(t, { group: { 'lite.sub.wildcard': 'true' } })
  assert.match(subscribe(broker, 'c1', ['a'])?.remark ?? '', /lite.sub.wildcard/)
  for (const client of ['c1', 'c2']) {
    assert.equal(subscribe(broker, client, [], { action: 'COMPLETE_ADD' })?.code, 0)
  }
  send(broker, 'a', 'a0')
  assert.deepEqual(texts(pop(broker, 'c1')), ['a0'])
  assert.deepEqual(pop(broker, 'c2'), [])
  const waiting = ['c1', 'c2'].map((client) =>
    broker.post(popRequest(client, { pollTime: '20000' })),
  )
  broker.run()
  send(broker, 'new', 'n0')
  const responses = () => waiting.map((opaque) => texts(got(broker.responseFor(opaque))))
  assert.deepEqual(responses().flat(), ['n0'])
  const topic = ask(broker, 200_076, { parentTopic: 'P', liteTopic: 'new' })
  assert.deepEqual(topic.subscriber, [{ clientId: '*', group: 'G' }])
  const named = { parentTopic: 'P', group: 'G', clientId: 'c1', maxCount: '10' }
  assert.deepEqual(ask(broker, 200_077, named).liteTopicSet, ['P@G'])
  replaceLeader(broker)
  send(broker, 'later', 'l0')
  assert.deepEqual(texts(pop(broker, 'c2')), ['l0'])
})

test('a message that overtakes the deletion of its lite topic reaches the whole group', (t) => {
  const broker = leader(t, { group: { 'lite.sub.wildcard': 'true' } })
  send(broker, 'a', 'a0')
  assert.deepEqual(texts(pop(broker)), ['a0'])
  assert.equal(broker.request(popRequest('c1', { pollTime: '60000' })), undefined)
  const { changes } = broker.agent.context
  // In one round with the message, which is looked at before the deletion takes effect.
  broker.port.deliver(() => changes.propose({ kind: 'deleteTopic', topic: '%LMQ%$P$a' }, () => {}))
  send(broker, 'a', 'a1')
  broker.advance(MINUTE_MS / 2)
  assert.deepEqual(
    broker.frames().flatMap(({ command }) => texts(got(command))),
    ['a1'],
  )
})

test('a pop whose client is gone leaves its message to the next one', (t) => {
  const broker = leader(t, { group: { 'lite.sub.wildcard': 'true' } })
  broker.connect(2)
  for (const connectionId of [2, 1]) {
    const request = popRequest(`c${connectionId}`, { pollTime: '20000' })
    assert.equal(broker.request({ ...request, connectionId }), undefined)
  }
  broker.port.deliver((events) => events.onClosed(2))
  send(broker, 'a', 'a0')
  assert.deepEqual(
    broker.frames().flatMap(({ command }) => texts(got(command))),
    ['a0'],
  )
})

test('a subscription ends by request, by silence, or with its topic', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a', 'b'])
  subscribe(broker, 'c1', ['a'], { action: 'PARTIAL_REMOVE' })
  for (const name of ['a', 'b']) send(broker, name, name)
  assert.deepEqual(texts(pop(broker)), ['b'])
  const { liteClients } = broker.agent.context
  for (let minute = 0; minute < 4; minute++) broker.advance(MINUTE_MS)
  assert.deepEqual([liteClients.clientCount, liteClients.subscriptionCount], [0, 0])
  subscribe(broker, 'c1', ['a'])
  assert.equal(broker.request({ code: 215, ext: { topic: 'P' } })?.code, 0)
  assert.equal(liteClients.subscriptionCount, 0)
  assert.equal(broker.store.queues.find('%LMQ%$P$a', 0), undefined)
})

test('in an exclusive group the newest subscriber has a lite topic alone', (t) => {
  const broker = leader(t, { group: { 'lite.sub.model': 'Exclusive' } })
  subscribe(broker, 'c1', ['a'])
  const excluded = broker.frames().length
  assert.equal(excluded, 0)
  subscribe(broker, 'c2', ['a'])
  const [notice] = broker.frames()
  assert.deepEqual(
    [notice?.command.code, notice?.command.ext],
    [200_073, { clientId: 'c1', consumerGroup: 'G', liteTopic: 'a' }],
  )
  send(broker, 'a', 'a0')
  assert.deepEqual(pop(broker, 'c1'), [])
  assert.deepEqual(texts(pop(broker, 'c2')), ['a0'])
})

test('a client chooses where its group begins', (t) => {
  const broker = leader(t)
  for (const body of ['a0', 'a1', 'a2']) send(broker, 'a', body)
  const from = (type: string, value: number) =>
    subscribe(broker, 'c1', ['a'], { offsetOption: { type, value } })?.code
  assert.equal(from('OFFSET', 1), 0)
  const popped = pop(broker)
  assert.deepEqual(texts(popped), ['a1', 'a2'])
  assert.equal(from('POLICY', 1), 0)
  assert.deepEqual(texts(pop(broker)), ['a0', 'a1', 'a2'])
})

test('lite topics without new messages are deleted after the time of their parent', (t) => {
  const broker = leader(t, { topic: ',+lite.topic.expiration=20' })
  for (const name of ['a', 'b']) send(broker, name, name)
  const queues = () => ['a', 'b'].map((name) => broker.store.queues.maxOffset(`%LMQ%$P$${name}`, 0))
  for (let minute = 0; minute < 15; minute++) broker.advance(MINUTE_MS)
  send(broker, 'b', 'b')
  for (let minute = 0; minute < 10; minute++) broker.advance(MINUTE_MS)
  assert.deepEqual(queues(), [0, 2])
})

test('administrators see lite topics, their groups and clients', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  for (const body of ['a0', 'a1']) send(broker, 'a', body)
  pop(broker, 'c1', { maxMsgNum: '1' })
  const whole = ask(broker, 200_074, {})
  assert.deepEqual(
    [whole.currentLmqNum, whole.liteSubscriptionCount, whole.topicMeta, whole.groupMeta],
    [1, 1, { P: -1 }, { P: ['G'] }],
  )
  assert.deepEqual(ask(broker, 200_075, { topic: 'P' }), {
    topic: 'P',
    ttl: -1,
    groups: ['G'],
    lmqNum: 1,
    liteTopicCount: 1,
  })
  const topic = ask(broker, 200_076, { parentTopic: 'P', liteTopic: 'a' })
  assert.deepEqual(topic.subscriber, [{ clientId: 'c1', group: 'G' }])
  assert.equal(topic.topicOffset.maxOffset, 2)
  const named = { parentTopic: 'P', group: 'G', clientId: 'c1', maxCount: '10' }
  assert.deepEqual(ask(broker, 200_077, named).liteTopicSet, ['%LMQ%$P$a'])
  const group = ask(broker, 200_078, { group: 'G', liteTopic: '', topK: '5' })
  assert.deepEqual([group.totalLagCount, group.lagCountTopK[0].liteTopic], [2, 'a'])
  assert.equal(ask(broker, 200_078, { group: 'G', liteTopic: 'a' }).totalLagCount, 2)
  assert.equal(broker.request({ code: 200_079, ext: { group: 'G' } })?.code, 0)
})

test('invalid requests are rejected with their reason', (t) => {
  const broker = leader(t, { settings: { maxLmqConsumeQueueNum: 1 } })
  send(broker, 'a', 'x')
  const rejections: [ReturnType<typeof send>, number, RegExp][] = [
    [send(broker, '', 'x'), 13, /must name its lite topic/],
    [send(broker, 'a/b', 'x'), 13, /only letters, digits/],
    [subscribe(broker, 'c1', ['a', 'b']), 2017, /maxLmqConsumeQueueNum/],
    [subscribe(broker, 'c1', ['a'], { topic: 'TBW102' }), INVALID_PARAMETER, /not LITE/],
    [subscribe(broker, 'c1', ['a'], { group: 'none' }), 26, /not exist/],
    [updateGroup(broker, { 'lite.sub.wildcard': 'false' }), INVALID_PARAMETER, /-lite.sub.wild/],
    [updateGroup(broker, { 'lite.sub.client.max.event.cnt': '9' }), INVALID_PARAMETER, /least 10/],
    [broker.request(popRequest('c1', { maxMsgNum: '33' })), INVALID_PARAMETER, /greater than 32/],
  ]
  for (const [response, code, reason] of rejections) {
    assert.equal(response?.code, code, response?.remark)
    assert.match(response?.remark ?? '', reason)
  }
})

test('a dead letter of a lite topic does not come back through it', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  send(broker, 'a', 'a0')
  const [message] = pop(broker)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  assert.ok(broker.store.queues.find('%LMQ%$P$a', 0)?.unitAt(0, unit))
  const ext = { group: 'G', offset: String(unit.physicalOffset), delayLevel: '-1' }
  assert.equal(broker.request({ code: 36, ext: { ...ext, originTopic: 'P' } })?.code, 0)
  assert.equal(ack(broker, message!), 0)
  const { queues } = broker.store
  assert.deepEqual([queues.maxOffset('%DLQ%G', 0), queues.maxOffset('%LMQ%$P$a', 0)], [1, 1])
  assert.deepEqual(pop(broker), [])
})

test('what does not fit into one pop comes with the next', (t) => {
  const broker = leader(t)
  const names = Array.from({ length: 40 }, (_, at) => `n${at}`)
  subscribe(broker, 'c1', names)
  for (const name of names) send(broker, name, name)
  const first = pop(broker, 'c1', { maxMsgNum: '32' })
  const rest = pop(broker, 'c1', { maxMsgNum: '32' })
  assert.deepEqual([first.length, rest.length], [32, 8])
  assert.deepEqual(texts([...first, ...rest]), [...names].sort())
})

test('without light queues messages to lite topics are rejected, and not lost', (t) => {
  const broker = leader(t, { settings: { enableLmq: false } })
  assert.match(send(broker, 'a', 'x')?.remark ?? '', /require enableLmq=true/)
  assert.match(subscribe(broker, 'c1', ['a'])?.remark ?? '', /require enableLmq=true/)
})

test('clients without subscriptions are limited, too', (t) => {
  const broker = leader(t)
  const touch = (first: number, count: number) => {
    const subscriptionSet = Array.from({ length: count }, (_, at) => {
      const clientId = `client-${first + at}`
      return { action: 'COMPLETE_ADD', clientId, group: 'G', topic: 'P', liteTopicSet: [] }
    })
    return broker.request({ code: 200_071, body: JSON.stringify({ subscriptionSet }) })
  }
  for (let first = 0; first < 100_000; first += 10_000) assert.equal(touch(first, 10_000)?.code, 0)
  const rejected = touch(100_000, 1)
  assert.match(rejected?.remark ?? '', /limit of 100000 lite topic clients/)
  assert.equal(touch(5, 1)?.code, 0, 'those that are known go on')
})

test('a client asks again while its pop is in progress: it gets the messages at once', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['x'])
  send(broker, 'x', 'a')
  const request = popRequest('c1', { pollTime: '15000', attemptId: 'A' })
  broker.port.autoCommit = false
  broker.post(request)
  broker.run()
  const again = broker.post(request)
  broker.run()
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.deepEqual(texts(got(broker.responseFor(again))), ['a'])
})

test('a pop fails: another client of the group that waits gets its messages', (t) => {
  const broker = leader(t)
  for (const clientId of ['c1', 'c2']) subscribe(broker, clientId, ['x'])
  send(broker, 'x', 'a')
  broker.port.failWith = () => 'BUSY'
  const failing = broker.post(popRequest('c1'))
  const waiting = broker.post(popRequest('c2', { pollTime: '15000' }))
  broker.agent.duty()
  broker.port.failWith = () => undefined
  broker.run()
  assert.notEqual(broker.responseFor(failing)?.code, 0)
  assert.deepEqual(texts(got(broker.responseFor(waiting))), ['a'])
})

test('a consumer group that a limit has rejected is reported for two minutes', (t) => {
  const broker = leader(t, { settings: { maxLmqConsumeQueueNum: 1 } })
  send(broker, 'a', 'x')
  assert.equal(subscribe(broker, 'c1', ['a', 'b'])?.code, 2017)
  assert.equal(ask(broker, 28, {}).table.limitedGroups, 'G:lightQueues')
  broker.advance(120_000)
  assert.equal(ask(broker, 28, {}).table.limitedGroups, '')
})
