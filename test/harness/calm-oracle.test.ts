import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CALM_DELAY_MS, CalmOracle } from './calm-oracle.ts'

function day(isOrdered = false) {
  const clock = { nowMs: 0 }
  const oracle = new CalmOracle(() => clock.nowMs)
  oracle.addReader({ name: 'R', topic: 'T', isOrdered, limitMs: CALM_DELAY_MS })
  oracle.onOperation('a restart')
  /** The first letter of a name is its key. */
  const send = (name: string, workMs = 0, error?: string): void => {
    oracle.onSend({ name, topic: 'T', key: name[0], workMs })
    oracle.onSent(name, error)
  }
  return { clock, oracle, send, deliver: (name: string) => oracle.onDelivered('R', name) }
}

test('a stalled queue is late while the others flow, and even if its message never arrives', () => {
  const { clock, oracle, send, deliver } = day()
  send('a')
  oracle.onOperation('a backup')
  for (clock.nowMs = 1_000; clock.nowMs < CALM_DELAY_MS; clock.nowMs += 1_000) {
    send(`b${clock.nowMs}`)
    deliver(`b${clock.nowMs}`)
  }
  assert.deepEqual(oracle.violations(), [])
  clock.nowMs++
  assert.match(oracle.violations().join('\n'), /^a late message of R .*: a waits over 5000 ms$/)
  assert.equal(oracle.missing(), 'a has not reached R')
  assert.deepEqual(oracle.delays(), [{ reader: 'R', operation: 'a backup', delayMs: 5_001 }])
})

test('failed sends, duplicates, reorderings and dead letters are violations', () => {
  const { oracle, send, deliver } = day(true)
  send('a0', 0, 'reset')
  for (const name of ['a1', 'b1', 'a2', 'a3']) send(name)
  for (const name of ['b1', 'a1', 'a3', 'a2', 'a2', 'c1']) deliver(name)
  oracle.onDeadLetters('R', 1)
  assert.equal(oracle.missing(), undefined)
  assert.deepEqual(oracle.violations(), [
    'a failed send of T after a restart: a0: reset',
    'a reordering of R after a restart: a3 overtakes a2',
    'a duplicate of R after a restart: a2',
    'an unknown message of R after a restart: c1',
    'a dead letter of R after a restart: 1 in all',
  ])
})

test('a long job excuses only the wait of its own key, and only in order', () => {
  for (const [isOrdered, next, delayMs] of [
    [true, 'a1', 100],
    [true, 'b1', 8_100],
    [false, 'a1', 8_100],
  ] as const) {
    const { clock, oracle, send, deliver } = day(isOrdered)
    send('a0', 8_000)
    send(next)
    deliver('a0')
    clock.nowMs = 8_100
    deliver(next)
    assert.deepEqual(oracle.delays(), [{ reader: 'R', operation: 'a restart', delayMs }])
  }
})
