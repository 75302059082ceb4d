/** A message's timeline: its status in each consumer group, and the events that led there. */

import type { ComponentChild } from 'preact'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { type Column, renderResponse, table } from '../parts.ts'
import { exactTime, time } from '../texts.ts'
import { useResponse } from '../use-response.ts'
import { type BlockedKey, blockingMessage } from './blocked-keys-view.ts'
import { deadLettersLink } from './dead-letters-view.ts'

interface Outcome {
  readonly status: string
  readonly reason?: string
  readonly blockedBy?: BlockedKey
  readonly dueMs?: number
}

interface TimelineEvent {
  readonly kind: string
  readonly timeMs: number
  readonly broker?: string
  readonly group?: string
  readonly attempt?: number
  readonly dueMs?: number
  readonly bornHost?: string
  readonly producerGroup?: string
  readonly queueId?: number
  readonly queueOffset?: number
  readonly trace?: {
    readonly type: string
    readonly group?: string
    readonly clientHost: string
    readonly costMs?: number
    readonly success?: boolean
  }
}

interface Timeline {
  readonly message: Outcome
  readonly groups: readonly (Outcome & { readonly group: string; readonly attempt?: number })[]
  readonly events: readonly TimelineEvent[]
  readonly missing: readonly { readonly broker: string; readonly error: string }[]
  readonly hasHiddenGroups: boolean
  readonly hasMoreGroups: boolean
}

type Texts = Readonly<Record<string, string>>

const STATUSES: Texts = {
  STORED: t('stored in its topic'),
  TIMER_PENDING: t('waiting for its delivery time'),
  DELAY_PENDING: t('waiting for its delivery time'),
  RECALLED: t('recalled'),
  TRANSACTION_OPEN: t('transaction open'),
  ROLLED_BACK: t('transaction rolled back'),
  ABANDONED: t('transaction abandoned'),
  WAITING: t('not consumed yet'),
  FILTERED: t('filtered out'),
  IN_FLIGHT: t('in flight'),
  RETRY_PENDING: t('waiting for a redelivery'),
  ACKNOWLEDGED: t('acknowledged'),
  CONSUMED: t('consumed (offset committed)'),
  DEAD_LETTERED: t('moved to the dead-letter queue'),
  DISCARDED: t('discarded from the dead-letter queue'),
  EXPIRED: t('expired before its delivery'),
  PURGED: t('purged before its delivery'),
  UNKNOWN: t('unknown'),
}

const REASONS: Texts = {
  BEFORE_KNOWN_OFFSETS: t(
    'The consumer offset is past it, but the consumer group began later or the leader has restarted.',
  ),
  OFFSET_RESET: t('An offset reset may have skipped it.'),
  NO_SUBSCRIPTION: t('The consumer offset is past it, but the filter is not known.'),
  FILTER_CHANGED: t(
    'The consumer offset is past it, but its consumers had different filters, so it may have been skipped.',
  ),
  NOT_POPPED: t('The consumer offset is past it, but the log has no acknowledged pop.'),
  UNSUPPORTED: t('This broker version reports only consumer offsets.'),
  BROADCASTING: t('Each broadcasting consumer has its own offsets.'),
  CANARY_LANE: t('Either a canary lane or its baseline may have consumed it.'),
  REMOVED: t('Retention or a topic deletion removed the evidence.'),
  TOPIC_PURGED: t('Its topic was purged. A consumer may or may not have received it before.'),
  NO_SUCCESSOR: t('It no longer waits, but no delivered copy was found.'),
  SEARCH_LIMIT: t('The search limit was reached.'),
  UNREADABLE: t('A part of the log or the key index is unreadable.'),
  CHANGING: t('It changed during the search. Try again.'),
  BROKER_UNAVAILABLE: t('A broker group that may have a copy did not report.'),
}

const EVENTS: Texts = {
  SENT: t('sent'),
  TIMER_SET: t('timer set'),
  DELAYED: t('delayed'),
  RECALLED: t('recalled'),
  PREPARED: t('half message stored'),
  ABANDONED: t('transaction abandoned'),
  TRANSACTION_COMMITTED: t('transaction committed'),
  STORED: t('stored in its topic'),
  POPPED: t('popped'),
  TIMEOUT_CHANGED: t('invisibility timeout changed'),
  ACKNOWLEDGED: t('acknowledged'),
  SENT_BACK: t('sent back for retry'),
  REQUEUED: t('stored in the retry topic'),
  DEAD_LETTERED: t('moved to the dead-letter queue'),
}

const GROUP_COLUMNS: Column[] = ['Consumer group', 'Status', '>Attempt', '~Detail']
const EVENT_COLUMNS: Column[] = ['Time', 'Consumer group', 'Event', '>Attempt', '~Detail']

/** The response of `queryMsgById`. */
interface Tracked {
  readonly topic: string
  readonly properties: Readonly<Record<string, string>>
  readonly timeline: Timeline
}

export function TimelineView(options: { topic: string; msgId: string }): ComponentChild {
  const response = useResponse<Tracked>('queryMsgById', { ...options })
  return html`<section aria-label=${t('Timeline')}>
    <div class="row"><h2>${t('Timeline')}</h2>
      <button onClick=${response.again}>${t('Refresh')}</button></div>
    ${renderResponse(response, content)}</section>`
}

function content(tracked: Tracked): ComponentChild {
  const { timeline } = tracked
  const { message, groups, events, hasHiddenGroups } = timeline
  const notes = [
    ...timeline.missing.map((part) => t('{broker} is not included: {error}', part)),
    hasHiddenGroups && t('Consumer groups that you may not see are omitted.'),
    timeline.hasMoreGroups && t('More consumer groups read it than are shown.'),
  ]
  const rows = groups.map((one) => [
    one.group,
    statusOf(one),
    one.attempt,
    letterDetail(one.status, one.group, tracked) ?? detailOf(one),
  ])
  const showsGroups = rows.length > 0 || (message.status === 'STORED' && !hasHiddenGroups)
  return html`<p>${t('Status')}: ${statusOf(message)} ${detailOf(message)}</p>
    ${showsGroups && table(GROUP_COLUMNS, rows, t('No consumer group reads this topic.'))}
    ${events.length > 0 && html`<h2>${t('Events')}</h2>`}
    ${
      events.length > 0 &&
      table(
        EVENT_COLUMNS,
        events.map((event) => eventRow(event, tracked)),
        '',
      )
    }
    ${notes.map((note) => note && html`<p class="quiet">${note}</p>`)}`
}

const DONE: readonly string[] = ['STORED', 'ACKNOWLEDGED', 'CONSUMED']
const FAILED: readonly string[] = ['DEAD_LETTERED', 'DISCARDED', 'EXPIRED', 'PURGED', 'ABANDONED']

function statusOf({ status }: Outcome): ComponentChild {
  const tone = DONE.includes(status) ? 'good' : FAILED.includes(status) ? 'bad' : 'quiet'
  return html`<b class="status ${tone}">${STATUSES[status] ?? status}</b>`
}

function letterDetail(status: string, group: string, tracked: Tracked): ComponentChild {
  if (status === 'DISCARDED') return t('It is not delivered, and cannot be resent.')
  if (status !== 'DEAD_LETTERED') return undefined
  return html`<div>${failureIn(group, tracked)}</div> <a href=${deadLettersLink(group)}>${t('It is delivered again only if it is resent.')}</a>`
}

/** Only the dead letter itself has the reason, if its consumer has given one. */
function failureIn(group: string, { topic, properties }: Tracked): string | undefined {
  const reason = topic === `%DLQ%${group}` ? properties.__FAILURE_REASON : undefined
  return reason && t('Its last attempt failed: {reason}', { reason })
}

function detailOf({ status, reason, dueMs, blockedBy }: Outcome): ComponentChild {
  if (blockedBy !== undefined) {
    const text = t('Blocked since {time} by an earlier message:', { time: time(blockedBy.sinceMs) })
    return html`${text} ${blockingMessage(blockedBy)}`
  }
  if (reason !== undefined) return REASONS[reason] ?? reason
  return dueText(dueMs, status === 'IN_FLIGHT')
}

function dueText(dueMs: number | undefined, isInvisible: boolean): string | undefined {
  if (dueMs === undefined) return undefined
  return t(isInvisible ? 'invisible until {time}' : 'due {time}', { time: time(dueMs) })
}

const FAILURES: Texts = {
  POPPED: t('popped, and the delivery failed'),
  TIMEOUT_CHANGED: t('delivery failed'),
  SENT_BACK: t('delivery failed, sent back for retry'),
}

/**
 * The attempt whose failure is the event. A POP consumer changes the timeout both to reject a
 * message and to get more time, so only what follows tells them apart.
 */
function failedAttempt(event: TimelineEvent, { events, groups }: Timeline): number | undefined {
  const { kind, group, attempt = 0 } = event
  // A copy that was sent back has the number of the next attempt.
  if (kind === 'SENT_BACK') return attempt > 1 ? attempt - 1 : undefined
  if (FAILURES[kind] === undefined) return undefined
  const next = events.slice(events.indexOf(event) + 1).find((one) => one.group === group)
  const hasFailed =
    next === undefined
      ? groups.some((one) => one.group === group && one.status === 'RETRY_PENDING')
      : next.kind === 'DEAD_LETTERED' ||
        (next.kind !== 'SENT_BACK' && (next.attempt ?? 0) > attempt)
  return hasFailed ? attempt : undefined
}

function eventRow(event: TimelineEvent, tracked: Tracked): unknown[] {
  const failed = failedAttempt(event, tracked.timeline)
  const { kind, trace, broker = '', queueId, queueOffset = 0 } = event
  const isOfConsumer = /^Sub/.test(trace?.type ?? '')
  const host = trace?.clientHost ?? event.bornHost
  const producerGroup = isOfConsumer ? undefined : (trace?.group ?? event.producerGroup)
  const details = [
    host && t('from {host}', { host }),
    producerGroup && t('producer group {name}', { name: producerGroup }),
    queueId !== undefined &&
      t('{broker}, queue {queueId}, offset {queueOffset}', { broker, queueId, queueOffset }),
    kind === 'DEAD_LETTERED' && (failureIn(event.group ?? '', tracked) ?? `%DLQ%${event.group}`),
    dueText(event.dueMs, kind === 'POPPED' || kind === 'TIMEOUT_CHANGED'),
    trace?.success !== undefined && t(trace.success ? 'success' : 'failed'),
    trace?.costMs !== undefined && t('{count} ms', { count: trace.costMs }),
  ]
  const name = failed ? html`<span class="bad">${FAILURES[kind]}</span>` : (EVENTS[kind] ?? kind)
  return [
    exactTime(event.timeMs),
    isOfConsumer ? trace?.group : event.group,
    trace === undefined ? name : t('client trace: {type}', { type: trace.type }),
    failed ?? event.attempt,
    details.filter(Boolean).join(', '),
  ]
}
