import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OffsetTable } from './offset-table.ts'

const groupsOf = (table, topic) => Array.from(table.ofTopic(topic), ({ group }) => group)
const topicsOf = (table, group) => Array.from(table.ofGroup(group), ({ topic }) => topic)

test('pairs are found by topic and by group, until they are removed', () => {
  const table = new OffsetTable()
  for (const topic of ['A', 'B']) {
    for (const group of ['g', 'h']) for (const id of [0, 1]) table.set(topic, group, id, 5)
  }
  assert.deepEqual(
    [groupsOf(table, 'A'), topicsOf(table, 'h')],
    [
      ['g', 'h'],
      ['A', 'B'],
    ],
  )
  table.removeTopic('A')
  assert.deepEqual([groupsOf(table, 'A'), topicsOf(table, 'h')], [[], ['B']])
  assert.equal(table.entryCount, 4)
  table.removeGroup('h')
  assert.deepEqual([groupsOf(table, 'B'), topicsOf(table, 'h')], [['g'], []])
  assert.deepEqual([table.get('B', 'g', 1), table.get('B', 'h', 1)], [5, -1])
  assert.equal(table.entryCount, 2)
  table.clear()
  assert.deepEqual([[...table.pairs()], groupsOf(table, 'B'), table.entryCount], [[], [], 0])
})
