/**
 * Tells a new leader whether its log may lack committed entries, which happens if replicas
 * acknowledge entries before they sync them. One of its voters had each committed entry, so only a
 * voter's power loss can cause it. Invariant: a replica reports its power loss with every vote
 * until it has caught up with a leader, whose committed barrier has recorded any loss.
 */
import type { PeerMessage, Raft } from './core/index.ts'

export class PowerLoss {
  #isOwn: boolean
  /** The last term in which this replica got a vote from one that had lost power. */
  #reportedTerm = -1

  constructor(hasLostPower: boolean) {
    this.#isOwn = hasLostPower
  }

  addTo(message: PeerMessage): PeerMessage {
    return this.#isOwn && message.type === 'voteReply'
      ? { ...message, hasLostPower: true }
      : message
  }

  onMessage(message: PeerMessage): void {
    if (message.type !== 'voteReply' || !message.granted || !message.hasLostPower) return
    this.#reportedTerm = Math.max(this.#reportedTerm, message.term)
  }

  affects(term: number): boolean {
    return this.#isOwn || this.#reportedTerm === term
  }

  /** True once, when this replica has caught up. */
  endsWith(raft: Raft): boolean {
    if (!this.#isOwn || !raft.hasEveryCommit) return false
    this.#isOwn = false
    return true
  }
}
