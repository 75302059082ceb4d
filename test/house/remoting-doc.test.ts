import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { RequestCode } from '../../packages/protocol/src/index.ts'
import { handProblems, withTables } from '../../scripts/remoting-tables.ts'

const PATH = new URL('../../docs/reference/requests.md', import.meta.url)

test('every request of RocketMQ is supported, or the documentation says why not', () => {
  assert.deepEqual(handProblems(), [])
})

test('a request that is supported now, or no longer, has to be moved in the documentation', () => {
  const { HEART_BEAT, POP_ROLLBACK } = RequestCode
  const problems = handProblems((code) => code === POP_ROLLBACK)
  assert.match(
    problems.join('\n'),
    /^200056 POP_ROLLBACK has a handler now: delete it from packages/m,
  )
  assert.match(
    problems.join('\n'),
    new RegExp(`^${HEART_BEAT} HEART_BEAT has no handler: state the reason`, 'm'),
  )
})

test('docs/reference/requests.md lists the requests that are supported', () => {
  const text = readFileSync(PATH, 'utf8')
  assert.equal(withTables(text), text, 'npm run docs brings it up to date')
})

test('a table that is out of date is noticed, and one without a place is rejected', () => {
  const text = readFileSync(PATH, 'utf8')
  const stale = text.replace(/^\| 34 .*\n/m, '')
  assert.notEqual(stale, text)
  assert.equal(withTables(stale), text)
  assert.throws(() => withTables('no tables'), /no marker for "broker"/)
})
