/**
 * Linearizable reads: all reads of one turn share one round, in which a majority confirms the
 * leader. Invariant: a read is answered only after a round that began after the read came in, and
 * only once readers see everything that was committed when the round began.
 */
import type { Replica } from '@ringledger/consensus'

export interface ReadRoundsDependencies {
  readonly replica: Replica
  /** The read can be answered: readers see what it must see. */
  confirm(token: number): void
  /** This node does not lead. */
  refuse(token: number): void
}

interface Confirmed {
  readonly position: number
  readonly tokens: readonly number[]
}

/** The most rounds at a time, far below Raft's own limit. Further reads wait for the next round. */
const MAX_ROUNDS = 64

export class ReadRounds {
  readonly #parts: ReadRoundsDependencies
  #gathered: number[] = []
  readonly #asked = new Map<number, number[]>()
  readonly #confirmed: Confirmed[] = []
  #lastId = 0

  constructor(parts: ReadRoundsDependencies) {
    this.#parts = parts
  }

  add(token: number): void {
    this.#gathered.push(token)
  }

  /**
   * Starts a round for the reads gathered so far. A new leader must first commit an entry of its
   * own term.
   */
  start(): void {
    if (this.#gathered.length === 0 || this.#asked.size >= MAX_ROUNDS) return
    const { replica } = this.#parts
    if (!replica.raft.serving) return
    const id = ++this.#lastId
    this.#asked.set(id, this.#gathered)
    this.#gathered = []
    replica.readIndex(id)
  }

  onReadIndex(id: number, position: number): void {
    const tokens = this.#asked.get(id)
    if (tokens === undefined) return
    this.#asked.delete(id)
    if (position >= 0) this.#confirmed.push({ position, tokens })
    else for (const token of tokens) this.#parts.refuse(token)
  }

  /** Answers confirmed reads, now that readers see the log up to `visible`. */
  answer(visible: number): void {
    let done = 0
    for (const { position, tokens } of this.#confirmed) {
      if (position > visible) break
      for (const token of tokens) this.#parts.confirm(token)
      done += 1
    }
    if (done > 0) this.#confirmed.splice(0, done)
  }

  /**
   * This node no longer leads: refuses every read whose round is not confirmed. A confirmed one is
   * still answered.
   */
  refuseAll(): void {
    const asked = [...this.#asked.values(), this.#gathered]
    this.#asked.clear()
    this.#gathered = []
    for (const tokens of asked) for (const token of tokens) this.#parts.refuse(token)
  }
}
