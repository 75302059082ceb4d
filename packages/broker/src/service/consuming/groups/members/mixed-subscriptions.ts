/**
 * Finds the consumers of one consumer group that disagree, for every report of it. Invariant: only
 * a difference that can stall a queue is reported.
 */
import { isRetryTopic } from '@ringledger/protocol'
import type { Needs } from '../../context.ts'
import type { Declaration } from './consumer-groups.ts'
import type { GroupConsumers } from './consumers.ts'
import { POLLING_MS } from './presence.ts'
import { filterKey, type Subscription } from './subscription.ts'
import type { Claimant } from './waiting-queues.ts'

const MAX_COMPARED = 32
const MAX_TOPICS = 10
const MAX_CLIENTS = 3
const MAX_TEXT_LENGTH = 200
const UNKNOWN = { type: 'UNKNOWN', expression: '' }

export interface MixedSubscription {
  readonly topic: string
  readonly variants: readonly {
    /**
     * TAG, SQL92, NONE without a subscription, BROADCASTING among clustering consumers, or UNKNOWN
     * for those that may not have reached a new leader yet.
     */
    readonly type: string
    readonly expression: string
    readonly consumers: number
    /** The first few. */
    readonly clientIds: readonly string[]
    /** The queues whose next message other consumers have left to these. Absent: none. */
    readonly waitingQueues?: number
  }[]
}

interface Party extends Pick<Declaration, 'subscriptions' | 'isBroadcasting' | 'dividesQueues'> {
  readonly clientIds: readonly string[]
  /** False if it is known only by its pops, which say nothing about other topics. */
  readonly isComplete: boolean
}

export function mixedSubscriptions(
  context: Needs<'clock' | 'consumers' | 'store'>,
  group: string,
): MixedSubscription[] {
  // Each of its consumers has offsets of its own, and so may have a filter of its own.
  if (context.store.state.derived.broadcasting.has(group)) return []
  const claimants = context.consumers.waits.claimantsIn(group, context.clock.monotonicMs())
  const waiting = Map.groupBy(claimants, ({ subscription }) => subscription.topic)
  const parties = partiesOf(context.consumers.of(group), claimants.length > 0)
  const compared = parties.flatMap(({ subscriptions }) => [...subscriptions.keys()])
  const found: MixedSubscription[] = []
  for (const topic of new Set([...waiting.keys(), ...compared])) {
    const variants = isRetryTopic(topic) ? [] : variantsOf(parties, topic, waiting.get(topic) ?? [])
    if (variants.length > 1 || waiting.has(topic)) found.push({ topic, variants })
    if (found.length === MAX_TOPICS) break
  }
  return found
}

function partiesOf(consumers: GroupConsumers, isWaiting: boolean): Party[] {
  const { declarations } = consumers
  const popping = consumers.popping(POLLING_MS)
  if (declarations.length + popping.length < 2 && !isWaiting) return []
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

function variantsOf(
  parties: readonly Party[],
  topic: string,
  claimants: readonly Claimant[],
): MixedSubscription['variants'] {
  // Such a consumer leaves a share of the queues to every other, whether that one reads it or not.
  const isDivided = parties.some(
    (one) => one.dividesQueues && !one.isBroadcasting && one.subscriptions.has(topic),
  )
  const variants = new Map<string, { type: string; expression: string; ids: Set<string> }>()
  for (const { subscriptions, isBroadcasting, isComplete, clientIds } of parties) {
    const subscription = subscriptions.get(topic)
    // Broadcasting consumers get the messages of their own filters.
    if (isBroadcasting && !isDivided) continue
    if (subscription === undefined && !(isDivided && isComplete)) continue
    const { key, ...shown } = describe(subscription, isBroadcasting)
    const variant = variants.get(key) ?? { ...shown, ids: new Set<string>() }
    for (const clientId of clientIds) variant.ids.add(clientId)
    variants.set(key, variant)
  }
  const waiting = Map.groupBy(claimants, ({ key }) => key || UNKNOWN.type)
  // Their consumers have just left, or pop without a client id.
  for (const [key, [claimant]] of waiting) {
    const shown = key === UNKNOWN.type ? UNKNOWN : describe(claimant?.subscription, false)
    if (!variants.has(key)) variants.set(key, { ...shown, ids: new Set() })
  }
  return Array.from(variants, ([key, { type, expression, ids }]) => {
    const clientIds = [...ids].sort().slice(0, MAX_CLIENTS).map(shortened)
    const waitingQueues = waiting.get(key)?.length
    return {
      type,
      expression,
      consumers: ids.size,
      clientIds,
      ...(waitingQueues && { waitingQueues }),
    }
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
