/** Messages that a consumer has forwarded to topic T, with the properties of an earlier delivery. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  encodeBatch,
  formatProperties,
  offsetMessageIdOfHost,
  RequestCode,
} from '@ringledger/protocol'
import { pop, popLeader, texts } from '../../consuming/pop/pop-client-fake.ts'
import { HALF_TOPIC, messagesOf } from '../transactions/transactions-fake.ts'

const RETRIED = { RETRY_TOPIC: 'Orders', ORIGIN_MESSAGE_ID: 'old', DLQ_ORIGIN_TOPIC: 'Orders' }

function must(broker, code, ext, body = '') {
  const response = broker.request({ code, ext, body })
  assert.equal(response?.code, 0, response?.remark)
  return response
}

function forward(broker, properties, header = {}) {
  const i = formatProperties(
    new Map(Object.entries({ UNIQ_KEY: 'id', CLUSTER: 'C', ...properties })),
  )
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i, ...header }
  return must(broker, RequestCode.SEND_MESSAGE_V2, ext, 'body')
}

function sendBack(broker, { physicalOffset }, delayLevel) {
  const ext = { group: 'G', offset: String(physicalOffset), delayLevel: String(delayLevel) }
  must(broker, RequestCode.CONSUMER_SEND_MSG_BACK, ext)
}

function resend(broker) {
  const ext = { group: 'G', queueId: '0', consumeMode: 'POP' }
  return broker.request({ code: RequestCode.RESEND_DEAD_LETTERS, ext, body: '{"ranges":[[0,1]]}' })
}

test('retries and dead letters name the topic and the message that failed', (t) => {
  const broker = popLeader(t)
  forward(broker, RETRIED)
  const [stored] = messagesOf(broker, 'T')
  sendBack(broker, stored, 1)
  broker.advance(2_000)
  sendBack(broker, messagesOf(broker, '%RETRY%G')[0], -1)
  const [{ properties }] = messagesOf(broker, '%DLQ%G')
  const id = offsetMessageIdOfHost(stored.storeHost, stored.physicalOffset)
  const names = ['RETRY_TOPIC', 'DLQ_ORIGIN_TOPIC', 'ORIGIN_MESSAGE_ID', 'DLQ_ORIGIN_MESSAGE_ID']
  assert.deepEqual(
    names.map((name) => properties.get(name)),
    ['T', 'T', id, id],
  )
})

test('a resent dead letter reaches its consumer group, also if it was stored with the wrong topic', (t) => {
  for (const kind of ['new', 'stored earlier', 'original unknown']) {
    const broker = popLeader(t)
    forward(broker, {}, { b: 'Orders' })
    forward(broker, RETRIED)
    const [{ message }] = pop(broker)
    if (kind === 'new') sendBack(broker, message, -1)
    else {
      const key = kind === 'stored earlier' ? 'id' : 'other'
      forward(broker, { ...RETRIED, UNIQ_KEY: key }, { b: '%DLQ%G' })
    }
    const response = resend(broker)
    if (kind === 'original unknown') {
      assert.match(response?.remark ?? '', /names the topic Orders, which G does not consume/)
    } else {
      assert.equal(response?.code, 0, response?.remark)
      assert.deepEqual(texts(pop(broker)), ['body'], kind)
    }
  }
})

test('a committed transaction of another producer group is forwarded as an ordinary message', (t) => {
  const broker = popLeader(t)
  const committed = { TRAN_MSG: 'true', TRANSACTION_CHECK_TIMES: '15' }
  forward(broker, { ...committed, PGROUP: 'Shop' }, { f: '4' })
  assert.deepEqual(texts(pop(broker)), ['body'])
  forward(broker, { ...committed, PGROUP: 'P' }, { f: '4' })
  const halves = messagesOf(broker, HALF_TOPIC)
  assert.deepEqual(
    halves.map(({ properties }) => properties.has('TRANSACTION_CHECK_TIMES')),
    [false],
  )
})

test('a forwarded timer message waits only for a new delivery time', (t) => {
  const broker = popLeader(t)
  const nowMs = broker.clock.wallMs()
  const elapsed = { TIMER_OUT_MS: String(nowMs - 5_000), TIMER_DELAY_SEC: '60' }
  forward(broker, elapsed)
  forward(broker, { ...elapsed, TIMER_DELIVER_MS: String(nowMs + 5_000) })
  assert.equal(messagesOf(broker, 'T').length, 1)
  for (let second = 0; second < 7; second++) broker.advance(1_000)
  assert.equal(messagesOf(broker, 'T').length, 2)
})

test('a forwarded message does not return to its lite topic', (t) => {
  const broker = popLeader(t, { enableLmq: true, enableMultiDispatch: true })
  const queue = '%LMQ%$Parent$a'
  forward(broker, { __LITE_TOPIC: 'a', INNER_MULTI_DISPATCH: queue, INNER_MULTI_QUEUE_OFFSET: '0' })
  assert.deepEqual([messagesOf(broker, 'T').length, messagesOf(broker, queue).length], [1, 0])
})

test('a message that is forwarded in a batch loses the receipt of its earlier pop', (t) => {
  const broker = popLeader(t)
  const properties = Buffer.from('POP_CK\u00010 1 60000 0 0 b 0 0\u0002TAGS\u0001A\u0002')
  const body = encodeBatch([{ flag: 0, body: Buffer.from('x'), properties }])
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', m: 'true' }
  must(broker, RequestCode.SEND_BATCH_MESSAGE, ext, body)
  assert.deepEqual([...messagesOf(broker, 'T')[0].properties], [['TAGS', 'A']])
})
