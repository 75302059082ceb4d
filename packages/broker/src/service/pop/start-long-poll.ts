/** Suspends a pop or a notification request until one of its queues has a message. */

import type { Needs } from '../context/context.ts'
import type { Ticket } from '../context/request.ts'
import type { PopRequest } from './pop-request.ts'
import { popRetryTopicsOf } from './receipt.ts'
export type WaitingRequest = Pick<
  PopRequest,
  'group' | 'topic' | 'queueId' | 'deadlineMs' | 'subscription' | 'pushConsumer'
>

/** Long-polls all queues that the request may read. Returns false at the limit of long polls. */
export function startLongPoll(
  { popLongPolls, store, topics }: Needs<'popLongPolls' | 'store' | 'topics'>,
  { group, topic, queueId, deadlineMs, subscription, pushConsumer }: WaitingRequest,
  ticket: Ticket,
  resume: () => void,
  isNotice = false,
): boolean {
  const { topicName, readQueueNums } = topic
  const retryTopics = popRetryTopicsOf(topicName, group)
  const poll = {
    connectionId: ticket.connectionId,
    ticket,
    topic: topicName,
    group,
    queueId,
    subscription,
    deadlineMs,
    heapIndex: -1,
    isNotice,
    pushConsumer,
    resume,
  }
  return popLongPolls.hold(poll, retryTopics, () => {
    const queues = Array.from({ length: readQueueNums }, (_, id) =>
      store.queues.obtain(topicName, id),
    )
    for (const name of retryTopics) {
      if (topics.get(name) !== undefined) queues.push(store.queues.obtain(name, 0))
    }
    return queues
  })
}
