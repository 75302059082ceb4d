/** A topic's history belongs to one broker group: it needs that one's bucket, and cannot move. */
import { HISTORY_RETENTION } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'
import { inParallel } from '../client/parallel.ts'
import { type Broker, leaderOf } from '../queries/queries.ts'
import { statusAt } from '../queries/replica-states.ts'
import { topicStatsAt } from '../queries/topic-stats.ts'
import { attributeOf, type Topics } from './keyed-topics.ts'
import { listed } from './progress.ts'
import { topicsWith } from './tables.ts'

const TOPICS_AT_ONCE = 16

/** The topics whose history on this broker group has messages that have not expired. */
export async function historiesAt(admin: Admin, group: Broker): Promise<string[]> {
  const address = leaderOf(group)
  const topics = await topicsWith(admin, address, HISTORY_RETENTION)
  const isKept = await inParallel(topics, TOPICS_AT_ONCE, async (topic) => {
    const { queues, history } = await topicStatsAt(admin, address, topic)
    if (history === undefined) return false
    // The newest messages are not in the bucket yet.
    const sinceMs = Math.max(0, Date.now() - history.retentionMs)
    return history.messageCount > 0 || queues.some((queue) => queue.lastUpdateTimestamp > sinceMs)
  })
  return topics.filter((_, at) => isKept[at]).sort()
}

/**
 * Call it before the first change: `target` would reject these topics only after other topics have
 * moved, or while the sends to ordered ones are paused. @throws AdminError
 */
export async function requireBucket(
  admin: Admin,
  target: Broker,
  names: readonly string[],
  { tables }: Topics,
): Promise<void> {
  const hasHistory = (name: string): boolean =>
    tables.values().some((table) => {
      const topic = table.get(name)
      return topic !== undefined && attributeOf(topic, HISTORY_RETENTION) !== undefined
    })
  const created = names.filter((name) => !tables.get(target)?.has(name) && hasHistory(name))
  if (created.length === 0) return
  const status = await statusAt(admin, leaderOf(target))
  const needs = `${listed(created, 'topic')} with ${HISTORY_RETENTION} would be created on ${target.name}`
  if (!status.has('backupState')) {
    throw new AdminError(
      `${needs}, which has no bucket`,
      'set objectStoreBucket on all of its replicas: docs/operate/history.md',
    )
  }
  const backupProblem = status.require('backupProblem')
  if (status.require('backupState') !== 'unknown' || backupProblem === '') return
  throw new AdminError(`${needs}, which cannot use its bucket`, backupProblem)
}
