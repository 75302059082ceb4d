/**
 * Unfinished work, besides the backlog, that prevents removing a broker group. The leader's
 * services count it; followers report none.
 */
export class OpenWork {
  transactions: () => number = () => 0
  /** Pops with messages that are not acknowledged yet. */
  pops: () => number = () => 0
  /** Consumer groups that have reached their quota of such pops, and get no further messages. */
  popLimitedGroups: () => string[] = () => []
}
