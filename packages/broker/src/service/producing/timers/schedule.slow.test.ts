import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { decodeMessage } from '@ringledger/protocol'
import {
  defaultTopicConfig,
  delayMark,
  levelOfMark,
  parseDelayLevels,
  queueOffsetOfMark,
} from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'

const LEVELS = '1s 5s 10s'

function leader(t: { after(callback: () => void): void }): TestBroker {
  const broker = new TestBroker({ messageDelayLevel: LEVELS }).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  return broker
}

function sendDelayed(broker: TestBroker, level: number, body: string, queueId = 1): boolean {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: String(queueId), f: '0', g: '1', h: '0' }
  const properties = `UNIQ_KEY\u0001${body}\u0002DELAY\u0001${level}\u0002TAGS\u0001A\u0002`
  return broker.request({ code: 310, ext: { ...ext, i: properties }, body })?.code === 0
}

function delivered(broker: TestBroker, queueId = 1): string[] {
  const bodies: string[] = []
  broker.store.queues.find('T', queueId)?.read(0, 100_000, (_, physicalOffset, sizeBytes) => {
    const bytes = Buffer.alloc(sizeBytes)
    assert.ok(broker.store.reader.read(physicalOffset, sizeBytes, bytes, 0))
    bodies.push(decodeMessage(bytes, 0).body.toString())
    return true
  })
  return bodies
}

test('delay levels are read as RocketMQ writes them, and malformed ones rejected', () => {
  assert.deepEqual(parseDelayLevels('1s 2m 3h 1d'), [1_000, 120_000, 10_800_000, 86_400_000])
  for (const bad of ['', '5', 'xs', '1s 2y', '-1s']) {
    assert.throws(() => parseDelayLevels(bad), { code: 'BAD_CONFIG' })
  }
})

test('a delay mark holds level and offset, and no ordinary number is a mark', () => {
  for (const [level, offset] of [
    [1, 0],
    [18, 123_456_789_012],
    [511, 2 ** 44 - 1],
  ] as const) {
    const mark = delayMark(level, offset)
    assert.deepEqual([levelOfMark(mark), queueOffsetOfMark(mark)], [level, offset])
  }
  assert.equal(levelOfMark(0), 0)
  assert.equal(levelOfMark(-5), 0)
})

test('a delayed message arrives unchanged in its queue when it is due', (t) => {
  const broker = leader(t)
  assert.ok(sendDelayed(broker, 2, 'five seconds'))
  assert.ok(sendDelayed(broker, 1, 'one second'))
  broker.advance(999)
  assert.deepEqual(delivered(broker), [])
  assert.ok(broker.agent.waitMs() <= 1)
  broker.advance(1)
  assert.deepEqual(delivered(broker), ['one second'])
  broker.advance(4_000)
  assert.deepEqual(delivered(broker), ['one second', 'five seconds'])
  assert.equal(broker.store.state.delayOffset(1), 1)
  assert.equal(broker.store.state.delayOffset(2), 1)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find('T', 1)?.unitAt(0, unit)
  assert.equal(unit.tagsCode, 65)
})

for (const stepMs of [-5, -3_600_000]) {
  for (const failsOver of [false, true]) {
    test(`a delay holds when the clock steps by ${stepMs} ms (failover: ${failsOver})`, (t) => {
      const broker = leader(t)
      sendDelayed(broker, 3, 'before')
      broker.clock.jump(stepMs)
      if (failsOver) {
        broker.restart(false)
        broker.lead(2)
      }
      broker.advance(1)
      sendDelayed(broker, 3, 'after')
      broker.advance(9_998)
      assert.deepEqual(delivered(broker), [])
      broker.advance(2)
      assert.deepEqual(delivered(broker), ['before', 'after'])
    })
  }
}

test('a failed write is repeated after its pause, even if the clock is set back meanwhile', (t) => {
  const broker = leader(t)
  sendDelayed(broker, 1, 'retried')
  broker.port.failWith = () => 'BUSY'
  broker.advance(1_000)
  broker.port.failWith = () => undefined
  broker.clock.jump(-3_600_000)
  for (let step = 0; step < 12; step++) broker.advance(100)
  assert.deepEqual(delivered(broker), ['retried'])
})

test('a clock that is set back at random: no delay is shortened, and none more than doubles', (t) => {
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t)
    const sentAtMs = new Map<string, number>()
    for (let step = 0; step < 200; step++) {
      if (random() < 0.1) broker.clock.jump(-randomBetween(random, 1, 30_000))
      if (random() < 0.3 && sendDelayed(broker, 2, `m${step}`)) {
        sentAtMs.set(`m${step}`, broker.clock.monotonicMs())
      }
      broker.advance(250)
      const arrived = new Set(delivered(broker))
      for (const [body, atMs] of sentAtMs) {
        const ageMs = broker.clock.monotonicMs() - atMs
        const isRight = arrived.has(body) ? ageMs >= 5_000 : ageMs <= 10_250
        assert.ok(isRight, `seed ${seed}: ${body} after ${ageMs} ms`)
      }
    }
  }
})

test('a message whose topic was deleted is skipped, and the next ones arrive', (t) => {
  const broker = leader(t)
  broker.agent.context.topics.create(defaultTopicConfig('Gone', 1), () => {})
  broker.run()
  const ext = { a: 'P', b: 'Gone', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  broker.request({ code: 310, ext: { ...ext, i: 'DELAY\u00011\u0002' }, body: 'lost' })
  sendDelayed(broker, 1, 'kept')
  broker.agent.context.changes.propose({ kind: 'deleteTopic', topic: 'Gone' }, () => {})
  broker.run()
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), ['kept'])
  assert.equal(broker.store.state.delayOffset(1), 2)
  assert.match(broker.logLines.join('\n'), /delayed message 0 of level 1/)
})

test('only the leader delivers, and the next one continues where it ended', (t) => {
  const broker = leader(t)
  for (let count = 0; count < 5; count++) sendDelayed(broker, 1, `m${count}`)
  broker.follow(2)
  broker.advance(5_000)
  assert.deepEqual(delivered(broker), [])
  broker.lead(3)
  broker.run()
  assert.deepEqual(delivered(broker), ['m0', 'm1', 'm2', 'm3', 'm4'])
  broker.follow(4)
  broker.lead(5)
  broker.advance(5_000)
  assert.equal(delivered(broker).length, 5)
})

test('failed writes are repeated, and each message arrives once', (t) => {
  const broker = leader(t)
  for (let count = 0; count < 6; count++) sendDelayed(broker, 1, `m${count}`)
  let appends = 0
  broker.port.failWith = () => (++appends % 3 === 2 ? 'BUSY' : undefined)
  broker.advance(1_000)
  broker.port.failWith = () => undefined
  for (let step = 0; step < 10; step++) broker.advance(100)
  assert.deepEqual(delivered(broker).sort(), ['m0', 'm1', 'm2', 'm3', 'm4', 'm5'])
  assert.equal(broker.store.state.delayOffset(1), 6)
})

test('random failures and failovers: every delayed message arrives exactly once', (t) => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t)
    let term = 1
    const sent: string[] = []
    for (let step = 0; step < 60; step++) {
      const body = `s${seed}-${step}`
      if (random() < 0.6 && sendDelayed(broker, randomBetween(random, 1, 4), body)) sent.push(body)
      broker.port.failWith = () => (random() < 0.1 ? 'BUSY' : undefined)
      broker.port.autoCommit = random() < 0.7
      broker.advance(randomBetween(random, 0, 1_500))
      broker.port.failWith = () => undefined
      if (random() < 0.15) {
        broker.port.abort('LEADERSHIP_LOST')
        if (random() < 0.4) broker.restart(random() < 0.5)
        broker.follow(++term)
        broker.lead(++term)
      }
      broker.port.autoCommit = true
      broker.port.commit()
      broker.run()
    }
    for (let step = 0; step < 150; step++) broker.advance(100)
    assert.deepEqual(delivered(broker).sort(), sent.sort(), `seed ${seed}`)
    const progress = [1, 2, 3].map((level) => broker.store.state.delayOffset(level))
    broker.restart(true)
    const again = [1, 2, 3].map((level) => broker.store.state.delayOffset(level))
    assert.deepEqual(again, progress, `seed ${seed}: the log alone gives the progress`)
  }
})

test('messages of a level that was removed keep their log, and arrive at their time', (t) => {
  const broker = leader(t)
  assert.ok(sendDelayed(broker, 3, 'ten seconds'))
  Object.assign(broker.settings, { messageDelayLevel: '1s' })
  broker.restart(true)
  broker.lead(2)
  assert.ok(broker.store.oldestDelayedPosition < broker.store.dispatchedPosition)
  const { table } = JSON.parse(broker.request({ code: 28 }).body.toString())
  assert.equal(table.scheduleMessageOffset_3, '0,1')
  broker.advance(9_999)
  assert.deepEqual(delivered(broker), [])
  broker.advance(1)
  assert.deepEqual(delivered(broker), ['ten seconds'])
  broker.restart(false)
  broker.lead(3).advance(10_000)
  assert.deepEqual(delivered(broker), ['ten seconds'])
  assert.equal(broker.store.oldestDelayedPosition, Number.POSITIVE_INFINITY)
})

test('the retry of a whole duty does not repeat the messages that were written after it', (t) => {
  const broker = leader(t)
  const bodies = Array.from({ length: 300 }, (_, at) => `m${at}`)
  for (const body of bodies) assert.ok(sendDelayed(broker, 1, body))
  // The failure of the first duty's writes is reported only after those of the second.
  const { port, agent } = broker
  port.poll = () => 0
  broker.clock.advance(1_000)
  port.failWith = () => 'BUSY'
  agent.duty()
  port.failWith = () => undefined
  agent.duty()
  Reflect.deleteProperty(port, 'poll')
  broker.run()
  assert.equal(delivered(broker).length, 44)
  broker.advance(1_000)
  assert.deepEqual(delivered(broker).slice(44), bodies.slice(0, 256))
})

test('the highest delay level works across a failover and a deleted topic', (t) => {
  const broker = new TestBroker({ messageDelayLevel: Array(511).fill('1s').join(' ') }).lead()
  t.after(() => broker.close())
  sendDelayed(broker, 511, 'deleted')
  broker.agent.context.changes.propose({ kind: 'deleteTopic', topic: 'T' }, () => {})
  broker.run()
  sendDelayed(broker, 511, 'first')
  broker.advance(1_000)
  broker.follow(2)
  broker.lead(3)
  sendDelayed(broker, 511, 'second')
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), ['first', 'second'])
})
