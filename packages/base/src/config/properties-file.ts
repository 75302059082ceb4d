/**
 * Reads configuration files in Java's `.properties` format, as Apache RocketMQ does: `key=value`,
 * `key: value` or `key value`; comments after `#` or `!`; a trailing `\` continues the line;
 * escapes `\t \n \r \f \uXXXX`, and any other `\x` is `x`. Keys and values are UTF-8, while
 * comments may be in a code page such as GBK. Java reads each byte as a character, and needs
 * `\uXXXX` for all others.
 *
 * Java reads some text differently from its intent, such as quotes or a comment after a value. If
 * the intent is unambiguous, it is used with a warning. Otherwise the line is an error.
 */

import { LedgerError } from '../errors.ts'
import { type ConfigLine, configLines, isMisdecoded, NOT_UTF8 } from './config-lines.ts'
import type { ConfigEntry, ConfigRemark } from './config-schema.ts'
import { escapeMeant, meantValue } from './meant-value.ts'

export interface PropertiesFile {
  /** `line` is the one on which the entry starts. */
  readonly entries: ConfigEntry[]
  /** Text whose meaning is not certain. */
  readonly problems: ConfigRemark[]
  /** Text that RocketMQ reads differently. */
  readonly warnings: ConfigRemark[]
}

type Say = (kind: 'problems' | 'warnings', line: number, message: string) => void

const SIMPLE_ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }
/** A value with a line end would be two lines. */
const CONTROL = /\p{Cc}/gu
const NOT_PRINTABLE_ASCII = /[^ -~]/g
/** The first three are whitespace in Java too. The others come with text copied from web pages. */
const PADDINGS = ' \t\f\u00a0\u3000\u200b\ufeff'

/** Parses a whole file. */
export function parseProperties(bytes: Uint8Array): PropertiesFile {
  const file: PropertiesFile = { entries: [], problems: [], warnings: [] }
  const say: Say = (kind, line, message) => file[kind].push({ line, message })
  const text = new TextDecoder().decode(bytes)
  if (text.includes('\0')) {
    // In UTF-16 not even comments and line ends can be recognized, so one error covers all lines.
    say('problems', 1, `the text ${NOT_UTF8}`)
    return file
  }
  for (const line of logicalLines(configLines(text), say)) {
    const entry = readEntry(line, say)
    if (entry !== undefined) file.entries.push(entry)
  }
  return file
}

/** Joins continued lines and drops blank and comment lines. */
function logicalLines(lines: readonly ConfigLine[], say: Say): ConfigLine[] {
  const result: ConfigLine[] = []
  let open: ConfigLine | undefined
  for (const line of lines) {
    const stripped = line.text.slice(skipPaddings(line.text, 0))
    if (open === undefined) {
      if (stripped === '' || stripped[0] === '#' || stripped[0] === '!') continue
    } else if (/^(?:[#!]|[A-Za-z][\w.]*\s*=)/.test(stripped)) {
      const what = `ends in a backslash, which makes line ${line.number} ("${stripped}") part of its value`
      say('problems', open.number, `this line ${what}; remove the backslash`)
    }
    const continues = isContinued(stripped)
    open = {
      number: open?.number ?? line.number,
      text: (open?.text ?? '') + (continues ? stripped.slice(0, -1) : stripped),
    }
    if (continues) continue
    result.push(open)
    open = undefined
  }
  if (open !== undefined) result.push(open)
  return result
}

function readEntry({ text, number: line }: ConfigLine, say: Say): ConfigEntry | undefined {
  const [rawKey, rawValue] = splitEntry(text)
  // Undecodable bytes before a key may be the indentation of a setting.
  const isProse =
    /^[^\p{ASCII}\uff01-\uff5e“”‘’]/u.test(rawKey) && !(isMisdecoded(text) && /[=:]/.test(text))
  if (isProse || /^(?:\/\/|;)/.test(rawKey)) {
    say('warnings', line, `read as a comment, which begins with "#": ${text}`)
    return undefined
  }
  const { text: meant, notes } = meantValue(rawValue)
  if (isMisdecoded(rawKey + meant)) {
    say('problems', line, `the line ${NOT_UTF8}, or write such characters as \\uXXXX`)
    return undefined
  }
  const key = unescapeText(rawKey, line, say)
  for (const note of notes) say('warnings', line, `${key}: ${note}`)
  const value = unescapeText(meant, line, say).trim()
  if (notes.length === 0) return { key, value, line }
  return { key, value, line, literal: unescapeText(rawValue, line, () => {}).trim() }
}

/**
 * Splits a line into key and value. The value keeps its leading whitespace: a comment may follow.
 */
function splitEntry(text: string): [string, string] {
  let end = 0
  while (end < text.length && !'=:'.includes(text[end]!) && !PADDINGS.includes(text[end]!)) {
    end += text[end] === '\\' ? 2 : 1
  }
  const separator = skipPaddings(text, end)
  const isWritten = separator < text.length && '=:'.includes(text[separator]!)
  return [text.slice(0, end), text.slice(isWritten ? separator + 1 : end)]
}

function skipPaddings(text: string, from: number): number {
  let at = from
  while (at < text.length && PADDINGS.includes(text[at]!)) at++
  return at
}

function unescapeText(text: string, line: number, say: Say): string {
  if (!text.includes('\\')) return text
  return text.replace(/\\(u[0-9a-fA-F]{4}|[\s\S]|$)/g, (whole, escaped: string) => {
    if (escaped.length === 5) return String.fromCharCode(Number.parseInt(escaped.slice(1), 16))
    if (escaped === 'u') {
      say('problems', line, '\\u must be followed by four hexadecimal digits')
      return whole
    }
    const hint = 'write "\\\\" or "/" in a path'
    const control = SIMPLE_ESCAPES[escaped]
    if (control !== undefined) {
      // Only Windows paths have it: for D:\rocketmq Java makes a directory with a CR in its name.
      say('problems', line, `"\\${escaped}" is a control character here; ${hint}`)
      return control
    }
    if (/[A-Za-z0-9]/.test(escaped)) {
      say('warnings', line, `"\\${escaped}" means "${escaped}" in this format; ${hint}`)
    }
    return escaped
  })
}

/**
 * Changes values in a manually maintained file, preserving comments, order, whitespace and encoding
 * byte for byte. For a duplicate key, the last (effective) line is changed. A missing key is
 * appended.
 * @throws LedgerError BAD_CONFIG if the file is UTF-16
 */
export function withValues(bytes: Buffer, values: ReadonlyMap<string, string>): Buffer {
  if (bytes.includes(0)) throw new LedgerError('BAD_CONFIG', 'the configuration file is not UTF-8')
  // Latin-1 has one character for each byte, so it preserves text in any encoding.
  const text = bytes.toString('latin1')
  const { entries } = parseProperties(bytes)
  // Every second part is the end of a line.
  const parts = text.split(/(\r\n|\n|\r)/)
  const newline = parts[1] ?? '\n'
  let added = ''
  for (const [key, value] of values) {
    const entry = entries.findLast((one) => one.key === key)
    if (entry === undefined) added += asciiProperty(key, value) + newline
    else if (entry.value !== value) replaceValue(parts, (entry.line - 1) * 2, key, value)
  }
  const kept = parts.join('')
  if (added === '' || kept === '') return Buffer.from(kept + added, 'latin1')
  const last = kept.replace(/(?:\r\n|\n|\r)$/, '')
  // After a backslash the next line would belong to the last one.
  const missing = (last === kept ? 1 : 0) + (isContinued(last) ? 1 : 0)
  return Buffer.from(kept + newline.repeat(missing) + added, 'latin1')
}

/** `at`: where the line of the entry is in `parts`. */
function replaceValue(parts: string[], at: number, key: string, value: string): void {
  let end = at
  while (isContinued(parts[end]!) && end + 2 < parts.length) end += 2
  const raw = parts[at]!
  const line = Buffer.from(raw, 'latin1').toString()
  const start = skipPaddings(line, 0)
  const [, rawValue] = splitEntry(line.slice(start))
  const { text: old } = meantValue(rawValue)
  const from = line.length - rawValue.length + rawValue.indexOf(old)
  const to = from + old.length
  const written = value.replace(NOT_PRINTABLE_ASCII, escapeCodeUnit)
  const edited = line.slice(start, from) + written + line.slice(to)
  const isClear = end === at && readEntry({ text: edited, number: 1 }, () => {})?.value === value
  // The line is UTF-8 up to the end of its value. A comment after it may not be.
  const offsetOf = (index: number): number => Buffer.byteLength(line.slice(0, index))
  parts[at] = isClear
    ? raw.slice(0, offsetOf(from)) + written + raw.slice(offsetOf(to))
    : raw.slice(0, offsetOf(start)) + asciiProperty(key, value)
  parts.fill('', at + 1, end + 1)
}

/** An odd number of backslashes at its end joins the next line to this one. */
function isContinued(line: string): boolean {
  let start = line.length
  while (line[start - 1] === '\\') start--
  return (line.length - start) % 2 === 1
}

/** Formats a file that reads back as these entries, here and in Java. */
export function formatProperties(entries: Iterable<readonly [string, string]>): string {
  let text = ''
  for (const [key, value] of entries) text += `${formatEntry(key, value, CONTROL)}\n`
  return text
}

/** One line without its end, which means the same in a file of any code page. */
export function asciiProperty(key: string, value: string): string {
  return formatEntry(key, value, NOT_PRINTABLE_ASCII)
}

/** Characters that match `coded` are written as `\uXXXX`. */
function formatEntry(key: string, value: string, coded: RegExp): string {
  const keyText = escapeText(key, /[\\=:#!;/ ]/g).replace(coded, escapeCodeUnit)
  return `${keyText}=${escapeMeant(escapeText(value, /\\/g).replace(coded, escapeCodeUnit))}`
}

function escapeCodeUnit(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
}

function escapeText(text: string, special: RegExp): string {
  return text.replace(special, (char) => `\\${char}`)
}
