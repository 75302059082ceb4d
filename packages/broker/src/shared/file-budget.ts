/**
 * Divides the open file limit among the replicas of a process and their clients. Invariant: the
 * connections of all threads and broker groups together leave every replica its reserve.
 */
import { MAX_CONNECTIONS, openFileLimit } from '@ringledger/base'
import {
  type FileBudgetShared,
  hasBackup,
  isWitness,
  type NodeSettings,
} from '@ringledger/settings'

/** The main thread, standard streams, and the metrics port. */
const PROCESS_FILES = 24
/** The event loop of a thread. */
const THREAD_FILES = 4
/** Both ends of a doorbell's pipe, and the reader's copy. */
const PIPE_FILES = 3
/** A socket thread's client, VIP and group ports, and the descriptor that libuv keeps for them. */
const PORT_FILES = 4
/** The newest segments, the lock, and the small files beside the log. */
const LOG_FILES = 12
const WRITER_FILES = 256
/** What a replica opens only at times, and can wait for. */
const PEAK_FILES = {
  /** Cached segments of the I/O, core and broker threads. */
  segments: 48,
  /** The cache of the reader thread, and its reads in flight. */
  reader: 64,
  /** Deleted files that the I/O and writer threads are shrinking. */
  reclaimed: 32,
  /** Unknown peers, name servers, other broker groups, and scrapes. */
  servers: 64,
  /** For each socket thread, the links that forward requests to the leader. */
  forwarding: 8,
  /** The sockets to the bucket, and the tier thread's segments. */
  bucket: 64,
} as const

/** Of the whole process, or of one replica. */
const Word = { NEEDED: 0, PEAK: 1, WRITERS: 2, CONNECTIONS: 3 } as const

function allocateWords(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4 * Object.keys(Word).length))
}

/** On the main thread. */
let processWords: Int32Array | undefined

export class FileBudget {
  readonly shared: FileBudgetShared

  constructor(shared: FileBudgetShared) {
    this.shared = shared
  }

  /** Reserves the files of a replica of this process, until `release`. */
  static reserve(settings: NodeSettings, limit: number = openFileLimit()): FileBudget {
    processWords ??= allocateWords()
    return FileBudget.#reserveIn(processWords, settings, limit)
  }

  /** For any thread. A replica that no process has started shares with nobody. */
  static of(settings: NodeSettings): FileBudget {
    if (settings.fileBudget !== undefined) return new FileBudget(settings.fileBudget)
    return FileBudget.#reserveIn(allocateWords(), settings, Number.POSITIVE_INFINITY)
  }

  static #reserveIn(ofProcess: Int32Array, settings: NodeSettings, limit: number): FileBudget {
    const budget = new FileBudget({ limit, ofProcess, ofReplica: allocateWords() })
    const { segments, reader, reclaimed, servers, forwarding, bucket } = PEAK_FILES
    const logThreads = settings.flushDiskType === 'ASYNC_FLUSH' ? 3 : 2
    budget.#add(
      Word.NEEDED,
      logThreads * THREAD_FILES + PIPE_FILES + LOG_FILES + settings.peers.length,
    )
    budget.#add(Word.PEAK, segments + reclaimed + servers)
    if (isWitness(settings)) return budget
    const networkThreads = settings.threads === 'folded' ? 0 : Math.max(1, settings.networkThreads)
    const socketThreads = Math.max(1, networkThreads)
    // The broker, reader and writer threads; with a bucket, the tier and pack threads.
    const threads = networkThreads + (hasBackup(settings) ? 5 : 3)
    budget.#add(Word.NEEDED, threads * THREAD_FILES + socketThreads * PORT_FILES)
    // The network threads and the reader thread.
    budget.#add(Word.NEEDED, (networkThreads + 1) * PIPE_FILES)
    budget.#add(Word.PEAK, reader + socketThreads * forwarding + (hasBackup(settings) ? bucket : 0))
    budget.#add(Word.WRITERS, 1)
    return budget
  }

  /** After the replica's threads have ended, in whatever way. Idempotent. */
  release(): void {
    for (const word of Object.values(Word))
      this.#add(word, -Atomics.load(this.shared.ofReplica, word))
  }

  /** How many files a writer keeps open. All together get a quarter of the limit at most. */
  get writerFiles(): number {
    const share = this.shared.limit / 4 / Math.max(1, this.#total(Word.WRITERS))
    return Math.max(1, Math.min(WRITER_FILES, Math.floor(share)))
  }

  /** The connections that this replica may have, beside those that the others have now. */
  get capacity(): number {
    const own = Atomics.load(this.shared.ofReplica, Word.CONNECTIONS)
    return Math.max(1, Math.min(MAX_CONNECTIONS, own + this.freeFiles))
  }

  /** For further connections. Under a low limit, peaks get only the rest of one half. */
  get freeFiles(): number {
    const { limit } = this.shared
    const writers = this.#total(Word.WRITERS) * this.writerFiles
    const needed = PROCESS_FILES + this.#total(Word.NEEDED) + writers
    const reserve = Math.max(needed, Math.min(needed + this.#total(Word.PEAK), limit / 2))
    return Math.floor(limit - reserve) - this.#total(Word.CONNECTIONS)
  }

  addConnections(count: number): void {
    this.#add(Word.CONNECTIONS, count)
  }

  #total(word: number): number {
    return Atomics.load(this.shared.ofProcess, word)
  }

  #add(word: number, count: number): void {
    Atomics.add(this.shared.ofProcess, word, count)
    Atomics.add(this.shared.ofReplica, word, count)
  }
}
