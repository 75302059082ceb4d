/** Words and signs of RocketMQ's filter language. Keywords may be written in any case. */

/** `end` stands behind the text. */
export type TokenKind = 'text' | 'decimal' | 'integer' | 'name' | 'keyword' | 'sign' | 'end'

export interface Token {
  readonly kind: TokenKind
  /** As written; keywords in upper case. */
  readonly text: string
  readonly start: number
  readonly end: number
}

/** A filter that cannot be used; the message names the place. */
export class FilterError extends Error {
  override readonly name = 'FilterError'
}

const KEYWORDS: ReadonlySet<string> = new Set([
  'NOT',
  'AND',
  'OR',
  'BETWEEN',
  'IN',
  'TRUE',
  'FALSE',
  'NULL',
  'IS',
  'CONTAINS',
  'STARTSWITH',
  'ENDSWITH',
])

/** White space, and comments as in SQL. One that begins with `--` needs an end of line. */
const PADDING = /[ \t\n\r\f]+|--[^\n\r]*[\n\r]|\/\*[\s\S]*?\*\//y
/** The same in the last line: each `--` there would be followed to the end in vain. */
const PADDING_IN_LAST_LINE = /[ \t\f]+|\/\*[\s\S]*?\*\//y

/** In this order, because `5.5` also begins with an integer. */
const KINDS: readonly (readonly [TokenKind, RegExp])[] = [
  ['text', /'[^']*(?:''[^']*)*'/y],
  ['decimal', /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+/iy],
  ['integer', /0|[1-9]\d*l?/iy],
  ['name', /[a-z_$][a-z0-9_$]*/iy],
  ['sign', /<>|<=|>=|[=<>(),+-]/y],
]

/** Where the last line of a filter begins. */
export function lastLineOf(filter: string): number {
  return Math.max(filter.lastIndexOf('\n'), filter.lastIndexOf('\r')) + 1
}

/** The first token at or behind `from`. @throws FilterError */
export function tokenAt(filter: string, from: number, lastLine: number): Token {
  const start = behindPaddings(filter, from, lastLine)
  if (start === filter.length) return { kind: 'end', text: '', start, end: start }
  for (const [kind, pattern] of KINDS) {
    pattern.lastIndex = start
    const text = pattern.exec(filter)?.[0]
    if (text === undefined) continue
    const end = start + text.length
    const word = text.toUpperCase()
    if (kind === 'name' && KEYWORDS.has(word)) return { kind: 'keyword', text: word, start, end }
    return { kind, text, start, end }
  }
  const character = String.fromCodePoint(filter.codePointAt(start) ?? 0)
  const problem = character === "'" ? 'This text has no end' : `Unknown sign ${character}`
  throw new FilterError(`${problem} ${placeOf(filter, start)}.`)
}

function behindPaddings(filter: string, from: number, lastLine: number): number {
  let end = from
  for (;;) {
    const blank = end < lastLine ? PADDING : PADDING_IN_LAST_LINE
    blank.lastIndex = end
    if (!blank.test(filter)) return end
    end = blank.lastIndex
  }
}

/** As in `at line 1, column 5`; both count from 1. */
export function placeOf(filter: string, at: number): string {
  const lines = filter.slice(0, at).split(/\r\n|\n|\r/)
  return `at line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
}
