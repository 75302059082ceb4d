/**
 * Decides whether a consumer group may change its order level. Invariant: a consumer that has
 * started in key order, and therefore runs its batches concurrently, never gets a batch in queue
 * order.
 */

import { ORDER_LEVEL, orderLevelOf } from '@ringledger/protocol'
import type { ConsumerGroupConfig } from '@ringledger/store/state'
import { invalid } from '../../../common/context/request.ts'
import { boundTopicOf } from '../../../common/topics/lite-names.ts'
import type { Needs } from '../../context.ts'
import { FOR_KEY_ORDER } from './presence.ts'

export type OrderLevelContext = Needs<'consumers' | 'openWork' | 'subscriptionGroups'>

/** @throws RequestError INVALID_PARAMETER */
export function checkOrderLevel(config: ConsumerGroupConfig, context: OrderLevelContext): void {
  const problem =
    config.attributes[ORDER_LEVEL] === 'key'
      ? keyOrderProblem(config)
      : leavingProblem(config.groupName, context)
  if (problem !== undefined) throw invalid(problem)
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
  const { consumers, subscriptionGroups } = context
  if (orderLevelOf(subscriptionGroups.get(group)) !== 'key') return undefined
  const presence = consumers.of(group).presence(FOR_KEY_ORDER)
  const rejected = `consumer group ${group} cannot leave key order`
  // A consumer whose cache is full does not pop, but the log shows what it holds.
  const isPushing = context.openWork().pop.checkpoints?.isPushing(group)
  if (isPushing || presence.state === 'running') {
    return (
      `${rejected} while its consumers run, because they would process the messages of one key concurrently. ` +
      `Stop all of them, and try again after up to ${FOR_KEY_ORDER.silentMs / 1_000} s`
    )
  }
  if (presence.state === 'unknown') return `${rejected}: ${presence.reason}`
  if (isPushing !== undefined) return undefined
  return `${rejected}: this leader is new, and still reads its open pops. Try again in 10 s`
}
