/** Splits a configuration file into lines, and finds text that was not saved as UTF-8. */

export interface ConfigLine {
  readonly text: string
  /** From 1. */
  readonly number: number
}

export const NOT_UTF8 = 'is not UTF-8; save the file as UTF-8'

/**
 * Whether text from `TextDecoder` had another encoding. Bytes that are not UTF-8 become U+FFFD, and
 * UTF-16 has a zero byte beside each ASCII character.
 */
export function isMisdecoded(text: string): boolean {
  return text.includes('\ufffd') || text.includes('\0')
}

export function configLines(text: string): ConfigLine[] {
  const lines = text.split(/\r\n|\n|\r/).map((text, index) => ({ text, number: index + 1 }))
  return withoutMarkupComments(lines)
}

/**
 * Some of RocketMQ's sample files begin with `<!-- … -->`. Java reads its words as unused keys.
 */
function withoutMarkupComments(lines: readonly ConfigLine[]): ConfigLine[] {
  const kept: ConfigLine[] = []
  const isEnd = ({ text }: ConfigLine): boolean => text.includes('-->')
  const lastEnd = lines.findLastIndex(isEnd)
  let isInComment = false
  for (const [at, line] of lines.entries()) {
    isInComment ||= at <= lastEnd && /^\s*<!--/.test(line.text)
    if (isInComment) isInComment = !isEnd(line)
    else kept.push(line)
  }
  return kept
}
