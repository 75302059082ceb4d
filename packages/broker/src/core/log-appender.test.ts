import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClaimRefusal } from '@ringledger/consensus'
import { encodeHost, encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { OWN_SLOTS, writeOwnSlot } from '../shared/core-port-api.ts'
import { FakeLog } from './log-appender-fake.ts'
import { PendingKind } from './pending-sends.ts'

function threeMessages(): Buffer {
  const storeHost = encodeHost('127.0.0.1', 10911)
  const parts = messageParts({ topic: 'orders', body: 'x', queueId: 1, storeHost })
  const one = Buffer.alloc(messageSize(parts))
  encodeMessage(one, 0, parts)
  return Buffer.concat([one, one, one])
}

test('messages of the broker thread are appended all or none', () => {
  const log = new FakeLog(64 * 1024, 4)
  const { appender } = log
  const { pending, topics } = appender
  const three = threeMessages()
  assert.ok(appender.appendAll(10, 1, three, 0, three.length) > 0)
  assert.deepEqual([...pending.queueOffset.subarray(0, 3)], [0, 1, 2])
  assert.deepEqual([...pending.sequence.subarray(0, 3)], [10, 11, 12])
  assert.equal(log.stored(pending.physicalOffset[2] as number).queueOffset, 2)
  const { end } = log
  // Only one more fits: the second of these is rejected, and the first is rolled back.
  assert.equal(appender.appendAll(13, 1, three, 0, three.length), ClaimRefusal.BUSY)
  assert.deepEqual(log.end, end)
  assert.equal(pending.size, 3)
  assert.equal(topics.takeOffset(1), 3)
})

test('of messages that have one result only the last gets a response', () => {
  const { appender } = new FakeLog(64 * 1024, 4)
  const { pending } = appender
  const three = threeMessages()
  assert.ok(appender.appendAll(10, 1, three, 0, three.length, true) > 0)
  const { ONE_WAY, BROKER } = PendingKind
  assert.deepEqual([...pending.kind.subarray(0, 3)], [ONE_WAY, ONE_WAY, BROKER])
  assert.equal(pending.sequence[2], 10)
  assert.deepEqual([...pending.queueOffset.subarray(0, 3)], [0, 1, 2])
})

test('a batch for several queues takes an offset in each, or in none', () => {
  const { appender } = new FakeLog(64 * 1024, 4)
  const three = threeMessages()
  for (const [at, slot] of [1, 2, 1].entries()) writeOwnSlot(three, (at * three.length) / 3, slot)
  assert.ok(appender.appendAll(10, OWN_SLOTS, three, 0, three.length, true) > 0)
  assert.deepEqual([...appender.pending.queueOffset.subarray(0, 3)], [0, 0, 1])
  assert.equal(appender.appendAll(11, OWN_SLOTS, three, 0, three.length, true), ClaimRefusal.BUSY)
  assert.deepEqual(
    [1, 2].map((slot) => appender.topics.takeOffset(slot)),
    [2, 1],
  )
})

test('store times stay sorted through a small step back of the clock, and follow a large one', () => {
  const { appender, clock } = new FakeLog(64 * 1024, 4)
  const startMs = clock.wallMs()
  const storeTimeAfter = (stepMs: number): number => {
    clock.jump(stepMs)
    appender.beginTurn()
    return appender.nowMs - startMs
  }
  const stepsMs = [-1_000, 1_005, 3_600_000, -3_600_000, 1]
  assert.deepEqual(stepsMs.map(storeTimeAfter), [0, 5, 3_600_005, 5, 6])
})
