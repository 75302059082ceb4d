import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig } from '@ringledger/store/state'
import { exposition } from '../../../../metrics/exposition.ts'
import { joinPieces } from '../../../../metrics/samples.ts'
import { pop, popLeader } from '../../pop/pop-client-fake.ts'
import { commit, must, produce, statusOf } from '../../timeline/timeline-client-fake.ts'

/** Consumer `c<id>` of G on connection `id`. An expression with `=` is SQL92. */
function beat(broker, id, expressions, messageModel = 'CLUSTERING', more = {}) {
  if (!broker.agent.context.connections.has(id)) broker.connect(id)
  const subscriptionDataSet = Object.entries(expressions).map(([topic, subString]) => {
    const expressionType = subString.includes('=') ? 'SQL92' : 'TAG'
    return { topic, subString, expressionType, subVersion: id }
  })
  const consumerDataSet = [{ groupName: 'G', messageModel, subscriptionDataSet }]
  const body = JSON.stringify({ clientID: `c${id}`, consumerDataSet, ...more })
  return broker.request({ code: RequestCode.HEART_BEAT, body, connectionId: id })
}

function metrics(broker) {
  broker.metricPieces.length = 0
  broker.agent.metrics.request(10_000)
  broker.run()
  return [...exposition(joinPieces(broker.metricPieces), {})].join('')
}

/** The consumer list, the runtime information and the metrics must agree. */
function differences(broker) {
  const list = must(broker, RequestCode.GET_CONSUMER_CONNECTION_LIST, { consumerGroup: 'G' })
  const found = (JSON.parse(String(list.body)).mixedSubscriptions ?? []).flatMap(
    ({ topic, variants }) =>
      variants.map(
        (one) => `${topic}: ${`${one.type} ${one.expression}`.trim()}: ${one.clientIds}`,
      ),
  )
  const { table } = JSON.parse(String(must(broker, RequestCode.GET_BROKER_RUNTIME_INFO, {}).body))
  assert.equal(table.mixedSubscriptionGroups, found.length > 0 ? 'G' : '')
  const series =
    /^ringledger_mixed_subscriptions.*topic="(.*)",subscription="(.*)",clients="(.*)"/gm
  const measured = Array.from(metrics(broker).matchAll(series), (one) => one.slice(1).join(': '))
  assert.deepEqual(measured, found)
  return found
}

for (const [name, first, second, expected] of [
  ['tags', [{ T: 'a' }], [{ T: 'b' }], ['T: TAG a: c2', 'T: TAG b: c3']],
  ['filters', [{ T: 'x = 1' }], [{ T: 'x = 2' }], ['T: SQL92 x = 1: c2', 'T: SQL92 x = 2: c3']],
  ['topics', [{ T: '*', U: '*' }], [{ T: '*' }], ['U: TAG *: c2', 'U: NONE: c3']],
  ['models', [{ T: '*' }], [{ T: '*' }, 'BROADCASTING'], ['T: TAG *: c2', 'T: BROADCASTING: c3']],
  [
    'tags of broadcasting consumers',
    [{ T: 'a' }, 'BROADCASTING'],
    [{ T: 'b' }, 'BROADCASTING'],
    [],
  ],
  ['orders of tags', [{ T: 'a || b' }], [{ T: 'b||a' }], []],
  ['spellings of a filter', [{ T: 'x=1 and y=2' }], [{ T: 'x = 1 AND y = 2' }], []],
  ['retry topics', [{ T: '*', '%RETRY%G': '*' }], [{ T: '*' }], []],
  [
    'topics of broadcasting consumers',
    [{ T: '*' }, 'BROADCASTING'],
    [{ U: '*' }, 'BROADCASTING'],
    [],
  ],
]) {
  test(`different ${name} are ${expected.length > 0 ? 'reported' : 'not reported'}`, (t) => {
    const broker = popLeader(t)
    beat(broker, 2, ...first)
    beat(broker, 3, ...second)
    assert.deepEqual(differences(broker), expected)
    broker.disconnect(2)
    assert.deepEqual(differences(broker), [])
  })
}

test('gRPC consumers may differ in topics, but not in filters, also on one connection', (t) => {
  const broker = popLeader(t)
  broker.agent.context.calls.speaksGrpc = () => true
  beat(broker, 2, { T: 'a' })
  beat(broker, 3, { U: '*' })
  assert.deepEqual(differences(broker), [])
  beat(broker, 2, { T: 'b' }, 'CLUSTERING', { clientID: 'other' })
  assert.deepEqual(differences(broker), ['T: TAG a: c2', 'T: TAG b: other'])
})

test('consumers that are known only by their pops are compared', (t) => {
  const broker = popLeader(t)
  produce(broker, 'm')
  for (const exp of ['a', 'b']) pop(broker, { clientId: `p${exp}`, exp, expType: 'TAG' })
  assert.deepEqual(differences(broker), ['T: TAG a: pa', 'T: TAG b: pb'])
})

test('each consumer whose subscriptions are unknown is asked for them', (t) => {
  const broker = popLeader(t)
  const brief = { heartbeatFingerprint: 7, withoutSub: true }
  beat(broker, 2, { T: 'a' }, 'CLUSTERING', { heartbeatFingerprint: 7 })
  assert.equal(beat(broker, 2, {}, 'CLUSTERING', brief).ext.IS_SUB_CHANGE, 'false')
  assert.equal(beat(broker, 3, {}, 'CLUSTERING', brief).ext.IS_SUB_CHANGE, 'true')
})

test('a message that one of the consumers would skip is not called consumed', (t) => {
  const broker = popLeader(t)
  produce(broker, 'first')
  beat(broker, 2, { T: 'paid||both' })
  beat(broker, 3, { T: 'refund||both' })
  commit(broker, 'G', 0)
  broker.advance(5_000)
  const [skipped, both] = ['refund', 'both'].map((TAGS) => produce(broker, TAGS, { TAGS }))
  commit(broker, 'G', 3)
  assert.equal(statusOf(broker, skipped, 'G'), 'FILTER_CHANGED')
  assert.equal(statusOf(broker, both, 'G'), 'CONSUMED')
  broker.disconnect(2)
  broker.advance(5_000)
  const later = produce(broker, 'later', { TAGS: 'refund' })
  commit(broker, 'G', 4)
  assert.equal(statusOf(broker, skipped, 'G'), 'FILTER_CHANGED')
  assert.equal(statusOf(broker, later, 'G'), 'CONSUMED')
})

test('a topic has lag while a consumer subscribes to it, or no consumer runs', (t) => {
  const broker = popLeader(t)
  const lag = () => {
    const sum = (text, pattern) =>
      [...String(text).matchAll(pattern)].reduce((total, [, value]) => total + Number(value), 0)
    const measured = sum(metrics(broker), /^rocketmq_consumer_lag_messages.*"G".* (\d+)$/gm)
    for (const code of [RequestCode.GET_CONSUME_STATS, RequestCode.GET_BROKER_CONSUME_STATS]) {
      const { body } = must(broker, code, { consumerGroup: 'G', withLag: 'true' })
      assert.equal(sum(body, /"messages":(\d+)/g), measured)
    }
    const { rows } = JSON.parse(
      String(must(broker, RequestCode.GET_CONSUMER_GROUP_SUMMARIES, {}).body),
    )
    assert.equal(rows.find(([group]) => group === 'G')[3], measured)
    return measured
  }
  for (const name of ['a', 'b']) produce(broker, name)
  beat(broker, 2, { T: '*', U: '*' })
  commit(broker, 'G', 0)
  beat(broker, 3, { U: '*' })
  assert.equal(lag(), 2, 'whichever heartbeat is the last')
  beat(broker, 2, { T: '*', U: '*' })
  broker.disconnect(2)
  assert.equal(lag(), 0)
  broker.disconnect(3)
  assert.equal(lag(), 2)
  beat(broker, 3, { U: '*' })
  pop(broker)
  assert.equal(lag(), 2, 'a pop counts as a subscription')
})

const RESET = { topic: 'T', group: 'G', timestamp: '0' }

test('the offsets of a broadcasting consumer group cannot be moved, also after it stops', (t) => {
  const broker = popLeader(t)
  produce(broker, 'm')
  const rejects = (code, ext) => {
    const response = broker.request({ code, ext })
    assert.equal(response?.code, ResponseCode.SYSTEM_ERROR)
    assert.match(response.remark, /G is broadcasting/)
  }
  beat(broker, 2, { T: '*' }, 'BROADCASTING')
  rejects(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, RESET)
  rejects(RequestCode.CLONE_GROUP_OFFSET, { srcGroup: 'Other', destGroup: 'G' })
  broker.disconnect(2)
  rejects(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, { ...RESET, queueId: '0', offset: '0' })
  const update = { consumerGroup: 'G', topic: 'T', queueId: '0', commitOffset: '0' }
  rejects(RequestCode.UPDATE_CONSUMER_OFFSET, update)
  beat(broker, 2, { T: '*' })
  must(broker, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, RESET)
})

test('every later leader knows that a consumer group broadcasts, until it no longer does', (t) => {
  const endings = {
    'a clustering consumer': (broker) => {
      beat(broker, 3, { T: '*' })
      broker.disconnect(3)
    },
    'a pop without a heartbeat': (broker) => pop(broker),
    'the operator': (broker) =>
      must(broker, 200, {}, JSON.stringify({ groupName: 'G', consumeBroadcastEnable: false })),
  }
  for (const [name, end] of Object.entries(endings)) {
    const broker = popLeader(t)
    const configure = () => must(broker, 200, {}, JSON.stringify({ groupName: 'G' }))
    const restart = (term) => {
      broker.restart(true)
      broker.lead(term)
    }
    const reset = { code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext: RESET }
    produce(broker, 'm')
    configure()
    beat(broker, 2, { T: '*' }, 'BROADCASTING')
    configure()
    restart(2)
    assert.match(broker.request(reset).remark, /G is broadcasting/, name)
    const body = JSON.stringify({ topic: 'T', consumerGroup: 'G', mode: 'POP' })
    const mode = broker.request({ code: RequestCode.SET_MESSAGE_REQUEST_MODE, body })
    assert.match(mode.remark, /G is broadcasting, so its consumers always pull/)
    const shown = must(broker, RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, { group: 'G' })
    assert.doesNotMatch(String(shown.body), /isBroadcasting/)
    end(broker)
    restart(3)
    assert.equal(broker.request(reset).code, 0, name)
  }
})

test('a reset for a consumer group that may be broadcasting says so', (t) => {
  const broker = popLeader(t)
  const remarkOfReset = (group) => {
    must(broker, 200, {}, JSON.stringify({ groupName: group }))
    return must(broker, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, { ...RESET, group }).remark ?? ''
  }
  assert.match(remarkOfReset('Unseen'), /if its consumers are broadcasting, they ignore this reset/)
  beat(broker, 2, { T: '*' })
  assert.equal(remarkOfReset('G'), '')
  broker.disconnect(2)
  assert.equal(remarkOfReset('G'), '')
})

test('a reset fails for a consumer group of 0.7.0 that may be broadcasting', (t) => {
  const broker = popLeader(t)
  const reset = (group) =>
    broker.request({ code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext: { ...RESET, group } })
  for (const group of ['Cache', 'Billing']) {
    broker.writeRecord({ kind: 'group', config: defaultConsumerGroupConfig(group) })
  }
  must(broker, RequestCode.UPDATE_AND_CREATE_TOPIC, {
    topic: 'U',
    readQueueNums: '1',
    writeQueueNums: '1',
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
  })
  const offset = { consumerGroup: 'Billing', topic: 'U', queueId: '0', commitOffset: '0' }
  must(broker, RequestCode.UPDATE_CONSUMER_OFFSET, offset)
  beat(broker, 2, { T: '*' })
  must(broker, 200, {}, JSON.stringify({ groupName: 'G' }))
  broker.restart(true)
  broker.lead(2)
  assert.match(reset('Cache').remark, /Cache has neither offsets nor a running consumer.* -d false/)
  assert.equal(reset('G').code, 0, 'a clustering consumer has created it')
  assert.equal(reset('Billing').code, 0, 'an offset in another topic shows that it is clustering')
  must(broker, 200, {}, JSON.stringify({ groupName: 'Cache', consumeBroadcastEnable: false }))
  assert.equal(reset('Cache').code, 0)
})

test('a reset outlasts a failover and a late commit, for pulls and for pops', (t) => {
  const broker = popLeader(t)
  for (const name of ['a', 'b']) produce(broker, name)
  beat(broker, 2, { T: '*' })
  const resetAndFailOver = (term) => {
    must(broker, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, RESET)
    broker.follow(term)
    broker.lead(term + 1)
  }
  commit(broker, 'G', 2)
  resetAndFailOver(2)
  commit(broker, 'G', 2)
  const ext = {
    ...{ consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: '2', maxMsgNums: '9' },
    ...{ sysFlag: '5', commitOffset: '2', suspendTimeoutMillis: '0', subVersion: '0' },
  }
  const pulled = broker.request({ code: RequestCode.PULL_MESSAGE, ext })
  assert.deepEqual([pulled.code, pulled.ext.nextBeginOffset], [ResponseCode.PULL_OFFSET_MOVED, '0'])
  assert.equal(pop(broker).length, 2)
  resetAndFailOver(4)
  assert.equal(pop(broker).length, 2)
})
