/**
 * Between the main thread, which runs a live migration, and the broker thread, which reads and
 * writes its journal in the Raft log (docs/design/live-migration.md).
 */

export type QueueEnd = [topic: string, queueId: number, nextOffset: number]

/** Main thread to broker thread. */
export type JournalRequest =
  /** Appends state records as the leader of `term`. Tables come with the expired queues' ends. */
  | {
      readonly action: 'append'
      readonly term: number
      readonly records: readonly object[]
      readonly queueEnds?: readonly QueueEnd[] | undefined
    }
  | { readonly action: 'queueEnds' }

export type JournalCommand = {
  readonly kind: 'liveMigration'
  readonly id: number
} & JournalRequest

/** Broker thread to main thread. */
export type JournalNote = { readonly kind: 'liveMigration' } & (
  | {
      /** The newest committed barrier and journal entry. */
      readonly event: 'journal'
      readonly term: number
      readonly entry: unknown
    }
  /** Follows the `journal` note that includes the appended records. */
  | {
      readonly event: 'reply'
      readonly id: number
      readonly error?: string
      readonly ends?: QueueEnd[]
    }
  /** The sealed tables are applied. */
  | { readonly event: 'applied' }
)

export class MigrationWords {
  readonly memory: SharedArrayBuffer
  readonly #words: BigInt64Array

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(24)) {
    this.memory = memory
    this.#words = new BigInt64Array(memory)
  }

  /** The legacy log may be dispatched up to here. After the seal: the start of the Raft log. */
  get copiedPosition(): number {
    return Number(Atomics.load(this.#words, 0))
  }

  set copiedPosition(position: number) {
    Atomics.store(this.#words, 0, BigInt(position))
  }

  /** The end of the legacy log; Infinity before the seal. */
  get sealedPosition(): number {
    const stored = Number(Atomics.load(this.#words, 2))
    return stored === 0 ? Number.POSITIVE_INFINITY : stored - 1
  }

  set sealedPosition(position: number) {
    Atomics.store(this.#words, 2, BigInt(position + 1))
  }

  /** The id of the newest command, so that the broker thread does not sleep on one. */
  get lastCommandId(): number {
    return Number(Atomics.load(this.#words, 1))
  }

  set lastCommandId(id: number) {
    Atomics.store(this.#words, 1, BigInt(id))
  }
}
