/** What a handler throws to decide the fate of its message itself. */
import { knownAcrossCopies } from '@ringledger/base'
import { integer } from './errors.ts'

/** Brokers hide a popped message for no longer. */
export const MAX_RETRY_DELAY_MS: number = 3 * 24 * 3_600_000

/** The message becomes a dead letter at once, with this error's text as its reason. */
export class Unrecoverable extends Error {
  override readonly name: string = 'Unrecoverable'
}

/** The message is delivered again after this time, and has not used an attempt. */
export class RetryAfter extends Error {
  override readonly name: string = 'RetryAfter'
  readonly delayMs: number

  /** At most 3 days. */
  constructor(delayMs: number) {
    super(`retry in ${delayMs} ms`)
    this.delayMs = integer('delayMs', delayMs, 0, MAX_RETRY_DELAY_MS)
  }
}

knownAcrossCopies(Unrecoverable, 'Unrecoverable')
knownAcrossCopies(RetryAfter, 'RetryAfter')
