/**
 * Decides whose unconsumed messages retention keeps, and names the command that gives them up.
 * Invariant: a consumer group that retention has never passed in a queue is never passed there.
 */
import { shellWord } from '@ringledger/base'
import { isReaderName, isRetryTopic, isSystemGroup, sqsTopicOf } from '@ringledger/protocol'
import { retentionMs } from '@ringledger/store/state'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { boundTopicOf, isLiteQueue } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'
import { FOR_OFFSET_DELETION } from '../groups/members/presence.ts'
import { nextOffset, readQueueCount } from './consumer-lag.ts'
import { isDeletedGroup } from './deleted-groups.ts'

type Context = Needs<'consumers' | 'offsets' | 'store'>

/** Whether retention by default waits for the consumer group in this queue. */
export function isKeptFor(context: Context, queue: QueueView, group: string): boolean {
  const { consumers, offsets, store } = context
  const { topic } = queue
  if (isSystemGroup(group) || isGivenUp(context, topic, group)) return false
  if (consumers.of(group).keepsOwnOffsets) return false
  if (sqsTopicOf(store.state.groups.get(group)) === topic) return true
  // A subscriber without offsets may track its progress elsewhere, and would release nothing.
  if (!offsets.missed.isCounting(topic, group)) {
    return isLiteQueue(topic) && queue.keptMinOffset === 0
  }
  // Such a topic passes its consumers all the time, and limits by itself what they keep.
  const config = store.state.topics.get(topic)
  if (config !== undefined && retentionMs(config) !== undefined) return true
  // In a queue without an offset it starts at its creation, and has missed none of the older ones.
  const startsAtCreation = store.state.groups.get(group)?.creation !== undefined
  if (startsAtCreation && offsets.query(topic, group, queue.queueId) < 0) return true
  // An offset that has expired counts again once it moves. Its consumer group may be long dead.
  return offsets.missed.newlyExpired(queue, group) === 0
}

/**
 * An operator has deleted the consumer group, but not its offsets. Offsets of 0 without a consumer
 * group are also what a new broker group stores for one that has only consumed on others so far.
 */
function isGivenUp(context: Context, topic: string, group: string): boolean {
  if (isReaderName(group) || !isDeletedGroup(context, group)) return false
  let isUnused = context.offsets.hasAny(topic, group)
  context.offsets.forEach(topic, group, (_queueId, offset) => {
    isUnused &&= offset === 0
  })
  return !isUnused
}

/** The mildest command after which the consumer group keeps nothing of the topic. Empty: none. */
export function releaseCommandOf(
  context: Needs<'consumers' | 'offsets' | 'settings' | 'store'>,
  topic: string,
  group: string,
): string {
  const consumers = context.consumers.of(group)
  const config = context.store.state.groups.get(group)
  const skip = `mqadmin skipAccumulatedMessage -g ${shellWord(group)} -t ${shellWord(topic)} --dropRetries`
  if (sqsTopicOf(config) !== undefined) return skip
  // One command for all of its topics, because it would otherwise hold the log again soon.
  if (config === undefined || consumers.presence(FOR_OFFSET_DELETION).state === 'stopped') {
    const cluster = context.settings.brokerClusterName
    return `mqadmin deleteSubGroup -c ${shellWord(cluster)} -g ${shellWord(group)} -r true`
  }
  // A reset reaches neither lite topics nor the offsets of broadcasting consumers.
  if (boundTopicOf(config) === topic || context.store.state.derived.broadcasting.has(group))
    return ''
  if (isRetryTopic(topic)) return skip
  if (consumers.presence(FOR_OFFSET_DELETION, topic).state !== 'stopped') {
    return hasStranded(context, topic, group) ? '' : skip
  }
  return `mqadmin deleteGroupOffset -g ${shellWord(group)} -t ${shellWord(topic)} --yes`
}

/** A reset covers only the readable queues. */
function hasStranded(context: Needs<'offsets' | 'store'>, topic: string, group: string): boolean {
  const { queues, reads } = context.store
  const isLeft = (queue: QueueView): boolean =>
    queue.queueId >= readQueueCount(context, topic) &&
    nextOffset(context, queue, group) < queue.maxOffset
  return reads.blocking('retention', () => queuesOf(queues, topic).some(isLeft))
}
