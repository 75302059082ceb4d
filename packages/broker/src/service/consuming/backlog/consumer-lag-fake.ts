/** For tests: what the summaries add up in steps. */
import { addLag, type ConsumerLag, noLag, topicLag } from './consumer-lag.ts'
import { consumedTopics, laggingSources, type SourceContext } from './sources.ts'

/** The lag of a consumer group in all of its topics and retry topics. */
export function consumerGroupLag(context: SourceContext, group: string): ConsumerLag {
  const lag = noLag()
  if (context.consumers.of(group).keepsOwnOffsets) return lag
  const steps = consumedTopics(context, group)
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  for (const { name } of step.value.flatMap(laggingSources)) {
    addLag(lag, topicLag(context, name, group))
  }
  return lag
}
