/** Pending messages in system topics, on a node whose disk has corrupt bytes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SystemTopic } from '@ringledger/protocol'
import { CorruptLogError } from '@ringledger/store'
import {
  delivered,
  leader,
  send,
  stored,
  TIMER_TOPIC,
} from '../../producing/timers/timer-world-fake.ts'
import {
  COMMIT,
  connectProducer,
  end,
  messagesOf,
  OP_TOPIC,
  questions,
  ROLLBACK,
  sendHalf,
  transactionLeader,
} from '../../producing/transactions/transactions-fake.ts'

/** The message at this offset cannot be read, until the function that comes back is called. */
function corruption(broker, physicalOffset) {
  const { reader } = broker.store
  const read = reader.read.bind(reader)
  reader.read = (offset, ...more) => {
    if (offset === physicalOffset) throw new CorruptLogError({ read: () => 0 }, offset, 'bodyCrc')
    return read(offset, ...more)
  }
  return () => {
    reader.read = read
  }
}

for (const [kind, topic, properties] of [
  ['delayed', SystemTopic.SCHEDULE, { DELAY: 1 }],
  ['timer', TIMER_TOPIC, { TIMER_DELAY_SEC: 3 }],
] as const) {
  test(`a corrupt pending message waits for its repair (${kind})`, (t) => {
    const broker = leader(t)
    send(broker, 'damaged', properties)
    send(broker, 'next', properties)
    const repair = corruption(broker, stored(broker, topic, 0)[0]!.physicalOffset)
    broker.advance(5_000)
    assert.ok(!delivered(broker).includes('damaged'))
    repair()
    broker.advance(5_000)
    assert.deepEqual(delivered(broker).sort(), ['damaged', 'next'])
  })

  test(`a pending message arrives though its unit is corrupt (${kind})`, (t) => {
    const broker = leader(t)
    for (const body of ['a', 'b', 'c']) send(broker, body, properties)
    const queue = broker.store.queues.find(topic, 0)!
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    for (const [offset, sizeBytes] of [-7, 2 ** 30, 200].entries()) {
      assert.ok(queue.unitAt(offset, unit))
      queue.rewriteUnit(offset, unit.physicalOffset, sizeBytes, unit.tagsCode)
    }
    broker.advance(5_000)
    assert.deepEqual(delivered(broker).sort(), ['a', 'b', 'c'])
  })
}

test('on a single node, a corrupt message blocks neither others nor retention', (t) => {
  const broker = leader(t, { peers: ['n0'] })
  for (const [topic, properties] of [
    [SystemTopic.SCHEDULE, { DELAY: 1 }],
    [TIMER_TOPIC, { TIMER_DELAY_SEC: 3 }],
  ] as const) {
    send(broker, 'lost', properties)
    send(broker, 'next', properties)
    const repair = corruption(broker, stored(broker, topic, 0)[0]!.physicalOffset)
    broker.advance(5_000)
    repair()
  }
  assert.deepEqual(delivered(broker), ['next', 'next'])
  assert.match(broker.logLines.join('\n'), /there is no other replica, so it is lost/)
  const { timers } = broker.store
  assert.equal(timers.floor, timers.maxOffset, 'nothing waits')
})

test('a timer message whose time cannot be read is not early', (t) => {
  const broker = leader(t)
  send(broker, 'late', { TIMER_DELAY_SEC: 60 })
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const queue = broker.store.queues.find(TIMER_TOPIC, 0)!
  assert.ok(queue.unitAt(0, unit))
  // An older release notes the hash of the tag instead of the time.
  queue.rewriteUnit(0, unit.physicalOffset, unit.sizeBytes, 65)
  const repair = corruption(broker, unit.physicalOffset)
  broker.follow(2)
  broker.lead(3)
  broker.advance(1_000)
  repair()
  broker.advance(58_999)
  assert.deepEqual(delivered(broker), [])
  broker.advance(1)
  assert.deepEqual(delivered(broker), ['late'])
})

test('no transaction ends before all earlier outcomes can be read', (t) => {
  const broker = transactionLeader(t)
  const half = sendHalf(broker, 'rolled back')!
  assert.equal(end(broker, half, ROLLBACK), 0)
  const repair = corruption(broker, messagesOf(broker, OP_TOPIC)[0]!.physicalOffset)
  broker.follow(2)
  broker.lead(3)
  assert.equal(end(broker, half, COMMIT), undefined)
  repair()
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), [])
  const other = sendHalf(broker, 'committed')!
  assert.equal(end(broker, other, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['committed'])
})

/** The longest property with which the broker takes a message. */
function longestProperty(isTaken: (pad: string) => boolean): string {
  let taken = 0
  let rejected = 2 ** 15
  while (taken + 1 < rejected) {
    const middle = (taken + rejected) >> 1
    if (isTaken('x'.repeat(middle))) taken = middle
    else rejected = middle
  }
  return 'x'.repeat(taken)
}

const LIGHT = { INNER_MULTI_DISPATCH: '%LMQ%a,%LMQ%b' }

for (const [kind, properties] of [
  ['timer', { TIMER_DELAY_SEC: 1 }],
  ['timer, for light queues', { TIMER_DELAY_SEC: 1, ...LIGHT }],
  ['delayed, for light queues', { DELAY: 1, ...LIGHT }],
] as const) {
  test(`a message with the longest properties arrives (${kind})`, (t) => {
    const broker = leader(t, { enableLmq: true, enableMultiDispatch: true })
    let taken = 0
    const pad = longestProperty((longer) => {
      const isTaken = send(broker, 'm', { pad: longer, ...properties })?.code === 0
      if (isTaken) taken += 1
      return isTaken
    })
    assert.ok(pad.length > 32_000 && taken > 0)
    broker.advance(2_000)
    assert.equal(delivered(broker).length, taken)
    const isLight = 'INNER_MULTI_DISPATCH' in properties
    assert.equal(broker.store.queues.maxOffset('%LMQ%b', 0), isLight ? taken : 0)
  })
}

test('a producer is asked about a transaction with the longest properties, until it is abandoned', (t) => {
  const broker = transactionLeader(t, { transactionCheckMax: 2 })
  connectProducer(broker, 1)
  const halves = []
  longestProperty((pad) => {
    const half = sendHalf(broker, 'm', { pad })
    if (half !== undefined) halves.push(half)
    return half !== undefined
  })
  broker.advance(61_000)
  assert.equal(questions(broker).length, halves.length)
  const last = halves.pop()!
  assert.equal(end(broker, last, COMMIT, { fromTransactionCheck: 'true' }), 0)
  assert.deepEqual(delivered(broker), ['m'])
  for (let round = 0; round < 3; round++) broker.advance(61_000)
  assert.equal(messagesOf(broker, 'TRANS_CHECK_MAX_TIME_TOPIC').length, halves.length)
})
