/** Upgrades to which the guarantee for planned operations does not apply. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lacksRelease } from '../harness/released.ts'
import { PROGRAMS } from './programs.ts'
import { rehearse, skip } from './rehearsal.ts'

/**
 * The guarantee needs a group address, and that nothing fails. Otherwise "Delivery is at least
 * once" (docs/concepts/delivery.md), and "A request in flight can fail" (docs/operate/failover.md).
 */
function unexcused(violations: string[]): string[] {
  return violations.filter((one) => !/^a (duplicate|failed send|late message) of /.test(one))
}

test('a downgrade of replicas that have crashed loses and reorders nothing', {
  skip: skip || lacksRelease(),
}, async (t) => {
  const clients = Object.keys(PROGRAMS)
  const violations = await rehearse(t, 'shared port', clients, ['upgrade', 'crashDowngrade'])
  assert.deepEqual(unexcused(violations), [])
})

test('without a group address, gRPC clients and ringledger/messaging lose and reorder nothing', {
  skip: skip || lacksRelease(),
}, async (t) => {
  const clients = ['grpc-java', 'grpc-go', 'grpc-python', 'messaging']
  const violations = await rehearse(t, 'none', clients, [
    'upgrade',
    'electMaster',
    'restart',
    'kill',
  ])
  assert.deepEqual(unexcused(violations), [])
})
