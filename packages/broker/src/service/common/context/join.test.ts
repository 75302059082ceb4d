import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Join } from './join.ts'

test('a join reports the first failure, but only after its last part', () => {
  const reported = []
  const join = new Join(1, (failure) => reported.push(failure))
  for (const failure of [undefined, 'first', 'second']) {
    join.add()
    join.done(failure)
  }
  assert.deepEqual(reported, [])
  join.done()
  assert.deepEqual(reported, ['first'])
})
