/** Components that several views share: tables, errors, and lists that load incrementally. */
import type { ComponentChild } from 'preact'
import { useState } from 'preact/hooks'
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

export function head(columns: readonly Column[]): ComponentChild {
  return html`<thead><tr>${columns.map(
    (column) => html`<th class=${STYLES[column[0] ?? '']}>${heading(column)}</th>`,
  )}</tr></thead>`
}

function heading(column: Column): string {
  return column === '' ? '' : t(column.replace(/^[>~]/, '') as Text)
}

/** A table body; a table may have several. */
export function body(
  columns: readonly Column[],
  rows: readonly (readonly unknown[])[],
): ComponentChild {
  const styles = columns.map((column) => STYLES[column[0] ?? ''])
  return html`<tbody>${rows.map(
    (row) => html`<tr>${row.map((cell, at) => html`<td class=${styles[at]}>${cell}</td>`)}</tr>`,
  )}</tbody>`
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
  return html`${failure(error)}${value === undefined ? waits : draw(value)}`
}

export function failure(error: Rejection | undefined): ComponentChild {
  // The sign-in form is shown instead.
  if (error === undefined || error.kind === 'unsigned') return undefined
  if (error.kind === 'forbidden') {
    return html`<p class="quiet">${t('Permission denied: {reason}', { reason: error.message })}</p>`
  }
  const isElsewhere = !/^(#\/cluster.*)?$/.test(location.hash)
  return html`<div role="alert">${error.message}
    ${isElsewhere && html`<br /><a href="#/cluster">${t("Check the cluster's health")}</a>`}</div>`
}

const BLOCK_ROWS = 25
const FIRST_BLOCKS = 2

/**
 * A search field and the first matching names. `Rows` renders one block of names, so that a list
 * loads only its visible rows, with few requests.
 */
export function Names(props: {
  names: readonly string[]
  prompt: string
  columns: readonly Column[]
  Rows(props: { names: readonly string[] }): ComponentChild
}): ComponentChild {
  const { names, prompt, columns, Rows } = props
  const [wanted, setWanted] = useState('')
  const [count, setCount] = useState(FIRST_BLOCKS)
  const found = names.filter((name) => name.toLowerCase().includes(wanted.toLowerCase()))
  const onInput = (event: InputEvent): void => {
    setWanted((event.target as HTMLInputElement).value.trim())
    setCount(FIRST_BLOCKS)
  }
  const more = (): void => setCount(count * 2)
  const blocks = Array.from({ length: Math.ceil(found.length / BLOCK_ROWS) }, (_, at) => at)
  const block = (at: number): readonly string[] =>
    found.slice(at * BLOCK_ROWS, (at + 1) * BLOCK_ROWS)
  return html`<div class="card">
    <div class="row">
      <input type="search" placeholder=${prompt} aria-label=${prompt}
        value=${wanted} onInput=${onInput} />
      <span class="quiet">
        ${t('{count} of {total}', { count: found.length, total: names.length })}</span>
    </div>
    ${
      found.length === 0
        ? html`<p class="quiet">${t('Nothing found.')}</p>`
        : html`<div class="wide"><table>${head(columns)}
            ${blocks.slice(0, count).map((at) => html`<${Rows} key=${at} names=${block(at)} />`)}
          </table></div>`
    }
    ${blocks.length > count && html`<p><button onClick=${more}>${t('Show more')}</button></p>`}
  </div>`
}
