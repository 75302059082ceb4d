import assert from 'node:assert/strict'
import { test } from 'node:test'
import { localAddresses } from './local-routes.ts'

const FOLLOWER_IDS = { x: 1, y: 2, z: 3 }

function routed(listed, { isDown = false, states = {}, ...context } = {}) {
  const replicas = Object.entries(states).map(([address, state]) => ({ address, state }))
  const group = { address: 'own', isDown, replicas, followerIdOf: (one) => FOLLOWER_IDS[one] }
  return localAddresses(listed, group, context)
}

test('the relay is the master, and every replica stays under its follower id', () => {
  const all = { 0: 'own', 1: 'x', 2: 'y', 3: 'z' }
  assert.deepEqual(routed({ 0: 'y', 1: 'x', 3: 'z' }), all)
  assert.deepEqual(routed({ 0: 'group address', 1: 'x', 2: 'y', 3: 'z' }), all)
  assert.deepEqual(routed({ 1: 'x', 2: 'y', 3: 'z' }, { hasAlternative: true }), all)
})

test('after an outage the master leaves only a route that has another', () => {
  assert.deepEqual(routed({ 1: 'x' }, { isDown: true }), { 0: 'own', 1: 'x' })
  assert.deepEqual(routed({ 1: 'x' }, { isDown: true, hasAlternative: true }), { 1: 'x' })
})

test('brokers that reject relays are reached directly, also during their upgrade', () => {
  const listed = { 0: 'x', 2: 'y' }
  assert.deepEqual(routed(listed, { isDown: true }), listed)
  assert.deepEqual(routed(listed, { states: { x: 'leader', y: 'unsupported' } }), listed)
})

test('replicas of another broker group are left out', () => {
  assert.deepEqual(routed(['x', 'y'], { states: { x: 'foreign', y: 'foreign' } }), { 0: 'own' })
})

test('with TLS onward, no address leads past the relay', () => {
  const context = { encryptsEveryHop: true, hasAlternative: true }
  for (const isDown of [false, true]) {
    assert.deepEqual(routed({ 0: 'x', 2: 'y' }, { ...context, isDown }), { 0: 'own' })
  }
  assert.deepEqual(routed({ 2: 'y' }, { ...context, isDown: true }), { 1: 'own' })
})
