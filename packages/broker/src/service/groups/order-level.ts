/**
 * Decides whether a consumer group may change its order level. Invariant: a consumer that has
 * started in key order, and therefore runs its batches concurrently, never gets a batch in queue
 * order.
 */

import { ResponseCode } from '@ringledger/protocol'
import { ORDER_LEVEL, orderLevelOf } from '@ringledger/protocol/internal'
import type { ConsumerGroupConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import { mayHaveOldRoute } from '../context/role.ts'
import { boundTopicOf } from '../topics/lite-names.ts'

/** Running consumers have reached a new leader after this time. */
const RECONNECT_MS = 10_000

export type OrderLevelContext = Needs<
  'clock' | 'groups' | 'openWork' | 'popConsumers' | 'role' | 'subscriptionGroups'
>

/** @throws RequestError INVALID_PARAMETER */
export function checkOrderLevel(config: ConsumerGroupConfig, context: OrderLevelContext): void {
  const problem =
    config.attributes[ORDER_LEVEL] === 'key'
      ? keyOrderProblem(config)
      : leavingProblem(config.groupName, context)
  if (problem !== undefined) throw new RequestError(ResponseCode.INVALID_PARAMETER, problem)
}

/**
 * Consumers create a deleted consumer group again, without order. Only connected ones count, so
 * that a deletion succeeds as soon as they have stopped. @throws RequestError INVALID_PARAMETER
 */
export function checkGroupDeletion(
  group: string,
  { groups, subscriptionGroups }: Needs<'groups' | 'subscriptionGroups'>,
): void {
  if (orderLevelOf(subscriptionGroups.get(group)) !== 'key') return
  if (!groups.get(group)?.members.size) return
  throw new RequestError(
    ResponseCode.INVALID_PARAMETER,
    `consumer group ${group} is in key order, and cannot be deleted while its consumers run, ` +
      'because they would continue without order. Stop all of them first',
  )
}

function keyOrderProblem(config: ConsumerGroupConfig): string | undefined {
  const rejected = `the attribute ${ORDER_LEVEL}=key is rejected`
  if (!config.consumeMessageOrderly) {
    return `${rejected}: it needs an ordered consumer group. Add -o true, or remove it with -${ORDER_LEVEL}`
  }
  if (boundTopicOf(config) === undefined) return undefined
  return `${rejected}: a consumer group with lite.bind.topic is ordered by lite topic`
}

function leavingProblem(group: string, context: OrderLevelContext): string | undefined {
  const { clock, groups, popConsumers, role, subscriptionGroups } = context
  if (orderLevelOf(subscriptionGroups.get(group)) !== 'key') return undefined
  const nowMs = clock.monotonicMs()
  const rejected = `consumer group ${group} cannot leave key order`
  // A consumer whose cache is full does not pop, but the log shows what it holds.
  const isPushing = context.openWork().pop.checkpoints?.isPushing(group)
  if (isPushing || groups.get(group)?.members.size || popConsumers.each(group, nowMs).length > 0) {
    return (
      `${rejected} while its consumers run, because they would process the messages of one key ` +
      'concurrently. Stop all of them, and try again after up to 60 s'
    )
  }
  const isNew = mayHaveOldRoute(role, nowMs) && nowMs - role.changedMs < RECONNECT_MS
  if (!isNew && isPushing !== undefined) return undefined
  return `${rejected} yet: this leader is new, and may not know all of its consumers. Try again in 10 s`
}
