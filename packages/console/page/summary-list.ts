/**
 * A list of topics or consumer groups with sortable metrics, a search field and pages. It holds all
 * rows, so that none of these needs a request, and draws only one page.
 */

import type { ComponentChild } from 'preact'
import { useMemo } from 'preact/hooks'
import { changeQuery, currentQuery, querySearch } from './address.ts'
import { html } from './html.ts'
import { type Text, t } from './language.ts'
import { downNote, keyMetrics } from './parts.ts'
import { whole } from './texts.ts'

/** A metric is absent if the user may not see it, or if no broker group reports it. */
export type Row = { readonly name: string } & Readonly<Record<string, unknown>>

/** The response of `topicSummary` and `groupSummary`. */
export interface Summary {
  readonly rows: readonly Row[]
  readonly unreachable: readonly string[]
  readonly unsupported: readonly string[]
  readonly isLagComplete: boolean
}

export interface Metric {
  readonly key: string
  readonly heading: Text
  draw?(value: number, row: Row): ComponentChild
}

export interface ListProps {
  /** Sorted by name. */
  readonly rows: readonly Row[]
  readonly metrics: readonly Metric[]
  readonly prompt: string
  /** The first segment of the rows' links. */
  readonly view: string
  /** A hook that adds metrics to the rows of the current page. */
  useDetails?(rows: readonly Row[]): readonly Row[]
}

interface ListState {
  readonly sort: string
  readonly isAscending: boolean
  readonly page: number
}

const PAGE_ROWS = 50

export function SummaryList(props: ListProps): ComponentChild {
  const { rows, metrics, prompt, view, useDetails = (same) => same } = props
  const state = listState()
  const { sort, isAscending } = state
  const search = querySearch('search', { page: '' })
  const ordered = useMemo(() => inOrder(rows, sort, isAscending), [rows, sort, isAscending])
  const wanted = search.value.trim().toLowerCase()
  const found = ordered.filter(({ name }) => name.toLowerCase().includes(wanted))
  const pages = Math.max(1, Math.ceil(found.length / PAGE_ROWS))
  const page = Math.min(state.page, pages)
  const shown = useDetails(found.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS))
  const counts = { count: whole(found.length), total: whole(rows.length) }
  const headings = [{ key: 'name', heading: 'Name' } as const, ...metrics]
  return html`
    <div class="row">
      <input type="search" placeholder=${prompt} aria-label=${prompt} ...${search} />
      <span class="quiet">${t('{count} of {total}', counts)}</span>
      ${pages > 1 && pager(page, pages, (next) => changeQuery({ page: String(next) }))}
    </div>
    ${found.length === 0 && html`<p class="quiet">${t('Nothing found.')}</p>`}
    <div class="wide" hidden=${found.length === 0}><table class="list">
      <thead><tr>${headings.map((metric) => sortButton(metric, state))}</tr></thead>
      <tbody>${shown.map((row) => line(row, metrics, view))}</tbody>
    </table></div>`
}

function listState(): ListState {
  const query = currentQuery()
  const page = Math.max(1, Math.floor(Number(query.get('page'))) || 1)
  return { sort: query.get('sort') ?? 'name', isAscending: !query.has('down'), page }
}

/** Rows without the metric come last. */
function inOrder(rows: readonly Row[], key: string, isAscending: boolean): readonly Row[] {
  if (key === 'name') return isAscending ? rows : rows.toReversed()
  const rank = ({ [key]: value }: Row): number =>
    typeof value === 'number' ? value * (isAscending ? 1 : -1) : Number.MAX_VALUE
  return rows.toSorted((left, right) => rank(left) - rank(right))
}

function sortButton({ key, heading }: Metric, { sort, isAscending }: ListState): ComponentChild {
  const order = key !== sort ? undefined : isAscending ? 'ascending' : 'descending'
  // A column of numbers starts in descending order.
  const isDown = key === sort ? isAscending : key !== 'name'
  const onClick = (): void => changeQuery({ sort: key, down: isDown ? '1' : '', page: '' })
  return html`<th class=${key === 'name' ? '' : 'number'} aria-sort=${order}>
    <button onClick=${onClick}>${t(heading)}</button></th>`
}

function line(row: Row, metrics: readonly Metric[], view: string): ComponentChild {
  const cells = metrics.map(({ key, heading, draw = whole }) => {
    const value = row[key]
    const text = typeof value === 'number' ? draw(value, row) : '–'
    return html`<td class=${value ? 'number' : 'number quiet'} data-label=${t(heading)}>${text}</td>`
  })
  const target = `#/${view}/${encodeURIComponent(row.name)}`
  return html`<tr key=${row.name}><td class="text"><a href=${target}>${row.name}</a></td>${cells}</tr>`
}

function pager(page: number, pages: number, go: (page: number) => void): ComponentChild {
  return html`
    <button disabled=${page === 1} onClick=${() => go(page - 1)}>${t('Previous')}</button>
    <span>${t('Page {page} of {pages}', { page, pages })}</span>
    <button disabled=${page === pages} onClick=${() => go(page + 1)}>${t('Next')}</button>`
}

/** Says what the metrics leave out. */
export function gaps({ unreachable, unsupported, isLagComplete }: Summary): ComponentChild {
  const names = unsupported.join(', ')
  const others = t('{names} does not report metrics for whole lists.', { names })
  return html`${downNote(unreachable)}
    ${names !== '' && html`<p class="quiet">${others}</p>`}
    ${!isLagComplete && html`<p class="quiet">${t('Lag is still being counted, and may be higher.')}</p>`}`
}

/** The sums of metrics over all rows that have them, above a list. */
export function totals(rows: readonly Row[], metrics: readonly Metric[]): ComponentChild {
  const sumOf = (key: string): number | undefined => {
    const known = rows.filter((row) => typeof row[key] === 'number')
    return known.length === 0 ? undefined : known.reduce((sum, row) => sum + Number(row[key]), 0)
  }
  return keyMetrics(metrics.map(({ key, heading }) => [heading, whole(sumOf(key))]))
}
