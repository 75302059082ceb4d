import assert from 'node:assert/strict'
import { test } from 'node:test'
import { UsageError } from './errors.ts'
import { formatTime, formatZonedTime, parseEndTime, parseTime } from './time.ts'

test('times are milliseconds or a local calendar time', () => {
  assert.equal(parseTime('1795407443151'), 1795407443151)
  const calendar = parseTime('2026-11-23#06:15:09:007')
  assert.equal(calendar, new Date(2026, 10, 23, 6, 15, 9, 7).getTime())
  assert.equal(formatTime(calendar), '2026-11-23 06:15:09.007')
})

test('a time is accepted as RocketMQ, ISO 8601 and our own output spell it', () => {
  const timeMs = new Date(2026, 10, 23, 6, 15, 9).getTime()
  const own = [formatTime(timeMs), formatZonedTime(timeMs), new Date(timeMs).toISOString()]
  for (const text of [...own, '20261123061509', '2026-11-23 06:15:09,000', '2026-11-23T06:15:09']) {
    assert.equal(parseTime(text), timeMs, text)
  }
  assert.equal(parseTime('2026-11-23T14:15+08:00'), Date.UTC(2026, 10, 23, 6, 15))
  assert.match(formatZonedTime(timeMs), /^2026-11-23 06:15:09\.000[+-]\d\d:\d\d$/)
})

test('an invalid time is rejected', () => {
  const wrong = [
    '',
    'now',
    '-1',
    '1.5',
    '2026-11-23',
    '2026-13-01#00:00:00:000',
    '2026-02-30#00:00:00:000',
    '2026-02-03#00:61:00:000',
    '20261301000000',
    '2026-02-03T00:00:00+25:00',
  ]
  for (const text of wrong) assert.throws(() => parseTime(text), UsageError, text)
})

test('a time of zero or less means never', () => {
  assert.equal(formatTime(0), undefined)
  assert.equal(formatTime(-1), undefined)
  assert.equal(formatTime(Number.NaN), undefined)
})

test('local time follows a POSIX zone, as containers often set it', (t) => {
  const { TZ } = process.env
  t.after(() => (TZ === undefined ? delete process.env.TZ : (process.env.TZ = TZ)))
  process.env.TZ = 'CST-8'
  assert.equal(formatTime(1e12), '2001-09-09 09:46:40.000')
  assert.equal(parseTime('2001-09-09 09:46:40'), 1e12)
})

test('an end time includes the whole of its last unit', () => {
  const ends = ['2001-09-09T01:46Z', '2001-09-09T01:46:40Z', '2001-09-09T01:46:40.000Z', `${1e12}`]
  assert.deepEqual(
    ends.map((text) => parseEndTime(text) - 1e12),
    [19_999, 999, 0, 0],
  )
})
