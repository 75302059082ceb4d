/**
 * Decides which topics a consumer group reads, including their retry topics and lite topics.
 * Invariant: progress, metrics, accounting and deletion all start from `consumedTopics`. A report
 * may omit some of its sources, but never adds one.
 */

import { isReaderName, isRetryTopic, RETRY_TOPIC_PREFIX, retryTopicOf } from '@ringledger/protocol'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { boundTopicOf, isLiteParent, namesIn } from '../../common/topics/lite-names.ts'
import { existingPopRetryTopics, poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import type { Needs } from '../context.ts'
import { isSubscribedTo, queuesBelow } from '../groups/lite-queues.ts'
import { isForeignRetryTopic, usersOf } from '../groups/retry-owners.ts'

type Steps<T = void> = Generator<undefined, T>
type SubscriptionContext = Needs<'clock' | 'consumers' | 'offsets' | 'openWork' | 'store'>
export type SourceContext = SubscriptionContext & Needs<'role'>

/** A stored topic that holds messages for a consumer group. */
export interface Source {
  readonly name: string
  /** `foreign`: it has the name of a POP retry topic, but the retries of other consumer groups. */
  readonly kind: 'topic' | 'retry' | 'lite' | 'foreign'
}

/** A topic as the application knows it. The pull retry topic is one too. */
export interface ConsumedTopic {
  readonly topic: string
  /** False if the consumer group is running, and has only offsets there. */
  readonly isSubscribed: boolean
  readonly sources: readonly Source[]
}

export interface Selection {
  /** Only these, even if the consumer group has never read them here. */
  readonly topics?: Iterable<string> | undefined
  /** Omits lite topics without a consumer offset, whose search visits every queue. */
  readonly skipsUnreadLiteTopics?: boolean
}

const PAIRS_PER_STEP = 8

/** The consumer groups that have a configuration or offsets, including deleted ones. */
export function* knownGroups({ offsets, store }: Needs<'offsets' | 'store'>): Steps<Set<string>> {
  const unstored = Array.from(offsets.unstoredPairs(), ({ group }) => group)
  const groups = new Set(unstored.filter((group) => !isReaderName(group)))
  let count = 0
  for (const group of store.state.groups.keys()) {
    groups.add(group)
    if (++count % PAIRS_PER_STEP === 0) yield
  }
  for (const { group } of store.state.offsetPairs()) {
    if (!isReaderName(group)) groups.add(group)
    if (++count % PAIRS_PER_STEP === 0) yield
  }
  return groups
}

/** The topics that the consumer group subscribes to, is bound to, or has offsets or retries in. */
export function* consumedTopics(
  context: SourceContext,
  group: string,
  selection: Selection = {},
): Steps<ConsumedTopic[]> {
  const { state } = context.store
  const boundTopic = boundTopicOf(state.groups.get(group))
  const consumed: ConsumedTopic[] = []
  for (const [topic, names] of yield* namesByTopic(context, group, selection.topics)) {
    yield
    if (!exists(context, topic)) continue
    // Nobody subscribes to these, and they have no consumer offset before their first pop.
    for (const name of existingPopRetryTopics(state, topic, group)) names.add(name)
    if (topic === boundTopic) {
      // A lite consumer group never reads the parent's own queues.
      names.delete(topic)
      if (!selection.skipsUnreadLiteTopics) yield* addLiteTopics(context, group, topic, names)
    }
    const sources: Source[] = []
    for (const name of names) {
      if (exists(context, name)) sources.push({ name, kind: kindOf(context, name, group) })
      if (name !== topic) yield
    }
    const isOwn = topic === boundTopic || topic === retryTopicOf(group)
    consumed.push({ topic, isSubscribed: isOwn || isConsumed(context, topic, group), sources })
  }
  return consumed
}

/** The sources whose unconsumed messages are consumer lag. */
export function laggingSources({ isSubscribed, sources }: ConsumedTopic): Source[] {
  return isSubscribed ? sources.filter(({ kind }) => kind !== 'foreign') : []
}

function* namesByTopic(
  context: SourceContext,
  group: string,
  selected: Iterable<string> | undefined,
): Steps<Map<string, Set<string>>> {
  const { state } = context.store
  const byTopic = new Map(Array.from(selected ?? [], (topic) => [topic, new Set([topic])]))
  // Lists ask for each topic in turn. Only a parent's lite topics do not follow from its name.
  const hasParent = byTopic.keys().some((topic) => isLiteParent(state.topics.get(topic)))
  if (selected !== undefined && !hasParent) return byTopic
  // A list with repetitions, because 10,000 additions to a set would be too long for one step.
  const consumers = context.consumers.of(group)
  const names = [...consumers.declarations, ...consumers.popping()].flatMap((one) => [
    ...one.subscriptions.keys(),
  ])
  state.forEachTopicOfGroup(group, (topic) => names.push(topic))
  for (const pair of context.offsets.unstoredPairs()) {
    if (pair.group === group) names.push(pair.topic)
  }
  names.push(retryTopicOf(group))
  const boundTopic = boundTopicOf(state.groups.get(group))
  if (boundTopic !== undefined) names.push(boundTopic)
  for (const name of names) {
    const topic = accountedTopicOf(context, name, group)
    if (selected === undefined && !byTopic.has(topic)) byTopic.set(topic, new Set())
    // Retries imply their topic, but a lite topic does not imply its parent's own queues.
    if (isRetryTopic(name)) byTopic.get(topic)?.add(topic)
    byTopic.get(topic)?.add(name)
    yield
  }
  return byTopic
}

/** A lite topic has no consumer offset before its first pop, so only subscriptions reveal it. */
function* addLiteTopics(
  context: SourceContext,
  group: string,
  parent: string,
  names: Set<string>,
): Steps {
  // Only the leader knows the subscriptions.
  if (!context.role.serving) return
  // They end with their clients. Without a client, any lite topic may be the consumer group's.
  const isUnknown = !context.consumers.of(group).hasLiteClients
  for (const { topic: name } of queuesBelow(parent, context)) {
    if (isUnknown || isSubscribedTo(context, group, name) || context.offsets.hasAny(name, group))
      names.add(name)
    yield
  }
}

function kindOf(context: SourceContext, name: string, group: string): Source['kind'] {
  if (isRetryTopic(name)) return isForeignRetryTopic(context, name, group) ? 'foreign' : 'retry'
  return namesIn(name) === undefined ? 'topic' : 'lite'
}

/** The consumer groups that have offsets in the topic, or their retries. */
export function* readersOf(context: Needs<'offsets' | 'store'>, topic: string): Generator<string> {
  const { state } = context.store
  const groups = isRetryTopic(topic) ? usersOf(context, topic) : []
  const v2 = isRetryTopic(topic) ? topic.indexOf('+') : -1
  if (v2 > 0) groups.push(topic.slice(RETRY_TOPIC_PREFIX.length, v2))
  state.forEachGroupOfTopic(topic, (group) => groups.push(group))
  for (const pair of context.offsets.unstoredPairs())
    if (pair.topic === topic && !isReaderName(pair.group)) groups.push(pair.group)
  for (const config of isLiteParent(state.topics.get(topic)) ? state.groups.values() : []) {
    if (boundTopicOf(config) === topic) groups.push(config.groupName)
  }
  const seen = new Set<string>()
  for (const group of groups) if (seen.size < seen.add(group).size) yield group
}

/** A light queue has no configuration, and can be read before its first message. */
function exists({ store }: Needs<'store'>, topic: string): boolean {
  return (
    store.state.topics.has(topic) ||
    isLightTopic(topic) ||
    store.queues.find(topic, 0) !== undefined
  )
}

/** The topic in whose account the messages of a POP retry topic or a lite topic are. */
export function accountedTopicOf({ store }: Needs<'store'>, name: string, group: string): string {
  const topic = namesIn(name)?.parent ?? poppedTopicOf(name, group)
  return store.state.topics.has(topic) ? topic : name
}

/**
 * A running consumer group does not lag on a topic that none of its consumers subscribes to. A lite
 * one reads lite topics, and never their parent's own queues, even if it has offsets there. Retries
 * count without a subscription to their topic, because they follow a change to POP.
 */
export function isConsumed(context: SubscriptionContext, topic: string, group: string): boolean {
  if (topic === boundTopicOf(context.store.state.groups.get(group))) return false
  const consumers = context.consumers.of(group)
  const { declarations } = consumers
  const parent = namesIn(topic)?.parent ?? topic
  return (
    declarations.length === 0 ||
    (topic === retryTopicOf(group) && hasHadRetries(context, topic)) ||
    declarations.some(({ subscriptions }) => {
      return subscriptions.size === 0 || subscriptions.has(topic) || subscriptions.has(parent)
    }) ||
    consumers.pops(parent)
  )
}

export function hasHadRetries(
  { openWork, store }: Needs<'openWork' | 'store'>,
  topic: string,
): boolean {
  const queueCount = store.state.topics.get(topic)?.readQueueNums ?? 0
  for (let id = 0; id < queueCount; id++) {
    if (store.queues.maxOffset(topic, id) + openWork().delayedRetries.countOf(topic, id) > 0) {
      return true
    }
  }
  return false
}
