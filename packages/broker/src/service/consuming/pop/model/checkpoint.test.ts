import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { CheckpointTable } from '../records/checkpoint-table.ts'
import { PopPositions } from '../records/pop-positions.ts'
import { Checkpoint } from './checkpoint.ts'

test('property: the table finds what was added, and only that, until it is removed', async () => {
  const step = fc.record({
    queueId: fc.nat(1),
    startOffset: fc.nat(2),
    popTimeMs: fc.nat(3),
    isAdded: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      let counted = 0
      const table = new CheckpointTable(
        { add: () => counted++, remove: () => counted-- },
        new PopPositions({}, () => {}, { isOver: false }),
      )
      const known = new Map<string, Checkpoint>()
      const queueOf = (queueId: number) => ({ topic: 'T', group: 'G', queueId })
      for (const { queueId, startOffset, popTimeMs, isAdded } of steps) {
        const key = `${queueId} ${startOffset} ${popTimeMs}`
        const offsets = [startOffset, startOffset + 1]
        const queue = queueOf(queueId)
        const checkpoint =
          known.get(key) ??
          new Checkpoint({ ...queue, offsets, popTimeMs, invisibleMs: 10 }, popTimeMs)
        if (isAdded) table.add(checkpoint)
        else table.remove(checkpoint)
        if (isAdded) known.set(key, checkpoint)
        else known.delete(key)
        assert.equal(table.find(queue, startOffset, popTimeMs), known.get(key))
        assert.equal(counted, known.size)
      }
      assert.equal(table.size, known.size)
      for (const checkpoint of known.values()) {
        const { queue, startOffset, popTimeMs } = checkpoint
        assert.equal(table.find(queueOf(queue.queueId), startOffset, popTimeMs), checkpoint)
        assert.equal(table.takeDue(1_000) === undefined, false)
      }
      assert.equal(table.takeDue(1_000), undefined)
    }),
  )
})

test('messages are known by their offsets, with and without gaps', () => {
  const messages = { topic: 'T', group: 'G', queueId: 0, popTimeMs: 5, invisibleMs: 5 }
  for (const offsets of [[7], [7, 8, 9], [7, 9, 20], Array.from({ length: 32 }, (_, at) => at)]) {
    const checkpoint = new Checkpoint({ ...messages, offsets }, 0)
    assert.deepEqual(checkpoint.messages, { ...messages, offsets, former: undefined })
    for (const offset of [6, 10, 32]) {
      assert.equal(checkpoint.openBit(offset) !== 0, offsets.includes(offset))
    }
    for (const [index, offset] of offsets.entries()) {
      const bit = checkpoint.openBit(offset)
      assert.equal(bit, 2 ** index)
      assert.equal(checkpoint.isDone, false)
      checkpoint.markDone(bit)
      assert.equal(checkpoint.openBit(offset), 0)
      assert.deepEqual(checkpoint.openOffsets(), offsets.slice(index + 1))
    }
    assert.equal(checkpoint.isDone, true)
  }
})
