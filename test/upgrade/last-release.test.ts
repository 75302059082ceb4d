import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { LAST_RELEASE, lacksRelease } from '../harness/released.ts'
import { transferLeadership, upgradeFrom } from './rolling-upgrade.ts'

test('a rolling upgrade from the last release loses nothing, and keeps the group id', {
  skip: lacksRelease(),
}, async (context) => {
  const { whileMixed, groupId } = await upgradeFrom(LAST_RELEASE, context, rejectsKeyOrder)
  assert.deepEqual(whileMixed, [groupId, groupId, groupId])
})

/** `upgraded`: one of two upgraded replicas. */
async function rejectsKeyOrder(cluster: Cluster, upgraded: string): Promise<void> {
  const config = {
    groupName: 'ByKey',
    consumeMessageOrderly: true,
    attributes: { '+order.level': 'key' },
  }
  const body = Buffer.from(JSON.stringify(config))
  const request = { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
  const isRejected = async (): Promise<true> => {
    await transferLeadership(cluster, upgraded)
    await assert.rejects(ask(cluster.addressOf(upgraded), request), /only when every replica/)
    return true
  }
  await eventually(isRejected, { what: 'the rejection of key order' })
}
