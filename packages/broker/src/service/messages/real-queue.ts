/**
 * The destination of a message that waits in a system topic. RocketMQ keeps the real topic and
 * queue in its properties.
 */
import { PropertyName, type StoredMessage } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'

export interface RealQueue {
  readonly topic: string
  readonly queueId: number
  readonly slot: number
}

/** Whether its topic was deleted while it waited. A new topic of that name must not get it. */
export function isOfDeletedTopic(
  { properties, physicalOffset }: StoredMessage,
  { store }: Needs<'store'>,
): boolean {
  return store.state.deletions.covers(properties.get(PropertyName.REAL_TOPIC) ?? '', physicalOffset)
}

/**
 * The message's real queue, or another if consumers no longer read that, or are about to stop: an
 * operator removes write queues first. Undefined if the topic is gone.
 */
export function realQueueOf(
  { topic: waitsIn, properties }: StoredMessage,
  { topics }: Needs<'topics'>,
): RealQueue | undefined {
  const topic = properties.get(PropertyName.REAL_TOPIC)
  if (topic === undefined || topic === waitsIn) return undefined
  const queues = openQueuesOf(topic, topics)
  const wanted = Number(properties.get(PropertyName.REAL_QUEUE_ID))
  const queueId = Number.isSafeInteger(wanted) && wanted > 0 ? wanted % queues : 0
  const slot = topics.slotOf(topic, queueId)
  return slot < 0 ? undefined : { topic, queueId, slot }
}

/** How many of the topic's queues take a message that has waited. */
export function openQueuesOf(topic: string, topics: Needs<'topics'>['topics']): number {
  const { readQueueNums = 0, writeQueueNums = 0 } = topics.get(topic) ?? {}
  return Math.min(readQueueNums, writeQueueNums) || readQueueNums || 1
}
