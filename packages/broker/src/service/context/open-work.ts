/**
 * What keeps a group from being switched off, besides messages that nobody has read. The leader's
 * services count it; followers know of none.
 */
export class OpenWork {
  transactions: () => number = () => 0
  /** Pops with messages that are not acknowledged yet. */
  pops: () => number = () => 0
  /** Consumer groups that have so many of those that they get no further messages. */
  popLimitedGroups: () => string[] = () => []
}
