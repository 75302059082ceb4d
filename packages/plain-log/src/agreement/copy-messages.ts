/**
 * The messages by which members compare their copies of the old commit log, over the connections of
 * the group. Owns the check of what a peer sends.
 */
import type { ForeignMessage } from '@ringledger/engine/internal'

/** The answer is the payload of the message. */
export const CopyQuestion = {
  /** JSON: a `CopyState`, with digests at `digestAt`. */
  STATE: 'state',
  /** The log's bytes from `position` on, within one file. */
  READ: 'read',
  /** JSON: the tables of `config/`, by name. */
  TABLES: 'tables',
} as const
export type CopyQuestion = (typeof CopyQuestion)[keyof typeof CopyQuestion]

export interface CopyAsk extends ForeignMessage {
  readonly type: 'oldLogAsk'
  /** Sent back with the answer. */
  readonly id: number
  readonly question: CopyQuestion
  readonly position: number
  readonly sizeBytes: number
  readonly digestAt: readonly number[]
}

export interface CopyResponse extends ForeignMessage {
  readonly type: 'oldLogAnswer'
  readonly id: number
  /** Why the question is not answered; empty when it is. */
  readonly refusal: string
}

/** The longest piece of the log that one question may ask for. */
export const MAX_READ_BYTES: number = 4 * 1024 * 1024
const MAX_DIGESTS = 64
const QUESTIONS: readonly unknown[] = Object.values(CopyQuestion)

export function isCopyAsk(message: ForeignMessage): message is CopyAsk {
  const { type, id, question, position, sizeBytes, digestAt } = message as Partial<CopyAsk>
  return (
    type === 'oldLogAsk' &&
    isCount(id) &&
    QUESTIONS.includes(question) &&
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
