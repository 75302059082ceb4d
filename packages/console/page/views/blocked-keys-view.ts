/** The blocked keys of an ordered consumer group, each with the message that blocks it. */
import type { ComponentChild } from 'preact'
import { confirmChange } from '../dialogs.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { type Column, table } from '../parts.ts'
import { duration, time, whole } from '../texts.ts'

interface OfQueue {
  readonly topic: string
  readonly broker: string
  readonly queueId: number
  readonly key: string
}

export interface BlockedKey extends OfQueue {
  readonly group: string
  readonly level: 'key' | 'queue'
  readonly offset: number
  readonly messageId: string
  readonly sinceMs: number
  readonly attempts: number
  readonly state: 'inflight' | 'retrying' | 'ready'
  readonly waitingCount: number
}

interface FullWindow extends OfQueue {
  readonly size: number
  readonly keyCount: number
  readonly unreadCount: number
}

export interface BlockedReport {
  readonly count: number
  readonly keys: readonly (BlockedKey & { readonly blockedMs: number })[]
  readonly fullWindows: readonly FullWindow[]
  readonly missing: readonly { readonly broker: string; readonly error: string }[]
}

const STATES = {
  inflight: t('in flight'),
  retrying: t('waiting for a redelivery'),
  ready: t('waiting for a consumer'),
}
const COLUMNS: Column[] = [
  '~Key',
  'Topic',
  '>Blocked for',
  '>Attempt',
  '>Waiting',
  'Status',
  '~Blocking message',
  '',
]

/** Nothing while no key is blocked. */
export function blockedKeys(
  report: BlockedReport,
  isReadOnly: boolean,
  done: () => void,
): ComponentChild {
  const { count, keys, fullWindows, missing } = report
  const notes = [
    ...fullWindows.map(fullWindowText),
    ...missing.map((part) => t('{broker} is not included: {error}', part)),
  ]
  if (keys.length + notes.length === 0) return undefined
  const rows = keys.map((one) => [
    html`${one.key || '–'} ${one.level === 'queue' && html`<span class="bad">${t('and its whole queue')}</span>`}`,
    one.topic,
    html`<span title=${time(one.sinceMs)}>${duration(one.blockedMs)}</span>`,
    whole(one.attempts),
    whole(one.waitingCount),
    STATES[one.state],
    blockingMessage(one),
    !isReadOnly &&
      html`<button class="danger" onClick=${() => unblock(one, done)}>${t('Unblock')}</button>`,
  ])
  const shown =
    count > keys.length && t('{count} of {total}', { count: keys.length, total: whole(count) })
  return html`<section class="card" aria-label=${t('Blocked keys')}>
    <h2>${t('Blocked keys')} <span class="quiet">${shown}</span></h2>
    ${notes.map((note) => html`<p class="bad">${note}</p>`)}
    ${rows.length > 0 && table(COLUMNS, rows, '')}</section>`
}

/** A link to its body and timeline, if its id is known. */
export function blockingMessage(blocked: BlockedKey): ComponentChild {
  const { topic, messageId } = blocked
  if (messageId === '') return positionOf(blocked)
  const query = new URLSearchParams({ topic, by: 'id', value: messageId })
  return html`<a href=${`#/messages?${query}`} title=${messageId}>${positionOf(blocked)}</a>`
}

function positionOf({ broker, queueId, offset: queueOffset }: BlockedKey): string {
  return t('{broker}, queue {queueId}, offset {queueOffset}', { broker, queueId, queueOffset })
}

function fullWindowText({ key, keyCount, size, unreadCount, ...queue }: FullWindow): string {
  return t(
    'The window of queue {queueId} of {topic} on {broker} is full. The key "{key}" has {count} of its {size} messages. Waiting behind it: {unread}.',
    { ...queue, key, count: whole(keyCount), size: whole(size), unread: whole(unreadCount) },
  )
}

function unblock(blocked: BlockedKey, done: () => void): void {
  const { group: groupName, topic, broker: brokerName, queueId, offset } = blocked
  const question = {
    title: t('Unblock {name}?', { name: blocked.key || positionOf(blocked) }),
    text: t(
      'The blocking message moves to the dead-letter queue, and the messages behind it are delivered without it. This cannot be undone.',
    ),
    action: t('Unblock'),
    isDanger: true,
    done,
  }
  confirmChange('unblockKey', question, () => ({ groupName, topic, brokerName, queueId, offset }))
}
