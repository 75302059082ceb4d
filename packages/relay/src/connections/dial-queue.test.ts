import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RELAY_DIAL_TURN_MS } from '../../../network/src/group/timetable.ts'
import { BACKGROUND_DIALS, DialQueue, MAX_DIALS, Urgency } from './dial-queue.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

function crowded(urgency, count) {
  const clock = { nowMs: 0 }
  const queue = new DialQueue(() => clock.nowMs)
  const started = []
  const ask = (level, dialer = { flush: () => started.push(dialer) }) => {
    if (queue.admits(dialer, level)) dialer.flush()
    return dialer
  }
  const crowd = Array.from({ length: count }, () => ask(urgency))
  return { clock, queue, started, ask, crowd }
}

test('a request passes 2,000 idle clients, and consumers come before the rest', async () => {
  const { queue, started, ask, crowd } = crowded(Urgency.IDLE, 2_000)
  const first = started.splice(0)
  assert.equal(first.length, BACKGROUND_DIALS)
  const [old, young] = [ask(Urgency.OLD_POLL), ask(Urgency.YOUNG_POLL)]
  ask(Urgency.OLD_POLL, young)
  const sender = ask(Urgency.REQUEST, crowd.at(-1))
  for (const dialer of [sender, ...first.slice(0, 3)]) queue.leave(dialer)
  await turn()
  const names = new Map([sender, young, old, crowd[BACKGROUND_DIALS]].map((one, at) => [one, at]))
  assert.deepEqual(
    started.map((one) => names.get(one)),
    [0, 1, 2, 3],
  )
})

test('requests are paced too, and connections that hang lose their turn', async () => {
  const { clock, queue, started } = crowded(Urgency.REQUEST, 2 * MAX_DIALS + 1)
  for (const expected of [MAX_DIALS, MAX_DIALS, 1, 0]) {
    assert.equal(started.splice(0).length, expected)
    clock.nowMs += RELAY_DIAL_TURN_MS
    queue.tick(clock.nowMs)
    await turn()
  }
})
