import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { DiskLevel, seededRandom } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'
import {
  commit,
  must,
  produce,
  statusOf,
  subscribe,
  timelineOf,
} from '../../consuming/timeline/timeline-client-fake.ts'
import { delivered, leader, send, stored, TIMER_TOPIC } from './timer-world-fake.ts'

const SEGMENT_BYTES = 64 * 1024
const HOUR_MS = 3_600_000

/** Writes five segments; `write` sends what else is in the first one. */
function fullDisk(t: TestContext, write: (broker: TestBroker) => void): TestBroker {
  const settings = { mappedFileSizeCommitLog: SEGMENT_BYTES, recallMessageEnable: true }
  const broker = leader(t, { ...settings, cleanFileForciblyEnable: true })
  write(broker)
  while (broker.port.endPosition < 5 * SEGMENT_BYTES) {
    send(broker, 'x'.repeat(2000), { UNIQ_KEY: 'X' }, 'Other', 0)
    const count = Math.floor(broker.port.endPosition / SEGMENT_BYTES) + 1
    if (broker.segments.length === count) continue
    const endPosition = count * SEGMENT_BYTES
    broker.segments.push({ endPosition, modifiedMs: broker.clock.wallMs() })
    broker.advance(2000)
  }
  for (let n = 0; n < 30; n++) broker.advance(6000)
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  for (let n = 0; n < 8; n++) broker.advance(10_000)
  return broker
}

test('a few waiting messages make way for the deletion of the log, and arrive all the same', (t) => {
  let recallHandle = ''
  const broker = fullDisk(t, (writing) => {
    send(writing, 'far', { TIMER_DELAY_SEC: 3600 })
    recallHandle = send(writing, 'recalled', { TIMER_DELAY_SEC: 3600 })?.ext.recallHandle ?? ''
  })
  assert.ok(broker.port.trims.some((position) => position >= 3 * SEGMENT_BYTES))
  const ext = { producerGroup: 'P', topic: 'T', recallHandle }
  assert.equal(broker.request({ code: 370, ext })?.code, 0)
  broker.restart(false)
  broker.lead(2)
  assert.deepEqual(delivered(broker), [])
  broker.advance(HOUR_MS)
  assert.deepEqual(delivered(broker), ['far'])
})

const TWO_HOURS = { DELAY: 18 }

test('a delayed message outlives its segment, and arrives unchanged when it is due', (t) => {
  const originals = []
  const broker = fullDisk(t, (writing) => {
    send(writing, 'delayed', TWO_HOURS)
    originals.push(...stored(writing, 'SCHEDULE_TOPIC_XXXX', 17))
  })
  const [sent] = originals
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  broker.restart(false)
  broker.lead(2)
  broker.advance(sent.storeTimestampMs + 2 * HOUR_MS - broker.clock.wallMs() - 1)
  assert.deepEqual(delivered(broker), [])
  broker.advance(1)
  assert.deepEqual(
    stored(broker).map(({ properties }) => properties),
    [sent.properties],
  )
})

test('the waiting messages of a deleted topic are not moved to a new one', (t) => {
  const broker = fullDisk(t, (writing) => {
    send(writing, 'old timer', { TIMER_DELAY_SEC: 3600 })
    send(writing, 'old delay', TWO_HOURS)
    assert.equal(writing.request({ code: 215, ext: { topic: 'T' } })?.code, 0)
    send(writing, 'new', { TIMER_DELAY_SEC: 3600 })
  })
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  broker.advance(2 * HOUR_MS)
  assert.deepEqual(delivered(broker), ['new'])
})

test('a retry that was carried forward counts as lag until it is delivered', (t) => {
  const broker = fullDisk(t, (writing) => {
    assert.equal(send(writing, 'retry', TWO_HOURS, '%RETRY%G', 0)?.code, 0)
  })
  assert.ok(broker.store.logFirstPosition > 0)
  const count = () => {
    const { delayedRetries } = broker.agent.services
    delayedRetries.refresh()
    broker.run()
    assert.ok(delayedRetries.refresh())
    return delayedRetries.countOf('%RETRY%G', 0)
  }
  assert.equal(count(), 1)
  broker.restart(false)
  broker.lead(2)
  assert.equal(count(), 1)
  broker.advance(2 * HOUR_MS)
  assert.deepEqual([count(), stored(broker, '%RETRY%G', 0).length], [0, 1])
})

test('the timeline follows a delayed message and a retry that were carried forward', (t) => {
  const messages = []
  const broker = fullDisk(t, (writing) => {
    subscribe(writing, 'G', '*')
    messages.push(produce(writing, 'delayed', { DELAY: '18' }), produce(writing, 'failed'))
    must(writing, 36, { offset: messages[1].physicalOffset, group: 'G', delayLevel: 18 })
    commit(writing, 'G', 1)
  })
  // The consumer has expired meanwhile, and its connection with it.
  broker.connect(1)
  subscribe(broker, 'G', '*')
  const [delayed, failed] = messages
  assert.ok(broker.store.logFirstPosition > failed.physicalOffset)
  const { message, events } = timelineOf(broker, delayed)
  assert.deepEqual(message, {
    status: 'DELAY_PENDING',
    dueMs: delayed.storeTimestampMs + 2 * HOUR_MS,
  })
  assert.deepEqual(
    events.map(({ kind }) => kind),
    ['SENT', 'DELAYED'],
  )
  assert.equal(statusOf(broker, failed, 'G'), 'RETRY_PENDING')
})

test('a client cannot pass a timer message off as a delayed one', (t) => {
  const broker = leader(t)
  send(broker, 'delayed', TWO_HOURS)
  for (const DELAY of [0, 18]) {
    send(broker, 'forged', { TIMER_DELAY_SEC: 60, DELAY, __CARRIED_DELAY: 18 * 2 ** 44 })
  }
  assert.equal(broker.store.state.delayOffset(18), 0)
})

const MONTH = { TIMER_DELAY_SEC: 29 * 86_400 }
const EXPIRING = {
  mappedFileSizeCommitLog: SEGMENT_BYTES,
  timerMaxDelaySec: 30 * 86_400,
  fileReservedTime: 0,
}

/** Lists the segments up to the end of the log, and lets retention have some rounds. */
function settle(broker: TestBroker, rounds: number): void {
  for (let round = 0; round < rounds; round++) {
    while (broker.segments.length * SEGMENT_BYTES <= broker.port.endPosition) {
      const endPosition = (broker.segments.length + 1) * SEGMENT_BYTES
      broker.segments.push({ endPosition, modifiedMs: broker.clock.wallMs() })
    }
    broker.advance(10_000)
  }
}

/** One segment for each ratio, which is the part of it that waits. Returns the timers' bodies. */
function writeSegments(broker: TestBroker, ratios: readonly number[]): string[] {
  const bodies: string[] = []
  for (const [index, ratio] of ratios.entries()) {
    while (broker.port.endPosition < (index + ratio) * SEGMENT_BYTES && ratio > 0) {
      const body = `${bodies.length} `.padEnd(2000)
      assert.equal(send(broker, body, { ...MONTH, UNIQ_KEY: bodies.length })?.code, 0)
      bodies.push(body)
    }
    while (broker.port.endPosition < (index + 1) * SEGMENT_BYTES) {
      send(broker, 'x'.repeat(2000), { UNIQ_KEY: 'X' }, 'Other', 0)
    }
    settle(broker, 1)
  }
  return bodies
}

function assertIdleAndDelivered(broker: TestBroker, bodies: readonly string[]): void {
  const { endPosition } = broker.port
  settle(broker, 10)
  assert.equal(broker.port.endPosition, endPosition, 'nothing more is moved')
  assert.deepEqual(delivered(broker), [])
  broker.advance(MONTH.TIMER_DELAY_SEC * 1000)
  assert.deepEqual(delivered(broker).sort(), bodies.toSorted())
}

for (const [name, ratios, usedRatio, isMoved] of [
  [
    'a burst is moved when the segments behind it make that worthwhile',
    [1, 0, 0, 0, 0, 0],
    0.8,
    true,
  ],
  ['a log in which a third waits stays while there is space', [1, 1, 0, 0, 0, 0], 0.8, false],
  ['a log in which a third waits is moved before the disk is full', [1, 1, 0, 0, 0, 0], 0.88, true],
  ['a log in which most messages wait stays', [1, 1, 1, 1, 0, 0], 0.88, false],
] as const) {
  test(name, (t) => {
    const broker = leader(t, EXPIRING)
    const bodies = writeSegments(broker, ratios)
    broker.usedRatios = { log: usedRatio, rest: 0.1 }
    settle(broker, 30)
    if (isMoved) assert.ok(broker.store.logFirstPosition >= 5 * SEGMENT_BYTES)
    else {
      assert.deepEqual(broker.port.trims, [])
      assert.match(broker.logLines.join('\n'), /the oldest one contains pending timer messages/)
      assert.equal(broker.agent.context.retention.obstacle, 'timers')
    }
    assertIdleAndDelivered(broker, bodies)
  })
}

test('by default a timer waits a year, is moved often, and keeps its id meanwhile', (t) => {
  const broker = leader(t, { mappedFileSizeCommitLog: SEGMENT_BYTES })
  const topic = { topic: 'T', readQueueNums: '2', writeQueueNums: '2', perm: '6' }
  const ext = { ...topic, topicFilterType: 'SINGLE_TAG', attributes: '+store.once=true' }
  assert.equal(broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })?.code, 0)
  const dueMs = broker.clock.wallMs() + 366 * 24 * HOUR_MS
  const schedule = (body: string) =>
    assert.equal(send(broker, body, { TIMER_DELIVER_MS: dueMs })?.code, 0)
  const cancel = (body: string) =>
    broker.request({ code: RequestCode.RECALL_MESSAGE, ext: { topic: 'T', uniqKey: `U-${body}` } })
      ?.ext.outcome
  for (const body of ['kept', 'cancelled', 'renewed']) schedule(body)
  broker.usedRatios = { log: 0.8, rest: 0.1 }
  for (let month = 1; month <= 12; month++) {
    const { endPosition } = broker.port
    const first = Math.floor(endPosition / SEGMENT_BYTES)
    writeSegments(broker, Array(first + 4).fill(0))
    broker.clock.jump(30 * 24 * HOUR_MS)
    settle(broker, 10)
    assert.ok(broker.store.logFirstPosition >= endPosition, `the log of month ${month} is deleted`)
    broker.follow(2 * month)
    broker.lead(2 * month + 1)
    assert.equal(cancel('renewed'), 'cancelled')
    for (const body of ['kept', 'renewed', 'renewed']) schedule(body)
  }
  assert.equal(cancel('cancelled'), 'cancelled')
  broker.clock.jump(dueMs - broker.clock.wallMs() - 10_000)
  broker.advance(9_999)
  assert.deepEqual(delivered(broker), [])
  broker.advance(1)
  assert.deepEqual(delivered(broker).sort(), ['kept', 'renewed'])
})

test('a full disk is freed although its oldest segment has messages that are due', (t) => {
  const broker = leader(t, EXPIRING)
  send(broker, 'delayed', { DELAY: 15 })
  send(broker, 'timer', { TIMER_DELAY_SEC: 1200 })
  writeSegments(broker, [0, 0, 0, 0, 0])
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  broker.advance(HOUR_MS)
  broker.usedRatios = { log: 0.95, rest: 0.1 }
  settle(broker, 10)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  assert.deepEqual(delivered(broker), [])
  broker.port.diskLevel = DiskLevel.OK
  settle(broker, 1)
  assert.deepEqual(delivered(broker).sort(), ['delayed', 'timer'])
})

test('failed writes and failovers while delayed messages move: each arrives once', (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t, EXPIRING)
    const bodies = Array.from({ length: 40 }, (_, at) => `${at}`)
    for (const body of bodies) send(broker, body, { DELAY: random() < 0.5 ? 17 : 18 })
    writeSegments(broker, [0, 0, 0, 0, 0])
    broker.usedRatios = { log: 0.8, rest: 0.1 }
    for (let term = 2; term < 12; term += 2) {
      broker.port.failWith = () => (random() < 0.4 ? 'BUSY' : undefined)
      settle(broker, 1)
      broker.port.failWith = () => undefined
      broker.follow(term)
      broker.lead(term + 1)
    }
    settle(broker, 10)
    assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES, `seed ${seed}`)
    assert.equal(stored(broker, TIMER_TOPIC, 0).length, bodies.length)
    assert.deepEqual(delivered(broker), [])
    broker.advance(2 * HOUR_MS)
    assert.deepEqual(delivered(broker).sort(), bodies.toSorted())
  }
})

test('bursts at random: the log shrinks to a multiple of what waits, and each arrives once', (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t, EXPIRING)
    const ratios = Array.from({ length: 20 }, (_, at) =>
      at === 0 || random() < 0.2 ? random() : 0,
    )
    const bodies = writeSegments(broker, ratios)
    broker.usedRatios = { log: 0.8, rest: 0.1 }
    for (let term = 2; term < 12; term += 2) {
      broker.port.failWith = () => (random() < 0.1 ? 'BUSY' : undefined)
      settle(broker, 2)
      broker.port.failWith = () => undefined
      broker.follow(term)
      broker.lead(term + 1)
    }
    settle(broker, 40)
    const keptBytes = broker.port.endPosition - broker.store.logFirstPosition
    assert.ok(keptBytes <= 4 * bodies.length * 2400 + 2 * SEGMENT_BYTES, `seed ${seed}`)
    assertIdleAndDelivered(broker, bodies)
  }
})
