/** The bodies of the requests about pending messages and abandoned transactions, which only RingLedger has. */

/** `half`: of an open transaction. `abandoned`: no check-back got its transaction's outcome. */
export const PENDING_KINDS = ['timer', 'delayed', 'half', 'abandoned'] as const
export type PendingKind = (typeof PENDING_KINDS)[number]

/** Acknowledged messages that wait in a system topic, and are not in their own topic yet. */
export interface PendingCount {
  readonly topic: string
  readonly kind: PendingKind
  readonly messages: number
}

/** Open transactions whose check-backs have long been due, but found no connected producer. */
export interface UncheckedTransactions {
  readonly topic: string
  readonly producerGroup: string
  readonly messages: number
  readonly oldestAgeMs: number
}

export interface PendingReport {
  readonly counts: readonly PendingCount[]
  /** False: some messages have not been read, so the counts are lower bounds. */
  readonly isComplete: boolean
  /** Releases before 0.8.0 abandon such transactions instead. */
  readonly unchecked?: readonly UncheckedTransactions[]
}

export interface AbandonedTransaction {
  readonly topic: string
  readonly producerGroup: string
  readonly messageId: string
  readonly keys: string
  /** Of its copy in TRANS_CHECK_MAX_TIME_TOPIC. RESUME_CHECK_HALF_MESSAGE takes it. */
  readonly offsetMessageId: string
  readonly abandonedAtMs: number
}

/** The offsets are those of TRANS_CHECK_MAX_TIME_TOPIC. */
export interface AbandonedPage {
  readonly transactions: readonly AbandonedTransaction[]
  readonly nextOffset: number
  readonly endOffset: number
}

/** The response to ABANDON_TRANSACTIONS. The offsets are those of the half topic. */
export interface AbandonmentPage {
  readonly count: number
  readonly nextOffset: number
  readonly endOffset: number
}
