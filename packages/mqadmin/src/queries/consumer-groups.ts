/** Queries a consumer group's offsets and connections, and merges them across its brokers. */
import { visible } from '@ringledger/base'
import type {
  BlockedKey,
  DerivedReport,
  FullWindow,
  PrefetchState,
  StrandedMessages,
  TopicAccounting,
} from '@ringledger/protocol'
import {
  asJsonObject,
  isRetryTopic,
  parseJsonBody,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
  versionName,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { amount } from '../client/text.ts'
import type { Section } from '../client/view.ts'
import { type Broker, respondingAddress } from './queries.ts'
import { queueEntries } from './queue-keys.ts'

/** A section that lists the fields of a configuration object. */
export function settingsSection(title: string, config: object): Section {
  const fields = Object.entries(config).map(([name, value]) => {
    return [name, typeof value === 'object' ? JSON.stringify(value) : value] as const
  })
  return { kind: 'fields', title: `${title}:`, fields }
}

export interface QueueProgress {
  topic: string
  broker: string
  queueId: number
  brokerOffset: number
  consumerOffset: number
  pullOffset: number
  /** The consumer lag in messages, including those in flight and in retry. */
  diff: number
  /** Messages that are delivered, but not committed or acknowledged yet. */
  inflight: number
  /** Messages that wait for a redelivery. */
  retrying: number
  lastTimestamp: number
}

export interface ConsumerGroupProgress {
  consumeTps: number
  queues: QueueProgress[]
  /** A broker could not count all messages in flight and in retry. */
  isLowerBound?: boolean
  /** Its consumers keep their offsets themselves, so brokers report no queues. */
  isBroadcasting?: boolean
  /** The addresses of the brokers at which it is ordered, and which report blocked keys. */
  orderedAt?: string[]
  /** Only if a broker has met a suspect in the last 5 min. */
  suspects?: SuspectDeliveries
  /** Only for a baseline or a lane. */
  lanes?: OnBroker<DerivedReport['lanes'][number]>[]
  /** Only with `message.model=broadcasting`. */
  readers?: OnBroker<NonNullable<DerivedReport['readers']>[number]>[]
}

export interface SuspectDeliveries {
  readonly sinceMs: number
  readonly alone: number
  readonly together: number
}

/** A consumer group's offsets on these brokers. Brokers without the topic are skipped. */
export function consumerGroupProgress(
  admin: Admin,
  brokers: readonly Broker[],
  consumerGroup: string,
  topic?: string,
): Promise<ConsumerGroupProgress> {
  const addresses = brokers.flatMap((broker) => respondingAddress(broker) ?? [])
  return progressAt(admin, addresses, consumerGroup, topic)
}

export async function progressAt(
  admin: Admin,
  addresses: readonly string[],
  consumerGroup: string,
  topic?: string,
): Promise<ConsumerGroupProgress> {
  const progress: ConsumerGroupProgress = { consumeTps: 0, queues: [] }
  for (const address of addresses) {
    const response = await admin.invokeBroker(address, {
      code: RequestCode.GET_CONSUME_STATS,
      ext: { consumerGroup, topic, withLag: true },
      accept: [ResponseCode.TOPIC_NOT_EXIST, ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST],
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    const stats = asJsonObject(parseJsonBody(response.body) ?? {}, 'the consume statistics')
    progress.consumeTps += Number(stats.consumeTps ?? 0)
    if (stats.isBroadcasting === true) progress.isBroadcasting = true
    if (stats.orderLevel) progress.orderedAt = [...(progress.orderedAt ?? []), address]
    if (stats.suspects) progress.suspects = addSuspects(progress.suspects, stats.suspects)
    if (stats.derived) addDerived(progress, stats.derived)
    if (stats.isLagComplete === false) progress.isLowerBound = true
    for (const [queue, value] of queueEntries(response.body, 'offsetTable')) {
      progress.queues.push(readProgress(queue, asJsonObject(value, 'a queue')))
    }
  }
  return progress
}

function addDerived(progress: ConsumerGroupProgress, value: unknown): void {
  const report = asJsonObject(value, 'the derived consumer groups')
  const broker = String(report.broker)
  const listOf = (list: unknown) =>
    (Array.isArray(list) ? list : []).map((one) => asJsonObject(one, 'an entry'))
  for (const { lane, topic, isOpen } of listOf(report.lanes)) {
    progress.lanes ??= []
    progress.lanes.push({
      lane: String(lane),
      topic: String(topic),
      broker,
      isOpen: isOpen === true,
    })
  }
  if (report.readers !== undefined) progress.readers ??= []
  for (const { topic, count, ...entry } of listOf(report.readers)) {
    const { clientId, lag } = asJsonObject(entry.slowest, 'the slowest consumer')
    const slowest = { clientId: String(clientId), lag: Number(lag) }
    progress.readers?.push({ topic: String(topic), broker, count: Number(count), slowest })
  }
}

function addSuspects(sum: SuspectDeliveries | undefined, value: unknown): SuspectDeliveries {
  const { sinceMs, alone, together } = asJsonObject(value, 'the suspects')
  return {
    sinceMs: Math.min(sum?.sinceMs ?? Number.POSITIVE_INFINITY, Number(sinceMs)),
    alone: (sum?.alone ?? 0) + Number(alone),
    together: (sum?.together ?? 0) + Number(together),
  }
}

function readProgress(
  queue: { topic: string; brokerName: string; queueId: number },
  value: Record<string, unknown>,
): QueueProgress {
  const brokerOffset = Number(value.brokerOffset ?? 0)
  const consumerOffset = Math.max(0, Number(value.consumerOffset ?? 0))
  const pullOffset = Math.max(consumerOffset, Number(value.pullOffset ?? 0))
  // Apache's brokers report only offsets.
  const lag = asJsonObject(value.lag ?? {}, 'the lag')
  const undelivered = isRetryTopic(queue.topic) ? Math.max(0, brokerOffset - pullOffset) : 0
  return {
    topic: queue.topic,
    broker: queue.brokerName,
    queueId: queue.queueId,
    brokerOffset,
    consumerOffset,
    pullOffset,
    diff: Number(lag.messages ?? brokerOffset - consumerOffset),
    inflight: Number(lag.inflight ?? pullOffset - consumerOffset),
    retrying: Number(lag.retrying ?? undelivered),
    lastTimestamp: Number(value.lastTimestamp ?? 0),
  }
}

/** The sum over all queues. */
export function totalDiff({ queues }: ConsumerGroupProgress): number {
  return queues.reduce((sum, queue) => sum + queue.diff, 0)
}

export interface Stranded extends StrandedMessages {
  readonly cause: string
  readonly remedy: string
}

/** One consumer group in one topic on one broker group. */
export interface Account extends TopicAccounting {
  readonly broker: string
  readonly stranded: Stranded[]
}

export type OnBroker<Item> = Item & { readonly broker: string }

export interface BlockedReport {
  /** Includes those that `keys` omits. */
  readonly count: number
  /** Those that have been blocked longest, each by its broker's clock. */
  readonly keys: readonly OnBroker<BlockedKey & { readonly blockedMs: number }>[]
  readonly fullWindows: readonly OnBroker<FullWindow>[]
  /** The broker groups that did not report. */
  readonly missing: readonly OnBroker<{ readonly error: string }>[]
}

export interface ConnectedClient {
  clientId: string
  clientAddr: string
  language: string
  version: string
  /** Of a gRPC push consumer, summed over the broker groups. */
  prefetch?: PrefetchState
}

export interface ConsumerGroupConnections {
  members: ConnectedClient[]
  consumeType: string | undefined
  messageModel: string | undefined
  consumeFromWhere: string | undefined
  subscriptions: { topic: string; expression: string; expressionType: string }[]
  /** Only if consumers disagree, and the broker reports it. */
  mixedSubscriptions?: SubscriptionVariant[]
}

/** The consumers that subscribe to a topic in one way, while others differ. */
export interface SubscriptionVariant {
  topic: string
  /** TAG, SQL92, NONE, BROADCASTING, or UNKNOWN after a failover. */
  type: string
  expression: string
  consumers: number
  /** The first few. */
  clientIds: string[]
  /** The queues whose next message is for these consumers, while others have them. */
  waitingQueues?: number
}

const UNLISTED = 'a consumer that has left in the last minute, or is behind a proxy'
const AFTER_FAILOVER = 'a consumer may not have reached the new leader, for up to a minute'

/** `tags "paid" (10.0.0.1@1, 10.0.0.2@1 and 4 more)` */
export function variantText({
  type,
  expression,
  consumers,
  clientIds,
  waitingQueues,
}: SubscriptionVariant): string {
  const names: Record<string, string> = {
    TAG: 'tags',
    NONE: 'not subscribed',
    BROADCASTING: 'broadcasting',
  }
  const more = consumers > clientIds.length ? ` and ${consumers - clientIds.length} more` : ''
  const filter = expression === '' ? '' : ` "${expression}"`
  const who = consumers > 0 ? `${clientIds.join(', ')}${more}` : UNLISTED
  const waits = waitingQueues
    ? `; ${amount(waitingQueues, 'queue waits', 'queues wait')} for it`
    : ''
  if (type === 'UNKNOWN') return `an unknown filter (${AFTER_FAILOVER}${waits})`
  return visible(`${names[type] ?? type}${filter} (${who}${waits})`)
}

function variantsIn(mixed: unknown): SubscriptionVariant[] {
  const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
  return listOf(mixed).flatMap((entry) => {
    const { topic, variants } = asJsonObject(entry, 'a mixed subscription')
    return listOf(variants).map((variant) => {
      const { type, expression, consumers, clientIds, waitingQueues } = asJsonObject(
        variant,
        'a subscription',
      )
      return {
        topic: String(topic),
        type: String(type),
        expression: String(expression),
        consumers: Number(consumers),
        clientIds: listOf(clientIds).map(String),
        ...(waitingQueues !== undefined && { waitingQueues: Number(waitingQueues) }),
      }
    })
  })
}

/** A consumer group's consumers on these brokers; undefined while none is online. */
export async function consumerGroupConnections(
  admin: Admin,
  addresses: readonly string[],
  consumerGroup: string,
): Promise<ConsumerGroupConnections | undefined> {
  let found: ConsumerGroupConnections | undefined
  for (const address of addresses) {
    const response = await admin.invokeBroker(address, {
      code: RequestCode.GET_CONSUMER_CONNECTION_LIST,
      ext: { consumerGroup },
      accept: [ResponseCode.CONSUMER_NOT_ONLINE],
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    const connections = readConnections(
      asJsonObject(parseJsonBody(response.body), 'the connections'),
    )
    if (found === undefined) found = connections
    else addMembers(found, connections.members)
    if (connections.mixedSubscriptions) found.mixedSubscriptions ??= connections.mixedSubscriptions
  }
  return found
}

/** A consumer is connected to every broker of its topics, but is listed once. */
function addMembers(to: ConsumerGroupConnections, members: readonly ConnectedClient[]): void {
  const known = new Map(to.members.map((member) => [member.clientId, member]))
  for (const member of members) {
    const same = known.get(member.clientId)
    if (same === undefined) to.members.push(member)
    else if (member.prefetch) same.prefetch = sumOf(member.prefetch, same.prefetch)
  }
}

function sumOf(one: PrefetchState, other: PrefetchState | undefined): PrefetchState {
  if (other === undefined) return one
  return {
    unacknowledged: one.unacknowledged + other.unacknowledged,
    ...(one.limit && other.limit && { limit: one.limit + other.limit }),
    isWaiting: one.isWaiting || other.isWaiting,
  }
}

function prefetchIn(value: unknown): PrefetchState {
  const { unacknowledged, limit, isWaiting } = asJsonObject(value, 'a prefetch state')
  return {
    unacknowledged: Number(unacknowledged),
    ...(typeof limit === 'number' && { limit }),
    isWaiting: isWaiting === true,
  }
}

function readConnections(body: Record<string, unknown>): ConsumerGroupConnections {
  const table = asJsonObject(body.subscriptionTable ?? {}, 'subscriptionTable')
  const mixedSubscriptions = variantsIn(body.mixedSubscriptions)
  return {
    ...(mixedSubscriptions.length > 0 && { mixedSubscriptions }),
    members: consumersIn(body.connectionSet),
    consumeType: text(body.consumeType),
    messageModel: text(body.messageModel),
    consumeFromWhere: text(body.consumeFromWhere),
    subscriptions: Object.entries(table).map(([topic, value]) => {
      const subscription = asJsonObject(value, 'a subscription')
      return {
        topic,
        expression: String(subscription.subString ?? ''),
        expressionType: String(subscription.expressionType ?? 'TAG'),
      }
    }),
  }
}

/** The clients in a broker's list of connections. */
export function consumersIn(connectionSet: unknown): ConnectedClient[] {
  return (Array.isArray(connectionSet) ? connectionSet : []).map((value) => {
    const connection = asJsonObject(value, 'a connection')
    return {
      clientId: String(connection.clientId),
      clientAddr: String(connection.clientAddr),
      language: String(connection.language),
      version: versionText(Number(connection.version)),
      ...(connection.prefetch !== undefined && { prefetch: prefetchIn(connection.prefetch) }),
    }
  })
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

export function versionText(version: number): string {
  const known = Object.entries(RocketMqVersion).find(([, ordinal]) => ordinal === version)
  return known?.[0] ?? versionName(version) ?? String(version)
}
