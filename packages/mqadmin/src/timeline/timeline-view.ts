/** A message's timeline as text. */
import type { Cell } from '@ringledger/base'
import type {
  DeliveryStatus,
  EventKind,
  MessageStatus,
  Outcome,
  UnknownReason,
} from '@ringledger/protocol'
import { formatTime } from '../client/time.ts'
import { columns, type Section } from '../client/view.ts'
import { blockageText, unblockCommand } from '../queries/blocked-keys.ts'
import type { MergedEvent, Timeline } from './merged-timeline.ts'

const STATUSES: Readonly<Record<MessageStatus | DeliveryStatus, string>> = {
  STORED: 'stored in its topic',
  TIMER_PENDING: 'waiting for its delivery time',
  DELAY_PENDING: 'waiting for its delay',
  RECALLED: 'recalled before its delivery time',
  TRANSACTION_OPEN: 'its transaction is open',
  ROLLED_BACK: 'its transaction was rolled back',
  ABANDONED: 'its transaction was abandoned without an outcome',
  WAITING: 'the consumer offset has not reached it',
  FILTERED: 'it does not match the subscription',
  IN_FLIGHT: 'delivered, not acknowledged yet',
  RETRY_PENDING: 'waiting for a redelivery',
  ACKNOWLEDGED: 'a consumer acknowledged it',
  CONSUMED: 'a consumer committed its offset past it',
  DEAD_LETTERED: 'moved to the dead-letter queue',
  DISCARDED: 'removed from the dead-letter queue without being resent',
  EXPIRED: 'removed by retention before its delivery',
  PURGED: 'removed by a purge of its topic before its delivery',
  UNKNOWN: '',
}

const PASSED = 'the consumer offset is past it, but'
const REASONS: Readonly<Record<UnknownReason, string>> = {
  BEFORE_KNOWN_OFFSETS: `${PASSED} the consumer group began later, or the leader has restarted since`,
  OFFSET_RESET: `${PASSED} an offset reset may have skipped it`,
  NO_SUBSCRIPTION: `${PASSED} the leader has not seen the consumer group's filter`,
  FILTER_CHANGED: `${PASSED} its consumers had filters that differ on it, so it may have been skipped`,
  NOT_POPPED: `${PASSED} the log has no acknowledged pop of it`,
  UNSUPPORTED: 'this broker version reports only consumer offsets',
  BROADCASTING: 'each broadcasting consumer has its own offsets',
  CANARY_LANE: `${PASSED} either a canary lane or its baseline may have consumed it`,
  REMOVED: 'retention or a topic deletion removed the evidence',
  TOPIC_PURGED: 'its topic was purged, and a consumer may or may not have received it before',
  NO_SUCCESSOR: 'it no longer waits, but no delivered copy was found',
  SEARCH_LIMIT: 'the search limit was reached',
  UNREADABLE: 'a part of the log or the key index is unreadable',
  CHANGING: 'it changed during the search: try again',
  BROKER_UNAVAILABLE: 'a broker group that may have a copy did not report',
}

const EVENTS: Readonly<Record<EventKind, string>> = {
  SENT: 'sent',
  TIMER_SET: 'timer set',
  DELAYED: 'delayed',
  RECALLED: 'recalled',
  PREPARED: 'half message stored',
  ABANDONED: 'transaction abandoned',
  TRANSACTION_COMMITTED: 'transaction committed',
  STORED: 'stored',
  POPPED: 'popped',
  TIMEOUT_CHANGED: 'invisibility timeout changed',
  ACKNOWLEDGED: 'acknowledged',
  SENT_BACK: 'sent back for retry',
  REQUEUED: 'stored in the retry topic',
  DEAD_LETTERED: 'moved to the dead-letter queue',
}

/** `fields` describe the message. */
export function timelineSections(
  timeline: Timeline,
  fields: readonly (readonly [string, Cell])[],
): Section[] {
  const { topic, message, groups, events } = timeline
  const notes = [
    ...groups.flatMap(({ blockedBy }) =>
      blockedBy
        ? `to move the blocking message to the dead-letter queue: ${unblockCommand(blockedBy)}`
        : [],
    ),
    ...timeline.missing.map(({ broker, error }) => `${broker} is not included: ${error}`),
    ...(timeline.hasHiddenGroups ? ['consumer groups that you may not see are omitted'] : []),
    ...(timeline.hasMoreGroups ? ['more consumer groups read it: see messageTimeline -g'] : []),
  ]
  const status = ['Status', `${message.status}: ${outcomeText(message)}`] as const
  const groupTable: Section = {
    kind: 'table',
    columns: columns('Consumer group', 'Status', '>Attempt', 'Detail'),
    rows: groups.map((one) => [
      one.group,
      one.status,
      one.attempt,
      one.blockedBy
        ? `${blockageText(one.blockedBy)} since ${formatTime(one.blockedBy.sinceMs)}`
        : outcomeText(one),
    ]),
    empty: `no consumer group reads ${topic}`,
  }
  const eventTable: Section = {
    kind: 'table',
    columns: columns('Time', 'Consumer group', 'Event', '>Attempt', 'Detail'),
    rows: events.map(eventRow),
    empty: '',
  }
  const showsGroups =
    groups.length > 0 || (message.status === 'STORED' && !timeline.hasHiddenGroups)
  return [
    { kind: 'fields', fields: [...fields, status] },
    ...(showsGroups ? [groupTable] : []),
    ...(events.length > 0 ? [eventTable] : []),
    ...(notes.length > 0 ? [{ kind: 'text', text: notes.join('\n') } as const] : []),
  ]
}

function outcomeText({ status, reason, dueMs }: Outcome<MessageStatus | DeliveryStatus>): string {
  const text = reason === undefined ? (STATUSES[status] ?? '') : (REASONS[reason] ?? reason)
  if (dueMs === undefined) return text
  return `${text}, ${dueText(dueMs, status === 'IN_FLIGHT')}`
}

/** The time of a migrated message may be outside the calendar. */
function dueText(dueMs: number, isLease: boolean): string {
  return `${isLease ? 'invisible until' : 'due'} ${formatTime(dueMs) ?? `at timestamp ${dueMs}`}`
}

function eventRow(event: MergedEvent): Cell[] {
  const time = formatTime(event.timeMs)
  if (event.kind === 'TRACE') {
    const { type, group, clientHost, costMs, success } = event.trace
    const isConsumer = type.startsWith('Sub')
    const details = [
      `from ${clientHost}`,
      !isConsumer && group && `producer group ${group}`,
      success !== undefined && (success ? 'success' : 'failed'),
      costMs !== undefined && `${costMs} ms`,
    ]
    return [time, isConsumer ? group : undefined, `trace: ${type}`, undefined, joined(details)]
  }
  const { kind, group, attempt, dueMs, bornHost, producerGroup, queueId, queueOffset } = event
  const isLease = kind === 'POPPED' || kind === 'TIMEOUT_CHANGED'
  const details = [
    bornHost !== undefined && `from ${bornHost}`,
    producerGroup !== undefined && `producer group ${producerGroup}`,
    queueId !== undefined && `${event.broker}, queue ${queueId}, offset ${queueOffset}`,
    dueMs !== undefined && dueText(dueMs, isLease),
  ]
  return [time, group, EVENTS[kind] ?? kind, attempt, joined(details)]
}

function joined(details: readonly (string | false | undefined)[]): string | undefined {
  return details.filter(Boolean).join(', ') || undefined
}
