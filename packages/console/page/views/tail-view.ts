/** The live tail of a topic. Invariant: it keeps only excerpts of the latest messages. */

import type { ComponentChild } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { changeQuery, currentQuery, submitted } from '../address.ts'
import { tail } from '../cluster-client.ts'
import { type Filter, filterFields, filterIn } from '../filter-fields.ts'
import { html } from '../html.ts'
import { t } from '../language.ts'
import type { MessageExcerpt } from '../message-excerpt.ts'
import { renderResponse, table } from '../parts.ts'
import { whole } from '../texts.ts'
import { useLoaded } from '../use-response.ts'
import { cellsOf, linkTo, MESSAGE_COLUMNS } from './messages-view.ts'

const EVERY_MS = 1_000
const MAX_ROWS = 200

interface Tail {
  readonly messages: readonly MessageExcerpt[]
  readonly scannedCount: number
  readonly skippedCount: number
  readonly cursor: object
  readonly errors: Readonly<Record<string, string>>
}

export function TailView({ topic }: { topic: string }): ComponentChild {
  const [isPaused, setPaused] = useState(false)
  const filter = filterIn(currentQuery())
  const key = JSON.stringify(filter)
  const submit = (event: SubmitEvent): void => {
    changeQuery(submitted(event))
    setPaused(false)
  }
  // Another filter starts a new tail, so that the counts and the rows belong to one filter.
  return html`
    <p><a href=${`#/topics/${encodeURIComponent(topic)}`}>${topic}</a></p>
    <div class="row"><h1>${t('Live tail')}</h1>
      <button onClick=${() => setPaused(!isPaused)}>${t(isPaused ? 'Resume' : 'Pause')}</button>
    </div>
    <form class="row card" onSubmit=${submit}>
      ${filterFields(filter)}<button class="main">${t('Filter')}</button></form>
    <${Rows} key=${key} topic=${topic} filter=${filter} isPaused=${isPaused} />`
}

interface RowsProps {
  readonly topic: string
  readonly filter: Filter
  readonly isPaused: boolean
}

function Rows({ topic, filter, isPaused }: RowsProps): ComponentChild {
  const shown = useRef<Tail | undefined>(undefined)
  // The request in flight is aborted only after the next paint.
  const isFrozen = useRef(false)
  isFrozen.current = isPaused
  const load = async (signal: AbortSignal): Promise<void> => {
    if (document.hidden) return
    const { messages = [], scannedCount = 0, skippedCount = 0, cursor = {} } = shown.current ?? {}
    const step = await tail<Tail>(topic, cursor, filter, signal)
    if (signal.aborted || isFrozen.current) return
    shown.current = {
      ...step,
      messages: [...step.messages, ...messages].slice(0, MAX_ROWS),
      scannedCount: scannedCount + step.scannedCount,
      skippedCount: skippedCount + step.skippedCount,
    }
  }
  const { error } = useLoaded(isPaused ? undefined : topic, load, EVERY_MS)
  const isFiltered = Object.keys(filter).length > 0
  const render = (value: Tail): ComponentChild => content(value, isFiltered)
  return html`<section class="card results">
    ${renderResponse({ value: shown.current, error }, render)}</section>`
}

function content(
  { messages, scannedCount, skippedCount, errors }: Tail,
  isFiltered: boolean,
): ComponentChild {
  const rows = messages.map((message) => [
    html`<a href=${linkTo(message)} target="_blank">${t('Show')}</a>`,
    ...cellsOf(message),
  ])
  const count = whole(skippedCount)
  const skipped = isFiltered
    ? t('Not scanned, to keep up with the topic: {count}. They may include matches.', { count })
    : t('Not shown, to keep up with the topic: {count}', { count })
  const scanned = t('Messages scanned: {count}', { count: whole(scannedCount) })
  return html`
    ${Object.entries(errors).map(
      ([broker, error]) =>
        html`<p class="bad">${t('{broker} is not included: {error}', { broker, error })}</p>`,
    )}
    ${isFiltered && html`<p class="quiet">${scanned}</p>`}
    ${skippedCount > 0 && html`<p class="quiet">${skipped}</p>`}
    ${table(MESSAGE_COLUMNS, rows, t('Waiting for messages …'))}`
}
