import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { SEND_HOLD_MS } from '@ringledger/network'
import { SendHold } from './send-hold.ts'

test('sends wait after a change of role until this node serves, or knows who does', () => {
  const hold = new SendHold(new FakeClock())
  assert.equal(hold.holds, false)
  hold.onRole()
  assert.equal(hold.holds, true)
  hold.onServing()
  assert.equal(hold.holds, false)
  hold.onRole()
  assert.equal(hold.holds, true)
  hold.onLeaderKnown()
  assert.equal(hold.holds, false)
})

test('sends wait no longer than the limit, however often nodes campaign', () => {
  const clock = new FakeClock()
  const hold = new SendHold(clock)
  hold.onRole()
  clock.advance(SEND_HOLD_MS - 1)
  hold.onRole()
  assert.equal(hold.holds, true)
  clock.advance(1)
  hold.onRole()
  assert.equal(hold.holds, false)
})
