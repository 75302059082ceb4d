/**
 * The peer messages with which replicas compare their copies of the old commit log, and their
 * validation.
 */
import type { ForeignMessage } from '@ringledger/engine/internal'

/** The response is the payload of the message. */
export const CopyRequestKind = {
  /** JSON: a `CopyState`, with digests at `digestAt`. */
  STATE: 'state',
  /** The log's bytes from `position` on, within one file. */
  READ: 'read',
  /** JSON: the tables of `config/`, by name. */
  TABLES: 'tables',
} as const
export type CopyRequestKind = (typeof CopyRequestKind)[keyof typeof CopyRequestKind]

export interface CopyRequest extends ForeignMessage {
  readonly type: 'oldLogAsk'
  /** Echoed in the response. */
  readonly id: number
  readonly question: CopyRequestKind
  readonly position: number
  readonly sizeBytes: number
  readonly digestAt: readonly number[]
}

export interface CopyResponse extends ForeignMessage {
  readonly type: 'oldLogAnswer'
  readonly id: number
  /** Why the request was rejected; empty on success. */
  readonly refusal: string
}

/** The largest range of the log that one request may read. */
export const MAX_READ_BYTES: number = 4 * 1024 * 1024
const MAX_DIGESTS = 64
const REQUEST_KINDS: readonly unknown[] = Object.values(CopyRequestKind)

export function isCopyRequest(message: ForeignMessage): message is CopyRequest {
  const { type, id, question, position, sizeBytes, digestAt } = message as Partial<CopyRequest>
  return (
    type === 'oldLogAsk' &&
    isCount(id) &&
    REQUEST_KINDS.includes(question) &&
    isCount(position) &&
    isCount(sizeBytes) &&
    sizeBytes <= MAX_READ_BYTES &&
    Array.isArray(digestAt) &&
    digestAt.length <= MAX_DIGESTS &&
    digestAt.every(isCount)
  )
}

export function isCopyResponse(message: ForeignMessage): message is CopyResponse {
  const { type, id, refusal } = message as Partial<CopyResponse>
  return type === 'oldLogAnswer' && isCount(id) && typeof refusal === 'string'
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
