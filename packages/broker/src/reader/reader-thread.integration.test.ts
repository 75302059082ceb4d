import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, randomBetween, seededRandom } from '@ringledger/base'
import { FakeDisk, OpenMode } from '@ringledger/io'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { ReaderClient } from '../service/common/port/reader-client.ts'
import { allocateReader, cacheSizesOf } from '../shared/reader-port.ts'
import { ReaderThread } from './reader-thread.ts'

const PATH = '/file'
const FILE_BYTES = 200_000
const UNTOUCHED = 0xee

test('a read fills exactly its target, inline or in the pool, with gaps or without', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] })
  const random = seededRandom(1)
  const between = (low: number, high: number): number => randomBetween(random, low, high)
  const [disk, clock] = [new FakeDisk(random), new FakeClock()]
  const content = Buffer.from(Array.from({ length: FILE_BYTES }, () => between(0, 256)))
  disk.open(PATH, OpenMode.CREATE).writeAt(content, 0, FILE_BYTES, 0)
  const brokerBell = Doorbell.allocate()
  const shared = allocateReader(cacheSizesOf(0), brokerBell)
  const client = new ReaderClient(shared, () => new ReaderThread(shared, disk, clock))
  let onRing = (): void => {}
  const listener = new Doorbell(brokerBell).listen(() => client.hasCompleted && onRing(), 0)
  // The mocked timers do not keep the process alive while both sides wait for their bells.
  const { port1 } = new MessageChannel()
  port1.on('message', () => {})
  t.after(() => [listener, port1].map((one) => one.close()))
  for (let turn = 0; turn < 300; turn++) {
    const [position, targetOffset] = [between(0, FILE_BYTES), between(1, 10_000)]
    const gaps: number[] = []
    let sizeBytes = between(1, 9000)
    const parts = [content.subarray(position, position + sizeBytes)]
    for (let left = between(0, 6); left > 0; left--) {
      const [gapBytes, partBytes] = [between(1, 9000), between(1, 9000)]
      gaps.push(sizeBytes, gapBytes)
      sizeBytes += gapBytes + partBytes
      parts.push(content.subarray(position + sizeBytes - partBytes, position + sizeBytes))
    }
    const fails = random() < 0.1
    if (fails) disk.failOn({ operation: 'read', path: PATH, errno: 'EIO' })
    if (random() < 0.3) clock.advance(1000)
    const memory = client.bytes.subarray(0, FILE_BYTES).fill(UNTOUCHED)
    const expected = Buffer.from(memory)
    if (!fails) Buffer.concat(parts).copy(expected, targetOffset)
    client.start({ id: 0, path: PATH, position, sizeBytes, targetOffset, gaps })
    await new Promise<void>((resolve) => {
      onRing = resolve
      client.flush()
    })
    const outcomes: unknown[] = []
    client.poll((_id, readBytes, error) => outcomes.push(error?.errno ?? readBytes))
    assert.deepEqual(outcomes, [fails ? 'EIO' : Math.min(sizeBytes, FILE_BYTES - position)])
    assert.ok(memory.equals(expected), `turn ${turn}`)
  }
})
