import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { MAX_TOPIC_CELLS, MAX_TOPIC_NAMES_BYTES, TOPIC_CELL_BYTES } from './layout.ts'
import { TopicCells } from './topic-cells.ts'

test('with more topics than fit, a deletion leaves the table as full as it may be', () => {
  const area = {
    maskAt: 0,
    seedAt: 8,
    cellsAt: 16,
    namesAt: 16 + MAX_TOPIC_CELLS * TOPIC_CELL_BYTES,
  }
  const bytes = Buffer.alloc(area.namesAt + MAX_TOPIC_NAMES_BYTES)
  const run = { hashName: (at, length) => crc32(bytes.subarray(at, at + length)) }
  const view = new DataView(bytes.buffer)
  const topics = new TopicCells({ bytes, view, cells: new Float64Array(bytes.buffer), run }, area)
  for (let at = 0; at < MAX_TOPIC_CELLS / 2 + 10; at++) topics.set(`T${at}`, [])
  topics.delete('T0')
  let usedCount = 0
  for (let at = area.cellsAt; at < area.namesAt; at += TOPIC_CELL_BYTES) {
    if (view.getUint32(at) !== 0) usedCount += 1
  }
  assert.equal(usedCount, MAX_TOPIC_CELLS / 2)
})
