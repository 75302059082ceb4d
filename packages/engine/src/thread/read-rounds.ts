/**
 * Linearizable reads: all reads of one turn share one round, in which a majority confirms the
 * leader. Invariant: a read completes only after a round that began after it arrived, and only once
 * readers see everything that was committed when the round began.
 */
import type { Replica } from '@ringledger/consensus'

export interface ReadRoundsDependencies {
  readonly replica: Replica
  /** The read can complete: readers see everything that it requires. */
  confirm(token: number): void
  /** This node does not lead. */
  reject(token: number): void
}

interface Confirmed {
  readonly position: number
  readonly tokens: readonly number[]
}

/** The most rounds at a time, far below Raft's own limit. Further reads wait for the next round. */
const MAX_ROUNDS = 64

export class ReadRounds {
  readonly #dependencies: ReadRoundsDependencies
  #gathered: number[] = []
  readonly #pending = new Map<number, number[]>()
  readonly #confirmed: Confirmed[] = []
  #lastId = 0

  constructor(dependencies: ReadRoundsDependencies) {
    this.#dependencies = dependencies
  }

  add(token: number): void {
    this.#gathered.push(token)
  }

  /**
   * Starts a round for the reads gathered so far. A new leader must first commit an entry of its
   * own term.
   */
  start(): void {
    if (this.#gathered.length === 0 || this.#pending.size >= MAX_ROUNDS) return
    const { replica } = this.#dependencies
    if (!replica.raft.serving) return
    const id = ++this.#lastId
    this.#pending.set(id, this.#gathered)
    this.#gathered = []
    replica.readIndex(id)
  }

  onReadIndex(id: number, position: number): void {
    const tokens = this.#pending.get(id)
    if (tokens === undefined) return
    this.#pending.delete(id)
    if (position >= 0) this.#confirmed.push({ position, tokens })
    else for (const token of tokens) this.#dependencies.reject(token)
  }

  /** Completes confirmed reads, now that readers see the log up to `visible`. */
  complete(visible: number): void {
    let done = 0
    for (const { position, tokens } of this.#confirmed) {
      if (position > visible) break
      for (const token of tokens) this.#dependencies.confirm(token)
      done += 1
    }
    if (done > 0) this.#confirmed.splice(0, done)
  }

  /**
   * This replica is no longer the leader: rejects every unconfirmed read. Confirmed ones still
   * complete.
   */
  rejectAll(): void {
    const asked = [...this.#pending.values(), this.#gathered]
    this.#pending.clear()
    this.#gathered = []
    for (const tokens of asked) for (const token of tokens) this.#dependencies.reject(token)
  }
}
