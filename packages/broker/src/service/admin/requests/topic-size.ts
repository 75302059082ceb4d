/**
 * Estimates the bytes of a topic's messages in the log, for which the store has no counter.
 * Invariant: it reads at most `SAMPLE_UNITS` units, however large the topic is.
 */

import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { unitOf } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'

const SAMPLE_UNITS = 64
/** Its multiples vary the distance between samples, because message sizes may be periodic. */
const GOLDEN_RATIO = 1.618_033_988_75

export function* estimatedSizeBytes(context: Needs<'store'>, topic: string): Steps<number> {
  const { queues } = context.store
  const queueIds: number[] = []
  queues.forEachQueueOf(topic, ({ queueId }) => queueIds.push(queueId))
  const ranges = []
  let messageCount = 0
  for (const queueId of queueIds) {
    const { localMinOffset = 0, maxOffset = 0 } = queues.find(topic, queueId) ?? {}
    ranges.push({ queueId, localMinOffset, firstIndex: messageCount })
    messageCount += maxOffset - localMinOffset
    yield
  }
  const sampleCount = Math.min(SAMPLE_UNITS, messageCount)
  const stride = messageCount / sampleCount
  let sizeBytes = 0
  for (let sample = 0; sample < sampleCount; sample++) {
    const index = Math.floor((sample + ((sample * GOLDEN_RATIO) % 1)) * stride)
    const range = ranges.findLast(({ firstIndex }) => firstIndex <= index)!
    const offset = range.localMinOffset + index - range.firstIndex
    const unit = yield* loaded(context, () => unitOf(queues.find(topic, range.queueId), offset))
    sizeBytes += (unit?.sizeBytes ?? 0) * stride
  }
  return Math.round(sizeBytes)
}
