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

/**
 * The message's real queue, or queue 0 if that no longer exists; undefined if the topic is gone.
 */
export function realQueueOf(
  { topic: waitsIn, properties }: StoredMessage,
  { topics }: Needs<'topics'>,
): RealQueue | undefined {
  const topic = properties.get(PropertyName.REAL_TOPIC)
  if (topic === undefined || topic === waitsIn) return undefined
  const wanted = Number(properties.get(PropertyName.REAL_QUEUE_ID))
  const queueId = topics.slotOf(topic, wanted) >= 0 ? wanted : 0
  const slot = topics.slotOf(topic, queueId)
  return slot < 0 ? undefined : { topic, queueId, slot }
}
