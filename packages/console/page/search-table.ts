/** A table with a search field, for lists that may be too long to draw or to read in full. */
import type { ComponentChild } from 'preact'
import { querySearch } from './address.ts'
import { html } from './html.ts'
import { t } from './language.ts'
import { type Column, table } from './parts.ts'
import { whole } from './texts.ts'

export interface SearchRow {
  /** The text that is searched. */
  readonly text: string
  readonly cells: readonly unknown[]
}

interface Props {
  readonly columns: readonly Column[]
  readonly rows: readonly SearchRow[]
  readonly prompt: string
  readonly empty: string
  /** The URL's parameter for the search, if the page has several tables. */
  readonly name?: string
}

const MAX_DRAWN_ROWS = 500

export function SearchTable({
  columns,
  rows,
  prompt,
  empty,
  name = 'search',
}: Props): ComponentChild {
  const search = querySearch(name)
  const wanted = search.value.trim().toLowerCase()
  const found = rows.filter(({ text }) => text.toLowerCase().includes(wanted))
  const drawn = found.slice(0, MAX_DRAWN_ROWS).map(({ cells }) => cells)
  const counts = { count: whole(drawn.length), total: whole(rows.length) }
  return html`
    <div class="row">
      <input type="search" placeholder=${prompt} aria-label=${prompt} ...${search} />
      <span class="quiet">${t('{count} of {total}', counts)}</span>
    </div>
    ${table(columns, drawn, rows.length === 0 ? empty : t('Nothing found.'))}`
}
