/** Non-Raft messages between replicas: the engine's own, and those of its owner. */

/** A message that is sent over the peer connections. */
export interface ForeignMessage {
  readonly type: `oldLog${string}` | `member${string}`
  readonly from: string
  readonly to: string
  readonly term: number
}

/** Raft's own `members` and `membersSaved` do not match. */
export function isForeign(message: { readonly type: string }): message is ForeignMessage {
  return /^(oldLog|member)[A-Z]/.test(message.type)
}
