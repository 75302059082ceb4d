/**
 * Finds the consumers of one consumer group that disagree, for every report of it. Invariant: only
 * a difference that makes consumers miss messages is reported.
 */
import { isRetryTopic } from '@ringledger/protocol'
import type { Needs } from '../../context.ts'
import type { Declaration } from './consumer-groups.ts'
import type { GroupConsumers } from './consumers.ts'
import { POLLING_MS } from './presence.ts'
import { filterKey, type Subscription } from './subscription.ts'

const MAX_COMPARED = 32
const MAX_TOPICS = 10
const MAX_CLIENTS = 3
const MAX_TEXT_LENGTH = 200

export interface MixedSubscription {
  readonly topic: string
  readonly variants: readonly {
    /** TAG, SQL92, NONE without a subscription, or BROADCASTING among clustering consumers. */
    readonly type: string
    readonly expression: string
    readonly consumers: number
    /** The first few. */
    readonly clientIds: readonly string[]
  }[]
}

interface Party extends Pick<Declaration, 'subscriptions' | 'isBroadcasting' | 'dividesQueues'> {
  readonly clientIds: readonly string[]
  /** False if it is known only by its pops, which say nothing about other topics. */
  readonly isComplete: boolean
}

export function mixedSubscriptions(
  context: Needs<'consumers' | 'store'>,
  group: string,
): MixedSubscription[] {
  // Each of its consumers has offsets of its own, and so may have a filter of its own.
  if (context.store.state.derived.broadcasting.has(group)) return []
  const parties = partiesOf(context.consumers.of(group))
  const found: MixedSubscription[] = []
  if (parties.length < 2) return found
  for (const topic of new Set(parties.flatMap(({ subscriptions }) => [...subscriptions.keys()]))) {
    const variants = isRetryTopic(topic) ? [] : variantsOf(parties, topic)
    if (variants.length > 1) found.push({ topic, variants })
    if (found.length === MAX_TOPICS) break
  }
  return found
}

function partiesOf(consumers: GroupConsumers): Party[] {
  const { declarations } = consumers
  const popping = consumers.popping(POLLING_MS)
  if (declarations.length + popping.length < 2) return []
  // A consumer that assigns queues to itself declares no topic.
  const parties: Party[] = declarations
    .filter(({ subscriptions }) => subscriptions.keys().some((topic) => !isRetryTopic(topic)))
    .slice(0, MAX_COMPARED)
    .map((one) => {
      const clientIds = Array.from(one.consumers, ({ clientId }) => clientId)
      return { ...one, clientIds, isComplete: true }
    })
  const known = new Set(parties.flatMap(({ clientIds }) => clientIds))
  // gRPC consumers that are connected to a follower.
  const others = popping.filter(({ clientId }) => clientId !== '' && !known.has(clientId))
  for (const { clientId, subscriptions } of others.slice(0, MAX_COMPARED)) {
    const traits = { isBroadcasting: false, dividesQueues: false, isComplete: false }
    parties.push({ ...traits, subscriptions, clientIds: [clientId] })
  }
  return parties
}

function variantsOf(parties: readonly Party[], topic: string): MixedSubscription['variants'] {
  // Such a consumer leaves a share of the queues to every other, whether that one reads it or not.
  const isDivided = parties.some(
    (one) => one.dividesQueues && !one.isBroadcasting && one.subscriptions.has(topic),
  )
  const variants = new Map<string, { type: string; expression: string; ids: Set<string> }>()
  for (const { subscriptions, isBroadcasting, isComplete, clientIds } of parties) {
    const subscription = subscriptions.get(topic)
    if (subscription === undefined && !(isDivided && isComplete)) continue
    const { key, ...shown } = describe(subscription, isDivided && isBroadcasting)
    const variant = variants.get(key) ?? { ...shown, ids: new Set<string>() }
    for (const clientId of clientIds) variant.ids.add(clientId)
    variants.set(key, variant)
  }
  return Array.from(variants.values(), ({ type, expression, ids }) => {
    const clientIds = [...ids].sort().slice(0, MAX_CLIENTS).map(shortened)
    return { type, expression, consumers: ids.size, clientIds }
  })
}

function describe(
  subscription: Subscription | undefined,
  isBroadcasting: boolean,
): { key: string; type: string; expression: string } {
  if (subscription === undefined) return { key: '', type: 'NONE', expression: '' }
  if (isBroadcasting) return { key: '*', type: 'BROADCASTING', expression: '' }
  const type = subscription.filter === undefined ? 'TAG' : shortened(subscription.expressionType)
  return { key: filterKey(subscription), type, expression: shortened(subscription.subString) }
}

function shortened(text: string): string {
  return text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text
}
