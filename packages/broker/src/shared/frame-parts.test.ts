import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SpscRing } from 'sharedarraybuffer-ringbuffer'
import { itemCapacityBytes, PART_BYTES, PartJoiner, writeItem } from './frame-parts.ts'

test('items around the length of a part are split and joined again', () => {
  const ring = new SpscRing(SpscRing.allocate(1024 * 1024))
  const claim = (type: number, sizeBytes: number): number => ring.claim(sizeBytes, type)
  const joiner = new PartJoiner(ring)
  const lengths = [0, 1, PART_BYTES - 1, PART_BYTES, PART_BYTES + 1, 2 * PART_BYTES, 300_000]
  for (const [id, length] of lengths.entries()) {
    const bytes = Buffer.from(Array.from({ length: length + 20 }, (_, at) => at % 251))
    const freeBefore = ring.freeBytes
    writeItem({ ring, claim }, 1, id, 2 ** 40 + id, bytes, 10, 10 + length)
    assert.ok(
      freeBefore - ring.freeBytes <= itemCapacityBytes(length),
      'it takes no more than reckoned',
    )
    ring.publish()
    const items: Buffer[] = []
    const frames = ring.drain((_, offset, sizeBytes) => {
      const item = joiner.add(offset, sizeBytes)
      if (item === undefined) return
      assert.deepEqual([joiner.id, joiner.sequence], [id, 2 ** 40 + id])
      items.push(Buffer.from(item.subarray(joiner.start, joiner.end)))
    })
    assert.equal(frames, Math.max(1, Math.ceil(length / PART_BYTES)))
    assert.equal(items.length, 1)
    assert.ok(items[0]?.equals(bytes.subarray(10, 10 + length)), `an item of ${length} bytes`)
  }
})
