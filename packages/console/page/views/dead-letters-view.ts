/**
 * A consumer group's dead letters: filter them, and resend or discard all that match, or some. An
 * action covers only the dead letters that existed when the list was loaded.
 */

import type { ComponentChild } from 'preact'
import { useState } from 'preact/hooks'
import { changeQuery, currentQuery, submitted } from '../address.ts'
import { change, type Options } from '../cluster-client.ts'
import { type Field, type Progress, showDialog } from '../dialogs.ts'
import { html } from '../html.ts'
import { type Text, t } from '../language.ts'
import type { MessageExcerpt } from '../message-excerpt.ts'
import { type Column, downNote, renderResponse, table } from '../parts.ts'
import { time, whole } from '../texts.ts'
import { rangeFields, rangeIn, withUtcRange } from '../time-range.ts'
import { useResponse } from '../use-response.ts'

interface Letter extends MessageExcerpt {
  readonly broker: string
  readonly originTopic?: string
  readonly reason?: string
}

/** The response of `deadLetterList`. */
interface Listing {
  readonly pending: number
  readonly letters: readonly Letter[]
  /** All pending dead letters, and those behind this page. */
  readonly ranges: string
  readonly rest: string
  readonly unreachable: readonly string[]
  readonly resending?: 'outOfOrder' | 'impossible'
}

const FILTERS: readonly (readonly [name: string, label: Text])[] = [
  ['topic', 'Topic'],
  ['tag', 'Tag'],
  ['key', 'Key'],
  ['text', 'Body'],
]
/** A filter that matches little must not delay the page, nor the next report of progress. */
const EXAMINED_PER_REQUEST = 2_000

export function deadLettersLink(group: string): string {
  return `#/groups/${encodeURIComponent(group)}/dead-letters`
}

export function DeadLettersView(props: { group: string; isReadOnly: boolean }): ComponentChild {
  const { group, isReadOnly } = props
  const query = currentQuery()
  const filter = filterOf(query)
  /** Where each page after the first begins. */
  const starts = query.get('pages')?.split(' ') ?? []
  const setStarts = (all: readonly string[]): void => changeQuery({ pages: all.join(' ') })
  const [outcome, setOutcome] = useState('')
  const options = { group, ...filter, ranges: starts.at(-1), examine: EXAMINED_PER_REQUEST }
  const response = useResponse<Listing>('deadLetterList', options)
  const restart = (text: string): void => {
    setOutcome(text)
    // A change may end after the visitor has left this page.
    if (location.hash.startsWith(deadLettersLink(group))) setStarts([])
    response.again()
  }
  const submit = (event: SubmitEvent): void => {
    changeQuery(withUtcRange(submitted(event)))
    restart('')
  }
  const raw = `#/messages?topic=${encodeURIComponent(`%DLQ%${group}`)}`
  const draw = (listing: Listing): ComponentChild => {
    const view = { ...listing, group, filter, isReadOnly, isFirst: starts.length === 0 }
    return html`<${Letters} key=${JSON.stringify(listing.letters.map(rangeOf))} ...${view}
      done=${restart} />${pager(starts, listing.rest, setStarts)}`
  }
  return html`
    <p><a href=${`#/groups/${encodeURIComponent(group)}`}>${group}</a></p>
    <div class="row"><h1>${t('Dead letters of {group}', { group })}</h1>
      <a href=${raw}>${t('Browse the dead-letter topic')}</a></div>
    <form class="row card filters" onSubmit=${submit}>
      ${FILTERS.map(
        ([name, label]) =>
          html`<input name=${name} aria-label=${t(label)} placeholder=${t(label)}
            defaultValue=${query.get(name) ?? ''} />`,
      )}
      ${rangeFields(query)}
      <button class="main">${t('Filter')}</button>
    </form>
    <p role="status" class="good" hidden=${outcome === ''}>${outcome}</p>
    <section class="card">${renderResponse(response, draw)}</section>`
}

function filterOf(query: URLSearchParams): Options {
  const [topic, tag, key, contains] = FILTERS.map(([name]) => query.get(name) || undefined)
  const hasText = topic ?? tag ?? key ?? contains
  return { ...(hasText && { topic, tag, key, contains, ignoreCase: true }), ...rangeIn(query) }
}

function pager(
  starts: readonly string[],
  rest: string,
  go: (starts: readonly string[]) => void,
): ComponentChild {
  if (starts.length === 0 && rest === '') return undefined
  return html`<p class="row">
    <button disabled=${starts.length === 0}
      onClick=${() => go(starts.slice(0, -1))}>${t('Previous')}</button>
    <button disabled=${rest === ''}
      onClick=${() => go([...starts, rest])}>${t('Next')}</button></p>`
}

interface LettersProps extends Listing {
  readonly group: string
  readonly filter: Options
  readonly isReadOnly: boolean
  readonly isFirst: boolean
  done(outcome: string): void
}

const COLUMNS: Column[] = ['', 'Body', 'Topic', 'Tag', 'Keys', 'Dead since', 'Broker', '~Reason']

function Letters(props: LettersProps): ComponentChild {
  const { letters, pending, rest, isReadOnly } = props
  const [selected, setSelected] = useState<readonly Letter[]>([])
  const rows = letters.map((letter) => {
    const others = selected.filter((one) => rangeOf(one) !== rangeOf(letter))
    const isSelected = others.length < selected.length
    const toggle = (): void => setSelected(isSelected ? others : [...others, letter])
    const query = { topic: letter.topic, by: 'id', value: letter.offsetMessageId }
    const text = letter.body?.slice(0, 120) || t('{count} bytes', { count: letter.bodyBytes })
    return [
      !isReadOnly &&
        html`<input type="checkbox" aria-label=${t('Select')} checked=${isSelected}
          onChange=${toggle} />`,
      html`<a class="excerpt" href=${`#/messages?${new URLSearchParams(query)}`}>${text}</a>`,
      letter.originTopic,
      letter.tags,
      letter.keys?.slice(0, 40),
      time(letter.storeTimestamp),
      letter.broker,
      letter.reason,
    ]
  })
  const scope = scopeOf(props, selected)
  const empty = rest === '' ? t('Nothing found.') : t('No match so far. Continue on the next page.')
  const button = (action: Action): ComponentChild =>
    html`<button class=${action.isDanger && 'danger'} disabled=${scope.count === 0}
      onClick=${() => confirm(action, scope, props)}>${t(action.labels[scope.kind])}</button>`
  return html`
    <div class="row"><h2>${t('Pending: {count}', { count: whole(pending) })}</h2>
      ${!isReadOnly && actionsOf(props).map(button)}</div>
    ${downNote(props.unreachable)}
    ${table(COLUMNS, rows, empty)}`
}

function rangeOf({ broker, queueId, queueOffset }: Letter): string {
  return `${broker}:${queueId}:${queueOffset}-${queueOffset + 1}`
}

/** What an action applies to. */
interface Scope {
  readonly kind: 'all' | 'matching' | 'selected'
  readonly options: Options
  /** Undefined: not all dead letters have been examined. */
  readonly count: number | undefined
  readonly toExamine: number
}

function scopeOf(props: LettersProps, selected: readonly Letter[]): Scope {
  const { filter, ranges, pending, letters, rest, isFirst } = props
  if (selected.length > 0) {
    const options = { ranges: selected.map(rangeOf).join() }
    return { kind: 'selected', options, count: selected.length, toExamine: selected.length }
  }
  const all = { options: { ...filter, ranges }, toExamine: pending }
  if (Object.keys(filter).length === 0) return { ...all, kind: 'all', count: pending }
  return { ...all, kind: 'matching', count: isFirst && rest === '' ? letters.length : undefined }
}

interface Action {
  readonly command: string
  readonly labels: Readonly<Record<Scope['kind'], Text>>
  readonly verb: Text
  readonly effect: Text
  readonly outcome: Text
  readonly isDanger: boolean
  readonly fields: readonly Field[]
}

export const CONSUME_MODE: Field = {
  name: 'consumeMode',
  label: t('Consumer type'),
  value: '',
  choices: [
    ['', t('detect automatically')],
    ['PULL', t('remoting push consumers')],
    ['POP', t('gRPC consumers')],
  ],
}

const RESEND: Action = {
  command: 'resendDeadLetters',
  labels: { all: 'Resend all', matching: 'Resend matching', selected: 'Resend selected' },
  verb: 'Resend',
  effect: 'Only {group} receives them again, and they leave this list.',
  outcome: 'Resent: {count}',
  isDanger: false,
  fields: [CONSUME_MODE],
}

const DISCARD: Action = {
  command: 'discardDeadLetters',
  labels: { all: 'Discard all', matching: 'Discard matching', selected: 'Discard selected' },
  verb: 'Discard',
  effect: '{group} never receives them. This cannot be undone.',
  outcome: 'Discarded: {count}',
  isDanger: true,
  fields: [],
}

function actionsOf({ resending }: Listing): Action[] {
  if (resending === 'impossible') return [DISCARD]
  const effect = '{group} is ordered, but receives them after later messages of their keys.'
  return [resending === 'outOfOrder' ? { ...RESEND, effect } : RESEND, DISCARD]
}

function confirm(action: Action, scope: Scope, { group, done }: LettersProps): void {
  const { command, labels, verb, effect, outcome, isDanger, fields } = action
  const size =
    scope.count === undefined
      ? t('Dead letters: those of {count} that match.', { count: whole(scope.toExamine) })
      : t('Dead letters: {count}.', { count: whole(scope.count) })
  // These outlive a failed attempt, so that the next one continues.
  let { ranges } = scope.options
  let [examined, matched, alreadyHandled] = [0, 0, 0]
  const act = async (values: Record<string, string>, progress: Progress): Promise<undefined> => {
    const report = (): void =>
      progress.report(examined / scope.toExamine, t(outcome, { count: whole(matched) }))
    for (report(); ranges !== '' && !progress.isCancelled; report()) {
      const options = { ...scope.options, ...values, group, ranges, examine: EXAMINED_PER_REQUEST }
      const step = (await change(command, { ...options, yes: true })) as Step
      examined += step.examined
      matched += step.matched
      alreadyHandled += step.alreadyHandled
      ranges = step.rest
    }
  }
  const finish = (): void => {
    const doubt = t('{count} of them had left the queue already', { count: whole(alreadyHandled) })
    done(t(outcome, { count: whole(matched) }) + (alreadyHandled > 0 ? ` (${doubt})` : ''))
  }
  const text = `${size} ${t(effect, { group })}`
  const title = t(labels[scope.kind])
  showDialog({ title, text, fields, action: t(verb), isDanger, act, done: finish })
}

interface Step {
  readonly examined: number
  readonly matched: number
  readonly alreadyHandled: number
  readonly rest: string
}
