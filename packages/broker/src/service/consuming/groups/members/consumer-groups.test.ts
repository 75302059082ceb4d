import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { ConsumerGroups } from './consumer-groups.ts'
import { tagSubscription } from './subscription.ts'

test('the filter of a consumer whose clock was ahead ends when that consumer leaves', () => {
  const groups = new ConsumerGroups(new FakeClock())
  const heartbeat = (connectionId, tag, subVersion) => {
    const member = { connectionId, clientId: tag, language: 'JAVA', version: 0, lastUpdateMs: 0 }
    const subscriptions = [tagSubscription('T', tag, subVersion)]
    groups.register(member, { name: 'G', messageModel: 'CLUSTERING', subscriptions })
    const effective = groups.get('G').subscriptions.get('T')
    return [effective.subString, effective.subVersion]
  }
  assert.deepEqual(heartbeat(1, 'old', 900), ['old', 900])
  assert.deepEqual(heartbeat(2, 'new', 500), ['old', 900])
  groups.dropConnection(1)
  // The version stays, so that no consumer's pull counts as newer than the subscription.
  assert.deepEqual(heartbeat(2, 'new', 500), ['new', 900])
})

test('a gRPC consumer stays when a remoting consumer on its connection leaves', () => {
  const groups = new ConsumerGroups(new FakeClock())
  const member = { connectionId: 1, clientId: 'c', language: 'JAVA', version: 0, lastUpdateMs: 0 }
  const subscriptions = [tagSubscription('T', '*', 1)]
  const heartbeat = { name: 'G', messageModel: 'CLUSTERING', subscriptions }
  groups.register(member, heartbeat, true)
  groups.register(member, heartbeat)
  assert.equal(groups.unregister(1, 'G'), false)
  assert.equal(groups.get('G').members.get(1).grpcId, 'c')
  groups.checkInvariants(() => true)
})
