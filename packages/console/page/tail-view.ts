/** The live tail of a topic. Invariant: it keeps only excerpts of the latest messages. */
import type { ComponentChild } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { tail } from './cluster-client.ts'
import { html } from './html.ts'
import { t } from './language.ts'
import { cellsOf, linkTo, MESSAGE_COLUMNS, type MessageExcerpt } from './messages-view.ts'
import { renderResponse, table } from './parts.ts'
import { whole } from './texts.ts'
import { useLoaded } from './use-response.ts'

const EVERY_MS = 1_000
const MAX_ROWS = 200

interface Tail {
  readonly messages: readonly MessageExcerpt[]
  readonly skippedCount: number
  readonly cursor: object
  readonly errors: Readonly<Record<string, string>>
}

export function TailView({ topic }: { topic: string }): ComponentChild {
  const [isPaused, setPaused] = useState(false)
  const shown = useRef<Tail | undefined>(undefined)
  // The request in flight is aborted only after the next paint.
  const isFrozen = useRef(false)
  isFrozen.current = isPaused
  const load = async (signal: AbortSignal): Promise<void> => {
    if (document.hidden) return
    const { messages = [], skippedCount = 0, cursor = {} } = shown.current ?? {}
    const step = await tail<Tail>(topic, cursor, signal)
    if (signal.aborted || isFrozen.current) return
    shown.current = {
      ...step,
      messages: [...step.messages, ...messages].slice(0, MAX_ROWS),
      skippedCount: skippedCount + step.skippedCount,
    }
  }
  const { error } = useLoaded(isPaused ? undefined : topic, load, EVERY_MS)
  return html`
    <p><a href=${`#/topics/${encodeURIComponent(topic)}`}>${topic}</a></p>
    <div class="row"><h1>${t('Live tail')}</h1>
      <button onClick=${() => setPaused(!isPaused)}>${t(isPaused ? 'Resume' : 'Pause')}</button>
    </div>
    <section class="card results">
      ${renderResponse({ value: shown.current, error }, content)}</section>`
}

function content({ messages, skippedCount, errors }: Tail): ComponentChild {
  const rows = messages.map((message) => [
    html`<a href=${linkTo(message)} target="_blank">${t('Show')}</a>`,
    ...cellsOf(message),
  ])
  const skipped = t('Not shown, to keep up with the topic: {count}', { count: whole(skippedCount) })
  return html`
    ${Object.entries(errors).map(
      ([broker, error]) =>
        html`<p class="bad">${t('{broker} is not included: {error}', { broker, error })}</p>`,
    )}
    ${skippedCount > 0 && html`<p class="quiet">${skipped}</p>`}
    ${table(MESSAGE_COLUMNS, rows, t('Waiting for messages …'))}`
}
