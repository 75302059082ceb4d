import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogFileSegments, PlainLogSegments } from './log-segments.ts'

const files = [0, 500, 1000, 1500].map((position) => ({ path: '', position, sizeBytes: 500 }))
const POSITIONS = [-1, 499, 500, 1999, 2000, 2999, 3000]

/** There is no disk, so a file call would throw. */
function endsIn(segments) {
  return POSITIONS.map((position) => segments.endAtOrBelow(position))
}

test('the segments of a Raft log end at multiples of their size', () => {
  const segments = new LogFileSegments({ segmentBytes: 1000 })
  assert.deepEqual(endsIn(segments), [0, 0, 0, 1000, 2000, 2000, 3000])
})

test('the files of an old commit log before it have their own size', () => {
  const plain = { files, raftFirstPosition: 2000 }
  const segments = new LogFileSegments({ segmentBytes: 1000, plain })
  assert.deepEqual(endsIn(segments), [0, 0, 500, 1500, 2000, 2000, 3000])
})

test('in plain mode, only the files count', () => {
  assert.deepEqual(endsIn(new PlainLogSegments({ files })), [0, 0, 500, 1500, 2000, 2000, 2000])
})
