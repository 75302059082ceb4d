/** For tests: what the summaries add up in steps. */
import { keepsOwnOffsets } from '../groups/broadcasting.ts'
import {
  addLag,
  type ConsumerLag,
  consumedTopics,
  type LagContext,
  noLag,
  topicLag,
  withRetryTopics,
} from './consumer-lag.ts'

/** The lag of a consumer group in all of its topics and retry topics. */
export function consumerGroupLag(context: LagContext, group: string): ConsumerLag {
  const lag = noLag()
  if (keepsOwnOffsets(context, group)) return lag
  const steps = consumedTopics(context, group)
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  for (const topic of withRetryTopics(context, group, step.value)) {
    addLag(lag, topicLag(context, topic, group))
  }
  return lag
}
