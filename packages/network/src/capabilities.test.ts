import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ALL_CAPABILITIES, Capability, capabilityFields, capabilityMask } from './capabilities.ts'

test('the handshake has the fields of 0.5.0, in their order', () => {
  const released = ['repairs', 'oldLogs', 'users', 'tiered', 'keyOrder', 'pops', 'reads', 'members']
  assert.deepEqual(
    Object.entries(capabilityFields(ALL_CAPABILITIES)).slice(0, released.length),
    released.map((name) => [name, true]),
  )
})

test('each capability has its own bit in a shared word', () => {
  for (const [name, bit] of Object.entries(Capability)) {
    assert.deepEqual(capabilityFields(Int32Array.of(bit)[0]), { [name]: true })
  }
})

test('only a known field that is true announces a capability', () => {
  const fields = { users: true, pops: 1, tiered: 'true', reads: false, ofLaterRelease: true }
  assert.equal(capabilityMask(fields), Capability.users)
})
