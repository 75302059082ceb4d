/**
 * The destination of a message that waits in a system topic. RocketMQ keeps the real topic and
 * queue in its properties.
 */

import type { MessageView } from '@ringledger/protocol'
import { isRetryTopic, PropertyName, SystemTopic } from '@ringledger/protocol'
import { waitingRemovedBelow } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'

const DELAY_TOPICS: readonly string[] = [SystemTopic.SCHEDULE, SystemTopic.TIMER]

export interface RealQueue {
  readonly topic: string
  readonly queueId: number
  readonly slot: number
}

/**
 * Whether its topic was deleted while it waited, so that a new one of that name must not get it,
 * or it was dropped or purged, or it is a retry that would pass for a message of a new topic.
 */
export function isDiscarded(
  message: Pick<MessageView, 'physicalOffset' | 'properties' | 'topic'>,
  context: Needs<'store'>,
): boolean {
  const { properties, physicalOffset } = message
  const { deletions, topics } = context.store.state
  const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
  if (deletions.covers(topic, physicalOffset)) return true
  const config = topics.get(topic)
  if (config === undefined) return false
  const isRemoved = physicalOffset < waitingRemovedBelow(config.attributes)
  // A transaction has not been sent yet, so a purge leaves it.
  if (!isRetryTopic(topic)) return isRemoved && DELAY_TOPICS.includes(message.topic)
  const failedIn = properties.get(PropertyName.RETRY_TOPIC) ?? ''
  return isRemoved || isOfEarlierTopic(failedIn, physicalOffset, context)
}

/** For a failed message or its retry, which a consumer would take for one of the new topic. */
export function isOfEarlierTopic(
  failedIn: string,
  physicalOffset: number,
  { store: { state } }: Needs<'store'>,
): boolean {
  return state.topics.has(failedIn) && state.deletions.coversRetry(failedIn, physicalOffset)
}

/** A copy that is written now would follow the deletion, and so belong to a new topic. */
export function awaitsDeletion(
  { properties }: MessageView,
  { changes }: Needs<'changes'>,
): boolean {
  return changes.isBeingDeleted(properties.get(PropertyName.REAL_TOPIC) ?? '')
}

/**
 * The message's real queue, or another if consumers no longer read that, or are about to stop: an
 * operator removes write queues first. Undefined if the topic is gone.
 */
export function realQueueOf(
  { properties }: MessageView,
  waitsIn: string,
  { topics }: Needs<'topics'>,
): RealQueue | undefined {
  const config = topics.get(properties.get(PropertyName.REAL_TOPIC) ?? '')
  if (config === undefined || config.topicName === waitsIn) return undefined
  const { topicName: topic, readQueueNums, writeQueueNums } = config
  const queues = Math.min(readQueueNums, writeQueueNums) || readQueueNums || 1
  const wanted = wantedQueueIdOf(properties)
  const queueId = wanted % queues
  const slot = topics.slotOf(topic, queueId)
  return slot < 0 ? undefined : { topic, queueId, slot }
}

/** 0 for a migrated message that names no valid queue. */
export function wantedQueueIdOf(properties: MessageView['properties']): number {
  const queueId = Number(properties.get(PropertyName.REAL_QUEUE_ID))
  return Number.isSafeInteger(queueId) && queueId > 0 ? queueId : 0
}
