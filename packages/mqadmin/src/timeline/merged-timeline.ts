/**
 * Requests a message's timeline from the broker groups, and merges them with client traces. All
 * broker groups are queried, because a consumer that sends a message to its retry topic may pick
 * any of them. Invariant: a message does not count as consumed while one has not responded.
 */
import type {
  BlockedKey,
  BrokerTimeline,
  GroupOutcome,
  MessageStatus,
  Outcome,
  TimelineEvent,
  UnknownReason,
} from '@ringledger/protocol'
import {
  asJsonObject,
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  isRetryTopic,
  PropertyName,
  parseJsonBody,
  RequestCode,
  retryTopicOf,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, isUnsupported } from '../client/errors.ts'
import type { OnBroker } from '../queries/consumer-groups.ts'
import type { MessageFacts } from '../queries/messages.ts'
import {
  type Broker,
  compare,
  findRoute,
  listedBrokers,
  missingBrokers,
  respondingAddress,
} from '../queries/queries.ts'
import { holdOf } from './message-search.ts'
import { outcomesByOffsets } from './offset-outcomes.ts'
import { findTraces, type Trace } from './traces.ts'

/** A broker searches for up to 5 s, and may wait for its log. */
const TIMEOUT_MS = 15_000
const UNFINISHED: readonly string[] = ['IN_FLIGHT', 'RETRY_PENDING', 'WAITING']

export type MergedEvent =
  | (TimelineEvent & { readonly broker: string })
  | { readonly kind: 'TRACE'; readonly timeMs: number; readonly trace: Trace }

type MergedOutcome = Omit<GroupOutcome, 'blockedBy'> & {
  readonly blockedBy?: OnBroker<BlockedKey> | undefined
}

export interface Timeline {
  /** The topic that the producer sent to. */
  readonly topic: string
  readonly message: Outcome<MessageStatus>
  readonly groups: readonly MergedOutcome[]
  /** In order of time. */
  readonly events: readonly MergedEvent[]
  /** Broker groups whose part is missing. */
  readonly missing: readonly { readonly broker: string; readonly error: string }[]
  readonly hasHiddenGroups: boolean
  readonly hasMoreGroups: boolean
}

export interface TimelineOptions {
  readonly consumerGroup?: string | undefined
  readonly traceTopic?: string | undefined
  /** Default: the topic that the producer sent to. */
  readonly topic?: string | undefined
}

interface Part {
  readonly broker: Broker
  readonly timeline?: BrokerTimeline
  readonly error?: AdminError
}

export async function timelineOf(
  admin: Admin,
  message: MessageFacts,
  options: TimelineOptions = {},
): Promise<Timeline> {
  const topic = options.topic ?? originalTopicOf(message)
  const { consumerGroup, traceTopic = SystemTopic.TRACE } = options
  const listed = await listedBrokers(admin)
  const routed = (await findRoute(admin, topic))?.brokers ?? listed
  const ext = { topic, consumerGroup, ...identityOf(message) }
  const first = await Promise.all(routed.map((broker) => partOf(admin, broker, ext)))
  const groups = first.flatMap(({ timeline }) => timeline?.groups ?? []).map(({ group }) => group)
  const owner = isDlqTopic(message.topic) ? [groupOfRetryOrDlqTopic(message.topic)] : []
  const otherGroups = [...new Set([...owner, ...groups])].join(',')
  const final = first.filter((part) => !otherGroups || hasMessage(part) || part.error)
  const others = listed.filter(({ cluster, name }) => {
    const isOfCluster = routed.some((broker) => broker.cluster === cluster)
    return otherGroups && isOfCluster && !final.some(({ broker }) => broker.name === name)
  })
  const second = others.map((broker) => partOf(admin, broker, { ...ext, otherGroups }))
  const parts = [...final, ...(await Promise.all(second))]
  const down = (await missingBrokers(admin, listed)).map((broker) => {
    return { broker, error: 'no replica is registered' }
  })
  const timeline = merge(topic, parts, down, await tracesOf(admin, traceTopic, message))
  const home = parts.find(({ broker }) => isHomeOf(broker, message)) ?? onlyOne(parts)
  if (home?.error === undefined || !isUnsupported(home.error)) return timeline
  const isStored = holdOf(message) === undefined
  const byOffsets = await outcomesByOffsets(admin, message, home.broker)
  return {
    ...timeline,
    message: isStored ? { status: 'STORED' } : { status: 'UNKNOWN', reason: 'UNSUPPORTED' },
    groups: byOffsets.filter(({ group }) => group === (consumerGroup ?? group)),
  }
}

/** The inverse of the broker's routing to a system, retry or dead-letter topic. */
function originalTopicOf(message: MessageFacts): string {
  const { properties } = message
  const topic = (holdOf(message) && properties[PropertyName.REAL_TOPIC]) || message.topic
  const failedIn = properties[PropertyName.RETRY_TOPIC]
  if (failedIn === undefined || !(isRetryTopic(topic) || isDlqTopic(topic))) return topic
  const prefix = retryTopicOf(groupOfRetryOrDlqTopic(topic) ?? '')
  const isOfPop = failedIn.startsWith(`${prefix}_`) || failedIn.startsWith(`${prefix}+`)
  return isOfPop ? failedIn.slice(prefix.length + 1) : failedIn
}

function identityOf({ properties, offsetMessageId, bodyCrc }: MessageFacts): object {
  const uniqueKey = properties[PropertyName.UNIQ_KEY]
  const origin = uniqueKey === undefined ? properties[PropertyName.ORIGIN_MESSAGE_ID] : undefined
  return { uniqueKey, bodyCrc, offsetMsgId: origin ?? offsetMessageId }
}

/** An unknown status may come from a corrupt retry, in a broker group that has only retries. */
function hasMessage({ timeline }: Part): boolean {
  return timeline?.message !== undefined && timeline.message.status !== 'UNKNOWN'
}

function isHomeOf({ addresses }: Broker, { storeHost }: MessageFacts): boolean {
  return [...addresses.values()].includes(storeHost)
}

function onlyOne(parts: readonly Part[]): Part | undefined {
  return parts.length === 1 ? parts[0] : undefined
}

async function partOf(
  admin: Admin,
  broker: Broker,
  ext: Record<string, string | undefined>,
): Promise<Part> {
  try {
    const request = { code: RequestCode.QUERY_MESSAGE_TIMELINE, ext, timeoutMs: TIMEOUT_MS }
    const { body } = await admin.invokeBroker(respondingAddress(broker) ?? '', request)
    const timeline = asJsonObject(parseJsonBody(body), 'the timeline')
    if (!Array.isArray(timeline.events) || !Array.isArray(timeline.groups)) {
      throw new AdminError('the broker sent a malformed timeline')
    }
    return { broker, timeline: timeline as unknown as BrokerTimeline }
  } catch (error) {
    if (error instanceof AdminError) return { broker, error }
    throw error
  }
}

/** Traces are optional: their topic may not exist, or the user may not read it. */
async function tracesOf(admin: Admin, topic: string, message: MessageFacts): Promise<Trace[]> {
  try {
    return await findTraces(admin, topic, message.messageId)
  } catch (error) {
    if (error instanceof AdminError) return []
    throw error
  }
}

function merge(
  topic: string,
  parts: readonly Part[],
  down: Timeline['missing'],
  traces: readonly Trace[],
): Timeline {
  const failed = parts.flatMap(({ broker, error }) => {
    if (error === undefined) return []
    const text = isUnsupported(error) ? 'its version has no timelines' : error.message
    return [{ broker: broker.name, error: text }]
  })
  const missing = [...failed, ...down]
  const timelines = parts.flatMap(({ timeline }) => timeline ?? [])
  const messages = timelines.flatMap(({ message }) => message ?? [])
  const reason: UnknownReason = missing.length > 0 ? 'BROKER_UNAVAILABLE' : 'REMOVED'
  const byGroup = Map.groupBy(parts.flatMap(outcomesIn), ({ group }) => group)
  const events: MergedEvent[] = [
    ...parts.flatMap(({ broker, timeline }) => {
      return (timeline?.events ?? []).map((event) => ({ ...event, broker: broker.name }))
    }),
    ...traces.map((trace) => ({ kind: 'TRACE' as const, timeMs: trace.timestamp ?? 0, trace })),
  ]
  return {
    topic,
    message: messages.find(({ status }) => status === 'STORED') ??
      messages.find(({ dueMs, status }) => dueMs !== undefined || status === 'TRANSACTION_OPEN') ??
      messages.find(({ status }) => status === 'UNKNOWN') ??
      messages[0] ?? { status: 'UNKNOWN', reason },
    groups: [...byGroup.values()]
      .map((outcomes) => mergeOutcomes(outcomes, missing.length === 0))
      .sort((left, right) => compare(left.group, right.group)),
    events: inOrderOfTime(events),
    missing,
    hasHiddenGroups: timelines.some(({ hasHiddenGroups }) => hasHiddenGroups),
    hasMoreGroups: timelines.some(({ hasMoreGroups }) => hasMoreGroups),
  }
}

function outcomesIn({ broker, timeline }: Part): MergedOutcome[] {
  return (timeline?.groups ?? []).map(({ blockedBy, ...outcome }) =>
    blockedBy ? { ...outcome, blockedBy: { ...blockedBy, broker: broker.name } } : outcome,
  )
}

/** A broker group's events keep their log order, although clocks differ between hosts. */
function inOrderOfTime(events: readonly MergedEvent[]): MergedEvent[] {
  const latestMs = new Map<string, number>()
  const timed = events.map((event) => {
    if (event.kind === 'SENT') return { event, timeMs: 0 }
    if (event.kind === 'TRACE') return { event, timeMs: event.timeMs }
    const timeMs = Math.max(event.timeMs, latestMs.get(event.broker) ?? 0)
    latestMs.set(event.broker, timeMs)
    return { event, timeMs }
  })
  return timed.sort((left, right) => left.timeMs - right.timeMs).map(({ event }) => event)
}

/** As within a broker group: a copy that will still be delivered decides, or else the last one. */
function mergeOutcomes(outcomes: readonly MergedOutcome[], isComplete: boolean): MergedOutcome {
  for (const wanted of UNFINISHED) {
    const found = outcomes.find(({ status }) => status === wanted)
    if (found !== undefined) return found
  }
  const doubt = outcomes.find(({ status, copyMs }) => status === 'UNKNOWN' && copyMs === undefined)
  const inOrder = outcomes.toSorted((left, right) => (left.copyMs ?? 0) - (right.copyMs ?? 0))
  const last =
    doubt ??
    inOrder.findLast(({ status }) => status !== 'FILTERED') ??
    (inOrder[0] as MergedOutcome)
  if (isComplete || last.status !== 'CONSUMED') return last
  return { ...last, status: 'UNKNOWN', reason: 'BROKER_UNAVAILABLE', attempt: undefined }
}
