import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { FakeClock } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { CorruptLogError, Reads } from '@ringledger/store'
import { defaultTopicConfig } from '@ringledger/store/state'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { versionText } from '../../common/stats/sample-labels.ts'
import { StoreTimes } from '../../consuming/backlog/lag-samples.ts'

/** Of a consumer of `orders`. */
const beat = {
  clientID: 'c',
  consumerDataSet: [
    {
      groupName: 'readers',
      consumeType: 'CONSUME_PASSIVELY',
      subscriptionDataSet: [{ topic: 'orders', subString: '*' }],
    },
  ],
}

function scrape(broker: TestBroker, maxSeries = 10_000): string {
  broker.metricPieces.length = 0
  const done = broker.metricsDone
  broker.agent.metrics.request(maxSeries)
  broker.run()
  assert.equal(broker.metricsDone, done + 1)
  return [...exposition(joinPieces(broker.metricPieces), {})].join('')
}

function send(broker: TestBroker, topic: string): void {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body: 'hello' })
  broker.port.commit()
  broker.run()
}

test('messages in and out, lag and its age, by topic and group', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  send(broker, 'orders')
  broker.advance(1_000)
  scrape(broker)
  for (let number = 0; number < 3; number++) send(broker, 'orders')
  const pull = {
    consumerGroup: 'readers',
    topic: 'orders',
    queueId: '0',
    queueOffset: '0',
    maxMsgNums: '2',
    sysFlag: '4',
    commitOffset: '0',
    suspendTimeoutMillis: '0',
    subVersion: '1',
    subscription: '*',
  }
  broker.request({ code: RequestCode.HEART_BEAT, body: JSON.stringify(beat), version: 401 })
  const pulled = broker.request({ code: RequestCode.PULL_MESSAGE, ext: pull })
  assert.equal(pulled?.code, ResponseCode.SUCCESS, pulled?.remark)
  const ext = { consumerGroup: 'readers', topic: 'orders', queueId: '0', commitOffset: '1' }
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  broker.advance(6_000)
  broker.port.commit()
  broker.advance(60_000)
  const text = scrape(broker)
  const of = (name: string, labels: RegExp): number => {
    const line = text.split('\n').find((each) => each.startsWith(`${name}{`) && labels.test(each))
    assert.ok(line, `${name} in ${text}`)
    return Number(line.split(' ').at(-1))
  }
  assert.equal(of('rocketmq_messages_in_total', /topic="orders",message_type="normal"/), 4)
  assert.equal(of('rocketmq_messages_out_total', /topic="orders",consumer_group="readers"/), 2)
  const lag = /consumer_group="readers",topic="orders",is_retry="false",is_system="false"/
  assert.equal(of('rocketmq_consumer_lag_messages', lag), 3)
  assert.equal(of('rocketmq_consumer_inflight_messages', lag), 1)
  assert.equal(of('rocketmq_consumer_ready_messages', lag), 2)
  assert.ok(of('rocketmq_consumer_lag_latency_milliseconds', lag) >= 66_000)
  assert.ok(of('rocketmq_consumer_queueing_latency_milliseconds', lag) >= 66_000)
  const client = /"readers",language="java",version="v4_9_4",consume_mode="push"/
  assert.equal(of('rocketmq_consumer_connections', client), 1)
})

test('with 10,000 topics the text stays small', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const { stats } = broker.agent.context
  for (let number = 0; number < 10_000; number++) {
    const config = defaultTopicConfig(`topic-with-a-usual-name-${number}`, 1)
    broker.store.state.change({ kind: 'topic', config })
    stats.add('TOPIC_PUT_NUMS', `topic-with-a-usual-name-${number}`, number)
    stats.pulled(`topic-with-a-usual-name-${number}`, 'group', 1, number)
  }
  const text = scrape(broker)
  assert.ok(text.includes('topic-with-a-usual-name-9999'))
  assert.ok(text.length < 6_000_000, String(text.length))
  assert.ok(gzipSync(text, { level: 1 }).length < 600_000)
  assert.ok(scrape(broker, 100).length < 100_000)
})

test('versions are written as RocketMQ does', () => {
  const versions = [399, 401, 413, 475, 493, 492, 121].map(versionText)
  assert.deepEqual(versions, [
    'v4_9_3',
    'v4_9_4',
    'v5_0_0',
    'v5_3_1',
    'v5_4_0',
    'v5_4_0_snapshot',
    'v3',
  ])
})

test('messages whose time cannot be read because they are corrupt are counted', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  for (let number = 0; number < 2; number++) send(broker, 'orders')
  broker.request({ code: RequestCode.HEART_BEAT, body: JSON.stringify(beat), version: 401 })
  const ext = { consumerGroup: 'readers', topic: 'orders', queueId: '0', commitOffset: '1' }
  broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  broker.advance(6_000)
  broker.store.reader.storeTimestampAt = (offset) => {
    throw new CorruptLogError({ read: () => 0 }, offset, 'bodyCrc')
  }
  assert.match(scrape(broker), /rocketmq_consumer_lag_messages\{[^}]*\} 1\n/)
})

test('a slow disk holds up no scrape: what it did not read follows at the next one', () => {
  const clock = new FakeClock(0)
  const times = new StoreTimes(clock, new Reads(clock))
  const read = (offset: number): number | undefined =>
    times.get({ topic: `queue-${offset}`, queueId: 0 }, 'G', 'next', offset, () => {
      clock.advance(20)
      return 1_000 + offset
    })
  times.begin()
  assert.deepEqual([0, 1, 2, 3].map(read), [1_000, 1_001, 1_002, undefined])
  times.begin()
  assert.deepEqual([0, 1, 2, 3].map(read), [1_000, 1_001, 1_002, 1_003])
})
