/**
 * Finds the stored messages that someone has yet to consume, before an operator deletes any. It
 * starts from the queues, so it also finds those that no consumer group reads. Invariant: in doubt,
 * a message is unconsumed.
 */
import { isSystemTopic, ResponseCode, SystemTopic, topicsOfNames } from '@ringledger/protocol'
import { requireServing } from '../context/change-responses.ts'
import type { BrokerContext } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import { loaded, type Steps } from '../context/sliced-requests.ts'
import type { QueueView } from '../context/store-view.ts'
import { keepsOwnOffsets } from '../groups/broadcasting.ts'
import { oldestUnconsumed } from '../stats/consumer-lag.ts'
import { openPopsIn } from '../stats/expired-pops.ts'
import { readersOf } from '../stats/message-accounting.ts'
import { boundTopicOf, isLiteParent, namesIn } from '../topics/lite-names.ts'
import { isSubscribedTo } from '../topics/lite-queues.ts'

const READABLE_SYSTEM_TOPICS: ReadonlySet<string> = new Set([
  SystemTopic.TRACE,
  SystemTopic.BENCHMARK,
  SystemTopic.TRANS_CHECK_MAX_TIME,
])

/** One reader's unconsumed messages in one queue. */
export interface Backlog {
  readonly queue: QueueView
  /** As operators know it: for a lite topic, its parent. */
  readonly topic: string
  /** Empty if no consumer group reads the queue. */
  readonly group: string
  readonly oldestOffset: number
  /** The unconsumed messages below this queue offset. */
  countBelow(offset: number): number
}

/** `visit` may read, so it must be safe to abort at any read and to repeat. @throws RequestError */
export function* forEachBacklog(
  context: BrokerContext,
  isWanted: (topic: string) => boolean,
  visit: (backlog: Backlog) => void,
): Steps {
  const { queues } = context.store
  const { term } = context.role
  requireKnownPops(context, term)
  const subscribers = yield* subscribersByTopic(context)
  const names: string[] = []
  queues.forEachEnd((name, _queueId, maxOffset) => {
    if (maxOffset > 0) names.push(name)
  })
  const seen = new Set<string>()
  for (const name of names) {
    yield
    if (seen.size === seen.add(name).size || !isWanted(namesIn(name)?.parent ?? name)) continue
    const ofTopic: QueueView[] = []
    queues.forEachQueueOf(name, (queue) => ofTopic.push(queue))
    for (const group of groupsOf(context, name, subscribers)) {
      for (const queue of ofTopic) {
        yield* loaded(context, () => {
          const backlog = queue.deleted ? undefined : backlogOf(context, queue, group)
          if (backlog !== undefined) visit(backlog)
        })
        yield
      }
    }
  }
  requireKnownPops(context, term)
}

/** Only a leader knows which popped messages are not acknowledged. */
function requireKnownPops(context: BrokerContext, term: number): void {
  requireServing(context)
  if (context.role.term === term && context.openWork().pop.checkpoints !== undefined) return
  const remark = 'this leader is still replaying the pops of its predecessor'
  throw new RequestError(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
}

/** Consumer groups that may have no offset yet. */
function* subscribersByTopic({ groups, store }: BrokerContext): Steps<Map<string, string[]>> {
  const subscribers = new Map<string, string[]>()
  for (const [group, config] of store.state.groups) {
    const declared = groups.declarationsOf(group).flatMap((one) => [...one.subscriptions.keys()])
    for (const topic of new Set([...declared, boundTopicOf(config)])) {
      if (topic === undefined) continue
      if (subscribers.get(topic)?.push(group) === undefined) subscribers.set(topic, [group])
    }
    yield
  }
  return subscribers
}

function groupsOf(
  context: BrokerContext,
  name: string,
  subscribers: ReadonlyMap<string, readonly string[]>,
): string[] {
  const { liteClients, offsets, settings, store, subscriptionGroups } = context
  // Retention itself keeps what is pending in the broker's own queues.
  if (isSystemTopic(name) && !READABLE_SYSTEM_TOPICS.has(name)) return []
  const boundTo = (group: string) => boundTopicOf(store.state.groups.get(group))
  const parent = namesIn(name)?.parent
  const subscribed = (subscribers.get(parent ?? name) ?? []).filter((group) => {
    if (parent === undefined) return true
    // Without a client, any lite topic may be the consumer group's.
    const isUnknown = liteClients.ofGroup(group).length === 0
    return boundTo(group) === parent && (isUnknown || isSubscribedTo(context, group, name))
  })
  // Offsets without a consumer group count too: they were cloned or kept for a later one.
  const isKnown = (group: string): boolean =>
    subscriptionGroups.get(group) !== undefined || offsets.hasAny(name, group)
  const groups = [...new Set([...readersOf(context, name), ...subscribed])].filter(
    (group) => isKnown(group) && boundTo(group) !== name,
  )
  const needsNoReader =
    name === SystemTopic.TRACE ||
    isLiteParent(store.state.topics.get(name)) ||
    topicsOfNames(settings.brokerClusterName, settings.brokerName).includes(name)
  return groups.length > 0 || needsNoReader ? groups : ['']
}

function backlogOf(context: BrokerContext, queue: QueueView, group: string): Backlog | undefined {
  const { topic: name, queueId, minOffset, maxOffset } = queue
  const isTracked = group !== '' && !keepsOwnOffsets(context, group)
  const oldestOffset = isTracked ? oldestUnconsumed(context, queue, group) : minOffset
  if (oldestOffset === undefined || oldestOffset >= maxOffset) return undefined
  const committed = isTracked ? context.offsets.firstUnconsumed(name, group, queueId) : -1
  const next = Math.max(committed, minOffset)
  const countBelow = (offset: number): number =>
    context.offsets.missed.unfinishedIn(queue, group, next, offset) +
    openPopsIn(context, { topic: name, group, queueId }, oldestOffset, Math.min(offset, next))
  return { queue, topic: namesIn(name)?.parent ?? name, group, oldestOffset, countBelow }
}
