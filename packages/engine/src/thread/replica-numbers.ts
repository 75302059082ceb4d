/**
 * Assigns each replica a number, under which its state is kept in shared memory. Invariant: a
 * replica keeps its number while it belongs to the Raft group.
 */
import { MAX_SHOWN_REPLICAS } from '../shared/ledger-state.ts'

export class ReplicaNumbers {
  /** The replica id for each number. */
  readonly names: string[]

  constructor(ids: readonly string[]) {
    this.names = [...ids]
  }

  /** -1: it has none. */
  of(id: string): number {
    return this.names.indexOf(id)
  }

  /** A replica that is not in `members` keeps its number until another one needs it. */
  learn(members: readonly string[]): void {
    for (const id of members) {
      if (this.names.includes(id)) continue
      const isFull = this.names.length >= MAX_SHOWN_REPLICAS
      const free = isFull ? this.names.findIndex((name) => !members.includes(name)) : -1
      if (free >= 0) this.names[free] = id
      else if (!isFull) this.names.push(id)
    }
  }
}
