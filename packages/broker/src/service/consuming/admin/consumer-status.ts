/** The consumers' part of the runtime statistics. */

import { type LimitUsage, usageOf } from '@ringledger/base'
import type { IdleConsumer, SameClientId, StatusValues } from '@ringledger/protocol'
import { STATIC_EPOCH } from '@ringledger/store/state'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { ConsumingContext, Needs } from '../context.ts'
import { mixedSubscriptions } from '../groups/members/mixed-subscriptions.ts'
import { sameClientIdIn } from '../groups/members/same-client-ids.ts'

const MAX_MIXED_GROUPS = 200
const MAX_SAME_IDS = 50
const MAX_IDLE_CONSUMERS = 50
/** A shorter wait in a client is not worth an operator's attention. */
const HOARDED_MS = 30_000

export function* consumerStatus(
  context: ConsumingContext,
  withKeyedTopics: boolean,
): Steps<StatusValues> {
  const mixed: string[] = []
  const sameIds: SameClientId[] = []
  const idle: IdleConsumer[] = []
  for (const group of context.consumers.groups()) {
    if (mixed.length < MAX_MIXED_GROUPS && mixedSubscriptions(context, group).length > 0)
      mixed.push(group)
    const same = sameIds.length < MAX_SAME_IDS ? sameClientIdIn(context, group) : undefined
    if (same !== undefined) sameIds.push(same)
    const one = idle.length < MAX_IDLE_CONSUMERS ? idleConsumerIn(context, group) : undefined
    if (one !== undefined) idle.push(one)
    yield
  }
  const keyed = withKeyedTopics ? yield* keyedTopics(context) : {}
  const idleConsumers = idle.length > 0 ? idle : undefined
  return { ...keyed, mixedSubscriptionGroups: mixed, sameClientIds: sameIds, idleConsumers }
}

function idleConsumerIn(
  { clock, consumers, openWork }: ConsumingContext,
  group: string,
): IdleConsumer | undefined {
  const { prefetch } = openWork().pop
  const found = prefetch?.hoarderIn(group, clock.wallMs() - HOARDED_MS)
  if (found === undefined) return undefined
  const idle = consumers.of(group).members.find(({ clientId }) => {
    return prefetch?.stateOf(group, clientId)?.unacknowledged === 0
  })
  if (idle === undefined) return undefined
  const { clientId: busyClientId, heldCount } = found
  return { group, clientId: idle.clientId, busyClientId, heldCount, heldMs: HOARDED_MS }
}

/** For `mqadmin spread` and `drain`: keyed topics that their configuration does not show. */
function* keyedTopics(
  context: Needs<'locks' | 'store' | 'subscriptionGroups' | 'topics'>,
): Steps<StatusValues> {
  // Orderly consumers lock queues, or belong to a FIFO consumer group.
  const orderly = new Set<string>()
  for (const { groupName, consumeMessageOrderly } of [...context.subscriptionGroups.all()]) {
    for (const topic of context.locks.topicsOf(groupName)) orderly.add(topic)
    if (consumeMessageOrderly) {
      context.store.state.forEachTopicOfGroup(groupName, (topic) => orderly.add(topic))
    }
    yield
  }
  const fixed = [...context.topics.all()].filter(({ attributes }) => STATIC_EPOCH in attributes)
  return {
    orderlyTopics: [...orderly].filter((topic) => context.topics.get(topic)),
    staticTopics: fixed.map(({ topicName }) => topicName),
  }
}

export function consumerLimitUsages(context: ConsumingContext): LimitUsage[] {
  const { liteClients, longPolls, settings } = context
  const { usage } = context.consumers
  const { grpc, pop, readers } = context.openWork()
  return [
    usageOf('consumers', usage.registered),
    usageOf('subscriptionBytes', usage.subscriptionBytes),
    usageOf('grpcClients', grpc.clientCount),
    usageOf('proxiedConsumers', usage.proxied),
    usageOf('liteClients', liteClients.clientCount),
    usageOf('liteSubscriptions', liteClients.subscriptionCount),
    usageOf('broadcastReaders', readers.leading?.size ?? 0),
    usageOf('queueLocks', context.locks.size),
    usageOf('longPolls', longPolls.usage),
    { name: 'openPops', used: pop.openPops, capacity: settings.maxOpenPops },
    {
      name: 'keyOrderMessages',
      used: pop.keyOrderMessages,
      capacity: settings.maxKeyOrderMessages,
    },
  ]
}
