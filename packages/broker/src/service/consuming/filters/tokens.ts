/** Tokenizer for RocketMQ's SQL92 filter language. Keywords are case-insensitive. */

/** `end` marks the end of the input. */
export type TokenKind = 'text' | 'decimal' | 'integer' | 'name' | 'keyword' | 'sign' | 'end'

export interface Token {
  readonly kind: TokenKind
  /** As written; keywords in upper case. */
  readonly text: string
  readonly start: number
  readonly end: number
}

/** An invalid filter. The message includes the position of the error. */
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
const WHITESPACE = /[ \t\n\r\f]+|--[^\n\r]*[\n\r]|\/\*[\s\S]*?\*\//y
/** For the last line, where each `--` would be scanned to the end in vain. */
const WHITESPACE_IN_LAST_LINE = /[ \t\f]+|\/\*[\s\S]*?\*\//y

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

/**
 * The first token at or after `from`.
 * @throws FilterError
 */
export function tokenAt(filter: string, from: number, lastLine: number): Token {
  const start = skipWhitespace(filter, from, lastLine)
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
  const problem = character === "'" ? 'Unterminated string' : `Unexpected character ${character}`
  throw new FilterError(`${problem} ${positionText(filter, start)}.`)
}

function skipWhitespace(filter: string, from: number, lastLine: number): number {
  let end = from
  for (;;) {
    const whitespace = end < lastLine ? WHITESPACE : WHITESPACE_IN_LAST_LINE
    whitespace.lastIndex = end
    if (!whitespace.test(filter)) return end
    end = whitespace.lastIndex
  }
}

/** As in `at line 1, column 5`; both count from 1. */
export function positionText(filter: string, at: number): string {
  const lines = filter.slice(0, at).split(/\r\n|\n|\r/)
  return `at line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
}
