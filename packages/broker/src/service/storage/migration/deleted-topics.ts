/**
 * Finds the messages of topics that were deleted on Apache's broker. Its log has no record of
 * a deletion, so the queues that are built from that log have them again. Invariant: a queue with a
 * message that was written after the deletion keeps all its messages.
 */
import type { QueueListing } from '@ringledger/plain-log'
import { isSystemTopic } from '@ringledger/protocol'
import { type StateRecord, withQueuesHidden } from '@ringledger/store/state'
import type { StoreView } from '../../common/context/store-view.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'

/**
 * The records that delete the queues of topics that are gone, and that hide the old messages of
 * recreated ones; none once they are applied. A live migration has the fenced master's tables.
 * Stopped stores may have older ones, so a topic must also be missing from a listing. In plain mode
 * a crash can lose a new topic's configuration, so its messages must also precede that listing.
 */
export function deletionRecords(
  { state, queues }: Pick<StoreView, 'state' | 'queues'>,
  listings: readonly QueueListing[],
  mode: 'live' | 'offline' | 'plain',
): StateRecord[] {
  if (mode !== 'live' && listings.length === 0) return []
  const listed = listings.map(({ position, queues: names }) => ({
    position,
    queues: new Set(names),
    topics: new Set(names.map((name) => name.slice(0, name.lastIndexOf('/')))),
  }))
  const topics = new Map<string, [queueId: number, end: number][]>()
  queues.forEachEnd((topic, queueId, end) => {
    if (end === 0 || isSystemTopic(topic) || isLightTopic(topic)) return
    if (!topics.has(topic)) topics.set(topic, [])
    topics.get(topic)?.push([queueId, end])
  })
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const isLeftOver = (topic: string, queueId: number, end: number): boolean =>
    listed.some(({ position, queues: names }) => {
      const queue = names.has(`${topic}/${queueId}`) ? undefined : queues.find(topic, queueId)
      return queue?.unitAt(end - 1, unit) === true && unit.physicalOffset < position
    })
  return [...topics].flatMap(([topic, ends]): StateRecord[] => {
    const config = state.topics.get(topic)
    if (config === undefined) {
      const isDeleted =
        mode === 'plain'
          ? ends.every((end) => isLeftOver(topic, ...end))
          : mode === 'live' || listed.some((listing) => !listing.topics.has(topic))
      return isDeleted ? [{ kind: 'deleteTopic', topic }] : []
    }
    const hidden = withQueuesHidden(
      config,
      ends.filter((end) => isLeftOver(topic, ...end)),
    )
    return hidden === config ? [] : [{ kind: 'topic', config: hidden }]
  })
}
