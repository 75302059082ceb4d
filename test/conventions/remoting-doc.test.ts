import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { RequestCode } from '../../packages/protocol/src/index.ts'
import { disagreements, withTables } from '../../scripts/remoting-tables.ts'

const PATH = new URL('../../docs/reference/requests.md', import.meta.url)

test('every request of RocketMQ is supported, or the documentation says why not', () => {
  assert.deepEqual(disagreements(), [])
})

test('a row that names the wrong server is noticed', () => {
  const { POP_ROLLBACK, PULL_MESSAGE } = RequestCode
  const problems = disagreements(new Map([[POP_ROLLBACK, 1]]), new Map([[PULL_MESSAGE, 1]])).join(
    '\n',
  )
  assert.match(problems, /^POP_ROLLBACK has a handler in the broker: correct its row/m)
  assert.match(problems, /^PULL_MESSAGE has a handler in the name server/m)
  assert.match(problems, /^HEART_BEAT has no handler/m)
})

test('docs/reference/requests.md lists the requests that are supported', () => {
  const text = readFileSync(PATH, 'utf8')
  assert.equal(withTables(text), text, 'npm run docs brings it up to date')
})

test('a table that is out of date is noticed, and one without a place is rejected', () => {
  const text = readFileSync(PATH, 'utf8')
  const stale = text.replace('34 `HEART_BEAT`, ', '')
  assert.notEqual(stale, text)
  assert.equal(withTables(stale), text)
  assert.throws(() => withTables('no tables'), /no marker for "broker"/)
})
