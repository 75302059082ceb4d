import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_DELETIONS, TopicDeletions } from './topic-deletions.ts'

test('the newest deletions are kept, in whichever order they are noted', () => {
  const rows = Array.from({ length: MAX_DELETIONS + 5 }, (_, at) => [`T${at}`, at + 10])
  for (const order of [rows, rows.toReversed(), [...rows, ...rows]]) {
    const deletions = new TopicDeletions()
    for (const row of order) deletions.note(...row)
    deletions.note('T7', 3)
    assert.deepEqual(deletions.rows(), rows.slice(5))
    const covered = [16, 17].map((offset) => deletions.covers('T7', offset))
    assert.deepEqual(covered, [true, false])
  }
})
