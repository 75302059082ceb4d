import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../../broker-agent-fake.ts'
import { messagesIn } from '../../../recorded-frames-fake.ts'

/** The queue has one message with the tag A, and two with B. */
function brokerWithMessages(t: TestContext): TestBroker {
  const broker = new TestBroker({ enablePropertyFilter: true }).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 1), () => {})
  broker.run()
  for (const tag of ['A', 'B', 'B']) send(broker, tag)
  return broker
}

function send(broker: TestBroker, tag: string): void {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  const request = { code: 310, ext: { ...ext, i: `TAGS\u0001${tag}\u0002` }, body: 'x' }
  assert.equal(broker.request(request)?.code, 0)
}

/** A push consumer's long poll, which carries no subscription. */
function pull(broker: TestBroker, more: Record<string, string> = {}, connectionId = 1): number {
  const ext = {
    ...{ consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: '0', maxMsgNums: '32' },
    ...{ sysFlag: '2', commitOffset: '0', suspendTimeoutMillis: '15000', subVersion: '5', ...more },
  }
  const opaque = broker.post({ code: RequestCode.PULL_MESSAGE, ext, connectionId })
  broker.run()
  return opaque
}

/** Responds to the broker's only request. */
function respond(broker: TestBroker, body: string): void {
  const calls = broker
    .frames()
    .filter(({ command }) => command.code === RequestCode.GET_CONSUMER_RUNNING_INFO)
  assert.deepEqual(
    calls.map(({ command }) => command.ext.consumerGroup),
    ['G'],
  )
  broker.respondToCall(1, calls[0]?.command.opaque ?? -1, Buffer.from(body))
}

/** As fastjson writes it, with objects as keys. */
function runningInfo(subscription: object, messageModel = 'CLUSTERING'): string {
  const subscriptionSet = [{ topic: 'T', subVersion: 5, ...subscription }]
  const rest = JSON.stringify({ properties: { messageModel }, subscriptionSet })
  return `{"mqTable":{{"brokerName":"b","queueId":0,"topic":"T"}:{"locked":false}},${rest.slice(1)}`
}

function heartbeat(broker: TestBroker, subString: string, subVersion: number): void {
  const consumer = { groupName: 'G', subscriptionDataSet: [{ topic: 'T', subString, subVersion }] }
  const body = JSON.stringify({ clientID: 'c', consumerDataSet: [consumer] })
  assert.equal(broker.request({ code: RequestCode.HEART_BEAT, body })?.code, 0)
}

function countOf(broker: TestBroker, opaque: number): number {
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, ResponseCode.SUCCESS)
  return messagesIn(response.body).length
}

for (const subscription of [
  { subString: 'B' },
  { subString: "TAGS = 'B'", expressionType: 'SQL92' },
]) {
  test(`a leader without a heartbeat asks once for the subscription ${subscription.subString}`, (t) => {
    const broker = brokerWithMessages(t)
    const [first, waiting] = [pull(broker), pull(broker, { queueOffset: '3' })]
    respond(broker, runningInfo(subscription))
    assert.equal(countOf(broker, first), 2)
    assert.equal(countOf(broker, pull(broker)), 2)
    send(broker, 'A')
    send(broker, 'B')
    assert.equal(countOf(broker, waiting), 1)
  })
}

test('a subscription that is newer than the last heartbeat is used until the next one', (t) => {
  const broker = brokerWithMessages(t)
  heartbeat(broker, 'A', 4)
  const first = pull(broker)
  respond(broker, runningInfo({ subString: 'B' }))
  assert.equal(countOf(broker, first), 2)
  heartbeat(broker, '*', 6)
  assert.equal(countOf(broker, pull(broker)), 3)
  assert.equal(broker.agent.context.consumers.registration.reportOf(1, 'G'), undefined)
})

test('a report applies only to its connection, and ends with it', (t) => {
  const broker = brokerWithMessages(t)
  pull(broker)
  respond(broker, runningInfo({ subString: 'B' }))
  broker.connect(2)
  const silent = pull(broker, {}, 2)
  broker.advance(3_000)
  assert.equal(broker.responseFor(silent)?.code, ResponseCode.SUBSCRIPTION_NOT_EXIST)
  broker.disconnect(1)
  assert.equal(broker.agent.context.consumers.registration.reportOf(1, 'G'), undefined)
})

test('a pull fails if the report is malformed, outdated or of a forbidden broadcast', (t) => {
  const broker = brokerWithMessages(t)
  const config = { ...defaultConsumerGroupConfig('G'), consumeBroadcastEnable: false }
  broker.agent.context.changes.propose({ kind: 'group', config }, () => {})
  broker.run()
  for (const [body, code] of [
    ['{"subscriptionSet":[', ResponseCode.SUBSCRIPTION_NOT_EXIST],
    ['{"subscriptionSet":[7]}', ResponseCode.SUBSCRIPTION_NOT_EXIST],
    [runningInfo({ topic: 'Other' }), ResponseCode.SUBSCRIPTION_NOT_EXIST],
    [runningInfo({ subVersion: 4 }), ResponseCode.SUBSCRIPTION_NOT_LATEST],
    [runningInfo({}, 'BROADCASTING'), ResponseCode.NO_PERMISSION],
  ] as const) {
    const opaque = pull(broker)
    respond(broker, body)
    assert.equal(broker.responseFor(opaque)?.code, code, body)
  }
})

test('a reset is rejected if a consumer has reported broadcasting before its first heartbeat', (t) => {
  const broker = brokerWithMessages(t)
  pull(broker)
  respond(broker, runningInfo({ subString: '*' }, 'BROADCASTING'))
  broker.run()
  const ext = { topic: 'T', group: 'G', timestamp: '0', isForce: 'true' }
  const response = broker.request({ code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext })
  assert.match(response?.remark ?? '', /G is broadcasting/)
})
