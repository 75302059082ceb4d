import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingTools } from '../support/external-tools.ts'
import { killAndCompare } from './deduplication.ts'

test('no message is in a topic with store.once twice, however often the leader is killed', {
  skip: missingTools('java', 'mvn'),
}, async (context) => {
  const { once, plain } = await killAndCompare(['java'], 2, (line) => context.diagnostic(line))
  context.diagnostic(`without store.once ${plain.twice.length} messages are there twice`)
  assert.deepEqual([once.twice, once.lost], [[], []])
  assert.ok(once.acknowledged > 0)
})
