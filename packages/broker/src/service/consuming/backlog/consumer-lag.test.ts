import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody, RequestCode, SystemTopic } from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { ack, pop, popLeader, send, texts } from '../pop/pop-client-fake.ts'
import { refreshLag } from './consumer-lag.ts'
import { consumerGroupLag } from './consumer-lag-fake.ts'

/** Ready, in flight and in retry. The metrics and the consume statistics must agree. */
function lagOf(broker: TestBroker): number[] {
  broker.advance(250)
  const { context } = broker.agent
  broker.metricPieces.length = 0
  broker.agent.metrics.request(10_000)
  broker.run()
  assert.ok(refreshLag(context))
  const { messages, ready, inflight, retrying } = consumerGroupLag(context, 'G')
  const sum = (text: string, pattern: RegExp): number =>
    [...text.matchAll(pattern)].reduce((total, [, value]) => total + Number(value), 0)
  const metrics = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  assert.equal(sum(metrics, /^rocketmq_consumer_lag_messages.*"G".* (\d+)$/gm), messages)
  assert.equal(sum(metrics, /^rocketmq_consumer_inflight_messages.*"G".* (\d+)$/gm), inflight)
  const ext = { consumerGroup: 'G', withLag: 'true' }
  for (const code of [RequestCode.GET_CONSUME_STATS, RequestCode.GET_BROKER_CONSUME_STATS]) {
    const body = parseJsonBody(broker.request({ code, ext })?.body)
    const stats = JSON.stringify(body.consumeStatsList?.find((one) => one.G) ?? body)
    assert.equal(sum(stats, /"messages":(\d+)/g), messages)
  }
  return [ready, inflight, retrying]
}

test('popped messages count until they are acknowledged, also in retry and after a failover', (t) => {
  const broker = popLeader(t)
  for (let number = 0; number < 40; number++) send(broker, `m${number}`)
  const popped = pop(broker)
  assert.deepEqual(lagOf(broker), [8, 32, 0])
  for (const one of popped.slice(0, 12)) ack(broker, one)
  assert.deepEqual(lagOf(broker), [8, 20, 0])
  broker.follow(2)
  assert.equal(refreshLag(broker.agent.context), false)
  broker.lead(3)
  assert.deepEqual(lagOf(broker), [8, 20, 0])
  broker.advance(10_000)
  assert.deepEqual(lagOf(broker), [8, 0, 20])
  const again = pop(broker)
  assert.deepEqual(lagOf(broker), [0, 28, 0])
  for (const one of again) ack(broker, one)
  assert.deepEqual(lagOf(broker), [0, 0, 0])
})

test('a deleted consumer group lags in no list, until a new one continues with its offsets', (t) => {
  const broker = popLeader(t)
  for (let number = 0; number < 5; number++) send(broker, `m${number}`)
  ack(broker, pop(broker, { maxMsgNums: '1' })[0])
  assert.deepEqual(lagOf(broker), [4, 0, 0])
  const ask = (code: number, ext = {}) => String(broker.request({ code, ext })?.body)
  const reports = (): boolean[] => {
    broker.metricPieces.length = 0
    broker.agent.metrics.request(10_000)
    broker.run()
    return [
      /consumer_lag.*"G"/.test([...exposition(joinPieces(broker.metricPieces), {})].join('')),
      ask(RequestCode.GET_TOPIC_SUMMARIES).includes(',4]'),
      ask(RequestCode.GET_CONSUMER_GROUP_SUMMARIES, { topic: 'T' }).includes('"G"'),
      ask(RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { topic: 'T' }).includes('"G"'),
    ]
  }
  assert.deepEqual(reports(), [true, true, true, true])
  ask(RequestCode.DELETE_SUBSCRIPTIONGROUP, { groupName: 'G', force: 'true' })
  assert.deepEqual(reports(), [false, false, false, false])
  pop(broker, { maxMsgNums: '1' })
  assert.deepEqual(lagOf(broker), [3, 1, 0])
})

test('ordered messages in flight count once', (t) => {
  const broker = popLeader(t)
  for (let number = 0; number < 5; number++) send(broker, `m${number}`)
  const [first] = pop(broker, { order: 'true', maxMsgNums: '3' })
  assert.deepEqual(lagOf(broker), [2, 3, 0])
  ack(broker, first)
  assert.deepEqual(lagOf(broker), [2, 2, 0])
})

test('ordered messages that retention has deleted count only until their timeout', (t) => {
  const broker = popLeader(t)
  for (let number = 0; number < 3; number++) send(broker, `m${number}`)
  pop(broker, { order: 'true', maxMsgNums: '3', invisibleTime: '1000' })
  broker.store.logFirstPosition = broker.store.dispatchedPosition
  assert.deepEqual(lagOf(broker), [0, 3, 0])
  broker.advance(1_000)
  assert.deepEqual(lagOf(broker), [0, 0, 0])
})

test('timed-out ordered messages that a pull consumer has passed neither lag nor block', (t) => {
  const broker = popLeader(t)
  const ext = { consumerGroup: 'G', group: 'G', topic: 'T', queueId: '0' }
  const blockedCount = (): number =>
    JSON.parse(`${broker.request({ code: RequestCode.GET_BLOCKED_KEYS, ext })?.body}`).blockedCount
  for (let number = 0; number < 3; number++) send(broker, `m${number}`)
  pop(broker, { order: 'true', maxMsgNums: '3', invisibleTime: '1000' })
  broker.advance(1_000)
  assert.equal(blockedCount(), 1)
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: { ...ext, commitOffset: '2' } })
  assert.deepEqual([lagOf(broker), blockedCount()], [[0, 1, 0], 0])
  assert.deepEqual(texts(pop(broker, { order: 'true' })), ['m2'])
})

test('a migrated retry without a valid queue id counts in queue 0, which gets it', (t) => {
  const broker = popLeader(t)
  send(broker, 'm')
  const [popped] = pop(broker)
  ack(broker, popped)
  const ext = { offset: String(popped.message.physicalOffset), group: 'G', delayLevel: '3' }
  broker.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
  for (const queueId of ['', 'REAL_QID\x01-1\x02', 'REAL_QID\x01x\x02']) {
    broker.commitMessage({
      topic: SystemTopic.SCHEDULE,
      queueId: 2,
      body: 'migrated',
      storeTimestampMs: broker.clock.wallMs(),
      properties: `DELAY\x013\x02REAL_TOPIC\x01%RETRY%G\x02${queueId}`,
    })
  }
  assert.deepEqual(lagOf(broker), [0, 0, 4])
  broker.advance(10_000)
  assert.equal(broker.store.queues.maxOffset('%RETRY%G', 0), 4)
  assert.deepEqual(lagOf(broker), [0, 0, 4])
})

test('messages that were sent back count while they wait for their delay', (t) => {
  const broker = popLeader(t)
  send(broker, 'm')
  const [popped] = pop(broker)
  ack(broker, popped)
  const offset = String(popped.message.physicalOffset)
  for (let number = 0; number < 600; number++) {
    const ext = {
      offset,
      group: number < 400 ? 'G' : 'Other',
      delayLevel: String(3 + (number % 2)),
    }
    broker.post({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
  }
  broker.run()
  assert.equal(refreshLag(broker.agent.context), false, 'one step is bounded')
  assert.deepEqual(lagOf(broker), [0, 0, 400])
  broker.advance(10_000)
  assert.equal(broker.store.queues.maxOffset('%RETRY%G', 0), 200)
  assert.deepEqual(lagOf(broker), [0, 0, 400])
  const ext = { consumerGroup: 'G', topic: '%RETRY%G', queueId: '0', commitOffset: '200' }
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  assert.deepEqual(lagOf(broker), [0, 0, 200])
})

test("RocketMQ's tools get only offsets", (t) => {
  const broker = popLeader(t)
  send(broker, 'm')
  pop(broker)
  broker.advance(11_000)
  broker.advance(250)
  const response = broker.request({ code: 208, ext: { consumerGroup: 'G' } })
  assert.match(String(response?.body), /"consumerOffset":1/)
  assert.doesNotMatch(String(response?.body), /lag|%RETRY%G_T/i)
})
