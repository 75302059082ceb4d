/**
 * Stores where a consumer has started in a queue. Its first commit may be 20 s away. If it stops
 * before that, the next one would start at the end again, and skip all messages in between.
 */
import { PullSysFlag } from '@ringledger/protocol'
import type { PullRequest } from '../../../shared/pull-header.ts'
import type { Ticket } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'

/** Consumers that choose their own queues or broadcast may never commit, and would keep the log. */
export function storeFirstOffset(
  { topic, group, queueId, queueOffset, sysFlag }: PullRequest,
  queue: QueueView | undefined,
  { connectionId }: Ticket,
  { clock, consumers, offsets, role }: Needs<'clock' | 'consumers' | 'offsets' | 'role'>,
): void {
  if (!role.serving || offsets.query(topic, group, queueId) >= 0) return
  if (queue === undefined || queueOffset < queue.minOffset || queueOffset > queue.maxOffset) return
  const registered = consumers.registered(group)
  if (!registered?.members.has(connectionId) || !registered.subscriptions.has(topic)) return
  const isLitePull = (sysFlag & PullSysFlag.LITE_PULL) !== 0
  if (registered.consumeType !== 'CONSUME_PASSIVELY' && !isLitePull) return
  if (registered.messageModel === BROADCASTING) return
  offsets.update(topic, group, queueId, queueOffset, clock.monotonicMs())
  // The next leader knows the consumer's filter only once there is an offset.
  offsets.flushSoon(clock.monotonicMs())
}
