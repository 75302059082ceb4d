/** The bodies of GET_PENDING_MESSAGES and GET_ABANDONED_TRANSACTIONS, which only RingLedger has. */

/** `half`: of an open transaction. `abandoned`: no check-back got its transaction's outcome. */
export const PENDING_KINDS = ['timer', 'delayed', 'half', 'abandoned'] as const
export type PendingKind = (typeof PENDING_KINDS)[number]

/** Acknowledged messages that wait in a system topic, and are not in their own topic yet. */
export interface PendingCount {
  readonly topic: string
  readonly kind: PendingKind
  readonly messages: number
}

export interface PendingReport {
  readonly counts: readonly PendingCount[]
  /** False: some messages have not been read, so the counts are lower bounds. */
  readonly isComplete: boolean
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
