import assert from 'node:assert/strict'
import { test } from 'node:test'
import { interleavedQueues, receivesBetweenVisits } from './queue-rotation.ts'

const groupsOf = (counts) =>
  counts.map((readQueueNums) => ({ readQueueNums, writeQueueNums: 4, perm: 6 }))

test('a rotation returns to every broker group within the receives that share a wait', () => {
  const sizes = [0, 1, 2, 3, 7, 8, 16]
  for (const counts of sizes.flatMap((a) => sizes.flatMap((b) => sizes.map((c) => [a, b, c])))) {
    const groups = groupsOf(counts)
    const rotation = interleavedQueues(groups).filter(({ group, id }) => id < group.readQueueNums)
    assert.equal(rotation.length, counts[0] + counts[1] + counts[2])
    for (const [at, { group }] of rotation.entries()) {
      const between = [...rotation, ...rotation].slice(at + 1).findIndex((q) => q.group === group)
      assert.ok(between <= receivesBetweenVisits(groups), `${counts}`)
    }
  }
})

test('one broker group, or two equal ones, leave a receive its whole wait', () => {
  for (const counts of [[], [8], [8, 8], [8, 0, 8]]) {
    assert.equal(receivesBetweenVisits(groupsOf(counts)), 1)
  }
  const closed = { readQueueNums: 1, writeQueueNums: 1, perm: 2 }
  assert.equal(receivesBetweenVisits([...groupsOf([8]), closed]), 1)
})
