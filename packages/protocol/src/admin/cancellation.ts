/**
 * RingLedger's extension of RECALL_MESSAGE: with `uniqKey` in place of a handle, it cancels the
 * topic's timer messages of that id, and the response says what has become of them.
 */

/** The fields of the response. */
export interface Cancellation {
  /** Of the newest message with the id. A repeated request gets the same outcome. */
  readonly outcome: 'cancelled' | 'delivered' | 'not-found'
  /** The wall time of that outcome, by which those of several broker groups are compared. */
  readonly outcomeMs: number
}
