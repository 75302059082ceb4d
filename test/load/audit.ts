/** Reads every queue of a load's topic from its start, and checks it against the record. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Access, withClient } from '../harness/queue-reads.ts'
import { type AuditResult, DeliveryChecker, NOTHING_WRONG } from './checker.ts'
import { leaderAddress } from './leader-link.ts'
import type { Load } from './load.ts'
import { queueRange, readQueue } from './read-topic.ts'
import type { LoadRecord } from './record.ts'

/** Reads from the leader. @throws Error when a queue cannot be read */
export async function audit(nameServer: string, record: LoadRecord): Promise<AuditResult> {
  return await auditNode(await leaderAddress(nameServer), record)
}

/** Reads from the broker at `address`, which may be a follower. */
export async function auditNode(
  address: string,
  record: LoadRecord,
  { group = 'audit', ...access }: Access & { readonly group?: string } = {},
): Promise<AuditResult> {
  const checker = new DeliveryChecker(record, false)
  const { topic } = record
  await withClient(
    address,
    async (client) => {
      for (const queueId of record.ends.keys()) {
        const range = await queueRange(client, topic, queueId)
        checker.next[queueId] = range.from
        const queue = { group, topic, queueId, ...range }
        await readQueue(client, queue, (message) => checker.add(queueId, message))
      }
    },
    access,
  )
  return checker.result()
}

/** Ends a load, and asserts that the leader has everything as it was acknowledged. */
export async function endAndAudit(load: Load, context: TestContext): Promise<LoadRecord> {
  const record = await load.end()
  context.diagnostic(record.summary())
  assert.deepEqual(await audit(load.options.nameServer, record), NOTHING_WRONG)
  return record
}
