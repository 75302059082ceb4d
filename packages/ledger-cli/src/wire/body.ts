/**
 * Reads and writes the JSON bodies of DLedger's protocol. Every member that is used is checked.
 * Unknown members are ignored, as by DLedger's JSON library, fastjson.
 */
import { LedgerError } from '@ringledger/base'
import { asJsonObject, parseJsonBody, stringifyJson } from '@ringledger/protocol'

export type Body = Readonly<Record<string, unknown>>

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

/** @throws LedgerError BAD_REQUEST when the body is not a JSON object */
export function readBody(bytes: Buffer, what: string): Body {
  if (bytes.length === 0) throw new LedgerError('BAD_REQUEST', `${what} has no body`)
  return asJsonObject(parseJsonBody(bytes), `the body of ${what}`)
}

/** Writes the members sorted by name, as fastjson does. */
export function writeBody(body: Body): Buffer {
  const sorted = Object.entries(body).sort(([left], [right]) => (left < right ? -1 : 1))
  return Buffer.from(stringifyJson(Object.fromEntries(sorted)))
}

/** The value of a text member; undefined when it is missing. @throws LedgerError BAD_REQUEST */
export function textIn(body: Body, name: string): string | undefined {
  const value = body[name]
  if (value === undefined || value === null) return undefined
  if (typeof value !== 'string') throw new LedgerError('BAD_REQUEST', `${name} must be a string`)
  return value
}

/**
 * The value of a member that is a whole number below 2^53; undefined when it is missing. @throws
 * LedgerError BAD_REQUEST
 */
export function integerIn(body: Body, name: string): number | undefined {
  const value = body[name]
  if (value === undefined || value === null) return undefined
  const number = typeof value === 'string' && /^-?\d{1,16}$/.test(value) ? Number(value) : value
  if (!Number.isSafeInteger(number)) {
    throw new LedgerError('BAD_REQUEST', `${name} must be a whole number below 2^53`)
  }
  return number as number
}

/**
 * The bytes of a Base64 text, the form in which fastjson writes a `byte[]`. @throws LedgerError
 * BAD_REQUEST
 */
export function bytesOf(value: unknown, name: string): Buffer {
  if (typeof value !== 'string' || value.length % 4 !== 0 || !BASE64.test(value)) {
    throw new LedgerError('BAD_REQUEST', `${name} must be a Base64 string`)
  }
  return Buffer.from(value, 'base64')
}

/**
 * The value of a member that is a list; undefined when it is missing. @throws LedgerError
 * BAD_REQUEST
 */
export function listIn(body: Body, name: string): readonly unknown[] | undefined {
  const value = body[name]
  if (value === undefined || value === null) return undefined
  if (!Array.isArray(value)) throw new LedgerError('BAD_REQUEST', `${name} must be a list`)
  return value
}
