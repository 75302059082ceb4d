import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allocatePulses, PulseWatch, pulseOf } from '../shared/pulses.ts'
import { CoreWatch } from './core-watch.ts'

const LEADER = { role: 'leader', leaderId: 'n0', serving: true }

test('a replica whose core thread is stuck no longer calls itself the leader', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const [pulses, lines] = [allocatePulses(0), []]
  const settings = { dLegerSelfId: 'n0', electionTimeoutMs: 400 }
  const watch = new CoreWatch(settings, (_level, line) => lines.push(line))
  watch.start(pulses)
  pulseOf(pulses, 'broker')()
  t.mock.timers.tick(60_000)
  pulseOf(pulses, 'core')()
  t.mock.timers.tick(3_500)
  assert.equal(watch.correct(LEADER), LEADER)
  t.mock.timers.tick(500)
  const { serving, leaderId, health } = watch.correct(LEADER)
  assert.deepEqual([serving, leaderId, health.cause], [false, '', 'stuck_thread'])
  assert.deepEqual(lines, ['n0 is degraded: its core thread is stuck'])
  pulseOf(pulses, 'core')()
  t.mock.timers.tick(500)
  assert.equal(watch.correct(LEADER), LEADER)
})

test('one stuck network thread is noticed while the other runs', () => {
  const pulses = allocatePulses(2)
  const watch = new PulseWatch(pulses)
  pulseOf(pulses, 'network', 1)()
  assert.equal(watch.slowestThread(0).lagMs, 0)
  pulseOf(pulses, 'network', 0)()
  assert.deepEqual(watch.slowestThread(4_000), { name: 'network', lagMs: 3_500 })
})
