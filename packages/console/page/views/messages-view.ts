/**
 * Searches messages by topic and time, key, tag or id, and shows them decoded. The URL holds the
 * whole search, so that it can be shared and browser history works.
 */

import type { ComponentChild } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { submitted } from '../address.ts'
import type { Options } from '../cluster-client.ts'
import { confirmChange, type Notice } from '../dialogs.ts'
import { filterFields, filterIn } from '../filter-fields.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'
import { readable } from '../message-body.ts'
import type { MessageExcerpt } from '../message-excerpt.ts'
import { type Column, renderResponse, table } from '../parts.ts'
import { exactTime, time, whole } from '../texts.ts'
import { rangeFields, rangeIn, withUtcRange } from '../time-range.ts'
import { useResponse } from '../use-response.ts'
import { CONSUME_MODE } from './dead-letters-view.ts'
import { TimelineView } from './timeline-view.ts'

interface Message extends MessageExcerpt {
  readonly messageId: string
  readonly reconsumeTimes: number
  readonly bornTimestamp: number
  readonly bornHost: string
  readonly storeHost: string
  readonly bodyBase64?: string
  readonly properties: Readonly<Record<string, string>>
}

const MODE_NAMES = {
  time: t('by time'),
  key: t('by key'),
  tag: t('by tag'),
  id: t('by id'),
} as const
type SearchMode = keyof typeof MODE_NAMES

const DEAD_LETTERS = '%DLQ%'
const OFFSET_ID = /^([0-9A-F]{32}|[0-9A-F]{56})$/i

interface Props {
  /** The URL's parameters: topic, by, value, from, to and a filter; before and skip select a page. */
  readonly query: URLSearchParams
  readonly isReadOnly: boolean
}

export function MessagesView({ query, isReadOnly }: Props): ComponentChild {
  const given = query.get('by') ?? ''
  const [mode, setMode] = useState<SearchMode>(
    Object.hasOwn(MODE_NAMES, given) ? (given as SearchMode) : 'time',
  )
  const submit = (event: SubmitEvent): void => {
    const values = Object.entries(withUtcRange(submitted(event)))
    const search = new URLSearchParams(values.filter(([, text]) => text !== ''))
    const address = `#/messages?${search}`
    // Repeating a search reloads its results.
    if (location.hash === address) dispatchEvent(new Event('search'))
    else location.hash = address
  }
  const onMode = (event: Event): void =>
    setMode((event.target as HTMLSelectElement).value as SearchMode)
  const topic = query.get('topic') ?? ''
  return html`
    <div class="row"><h1>${t('Messages')}</h1></div>
    <form class="row card" onSubmit=${submit}>
      <input type="search" name="topic" aria-label=${t('Topic')} placeholder=${t('Topic')} required
        defaultValue=${topic} />
      <select name="by" aria-label=${t('Search mode')} value=${mode} onChange=${onMode}>
        ${Object.entries(MODE_NAMES).map(
          ([key, name]) => html`<option value=${key}>${name}</option>`,
        )}
      </select>
      ${mode === 'time' ? rangeFields(query) : valueField(mode, query)}
      <button class="main">${t('Find')}</button>
      ${mode === 'time' && html`<div class="row filter">${filterFields(filterIn(query))}</div>`}
    </form>
    ${topic !== '' && html`<${SearchResults} query=${query} isReadOnly=${isReadOnly} />`}`
}

function valueField(mode: SearchMode, query: URLSearchParams): ComponentChild {
  return html`<input type="search" name="value" key=${mode} aria-label=${MODE_NAMES[mode]} required
    defaultValue=${query.get('value') ?? ''} />`
}

interface Page {
  readonly messages: readonly Message[]
  /** Where the next page begins. */
  readonly next?: { readonly endMs: number; readonly skip: number }
  /** Only with a filter. */
  readonly scannedCount?: number
  readonly warnings?: readonly string[]
}

/** The command and options that perform the search. */
function commandOf(query: URLSearchParams): [command: string, options: Options] {
  const [topic, by, value] = ['topic', 'by', 'value'].map((name) => query.get(name) ?? '')
  if (by === 'id') {
    const command = OFFSET_ID.test(value ?? '') ? 'queryMsgById' : 'queryMsgByUniqueKey'
    return [command, { topic, msgId: value }]
  }
  const before = query.get('before')
  const page = before && { endTimestamp: new Date(before).getTime(), skip: query.get('skip') ?? 0 }
  const filter =
    by === 'key'
      ? { key: value, undelivered: !before }
      : by === 'tag'
        ? { tag: value }
        : filterIn(query)
  return ['queryMsgByTime', { topic, ...rangeIn(query), ...page, ...filter }]
}

function pageOf(response: Page | Message | readonly Message[]): Page {
  if ('messages' in response) return response
  return { messages: [response].flat() as Message[] }
}

/** The distinguishing columns come first, so that they are visible on a phone. */
export const MESSAGE_COLUMNS: Column[] = ['', 'Body', '~Keys', '~Tag', 'Stored', 'Queue / offset']

function SearchResults({ query, isReadOnly }: Props): ComponentChild {
  const [command, options] = commandOf(query)
  const first = useResponse<Page | Message | Message[]>(command, options)
  // A client's unique id can look like an offset message id.
  const isOther = command === 'queryMsgById' && first.error !== undefined
  const other = useResponse<Message[]>(isOther ? 'queryMsgByUniqueKey' : undefined, options)
  /** False: the visitor has closed the message. */
  const [chosen, setShown] = useState<Message | false>()
  // The reason why an offset id names no message of this topic says more.
  const response = isOther && !(other.error && first.error?.kind === 'missing') ? other : first
  useSearchAgain(response.again)
  return renderResponse(response, (value) => {
    const { messages, next, scannedCount, warnings = [] } = pageOf(value)
    const empty = t(scannedCount ? 'No scanned message matches.' : 'No message found.')
    // A search by id or key usually has one result, which needs no further click.
    const isComplete = query.has('value') && !next && !query.has('before')
    const isOnly = isComplete && messages.length === 1
    const shown = chosen ?? (isOnly && messages[0])
    const rows = messages.map((message) => [
      html`<button class="plain" onClick=${() => setShown(message)}>${t('Show')}</button>`,
      ...cellsOf(message),
    ])
    return html`
      ${
        shown &&
        html`<${OneMessage} message=${shown} isReadOnly=${isReadOnly}
        isChosen=${shown === chosen} close=${() => setShown(false)} />`
      }
      <section class="card results">${!isComplete && scanNote(scannedCount, next)}
        ${warnings.map((text) => html`<p class="bad">${text}</p>`)}
        ${table(MESSAGE_COLUMNS, rows, empty)}${pages(query, next)}</section>`
  })
}

/** A filter scans a bounded number of messages for each page, so an empty page proves nothing. */
function scanNote(scannedCount: number | undefined, next: Page['next']): ComponentChild {
  if (scannedCount === undefined) return undefined
  const count = whole(scannedCount)
  const text = next
    ? t('Messages scanned: {count}, back to {time}. Older messages were not scanned.', {
        count,
        time: exactTime(next.endMs),
      })
    : t('Messages scanned: {count}. The time range has no older message.', { count })
  return html`<p class="quiet">${text}</p>`
}

/** The cells after the first column. */
export function cellsOf(message: MessageExcerpt): unknown[] {
  return [
    html`<span class="excerpt">${excerptOf(message)}</span>`,
    message.keys,
    message.tags,
    time(message.storeTimestamp),
    message.heldAs
      ? t('not delivered to its topic')
      : `${message.queueId} / ${message.queueOffset}`,
  ]
}

function excerptOf({ body, bodyBytes }: MessageExcerpt): string {
  return body?.slice(0, 120) ?? t('{count} bytes', { count: bodyBytes })
}

function useSearchAgain(again: () => void): void {
  useLayoutEffect(() => {
    addEventListener('search', again)
    return () => removeEventListener('search', again)
  }, [again])
}

function pages(query: URLSearchParams, next: Page['next']): ComponentChild {
  if (next === undefined && !query.has('before')) return undefined
  const newest = new URLSearchParams(query)
  for (const name of ['before', 'skip']) newest.delete(name)
  const older = new URLSearchParams(query)
  if (next !== undefined) {
    older.set('before', new Date(next.endMs).toISOString())
    older.set('skip', String(next.skip))
  }
  return html`<p class="row">
    ${query.has('before') && html`<a href=${`#/messages?${newest}`}>${t('Newest')}</a>`}
    ${next && html`<a href=${`#/messages?${older}`}>${t('Older')}</a>`}</p>`
}

interface OneMessageProps {
  readonly message: Message
  readonly isReadOnly: boolean
  /** By a click in the list. */
  readonly isChosen: boolean
  close(): void
}

function OneMessage({ message, isReadOnly, isChosen, close }: OneMessageProps): ComponentChild {
  const { topic, properties, body, bodyBase64 } = message
  const place = useRef<HTMLElement>(null)
  const [resendCount, setResendCount] = useState(0)
  // The clicked row may be far down in the list.
  useLayoutEffect(() => {
    if (isChosen) place.current?.scrollIntoView({ block: 'nearest' })
  }, [message, isChosen])
  const isLetter = topic.startsWith(DEAD_LETTERS) && !isReadOnly
  const text = body === undefined ? `${t('not text; in base64:')}\n${bodyBase64}` : readable(body)
  const facts = [
    [t('Id'), message.messageId],
    [t('Offset id'), message.offsetMessageId],
    [t('Topic'), topic],
    [t('Queue / offset'), `${message.queueId} / ${message.queueOffset}`],
    [
      t('Sent'),
      t('{time} from {host}', { time: time(message.bornTimestamp), host: message.bornHost }),
    ],
    [
      t('Stored'),
      t('{time} at {host}', { time: time(message.storeTimestamp), host: message.storeHost }),
    ],
    [t('Times redelivered'), message.reconsumeTimes],
  ]
  return html`<section class="card" aria-label=${t('Message')} ref=${place}>
    <div class="row"><h2>${message.messageId}</h2>
      <a href=${linkTo(message)}>${t('Link')}</a>
      ${isLetter && html`<button onClick=${() => sendAgain(message, () => setResendCount(resendCount + 1))}>${t('Resend')}</button>`}
      <button onClick=${close}>${t('Close')}</button></div>
    <div class="stack">
      <div><h2>${t('Body')}</h2><pre>${text}</pre></div>
      <${TimelineView} key=${resendCount} topic=${topic} msgId=${message.offsetMessageId} />
      <div><h2>${t('Message')}</h2>
        ${table(['Field', '~Value'], [...facts, ...Object.entries(properties)], '')}</div>
    </div>
  </section>`
}

/** A permalink to the message. */
export function linkTo({
  topic,
  offsetMessageId,
}: Pick<MessageExcerpt, 'topic' | 'offsetMessageId'>): string {
  return `#/messages?${new URLSearchParams({ topic, by: 'id', value: offsetMessageId })}`
}

function sendAgain({ topic, offsetMessageId }: Message, done: () => void): void {
  const group = topic.slice(DEAD_LETTERS.length)
  const question = {
    title: t('Resend this message to {group}?', { group }),
    text: t('Only this consumer group receives it, after later messages of its key.'),
    fields: [CONSUME_MODE],
    action: t('Resend'),
    rejections: {
      missing: t('This dead letter was already resent or discarded, so it was not resent now.'),
    },
    done,
  }
  const noticeOf = ({ isRemoved }: { isRemoved: boolean }): Notice => ({
    title: t('Resent: {count}', { count: 1 }),
    text: isRemoved
      ? t('{group} receives it again, and it is no longer a dead letter.', { group })
      : t(
          '{group} receives it again. This broker keeps the dead letter, so each resend delivers it.',
          { group },
        ),
  })
  confirmChange(
    'resendDeadLetter',
    question,
    (values) => ({ group, msgId: offsetMessageId, ...values }),
    noticeOf,
  )
}
