/**
 * The responses of a `ledger server`: DLedger's fields, and extensions that DLedger's clients
 * ignore. A response is validated here before a client uses it.
 */
import { LedgerError } from '@ringledger/base'
import type { LedgerStatus } from '@ringledger/engine'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { type Body, bytesOf, integerIn, listIn, readBody, textIn } from './body.ts'

/** One entry as a client receives it. */
export interface WireEntry {
  readonly index: number
  readonly term: number
  readonly position: number
  readonly body: Buffer
}

/** The fields that every response has. */
export interface WireResponse {
  readonly code: number
  readonly term: number
  readonly leaderId: string | undefined
  /**
   * Whether a rejected write may be in the log. DLedger does not have this field, so it is
   * undefined in responses from DLedger.
   */
  readonly mayCommit: boolean | undefined
  readonly body: Body
}

/** An entry in DLedger's form. Both checksums are 0, as they are in DLedger. */
export function entryBody(entry: {
  readonly index: number
  readonly term: number
  readonly position: number
  readonly body: Uint8Array
}): Body {
  const { buffer, byteOffset, length } = entry.body
  return {
    body: Buffer.from(buffer, byteOffset, length).toString('base64'),
    bodyCrc: 0,
    chainCrc: 0,
    channel: 0,
    index: entry.index,
    magic: 1,
    pos: entry.position,
    size: ENTRY_HEADER_BYTES + length,
    term: entry.term,
  }
}

/** @throws LedgerError BAD_REQUEST when it is not a valid response */
export function readResponse(bytes: Buffer): WireResponse {
  const body = readBody(bytes, 'the response')
  const { mayCommit } = body
  return {
    code: integerIn(body, 'code') ?? 200,
    term: integerIn(body, 'term') ?? -1,
    leaderId: textIn(body, 'leaderId'),
    mayCommit: typeof mayCommit === 'boolean' ? mayCommit : undefined,
    body,
  }
}

/**
 * The entries of a GET response.
 * @throws LedgerError BAD_REQUEST
 */
export function entriesOf({ body }: WireResponse): WireEntry[] {
  return (listIn(body, 'entries') ?? []).map((value) => {
    const entry = objectOf(value, 'an entry')
    return {
      index: needed(entry, 'index'),
      term: needed(entry, 'term'),
      position: needed(entry, 'pos'),
      body: bytesOf(entry.body ?? '', 'the body of an entry'),
    }
  })
}

/**
 * The value of a number that the response must have.
 * @throws LedgerError BAD_REQUEST
 */
export function needed(body: Body, name: string): number {
  const value = integerIn(body, name)
  if (value === undefined) throw new LedgerError('BAD_REQUEST', `${name} is missing`)
  return value
}

/**
 * The client address of each replica, by id.
 * @throws LedgerError BAD_REQUEST
 */
export function peersOf({ body }: WireResponse): ReadonlyMap<string, string> {
  const peers = objectOf(body.peers ?? {}, 'peers')
  return new Map(Object.entries(peers).map(([id, address]) => [id, String(address)]))
}

/** The status that a replica reports about itself. DLedger's servers do not send one. */
export function statusOf({ body }: WireResponse): LedgerStatus | undefined {
  const { status } = body
  return typeof status === 'object' && status !== null ? (status as LedgerStatus) : undefined
}

function objectOf(value: unknown, what: string): Body {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Body
  throw new LedgerError('BAD_REQUEST', `${what} must be an object`)
}
