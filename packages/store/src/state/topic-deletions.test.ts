import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TopicDeletions } from './topic-deletions.ts'

test('deletions are kept until the log has passed them, in whichever order they are noted', () => {
  const rows = Array.from({ length: 3_000 }, (_, at) => [`T${at}`, at + 10])
  for (const order of [rows, rows.toReversed(), [...rows, ...rows]]) {
    const deletions = new TopicDeletions()
    for (const row of order) deletions.note(...row)
    deletions.note('T7', 3)
    assert.deepEqual(deletions.rows(), rows)
    deletions.forgetBelow(17)
    assert.deepEqual(deletions.rows(), rows.slice(7))
    const covered = [16, 17].map((offset) => deletions.covers('T7', offset))
    assert.deepEqual(covered, [true, false])
  }
})
