/**
 * How long a silent consumer counts as running, and how long a new leader doubts that none runs.
 * One that sends heartbeats to this replica counts until its connection closes, at the latest after
 * `channelExpiredTimeout` of silence. The connection of a proxy or a follower outlives its clients.
 */

/** A client of a proxy or a follower is forgotten after this time. No pop may wait that long. */
export const FORGOTTEN_MS = 180_000
/** A running consumer usually pops again within this time. */
export const POLLING_MS = 60_000

export interface PresencePolicy {
  /** A consumer without heartbeats counts for this time after its last pop. */
  readonly silentMs: number
  /** The consumers that matter have reached a new leader after this time. */
  readonly reachMs: number
}

export const FOR_REPORTS: PresencePolicy = { silentMs: FORGOTTEN_MS, reachMs: 0 }
/** Push consumers reconnect at once, and the log shows those that are too busy to pop. */
export const FOR_KEY_ORDER: PresencePolicy = { silentMs: POLLING_MS, reachMs: 10_000 }
/** Any consumer matters, and only its next heartbeat or pop reveals it. */
export const FOR_OFFSET_DELETION: PresencePolicy = { silentMs: POLLING_MS, reachMs: POLLING_MS }

export type Presence =
  | { readonly state: 'running'; readonly seenBy: 'heartbeat' | 'pop' }
  | { readonly state: 'stopped' }
  | { readonly state: 'unknown'; readonly reason: string }
