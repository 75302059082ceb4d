import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatLine } from './log.ts'

test('a log line has the time, level, message and fields', () => {
  const line = JSON.stringify({ level: 30, time: 0, port: 9876, id: 'n0', msg: 'listens' })
  assert.equal(formatLine(line), '1970-01-01 00:00:00.000 INFO  listens port=9876 id=n0\n')
})

test('an error is logged with its stack', () => {
  const line = JSON.stringify({ level: 50, time: 1, msg: 'failed', err: { stack: 'E: x\n  at y' } })
  assert.equal(formatLine(line), '1970-01-01 00:00:00.001 ERROR failed\nE: x\n  at y\n')
})

test('line breaks and escape codes of clients stay text, in message, fields and error', () => {
  const name = 'x\u001b[31m\r\n2026 ERROR forged'
  const shown = 'x\\u001b[31m\\r\\n2026 ERROR forged'
  const err = { stack: `E: ${name}\n  at y` }
  assert.equal(
    formatLine(JSON.stringify({ level: 40, time: 0, msg: name, topic: name, err })),
    `1970-01-01 00:00:00.000 WARN  ${shown} topic=${shown}\nE: ${shown}\n  at y\n`,
  )
})
