/**
 * Reads the JSON dialect of fastjson. Java peers write keys without quotes, objects as keys, and
 * integers beyond 2^53; other clients write what Apache's servers take besides. No integer loses
 * digits.
 */
import { LedgerError } from '@ringledger/base'
import { LenientJsonReader } from './json-reader.ts'
import { stringifyJson } from './json-writer.ts'

/**
 * Matches numbers that may exceed 2^53. It may also match within a string, which only costs time.
 */
const LONG_NUMBER = /(?:^|[:[,])\s*-?\d{16}/
/** Rules out most texts three times as fast. */
const MANY_DIGITS = new RegExp('\\d'.repeat(16))

/**
 * Parses standard JSON and that of fastjson. Integers beyond 2^53 become bigints; an object that is
 * used as a key becomes its compact JSON text. Throws `BAD_REQUEST` for anything else.
 */
export function parseLenientJson(text: string): unknown {
  if (!MANY_DIGITS.test(text) || !LONG_NUMBER.test(text)) {
    try {
      return JSON.parse(text)
    } catch {
      // It is not strict JSON: the lenient reader decides.
    }
  }
  return new LenientJsonReader(text).readDocument()
}

/** Parses the body of a command; an empty body gives undefined. */
export function parseJsonBody(body: Buffer): unknown {
  return body.length === 0 ? undefined : parseLenientJson(body.toString('utf8'))
}

/** Encodes the body of a command. */
export function jsonBody(value: unknown): Buffer {
  return Buffer.from(stringifyJson(value))
}

/** Casts `value` to a JSON object, or throws `BAD_REQUEST` with `what` as its name. */
export function asJsonObject(value: unknown, what: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Record<string, unknown>
  }
  throw new LedgerError('BAD_REQUEST', `${what} is not a JSON object`)
}
