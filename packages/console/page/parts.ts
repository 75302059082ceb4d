/** Components that several views share: tables and errors. */
import type { ComponentChild } from 'preact'
import type { Rejection } from './cluster-client.ts'
import { html } from './html.ts'
import { type Text, t } from './language.ts'
import type { ResponseState } from './use-response.ts'

/** The heading in English. One that begins with > marks numbers, and with ~ text that wraps. */
export type Column = `${'' | '>' | '~'}${Text}` | ''

export function table(
  columns: readonly Column[],
  rows: readonly (readonly unknown[])[],
  empty: string,
): ComponentChild {
  if (rows.length === 0) return html`<p class="quiet">${empty}</p>`
  return html`<div class="wide"><table>${head(columns)}${body(columns, rows)}</table></div>`
}

function head(columns: readonly Column[]): ComponentChild {
  return html`<thead><tr>${columns.map(
    (column) => html`<th class=${STYLES[column[0] ?? '']}>${heading(column)}</th>`,
  )}</tr></thead>`
}

function heading(column: Column): string {
  return column === '' ? '' : t(column.replace(/^[>~]/, '') as Text)
}

function body(columns: readonly Column[], rows: readonly (readonly unknown[])[]): ComponentChild {
  const styles = columns.map((column) => STYLES[column[0] ?? ''])
  // For narrow screens, on which a row has several lines.
  const labels = columns.map(heading)
  // Among many zeros, the other values stand out.
  const styleOf = (cell: unknown, at: number): string | undefined =>
    cell === '0' ? [styles[at], 'quiet'].join(' ') : styles[at]
  return html`<tbody>${rows.map(
    (row) =>
      html`<tr>${columns.map((_, at) => html`<td class=${styleOf(row[at], at)} data-label=${labels[at]}>${row[at]}</td>`)}</tr>`,
  )}</tbody>`
}

/** The key metrics above a page's tables. */
export function keyMetrics(metrics: readonly (readonly [Text, string])[]): ComponentChild {
  return html`<dl class="card totals">${metrics.map(
    ([heading, value]) => html`<div><dt>${t(heading)}</dt><dd>${value}</dd></div>`,
  )}</dl>`
}

const STYLES: Readonly<Record<string, string>> = { '>': 'number', '~': 'text' }

/**
 * Renders a response. Until one arrives, only a loading or error state is shown, never a default.
 */
export function renderResponse<Response>(
  { value, error }: Pick<ResponseState<Response>, 'value' | 'error'>,
  draw: (value: Response) => ComponentChild,
): ComponentChild {
  const waits = error === undefined && html`<p class="quiet">${t('Loading …')}</p>`
  const down = (value as { missingBrokerGroups?: string[] } | undefined)?.missingBrokerGroups ?? []
  return html`${failure(error)}${downNote(down)}${value === undefined ? waits : draw(value)}`
}

export function failure(error: Rejection | undefined): ComponentChild {
  // The sign-in form is shown instead.
  if (error === undefined || error.kind === 'unsigned') return undefined
  if (error.kind === 'forbidden') {
    return html`<p class="quiet">${t('Permission denied: {reason}', { reason: error.message })}</p>`
  }
  const mayHelp = error.kind === 'failed' && !/^(#\/cluster.*)?$/.test(location.hash)
  return html`<div role="alert">${error.message}
    ${mayHelp && html`<br /><a href="#/cluster">${t("Check the cluster's health")}</a>`}</div>`
}

export function downNote(brokers: readonly string[]): ComponentChild {
  const text = t('Not included, because it is down: {names}', { names: brokers.join(', ') })
  return brokers.length > 0 && html`<p class="bad">${text}</p>`
}
