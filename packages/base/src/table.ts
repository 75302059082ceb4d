/**
 * Formats aligned tables. Invariant: control characters are escaped, so that text from a server
 * cannot move the cursor or change colours.
 */
import { eastAsianWidth } from 'get-east-asian-width'
import { maxOf } from './lists.ts'

export type Cell = string | number | bigint | boolean | undefined | null

export interface Column {
  readonly title: string
  /** Numbers read best from the right. Default: left. */
  readonly align?: 'left' | 'right'
}

/** `terminal` has bold titles and a line below them; `plain` has neither. */
export type TableStyle = 'terminal' | 'plain'

const GAP = '  '
const EMPTY_CELL = '-'
const BOLD = '\u001b[1m'
const NORMAL = '\u001b[0m'

/** Columns from their titles. A `>` in front of a title aligns its column to the right. */
export function columns(...titles: string[]): Column[] {
  return titles.map((title) => {
    return title.startsWith('>') ? { title: title.slice(1), align: 'right' } : { title }
  })
}

/** The lines of a table, without line ends. */
export function formatTable(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
  style: TableStyle,
): string[] {
  const texts = rows.map((row) => columns.map((_, index) => formatCell(row[index])))
  const widths = columns.map((column, index) => {
    return Math.max(width(column.title), maxOf(texts.map((row) => width(row[index] ?? ''))))
  })
  const line = (cells: readonly string[]): string => {
    const padded = cells.map((cell, index) => pad(cell, widths[index] ?? 0, columns[index]?.align))
    return padded.join(GAP).trimEnd()
  }
  const head = line(columns.map((column) => column.title))
  const body = texts.map(line)
  if (style === 'plain') return [head, ...body]
  const rule = widths.map((size) => '─'.repeat(size)).join(GAP)
  return [`${BOLD}${head}${NORMAL}`, rule, ...body]
}

/** One value on one line, safe to print. */
export function formatCell(cell: Cell): string {
  if (cell === undefined || cell === null || cell === '') return EMPTY_CELL
  return visible(String(cell))
}

/** Replaces control characters, line ends too, by escapes. */
export function visible(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is replaced
  return text.replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e]/g, (character) => {
    const named = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }[character]
    return named ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}

/** Truncates the text to `maxLength` characters, marked with `…`. */
export function shorten(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength - 1)}…`
}

function width(text: string): number {
  let count = 0
  for (const character of text) count += eastAsianWidth(character.codePointAt(0) ?? 0)
  return count
}

function pad(text: string, size: number, align: Column['align']): string {
  const spaces = ' '.repeat(Math.max(0, size - width(text)))
  return align === 'right' ? spaces + text : text + spaces
}
