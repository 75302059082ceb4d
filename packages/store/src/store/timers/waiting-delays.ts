/** Finds the part of the log that pending messages with a delay level keep from retention. */
import { SystemTopic } from '@ringledger/protocol'
import { MAX_LEVELS } from '../../state/delay-levels.ts'
import type { ReplicatedState } from '../../state/replicated-state.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'

const SCAN_UNITS = 256

/** The highest level that has a queue. `messageDelayLevel` may have fewer levels by now. */
export function storedDelayLevels(queues: ConsumeQueues): number {
  let levels = 0
  queues.forEachQueueOf(SystemTopic.SCHEDULE, ({ queueId }) => {
    if (queueId < MAX_LEVELS) levels = Math.max(levels, queueId + 1)
  })
  return levels
}

/** Infinity if no message is pending. */
export function oldestDelayedPosition(queues: ConsumeQueues, state: ReplicatedState): number {
  const levels = storedDelayLevels(queues)
  let oldest = Number.POSITIVE_INFINITY
  for (let level = 1; level <= levels; level++) {
    const queue = queues.find(SystemTopic.SCHEDULE, level - 1)
    if (queue === undefined) continue
    const from = Math.max(state.delayOffset(level), queue.minOffset)
    if (from >= queue.maxOffset) continue
    // Without a unit, the log stays until the leader has skipped the gap.
    let position = 0
    queue.read(from, SCAN_UNITS, (_queueOffset, physicalOffset) => {
      position = physicalOffset
      return false
    })
    oldest = Math.min(oldest, position)
  }
  return oldest
}
