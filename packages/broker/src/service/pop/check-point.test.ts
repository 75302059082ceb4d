import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { CheckPoint, CheckPointTable } from './check-point.ts'

test('property: the table finds what was added, and only that, until it is removed', () => {
  const step = fc.record({
    queueId: fc.nat(1),
    startOffset: fc.nat(2),
    popTimeMs: fc.nat(3),
    isAdded: fc.boolean(),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      let counted = 0
      const table = new CheckPointTable({ add: () => counted++, remove: () => counted-- })
      const known = new Map<string, CheckPoint>()
      const queueOf = (queueId: number) => ({ topic: 'T', group: 'G', queueId })
      for (const { queueId, startOffset, popTimeMs, isAdded } of steps) {
        const key = `${queueId} ${startOffset} ${popTimeMs}`
        const offsets = [startOffset, startOffset + 1]
        const queue = queueOf(queueId)
        const checkPoint =
          known.get(key) ??
          new CheckPoint({ ...queue, offsets, popTimeMs, invisibleMs: 10 }, popTimeMs)
        if (isAdded) table.add(checkPoint)
        else table.remove(checkPoint)
        if (isAdded) known.set(key, checkPoint)
        else known.delete(key)
        assert.equal(table.find(queue, startOffset, popTimeMs), known.get(key))
        assert.equal(counted, known.size)
      }
      assert.equal(table.size, known.size)
      for (const checkPoint of known.values()) {
        const { queue, startOffset, popTimeMs } = checkPoint
        assert.equal(table.find(queueOf(queue.queueId), startOffset, popTimeMs), checkPoint)
        assert.equal(table.takeDue(1_000) === undefined, false)
      }
      assert.equal(table.takeDue(1_000), undefined)
    }),
  )
})

test('messages are known by their offsets, with and without gaps', () => {
  const messages = { topic: 'T', group: 'G', queueId: 0, popTimeMs: 5, invisibleMs: 5 }
  for (const offsets of [[7], [7, 8, 9], [7, 9, 20], Array.from({ length: 32 }, (_, at) => at)]) {
    const checkPoint = new CheckPoint({ ...messages, offsets }, 0)
    assert.deepEqual(checkPoint.messages, { ...messages, offsets, former: undefined })
    for (const offset of [6, 10, 32]) {
      assert.equal(checkPoint.openBit(offset) !== 0, offsets.includes(offset))
    }
    for (const [index, offset] of offsets.entries()) {
      const bit = checkPoint.openBit(offset)
      assert.equal(bit, 2 ** index)
      assert.equal(checkPoint.isDone, false)
      checkPoint.markDone(bit)
      assert.equal(checkPoint.openBit(offset), 0)
      assert.deepEqual(checkPoint.openOffsets(), offsets.slice(index + 1))
    }
    assert.equal(checkPoint.isDone, true)
  }
})
