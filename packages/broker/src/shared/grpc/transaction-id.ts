/**
 * A transaction id contains everything needed to commit or roll back, so any replica of any broker
 * group can accept EndTransaction, even after the one that stored the half message has failed.
 */

/** Ids of 0.1 lack the broker group. */
export const TRANSACTION_ID: RegExp = /^(.+?)(?:\|([^|]+))?:(\d+):(\d+)$/

/** The unique key, and where the message is: at which broker group, in its queue, in the log. */
export function transactionIdOf(
  id: string,
  brokerName: string,
  queueOffset: string | number,
  physicalOffset: string | number,
): string {
  return `${id}|${brokerName}:${queueOffset}:${physicalOffset}`
}
