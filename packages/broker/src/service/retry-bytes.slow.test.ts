/**
 * The stored bytes of retries and dead letters, as release 0.5.0 writes them, plus the count of
 * timeouts. Clients, older replicas and Apache's broker read them.
 * UPDATE_TRACES=1 records them again.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import {
  MAX_PROPERTIES_BYTES,
  MessageSysFlag,
  MessageView,
  PropertyName,
  RequestCode,
  SystemTopic,
} from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from './broker-agent-fake.ts'
import { encodeStored } from './common/messages/put-message.ts'
import { readKept } from './common/messages/queue-reader.ts'
import { changeTime, popRequest } from './consuming/pop/pop-client-fake.ts'
import {
  commit,
  must,
  propertiesText,
  sendFields,
} from './consuming/timeline/timeline-client-fake.ts'

const PHYSICAL_OFFSET = [28, 36]
const TRACES = `ORIGIN_MESSAGE_ID ORIGIN_GROUP DELAY REAL_TOPIC REAL_QUEUE_ID RECONSUME_TIME
  MAX_RECONSUME_TIMES POP_CK FIRST_POP_TIME TIMED_OUT_ATTEMPT INNER_MULTI_DISPATCH
  INNER_MULTI_QUEUE_OFFSET DLQ_ORIGIN_TOPIC DLQ_ORIGIN_MESSAGE_ID WAIT CLUSTER`.split(/\s+/)
const traces = Object.fromEntries(TRACES.map((name) => [PropertyName[name], '1']))

/** `isFull`: a further property leaves no space. */
const ORIGINALS = {
  plain: { properties: { UNIQ_KEY: 'key', TAGS: 'A' } },
  'without a unique key': { properties: { TAGS: 'A' } },
  'with traces of earlier deliveries': {
    properties: { UNIQ_KEY: 'key', RETRY_TOPIC: 'T', ...traces, TAGS: 'A' },
    sysFlag: MessageSysFlag.TRANSACTION_COMMIT_TYPE | MessageSysFlag.MULTI_TAGS,
    reconsumeTimes: 2,
  },
  'with traces, without a unique key': { properties: traces, reconsumeTimes: 1 },
  'with full properties': { properties: { CLUSTER: 'c', ORIGIN_GROUP: 'old' }, isFull: true },
}

function sendBack(delayLevel) {
  return (broker, { group }, { physicalOffset }) => {
    const ext = { offset: `${physicalOffset}`, group, delayLevel: `${delayLevel}` }
    return broker.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
  }
}

function sendOwnCopy(attempts) {
  return (broker, _, { properties }) => {
    const fields = { ...sendFields('%RETRY%G'), j: attempts }
    const ext = Object.fromEntries(Object.entries(fields).map(([name, one]) => [name, `${one}`]))
    ext.i = propertiesText({ UNIQ_KEY: 'key', ...Object.fromEntries(properties) })
    return broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body: 'body' })
  }
}

function expire(change) {
  return (broker, { group, popped = 'T' }, message) => {
    const { ext } = broker.request(popRequest({ consumerGroup: group, topic: popped }))
    const receipt = `0 ${ext.popTime} ${ext.invisibleTime} ${ext.reviveQid} 0 broker-a 0 0`
    if (change) changeTime(broker, { message, receipt, topic: popped }, 1_000, change)
    broker.advance(10_000)
  }
}

function popOnly(broker, { group }) {
  for (let round = 0; round < 5; round++) {
    broker.request(popRequest({ consumerGroup: group, topic: 'U' }))
    broker.advance(5_000)
  }
}

function pullOnly(broker, { group }) {
  for (let round = 0; round < 5; round++) {
    for (const topic of ['T', `%RETRY%${group}`]) commit(broker, group, 0, { topic, queueId: 0 })
    broker.advance(5_000)
  }
}

function resend(consumeMode) {
  return (broker, { group }) => {
    const ext = { group, queueId: '0', consumeMode }
    const body = JSON.stringify({ ranges: [[0, 1]] })
    return broker.request({ code: RequestCode.RESEND_DEAD_LETTERS, ext, body })
  }
}

const OF_T = { RETRY_TOPIC: 'T' }
const POPPED = { [PropertyName.FIRST_POP_TIME]: '5', ORIGIN_GROUP: 'G' }
const SENT_BACK = [{ from: 'T' }, { from: '%RETRY%G', has: OF_T }, { from: '%RETRY%G_T' }]

/** By file: the action, and where its original is. The retry topics of `G_H` are ambiguous. */
const WRITERS = {
  'sent-back': [sendBack(0), ...SENT_BACK],
  'sent-back-dead': [sendBack(-1), ...SENT_BACK],
  'sent-by-client': [sendOwnCopy(1), { from: 'T' }],
  'sent-by-client-dead': [sendOwnCopy(17), { from: 'T' }],
  'timed-out': [
    expire(),
    { from: 'T' },
    { from: 'T', group: 'G_H' },
    { from: '%RETRY%G+T', has: POPPED },
    { from: '%DLQ%X', popped: '%DLQ%X' },
  ],
  failed: [expire({}), { from: 'T' }],
  suspended: [expire({ suspend: 'true' }), { from: 'T' }],
  'moved-to-pop': [
    popOnly,
    { from: '%RETRY%G', has: OF_T },
    { from: '%RETRY%G_H', has: OF_T, group: 'G_H' },
  ],
  'moved-dead': [popOnly, { from: '%RETRY%G', has: { RETRY_TOPIC: 'Gone' } }],
  'moved-to-pull': [pullOnly, { from: '%RETRY%G+T' }],
  'resent-to-pull': [resend('PULL'), { from: '%DLQ%G', has: OF_T }, { from: '%DLQ%G' }],
  'resent-to-pop': [
    resend('POP'),
    { from: '%DLQ%G', has: OF_T },
    { from: '%DLQ%G_H', has: OF_T, group: 'G_H' },
  ],
}

/** Writes past the send path, as an older broker or Apache's may have done. */
function store(broker, { from, has, group }, { properties, isFull, ...fields }) {
  const { context } = broker.agent
  const config = JSON.stringify(defaultConsumerGroupConfig(group))
  must(broker, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  for (const topic of new Set(['T', 'U', from])) {
    if (!context.topics.get(topic)) context.topics.create(defaultTopicConfig(topic, 1), () => {})
  }
  broker.run()
  let text = propertiesText({ ...properties, ...has })
  if (isFull) text = `${`${text}long\u0001`.padEnd(MAX_PROPERTIES_BYTES - 1, 'v')}\u0002`
  const init = { topic: from, body: 'body', flag: 7, bornTimestampMs: 9, properties: text }
  broker.port.write(context.topics.slotOf(from, 0), encodeStored(context, { ...init, ...fields }))
  broker.port.commit()
  broker.run()
  return new MessageView(readKept(context, context.store.queues.find(from, 0), 0))
}

/** Every byte, except physical offsets, which depend on the size of unrelated records. */
function copiesOf({ agent: { context } }, original) {
  const lines = []
  const offset = original.physicalOffset.toString(16).toUpperCase().padStart(16, '0')
  context.store.queues.forEachEnd((topic, queueId, end) => {
    if (!topic.startsWith('%') && topic !== SystemTopic.SCHEDULE) return
    for (let at = topic === original.topic ? 1 : 0; at < end; at++) {
      const bytes = Buffer.from(readKept(context, context.store.queues.find(topic, queueId), at))
      const { tailAt } = new MessageView(bytes.fill(0, ...PHYSICAL_OFFSET))
      const tail = bytes
        .toString('latin1', tailAt)
        .replace(/[^ -~]|[=;\\]/g, escaped)
        .replace(/v{100,}/, ({ length }) => `<${length} v>`)
        .replaceAll(offset, '<offset>')
      lines.push(bytes.toString('hex', 0, tailAt), tail)
    }
  })
  return lines
}

function escaped(character) {
  if (character === '\u0001') return '='
  if (character === '\u0002') return ';'
  return `\\${character.charCodeAt(0).toString(16).padStart(2, '0')}`
}

function record(action, place, name) {
  const broker = new TestBroker().lead()
  try {
    const original = store(broker, place, ORIGINALS[name])
    const response = action(broker, place, original)
    const lines = copiesOf(broker, original)
    if (response?.code) lines.push(`rejected with ${response.code}: ${response.remark}`)
    assert.notEqual(lines.length, 0, `${place.from}, ${name}`)
    return `# ${place.group} in ${place.from}, ${name}\n${lines.join('\n')}\n`
  } finally {
    broker.close()
  }
}

for (const [file, [action, ...places]] of Object.entries(WRITERS)) {
  test(`the stored bytes are those of testdata/retries/${file}.txt`, () => {
    const cases = places.flatMap((place) =>
      Object.keys(ORIGINALS).map((name) => record(action, { group: 'G', ...place }, name)),
    )
    const url = new URL(`../../testdata/retries/${file}.txt`, import.meta.url)
    if (process.env.UPDATE_TRACES === '1') writeFileSync(url, cases.join('\n'))
    assert.equal(cases.join('\n'), readFileSync(url, 'utf8'))
  })
}
