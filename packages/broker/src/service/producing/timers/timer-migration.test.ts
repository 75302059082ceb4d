import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { encodeStored } from '../../common/messages/put-message.ts'
import { delivered, leader, stored, TIMER_TOPIC } from './timer-world-fake.ts'

type Properties = Readonly<Record<string, string>>

/** Writes a message as RocketMQ's broker does, which sets no marks. */
function write(broker: TestBroker, topic: string, body: string, properties: Properties): void {
  const { context } = broker.agent
  const queueId = topic === 'T' ? 1 : 0
  const bytes = encodeStored(context, { topic, queueId, body, properties: new Map(all()) })
  broker.port.write(context.topics.slotOf(topic, queueId), bytes)
  broker.port.commit()
  broker.run()

  function all(): [string, string][] {
    return Object.entries({ UNIQ_KEY: `U-${body}`, ...properties })
  }
}

/** A message that waits for `afterMs` more. */
function wait(broker: TestBroker, body: string, afterMs: number, more: Properties = {}): void {
  const outMs = Math.floor((broker.clock.wallMs() + afterMs) / 1000) * 1000 - 1000
  const real = { REAL_TOPIC: 'T', REAL_QID: '1', TIMER_OUT_MS: String(outMs) }
  write(broker, TIMER_TOPIC, body, { ...real, ...more })
}

/** A store in which RocketMQ's broker ran until now. */
function adopted(t: TestContext, fill: (broker: TestBroker) => void): TestBroker {
  const broker = leader(t)
  fill(broker)
  broker.follow(2)
  return broker
}

test('a pending message in a RocketMQ store is delivered once, at its time', (t) => {
  const broker = adopted(t, (writing) => {
    wait(writing, 'delivered', -5_000)
    write(writing, 'T', 'delivered', { TIMER_DEQUEUE_MS: '1' })
    wait(writing, 'overdue', -3_000)
    for (let n = 0; n < 150; n++) wait(writing, `near ${n}`, 20_000)
    wait(writing, 'taken back', 30_000)
    wait(writing, 'taking back', 30_000, { TIMER_DEL_UNIQKEY: 'T+U-taken back' })
    wait(writing, 'rolled', 90_000)
    wait(writing, 'rolled', 90_000, { TIMER_ROLL_TIMES: '1' })
  })
  broker.lead(3)
  const first = ['delivered', 'overdue']
  assert.deepEqual(delivered(broker), first)
  broker.advance(10_000)
  assert.deepEqual(delivered(broker), first)
  broker.advance(15_000)
  const near = Array.from({ length: 150 }, (_, n) => `near ${n}`)
  assert.deepEqual(delivered(broker).sort(), [...first, ...near].sort())
  broker.advance(70_000)
  assert.deepEqual(delivered(broker).sort(), [...first, ...near, 'rolled'].sort())
})

test('a migrated timer message without a topic is dropped, and the log says why', (t) => {
  const broker = adopted(t, (writing) => {
    write(writing, TIMER_TOPIC, 'lost', { TIMER_OUT_MS: String(writing.clock.wallMs() + 5_000) })
    wait(writing, 'kept', 10_000)
  })
  broker.lead(3)
  broker.advance(15_000)
  assert.deepEqual(delivered(broker), ['kept'])
  assert.match(broker.logLines.join('\n'), /dropped timer message \d+: it has no REAL_TOPIC/)
})

test('the next leader continues where the last one died, and later ones have nothing to do', (t) => {
  const broker = adopted(t, (writing) => {
    for (let n = 0; n < 150; n++) wait(writing, `m${n}`, 20_000)
  })
  // The first piece is stored, and then nothing more.
  let appends = 0
  broker.port.failWith = () => (++appends > 100 ? 'LEADERSHIP_LOST' : undefined)
  broker.lead(3)
  broker.follow(4)
  broker.port.failWith = () => undefined
  broker.lead(5)
  broker.advance(1_000)
  const written = stored(broker, TIMER_TOPIC, 0).length
  assert.equal(written, 150 + 150 + 2)
  broker.follow(6)
  broker.restart(false)
  broker.lead(7)
  broker.advance(1_000)
  assert.equal(stored(broker, TIMER_TOPIC, 0).length, written)
  broker.advance(30_000)
  assert.deepEqual(delivered(broker).sort(), Array.from({ length: 150 }, (_, n) => `m${n}`).sort())
})

for (const hasApacheRun of [true, false]) {
  const title = hasApacheRun
    ? "timers that RocketMQ's broker stored after an earlier migration are migrated too"
    : 'a message that a client wrote to the timer topic does not start another migration'
  test(title, (t) => {
    const root = mkdtempSync(join(tmpdir(), 'timer-migration-'))
    t.after(() => rmSync(root, { recursive: true }))
    const broker = leader(t, { storePathRootDir: root })
    wait(broker, 'first', 20_000)
    broker.follow(2)
    broker.lead(3)
    broker.advance(30_000)
    wait(broker, 'second', 20_000)
    broker.follow(4)
    const timerCheck = Buffer.alloc(4096)
    const readTo = hasApacheRun ? broker.store.queues.maxOffset(TIMER_TOPIC, 0) : 1
    timerCheck.writeBigInt64BE(BigInt(readTo), 16)
    mkdirSync(join(root, 'config'))
    writeFileSync(join(root, 'config/timercheck'), timerCheck)
    for (const term of [5, 7]) {
      broker.lead(term)
      broker.advance(30_000)
      assert.deepEqual(delivered(broker), hasApacheRun ? ['first', 'second'] : ['first'])
      broker.follow(term + 1)
    }
  })
}
