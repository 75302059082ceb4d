import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BATCH_INTERVAL_MS, GroupCommit } from './group-commit.ts'

function setUp() {
  const log = { appended: [], callbacks: [], isFull: false }
  const results = []
  const batches = new GroupCommit({
    append: (record, onDone) =>
      !log.isFull && log.appended.push(String(record)) + log.callbacks.push(onDone) > 0,
  })
  const add = (text) =>
    batches.add(Buffer.from(text), (result) => results.push(`${text} ${result.code ?? 'ok'}`))
  const commitOne = () => log.callbacks.shift()({ ok: true })
  return { log, results, batches, add, commitOne }
}

test('records that arrive during a round share the next one, in their order', () => {
  const { log, results, batches, add, commitOne } = setUp()
  for (const text of 'ab') add(text)
  batches.flush(0)
  for (const text of 'cd') add(text)
  commitOne()
  batches.flush(0)
  assert.deepEqual(log.appended, ['a', 'b'])
  commitOne()
  batches.flush(0)
  assert.deepEqual(log.appended, ['a', 'b', 'c', 'd'])
  assert.deepEqual(results, ['a ok', 'b ok'])
})

test('a rejected record fails, and does not block the next batch', () => {
  const { log, results, batches, add } = setUp()
  log.isFull = true
  add('a')
  batches.flush(0)
  log.isFull = false
  add('b')
  batches.flush(0)
  assert.deepEqual([results, log.appended], [['a BUSY'], ['b']])
})

test('a batch is bounded', () => {
  const { add } = setUp()
  const accepted = Array.from({ length: 10_000 }, () => add('a')).filter(Boolean)
  assert.equal(accepted.length, 8_192)
})

test('the records in flight are bounded', () => {
  const { log, batches, add, commitOne } = setUp()
  for (let batch = 0; batch <= 8_192; batch++) {
    add('a')
    batches.flush(batch * BATCH_INTERVAL_MS)
  }
  assert.deepEqual([log.appended.length, batches.dueMs], [8_192, Number.POSITIVE_INFINITY])
  commitOne()
  batches.flush(8_192 * BATCH_INTERVAL_MS)
  assert.equal(log.appended.length, 8_193)
})

test('after a leader change no record waits for a flush', () => {
  const { log, batches, add } = setUp()
  add('a')
  batches.flush(0)
  add('b')
  batches.close()
  add('c')
  assert.deepEqual(log.appended, ['a', 'b', 'c'])
})
