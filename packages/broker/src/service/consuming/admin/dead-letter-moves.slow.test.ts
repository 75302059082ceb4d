/** Pending dead letters outlive their segments, and users do not notice that they have moved. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel, seededRandom } from '@ringledger/base'
import { RequestCode as Code, decodeMessage, parseJsonBody } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import {
  AGING,
  expire,
  grow,
  SEGMENT_BYTES,
  settle,
} from '../../storage/retention/aging-log-fake.ts'
import { failOver, interruptMove, outlive, untilMove } from '../../storage/retention/moves-fake.ts'
import { ackRequest, pop, texts } from '../pop/pop-client-fake.ts'
import { commit, must, produce, statusOf, timelineOf } from '../timeline/timeline-client-fake.ts'

const DLQ = '%DLQ%G'
const QUEUE = { group: 'G', queueId: 0 }

function leader(t, settings = {}) {
  const broker = new TestBroker(
    { ...AGING, channelExpiredTimeout: 1e9, ...settings },
    2 ** 27,
  ).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 1), () => {})
  broker.run()
  return broker
}

function addLetter(broker, name, properties) {
  const message = produce(broker, name, properties)
  const ext = { group: 'G', offset: message.physicalOffset, delayLevel: -1 }
  must(broker, Code.CONSUMER_SEND_MSG_BACK, ext)
  return message
}

function messagesIn(body) {
  const messages = []
  for (let at = 0; at < body.length; at += messages.at(-1).totalSize) {
    messages.push(decodeMessage(body, at))
  }
  return messages
}

/** All that a list shows of the pending dead letters, except for their place in the log. */
function listed(broker) {
  const { queues } = parseJsonBody(must(broker, Code.GET_DEAD_LETTERS, { group: 'G' }).body)
  const letters = []
  for (const { fromOffset, toOffset, count } of queues) {
    for (let from = fromOffset; from < toOffset;) {
      const response = must(broker, Code.GET_DEAD_LETTERS, { ...QUEUE, fromOffset: from, toOffset })
      for (const { physicalOffset: _, ...letter } of messagesIn(response.body)) {
        letters.push({ ...letter, properties: letter.properties, name: `${letter.body}` })
      }
      from = Number(response.ext.nextOffset)
    }
    assert.equal(letters.length, count)
  }
  return letters
}

const namesOf = (letters) => letters.map(({ name }) => name)
const rangesOf = (letters) =>
  JSON.stringify({ ranges: letters.map(({ queueOffset }) => [queueOffset, queueOffset + 1]) })

function handle(broker, code, letters) {
  const response = must(broker, code, { ...QUEUE, consumeMode: 'PULL' }, rangesOf(letters))
  return parseJsonBody(response.body).count
}

/** Pulls to the end of the queue, from the stored offset on, and commits. */
function pull(broker, consumerGroup, topic = DLQ) {
  const got = []
  let queueOffset = Math.max(0, broker.agent.context.offsets.query(topic, consumerGroup, 0))
  while (queueOffset < broker.store.queues.maxOffset(topic, 0)) {
    const queue = { consumerGroup, topic, queueId: '0', queueOffset: `${queueOffset}` }
    const rest = { maxMsgNums: '32', sysFlag: '4', subscription: '*', commitOffset: '0' }
    const ext = { ...queue, ...rest, suspendTimeoutMillis: '0', subVersion: '0' }
    const response = broker.request({ code: Code.PULL_MESSAGE, ext })
    got.push(...messagesIn(response.body))
    queueOffset = Number(response.ext.nextBeginOffset)
  }
  if (queueOffset > 0) commit(broker, consumerGroup, queueOffset, { topic })
  return got
}

const bodiesOf = (messages) => messages.map(({ body }) => `${body}`)

test('moved dead letters keep their offsets, times, properties and order in the list', (t) => {
  const broker = leader(t)
  const old = addLetter(broker, 'old', { KEYS: 'k', own: 'value' })
  for (const name of ['handled', 'older']) addLetter(broker, name)
  handle(broker, Code.DISCARD_DEAD_LETTERS, [listed(broker)[1]])
  commit(broker, 'G', 3)
  const eventOf = () =>
    timelineOf(broker, old).events.filter(({ kind }) => kind === 'DEAD_LETTERED')
  const [{ timeMs }] = eventOf()
  grow(broker, 4)
  const expired = [...broker.segments]
  addLetter(broker, 'young')
  commit(broker, 'G', 4)
  const before = listed(broker)
  settle(broker)
  broker.segments = expired.map((one, at) => (at < 3 ? { ...one, modifiedMs: 1 } : one))
  assert.ok(settle(broker) > old.physicalOffset)
  assert.deepEqual(listed(broker), before)
  outlive(broker)
  broker.restart(false)
  broker.lead(2)
  assert.deepEqual(listed(broker), before)
  assert.deepEqual(
    eventOf().map((event) => event.timeMs),
    [timeMs],
  )
  assert.equal(statusOf(broker, old, 'G'), 'DEAD_LETTERED')
  assert.equal(handle(broker, Code.RESEND_DEAD_LETTERS, before), 3)
  const resent = pull(broker, 'G', '%RETRY%G')
  assert.deepEqual(bodiesOf(resent), ['old', 'older', 'young'])
  assert.deepEqual(
    [...resent[0].properties.keys()].filter((name) => name.startsWith('__')),
    [],
  )
  outlive(broker)
  assert.deepEqual(listed(broker), [])
})

for (const entries of [0, 1, 2, 3]) {
  test(`after a move that a failover cuts after ${entries} entries, each is pending once`, (t) => {
    const broker = leader(t)
    for (const name of 'abc') addLetter(broker, name)
    const before = listed(broker)
    interruptMove(broker, entries)
    assert.deepEqual(listed(broker), before)
    assert.deepEqual(bodiesOf(pull(broker, 'Reader')).sort(), ['a', 'b', 'c'])
    assert.equal(handle(broker, Code.DISCARD_DEAD_LETTERS, before.slice(0, 1)), 1)
    outlive(broker)
    assert.deepEqual(listed(broker), before.slice(1))
  })
}

for (const name of ['DISCARD_DEAD_LETTERS', 'RESEND_DEAD_LETTERS', 'PURGE_TOPIC']) {
  test(`${name} during a move ends the copy too`, (t) => {
    const broker = leader(t)
    addLetter(broker, 'a')
    const body = rangesOf(listed(broker))
    untilMove(broker, () => {
      broker.port.autoCommit = false
    })
    const ext = { group: 'G', queueId: '0', consumeMode: 'PULL', topic: DLQ }
    const opaque = broker.post({ code: Code[name], ext, body })
    broker.run()
    broker.port.autoCommit = true
    broker.port.commit()
    broker.run()
    assert.equal(parseJsonBody(broker.responseFor(opaque).body).count, 1)
    assert.deepEqual(listed(broker), [])
  })
}

test('a consumer of the dead-letter topic gets each once, and a new one gets all', (t) => {
  const broker = leader(t)
  const popAll = (consumerGroup) => {
    const popped = pop(broker, { consumerGroup, topic: DLQ })
    for (const one of popped) assert.equal(broker.request(ackRequest(one, consumerGroup)).code, 0)
    return texts(popped)
  }
  for (const name of 'ab') addLetter(broker, name)
  assert.deepEqual(
    [bodiesOf(pull(broker, 'Puller')), popAll('Popper')],
    [
      ['a', 'b'],
      ['a', 'b'],
    ],
  )
  // Both stay away, and keep nothing.
  outlive(broker)
  failOver(broker)
  outlive(broker)
  addLetter(broker, 'c')
  assert.deepEqual([bodiesOf(pull(broker, 'Puller')), popAll('Popper')], [['c'], ['c']])
  assert.deepEqual([bodiesOf(pull(broker, 'New')), popAll('NewPopper')], [[...'abc'], [...'abc']])
  outlive(broker)
  commit(broker, 'New', broker.store.queues.minOffset(DLQ, 0), { topic: DLQ })
  assert.deepEqual(pull(broker, 'New'), [])
  assert.deepEqual(namesOf(listed(broker)), ['a', 'b', 'c'])
})

test('a dead letter with the longest properties moves too', (t) => {
  const broker = leader(t)
  addLetter(broker, 'first')
  const properties = `UNIQ_KEY\u0001full\u0002pad\u0001`.padEnd(32_766, 'x').concat('\u0002')
  broker.commitMessage({ topic: DLQ, body: 'full', properties })
  const before = listed(broker)
  outlive(broker)
  const shown = ({ name, queueOffset, properties: own }) => [name, queueOffset, own]
  assert.deepEqual(listed(broker).map(shown), before.map(shown))
})

test('dead letters move out of a disk whose reserve is used up, and can be discarded there', (t) => {
  const broker = leader(t)
  const { physicalOffset } = addLetter(broker, 'a')
  const before = listed(broker)
  grow(broker, 4)
  settle(broker)
  broker.usedRatios = { log: 0.99, rest: 0.1 }
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  assert.ok(expire(broker) > physicalOffset)
  assert.deepEqual(listed(broker), before)
  assert.equal(handle(broker, Code.DISCARD_DEAD_LETTERS, before), 1)
})

test('dead letters expire where the operator has chosen that', (t) => {
  const deleting = leader(t, { deleteUnconsumedEnable: true })
  addLetter(deleting, 'a')
  outlive(deleting)
  assert.deepEqual(listed(deleting), [])

  const limited = leader(t)
  addLetter(limited, 'a')
  const attributes = { 'retention.time': '1h' }
  limited.writeRecord({ kind: 'topic', config: { ...defaultTopicConfig(DLQ, 1), attributes } })
  limited.port.commit()
  for (const count of [1, 1, 0]) {
    outlive(limited)
    assert.equal(listed(limited).length, count)
    limited.advance(40 * 60_000)
  }
})

test('disk use levels off with 10,000 pending dead letters, and an idle log stops moving', (t) => {
  const broker = leader(t)
  const names = Array.from({ length: 10_000 }, (_, at) => `m${at}`)
  addLetter(broker, names[0])
  for (const name of names.slice(1)) {
    broker.commitMessage({ topic: DLQ, body: name, properties: `UNIQ_KEY\u0001${name}\u0002` })
  }
  const usedSegments = () =>
    (broker.port.endPosition - broker.store.logFirstPosition) / SEGMENT_BYTES
  const rest = () => {
    expire(broker)
    for (let position = -1; position < broker.port.endPosition - SEGMENT_BYTES / 8;) {
      position = broker.port.endPosition
      grow(broker, 0)
      expire(broker)
    }
  }
  const used = []
  for (let period = 0; period < 5; period++) {
    grow(broker, 80)
    rest()
    used.push(usedSegments())
  }
  t.diagnostic(`segments in use: ${used.map((count) => count.toFixed(1)).join(', ')}`)
  // They take 16 segments, and move when they are a quarter of what expires. Over 400 were written.
  assert.ok(Math.max(...used) < 4 * 16 + 4, `${used}`)
  const { endPosition } = broker.port
  const maxOffset = broker.store.queues.maxOffset(DLQ, 0)
  for (let period = 0; period < 5; period++) expire(broker)
  assert.equal(broker.store.queues.maxOffset(DLQ, 0), maxOffset)
  assert.ok(broker.port.endPosition - endPosition < SEGMENT_BYTES / 8)
  failOver(broker)
  assert.deepEqual(namesOf(listed(broker)), names)
})

for (let seed = 1; seed <= 4; seed++) {
  test(`the list is exact after random moves, failed writes, failovers and commands: ${seed}`, (t) => {
    const random = seededRandom(seed)
    const broker = leader(t)
    let expected = []
    let count = 0
    const read = []
    const add = () => {
      for (let left = 1 + Math.floor(random() * 5); left > 0; left--)
        addLetter(broker, `m${count++}`)
      const letters = listed(broker)
      assert.deepEqual(letters.slice(0, expected.length), expected)
      expected = letters
    }
    const remove = (code) => () => {
      const chosen = expected.filter(() => random() < 0.3)
      assert.equal(handle(broker, code, chosen), chosen.length)
      expected = expected.filter((letter) => !chosen.includes(letter))
    }
    const age = () => {
      read.push(...bodiesOf(pull(broker, 'Reader')))
      grow(broker, 2)
      const failing = random() < 0.5 ? 0.2 : 0
      broker.port.failWith = () => (random() < failing ? 'BUSY' : undefined)
      const last = broker.segments.length - 1 - Math.floor(random() * 4)
      broker.segments = broker.segments.map((one, at) =>
        at < last ? { ...one, modifiedMs: 1 } : one,
      )
      settle(broker)
      broker.port.failWith = () => undefined
    }
    const restart = () => {
      const { term } = broker.agent.context.role
      broker.restart(true)
      broker.lead(term + 1)
    }
    const steps = [add, add, age, age, age, () => failOver(broker), restart]
    steps.push(remove(Code.DISCARD_DEAD_LETTERS), remove(Code.RESEND_DEAD_LETTERS))
    add()
    for (let round = 0; round < 4; round++) age()
    for (let step = 0; step < 50; step++) {
      steps[Math.floor(random() * steps.length)]()
      assert.deepEqual(listed(broker), expected, `step ${step}`)
    }
    assert.ok(broker.store.queues.maxOffset(DLQ, 0) > count, 'some have moved')
    assert.equal(new Set(read).size, read.length)
  })
}
