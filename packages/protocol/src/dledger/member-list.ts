/**
 * The membership configuration of a Raft group whose membership has changed. Defined here because
 * consensus decides it, io persists it, and neither imports the other.
 */

export interface Member {
  readonly id: string
  /** Its peer address, host:port; empty if only the peers' configuration files have it. */
  readonly address: string
  /** False for a learner, which replicates the log but does not count towards a majority. */
  readonly votes: boolean
  /** It keeps only what a data replica still lacks, and serves no client. */
  readonly witness?: true
}

/** The membership of the Raft group from one log entry on. */
export interface Membership {
  /** Where the entry before that one ends; -1 for the members that a node was configured with. */
  readonly firstPosition: number
  /** The term of that entry. There is only one that has this term and begins there. */
  readonly term: number
  readonly members: readonly Member[]
}

/** The persisted configurations. Only one change is in progress at a time, so two are enough. */
export interface Memberships {
  /** The newest one that is known to be committed. */
  readonly committed: Membership
  /** A newer one. It counts only while its entry is in the log. */
  readonly latest: Membership | null
}
