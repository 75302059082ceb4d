/** What name servers know about the site and the Raft group of a replica. */

/** The namespace of the KV configuration with a list of one `Succession` by superseded group id. */
export const SUPERSEDED_NAMESPACE = 'RINGLEDGER_SUPERSEDED'

export interface ReplicaOrigin {
  readonly selfId?: string
  /** Empty until its Raft group has a committed id. */
  readonly groupId: string
  readonly siteName?: string
  /** It belongs to a standby site, and is in no topic route. */
  readonly standby?: true
  /** Its Raft group is superseded, and it has no client port. */
  readonly fenced?: true
}
