/**
 * The metrics of inbound messages. Invariant: their sums equal RocketMQ's, which counts a send
 * under the topic in which it is stored first, and again each delivery after a delay level.
 * It counts none of its own records.
 */
import { isRetryTopic, isSystemTopic, retryTopicOf, SystemTopic } from '@ringledger/protocol'
import type { MetricSamples } from '../../../metrics/samples.ts'
import { isInbound } from '../../common/stats/put-counts.ts'
import type { TopicCounts } from '../../common/stats/topic-histograms.ts'
import type { Needs } from '../context.ts'

/** The topics in which sent messages wait. */
const WAITING_TYPES: ReadonlyMap<string, string> = new Map([
  [SystemTopic.TIMER, 'delay'],
  [SystemTopic.SCHEDULE, 'delay'],
  [SystemTopic.TRANS_HALF, 'transaction'],
])

type Context = Needs<'store' | 'subscriptionGroups'>

export function addInbound(
  context: Context,
  samples: MetricSamples,
  topic: string,
  { counts, sum }: TopicCounts,
): void {
  const type = messageTypeOf(context, topic)
  const messages = counts.reduce((total, count) => total + count, 0)
  if (type === undefined || messages === 0) return
  const labels = [topic, type, String(isSystemTopic(topic))]
  samples.add('rocketmq_messages_in_total', messages, ...labels)
  samples.add('rocketmq_throughput_in_total', sum, ...labels)
  samples.addHistogram('rocketmq_message_size', counts, sum, ...labels)
}

/** Undefined if the topic's messages are not inbound. */
function messageTypeOf({ store, subscriptionGroups }: Context, topic: string): string | undefined {
  // The retries of pull consumers arrive after a delay level, unlike those of pops.
  if (isRetryTopic(topic)) {
    const group = topic.slice(retryTopicOf('').length)
    return subscriptionGroups.get(group) === undefined ? undefined : 'delay'
  }
  if (!isInbound(topic)) return WAITING_TYPES.get(topic)
  // The fast path does not distinguish message types, but most topics have only one.
  return (store.state.topics.get(topic)?.attributes['message.type'] ?? 'normal').toLowerCase()
}
