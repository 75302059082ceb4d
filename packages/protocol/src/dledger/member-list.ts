/**
 * The members of a group whose members have changed. It is here because consensus decides on them,
 * io keeps them, and neither knows the other.
 */

export interface Member {
  readonly id: string
  /** Where the other members reach it, as host:port; empty if only their configuration says it. */
  readonly address: string
  /** False for a learner: it copies the log, and no majority counts it. */
  readonly votes: boolean
}

/** Who belongs to the group from one entry of the log on. */
export interface Membership {
  /** Where the entry before that one ends; -1 for the members that a node was configured with. */
  readonly firstPosition: number
  /** The term of that entry. There is only one that has this term and begins there. */
  readonly term: number
  readonly members: readonly Member[]
}

/** What a node keeps of them. Only one change is under way at any time, so two lists are enough. */
export interface Memberships {
  /** The newest one that is known to be committed. */
  readonly committed: Membership
  /** A newer one. It counts only while its entry is in the log. */
  readonly latest: Membership | null
}
