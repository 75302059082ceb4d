import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '../clock-fake.ts'
import { eventLogOf } from './log.ts'
import { DebugLog, LogRateLimiter } from './rate-limiter.ts'

function limited(options = {}) {
  const clock = new FakeClock()
  const written = []
  const log = eventLogOf((level, line, event) => written.push({ level, line, ...event }))
  return { clock, written, limiter: new LogRateLimiter(log, { clock, ...options }) }
}

test('lines above the rate are counted, and do not hide another event', () => {
  const { clock, written, limiter } = limited()
  for (let count = 0; count < 50; count++) limiter.log('x', 'network.bad_frame')
  limiter.log('rare', 'disk.full')
  assert.equal(written.length, 21)
  assert.deepEqual(written[20], { level: 'error', line: 'rare', code: 'disk.full', fields: {} })
  clock.advance(1_000)
  limiter.log('y')
  assert.deepEqual(written.slice(21), [
    {
      level: 'warn',
      line: 'log rate limit: suppressed 30 network.bad_frame lines',
      code: 'log.suppressed',
      fields: { suppressed: 'network.bad_frame', count: 30 },
    },
    { level: 'info', line: 'y' },
  ])
})

test('a lasting flood is logged less and less often, and counted in full', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { clock, written, limiter } = limited({ lines: 10, usesTimer: true })
  const flood = (lines, seconds) => {
    for (let second = 0; second < seconds; second++) {
      for (let at = 0; at < lines; at++) limiter.log('closed', 'network.bad_frame')
      clock.advance(1_000)
      t.mock.timers.tick(1_000)
    }
  }
  flood(100, 600)
  flood(0, 120)
  assert.equal(
    written.reduce((sum, { fields }) => sum + (fields.count ?? 1), 0),
    600 * 100,
  )
  assert.ok(written.length < 200, `${written.length} lines in ten minutes`)
  flood(11, 1)
  assert.equal(written.at(-1).fields.count, 1, 'the window is 1 s again')
})

test('a recurring problem is logged once a minute, with its repetitions', () => {
  const { clock, written, limiter } = limited()
  const deny = (key) => limiter.logOncePerMinute(key, key, 'access.denied', { client: key })
  for (let count = 0; count < 100; count++) deny('a')
  deny('b')
  clock.advance(60_000)
  deny('a')
  deny('a')
  limiter.close()
  assert.deepEqual(
    written.map(({ line }) => line),
    ['a', 'b', 'a; repeated 99 times', 'a', 'a; repeated 1 times'],
  )
  assert.deepEqual(written[2].fields, { client: 'a', repeated: 99 })
})

test('clients that invent keys cannot fill the log', () => {
  const { written, limiter } = limited()
  for (let at = 0; at < 1_000; at++) limiter.logOncePerMinute(`${at}`, 'x', 'access.denied')
  limiter.close()
  assert.deepEqual([written.length, written[20].fields.count], [21, 980])
})

test('debug output is limited too, and never reaches a sink for the other levels', () => {
  const { clock, written, limiter } = limited()
  limiter.log('x', 'request.completed')
  assert.deepEqual(written, [])
  const codes = []
  const debug = new DebugLog(
    (level, _line, { code }) => codes.push(`${level} ${code}`),
    () => true,
    clock,
  )
  for (let at = 0; at < 500; at++) debug.log('x', 'request.completed', {})
  clock.advance(1_000)
  debug.log('x', 'request.completed', {})
  assert.deepEqual(codes.slice(100), ['debug log.debug_suppressed', 'debug request.completed'])
})
