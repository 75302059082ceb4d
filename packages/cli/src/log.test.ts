import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatLine } from './log.ts'

test('a log line has the time, level, message and fields', () => {
  const line = formatLine(0, 'INFO', 'listens', { port: 9876, id: 'n0', absent: undefined })
  assert.equal(line, '1970-01-01 00:00:00.000 INFO  listens port=9876 id=n0\n')
})

test('an error is logged with its stack', () => {
  const line = formatLine(1, 'ERROR', 'failed', { err: { stack: 'E: x\n  at y' } })
  assert.equal(line, '1970-01-01 00:00:00.001 ERROR failed\nE: x\n  at y\n')
})

test('the causes of an error are logged once each', () => {
  const err = { stack: 'E: x', cause: { stack: 'F: z\n  at y', cause: {} } }
  err.cause.cause = err
  assert.match(formatLine(1, 'ERROR', 'failed', { err }), /\nE: x\ncaused by: F: z\n {2}at y\n$/)
})

test('line breaks and escape codes of clients stay text, in message, fields and error', () => {
  const name = 'x\u001b[31m\r\n2026 ERROR forged'
  const shown = 'x\\u001b[31m\\r\\n2026 ERROR forged'
  const err = { stack: `E: ${name}\n  at y` }
  assert.equal(
    formatLine(0, 'WARN', name, { topic: name, err }),
    `1970-01-01 00:00:00.000 WARN  ${shown} topic=${shown}\nE: ${shown}\n  at y\n`,
  )
})
