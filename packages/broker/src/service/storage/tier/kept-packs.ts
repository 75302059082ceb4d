/** The bucket keeps the unconsumed messages of a history, as the log does for other topics. */

import type { TopicExpiry } from '@ringledger/tier'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { Needs } from '../context.ts'

/**
 * The expiries without those that would pass a consumer group. A later round finds them again.
 * @throws RequestError
 */
export function* withoutUnconsumed(
  { consuming, store }: Needs<'consuming' | 'store'>,
  expiries: readonly TopicExpiry[],
): Steps<TopicExpiry[]> {
  const ends = new Map(expiries.map(({ name, firstOffsets }) => [name, new Map(firstOffsets)]))
  const needed = new Set<string>()
  yield* consuming.forEachBacklog(
    (topic) => ends.has(topic),
    ({ queue, keptOffset }) => {
      const end = ends.get(queue.topic)?.get(queue.queueId) ?? 0
      if (keptOffset !== undefined && keptOffset < end) needed.add(queue.topic)
    },
    { skipsUnread: true },
  )
  return expiries.flatMap((expiry) => {
    if (!needed.has(expiry.name)) return [expiry]
    // The uploader searches again at once until a new period is recorded.
    const recordedMs = store.state.history.topics.get(expiry.name)?.trimmedRetentionMs
    const isNewPeriod = recordedMs !== expiry.retentionMs
    return isNewPeriod ? [{ ...expiry, firstOffsets: [], firstPacks: [], hasLostPack: false }] : []
  })
}
