import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import type { TestBroker } from '../../broker-agent-fake.ts'
import * as lite from '../../consuming/lite/lite-client-fake.ts'
import { ack, pop, popLeader, send as sendPlain } from '../../consuming/pop/pop-client-fake.ts'
import { leader, send as sendTimer } from '../../producing/timers/timer-world-fake.ts'
import {
  COMMIT,
  end,
  ROLLBACK,
  sendHalf,
  transactionLeader,
} from '../../producing/transactions/transactions-fake.ts'

/** The value of each series of these metrics, by its labels. */
function scrape(broker: TestBroker, names: RegExp): Record<string, number> {
  broker.metricPieces.length = 0
  broker.agent.metrics.request(100)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  const lines = text.split('\n').filter((line) => names.test(line) && !line.startsWith('#'))
  return Object.fromEntries(
    lines.map((line) => {
      const [, name = '', labels = '', value] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? []
      return [[name, ...(labels.match(/(?<==")[^"]*/g) ?? [])].join(' '), Number(value)]
    }),
  )
}

test('timer messages: how many wait, and how many were delivered', (t) => {
  const broker = leader(t)
  for (const body of ['a', 'b']) sendTimer(broker, body, { TIMER_DELAY_MS: 3_000 })
  sendTimer(broker, 'c', { TIMER_DELAY_MS: 60_000 })
  const names = /rocketmq_tim(ing|er)/
  const idle = {
    'rocketmq_timer_dequeue_lag local disk': 0,
    'rocketmq_timer_dequeue_latency_milliseconds local disk': 0,
  }
  const waiting = 'rocketmq_timing_messages local disk rmq_sys_wheel_timer'
  const ofTopic = 'rocketmq_timing_messages local disk T'
  assert.deepEqual(scrape(broker, names), { ...idle, [waiting]: 0, [ofTopic]: 3 })
  broker.advance(3_000)
  const delivered = 'rocketmq_timer_dequeue_total local disk T'
  assert.deepEqual(scrape(broker, names), { ...idle, [waiting]: 0, [ofTopic]: 1, [delivered]: 2 })
})

test('timer messages whose topic is not read yet are in the sum', (t) => {
  const broker = leader(t)
  // More than a scrape waits for.
  for (let at = 0; at < 8_100; at++) sendTimer(broker, `${at}`, { TIMER_DELAY_MS: 3_600_000 })
  const waiting = 'rocketmq_timing_messages local disk rmq_sys_wheel_timer'
  assert.deepEqual(scrape(broker, /rocketmq_timing/), { [waiting]: 8_100 })
  const ofTopic = 'rocketmq_timing_messages local disk T'
  assert.deepEqual(scrape(broker, /rocketmq_timing/), { [waiting]: 0, [ofTopic]: 8_100 })
})

test('each sent message is inbound once, whatever the broker writes for it', (t) => {
  const broker = popLeader(t)
  sendPlain(broker, 'plain')
  sendTimer(broker, 'timer', { TIMER_DELAY_MS: 1_000 })
  end(broker, sendHalf(broker, 'half'), COMMIT)
  broker.advance(2_000)
  ack(broker, pop(broker)[0])
  broker.advance(15_000)
  assert.equal(pop(broker).length, 2)
  const { body } = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  assert.equal(JSON.parse(String(body)).table.msgPutTotalTodayNow, '3')
})

test('inbound and outbound messages count as in RocketMQ 5.5.0', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) sendPlain(broker, body)
  const [first] = pop(broker)
  ack(broker, first)
  const back = { group: 'Pull', offset: String(first.message.physicalOffset), delayLevel: '1' }
  assert.equal(broker.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext: back }).code, 0)
  for (const body of ['c', 'd', 'e']) sendTimer(broker, body, { TIMER_DELAY_MS: 1_000 })
  sendTimer(broker, 'later', { TIMER_DELAY_MS: 3_600_000 })
  for (const DELAY of [1, 1, 1, 1, 18]) sendTimer(broker, `level ${DELAY}`, { DELAY })
  const halves = ['f', 'g', 'h'].map((body) => sendHalf(broker, body))
  end(broker, halves[0], COMMIT)
  end(broker, halves[1], ROLLBACK)
  broker.advance(15_000)
  assert.equal(pop(broker).length, 9)
  assert.deepEqual(scrape(broker, /rocketmq_messages_(in|out)/), {
    // Two plain messages, and four after their delay level.
    'rocketmq_messages_in_total T normal false': 6,
    'rocketmq_messages_in_total rmq_sys_wheel_timer delay true': 4,
    'rocketmq_messages_in_total SCHEDULE_TOPIC_XXXX delay true': 5,
    'rocketmq_messages_in_total RMQ_SYS_TRANS_HALF_TOPIC transaction true': 3,
    'rocketmq_messages_in_total %RETRY%Pull delay false': 1,
    'rocketmq_messages_out_total T G false false': 10,
    'rocketmq_messages_out_total T G false true': 1,
  })
  const sum = (name) => Object.values(scrape(broker, name)).reduce((left, right) => left + right)
  assert.equal(sum(/rocketmq_message_size_count/), 19)
  assert.equal(sum(/rocketmq_message_size_sum/), sum(/rocketmq_throughput_in_total/))
  assert.deepEqual([/rocketmq_timing_messages/, /rocketmq_half_messages/].map(sum), [1, 1])
})

test('POP records and open transactions are no consumer lag', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) sendPlain(broker, body)
  ack(broker, pop(broker, { maxMsgNums: '1' })[0])
  end(broker, sendHalf(broker, 'ended'), ROLLBACK)
  sendHalf(broker, 'open')
  assert.equal(pop(broker, { invisibleTime: '600000' }).length, 1)
  for (let round = 0; round < 4; round++) broker.advance(10_000)
  assert.deepEqual(scrape(broker, /rocketmq_consumer_lag_messages/), {
    'rocketmq_consumer_lag_messages G T false false': 1,
  })
})

test('a follower reports consumer lag only while it knows no leader', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) sendPlain(broker, body)
  ack(broker, pop(broker, { maxMsgNums: '1' })[0])
  broker.advance(20_000)
  const lag = { 'rocketmq_consumer_lag_messages G T false false': 1 }
  assert.deepEqual(scrape(broker, /rocketmq_consumer_lag_messages/), lag)
  broker.follow(2)
  assert.deepEqual(scrape(broker, /rocketmq_consumer_(lag|ready|inflight|queueing)/), {})
  broker.agent.context.role.leaderId = ''
  assert.deepEqual(scrape(broker, /rocketmq_consumer_lag_messages/), lag)
})

test('a dead letter that an orderly consumer sends itself is counted', (t) => {
  const broker = popLeader(t)
  const ext = { a: 'P', b: '%RETRY%G', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  const retry = { ...ext, i: 'RETRY_TOPIC\u0001T\u0002', j: '17' }
  assert.equal(broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext: retry, body: 'a' }).code, 0)
  assert.deepEqual(scrape(broker, /rocketmq_(send_to_dlq|messages_in)/), {
    'rocketmq_send_to_dlq_messages_total T G false': 1,
  })
})

test('popped messages: how many are open, and how many returned', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) sendPlain(broker, body)
  assert.equal(pop(broker).length, 2)
  const names = /rocketmq_pop/
  const idle = {
    'rocketmq_pop_revive_lag_milliseconds 0': 0,
    'rocketmq_pop_revive_latency_milliseconds 0': 0,
  }
  const open = 'rocketmq_pop_checkpoint_buffer_size'
  assert.deepEqual(scrape(broker, names), { ...idle, [open]: 1 })
  broker.advance(10_000)
  const returned = 'rocketmq_pop_revive_retry_messages_total T G PUT_OK'
  assert.deepEqual(scrape(broker, names), { ...idle, [open]: 0, [returned]: 2 })
})

test('popped messages: which consumer group has reached its limit', (t) => {
  const broker = popLeader(t, { maxOpenPops: 1_000 })
  for (let count = 0; count < 500; count++) {
    sendPlain(broker, `m${count}`)
    pop(broker, { maxMsgNums: '1' })
  }
  pop(broker, { consumerGroup: 'Other' })
  assert.deepEqual(scrape(broker, /ringledger_(open_pops|pop_limit)/), {
    'ringledger_open_pops G': 500,
    'ringledger_open_pops Other': 1,
    'ringledger_pop_limit_reached G': 1,
    'ringledger_pop_limit_reached Other': 0,
  })
})

test('lite topics: how far a group is behind in all of one parent', (t) => {
  const broker = lite.leader(t)
  lite.subscribe(broker, 'c1', ['a', 'b'])
  for (const name of ['a', 'b']) lite.send(broker, name, name)
  for (const message of lite.pop(broker)) lite.ack(broker, message)
  for (const name of ['a', 'a', 'b']) lite.send(broker, name, name)
  broker.advance(2_000)
  const found = scrape(broker, /rocketmq_(consumer_(lag|ready|inflight)|messages_out)/)
  assert.deepEqual(found, {
    'rocketmq_consumer_lag_messages G P false false': 3,
    'rocketmq_consumer_ready_messages G P false false': 3,
    'rocketmq_consumer_lag_latency_milliseconds G P false false': 2_000,
    'rocketmq_messages_out_total P G false false': 2,
  })
})

test('transactions: how many are open, and how long they took', (t) => {
  const broker = transactionLeader(t)
  const [first] = ['a', 'b', 'c'].map((body) => sendHalf(broker, body))
  assert.ok(first)
  assert.equal(end(broker, first, COMMIT), 0)
  const found = scrape(broker, /rocketmq_(half|finish|commit)/)
  assert.equal(found['rocketmq_half_messages RMQ_SYS_TRANS_HALF_TOPIC'], 0)
  assert.equal(found['rocketmq_half_messages T'], 2)
  assert.equal(found['rocketmq_commit_messages_total T'], 1)
  assert.equal(found['rocketmq_finish_message_latency_milliseconds_count T'], 1)
})
