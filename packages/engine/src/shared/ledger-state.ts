/**
 * The consensus thread's state in shared memory, which the application's thread can read at any
 * time: log positions, role and peers. There is one writer and any number of readers. Invariant: a
 * reader never blocks and never sees a partial update. Each update is written as a whole record to
 * the next of {@link SLOTS} slots, and a reader retries if its record was overwritten meanwhile.
 */
import { allocateRegion } from 'sharedarraybuffer-ringbuffer'
import type { LedgerPeerStatus, LedgerRole } from './ledger.ts'

const SLOTS = 8
const FIXED_WORDS = 17
const PEER_WORDS = 4

const SEQUENCE_FLAG = 0
const STORE_CHANGES_FLAG = 1
const WANTS_COMMITS_FLAG = 2
const NOTES_TAKEN_FLAG = 3
const FLAGS = 4

/** The maximum number of replicas shown, which exceeds any membership configuration. */
export const MAX_SHOWN_REPLICAS = 64

/** The values of `StateWord.role` are indexes into this list. */
export const ROLES: readonly LedgerRole[] = ['follower', 'candidate', 'leader', 'halted']
/** The same for `PeerWord.state`. */
export const PEER_STATES: readonly LedgerPeerStatus['state'][] = [
  'probe',
  'replicate',
  'catchUp',
  'behindLogStart',
]

export const StateWord = {
  committedIndex: 0,
  committedPosition: 1,
  endIndex: 2,
  endPosition: 3,
  firstIndex: 4,
  firstPosition: 5,
  role: 6,
  term: 7,
  /** The leader's number (`ReplicaNumbers`); -1 while unknown. */
  leader: 8,
  serving: 9,
  diskFull: 10,
  damagedEntries: 11,
  healing: 12,
  /**
   * 1 while the log is reset to a later start: files may be deleted that `firstIndex` still counts.
   */
  resetting: 13,
  /** Replicas with a higher number have no words in the records. */
  members: 14,
  /** One plus an index into `DEGRADATIONS`; 0 while healthy. */
  degraded: 15,
  pendingWriteMs: 16,
} as const
export type StateWord = (typeof StateWord)[keyof typeof StateWord]

export const PeerWord = { connected: 0, state: 1, matchPosition: 2, silentMs: 3 } as const
export type PeerWord = (typeof PeerWord)[keyof typeof PeerWord]

export interface LedgerStateShared {
  readonly records: SharedArrayBuffer
  readonly flags: SharedArrayBuffer
}

/** Has capacity for replicas that are added later, but only the words of known ones are copied. */
const RECORD_WORDS: number = FIXED_WORDS + PEER_WORDS * MAX_SHOWN_REPLICAS

export function allocateLedgerState(): LedgerStateShared {
  return {
    records: allocateRegion(SLOTS * RECORD_WORDS * 8),
    flags: allocateRegion(FLAGS * 4),
  }
}

function peerWord(peer: number, word: PeerWord): number {
  return FIXED_WORDS + PEER_WORDS * peer + word
}

/** Used by the consensus thread. */
export class LedgerStateWriter {
  readonly #records: BigInt64Array
  readonly #flags: Int32Array
  readonly #values: Float64Array
  #sequence = 0
  #changed = true

  constructor(shared: LedgerStateShared) {
    this.#records = new BigInt64Array(shared.records)
    this.#flags = new Int32Array(shared.flags)
    this.#values = new Float64Array(RECORD_WORDS)
  }

  set(word: StateWord, value: number): void {
    this.#put(word, value)
  }

  setPeer(peer: number, word: PeerWord, value: number): void {
    if (peer >= (this.#values[StateWord.members] as number)) this.#put(StateWord.members, peer + 1)
    this.#put(peerWord(peer, word), value)
  }

  /**
   * Publishes the values set since the last call. Call it once per turn, before waking the reader.
   */
  publish(): void {
    if (!this.#changed) return
    this.#changed = false
    const values = this.#values
    this.#sequence = (this.#sequence + 1) & 0x3fffffff
    const base = (this.#sequence % SLOTS) * RECORD_WORDS
    const words = peerWord(values[StateWord.members] as number, 0)
    for (let word = 0; word < words; word++) {
      Atomics.store(this.#records, base + word, BigInt(values[word] as number))
    }
    Atomics.store(this.#flags, SEQUENCE_FLAG, this.#sequence)
  }

  /** Whether the application's thread wants to be woken for commits. Read it after `publish`. */
  get wantsCommits(): boolean {
    return Atomics.load(this.#flags, WANTS_COMMITS_FLAG) !== 0
  }

  /** The number of notes that the application's thread has handled, modulo 2^32. */
  get notesTaken(): number {
    return Atomics.load(this.#flags, NOTES_TAKEN_FLAG)
  }

  /** The log's files were truncated or deleted. */
  storeChanged(): void {
    Atomics.add(this.#flags, STORE_CHANGES_FLAG, 1)
  }

  #put(word: number, value: number): void {
    if (this.#values[word] === value) return
    this.#values[word] = value
    this.#changed = true
  }
}

/** Used by the application's thread. */
export class LedgerStateReader {
  readonly #records: BigInt64Array
  readonly #flags: Int32Array
  readonly #values: Float64Array
  #sequence = 0

  constructor(shared: LedgerStateShared) {
    this.#records = new BigInt64Array(shared.records)
    this.#flags = new Int32Array(shared.flags)
    this.#values = new Float64Array(RECORD_WORDS)
  }

  /** Loads the latest record for the getters. True if it is new. */
  refresh(): boolean {
    const before = this.#sequence
    const values = this.#values
    for (;;) {
      const sequence = Atomics.load(this.#flags, SEQUENCE_FLAG)
      if (sequence === this.#sequence) return sequence !== before
      const base = (sequence % SLOTS) * RECORD_WORDS
      const members = Atomics.load(this.#records, base + StateWord.members)
      const words = peerWord(Number(members), 0)
      for (let word = 0; word < words; word++) {
        values[word] = Number(Atomics.load(this.#records, base + word))
      }
      const passed = (Atomics.load(this.#flags, SEQUENCE_FLAG) - sequence) & 0x3fffffff
      if (passed < SLOTS - 1) {
        this.#sequence = sequence
        return true
      }
    }
  }

  get(word: StateWord): number {
    return this.#values[word] as number
  }

  peer(peer: number, word: PeerWord): number {
    return this.#values[peerWord(peer, word)] as number
  }

  /**
   * Counts truncations and deletions of files. After a change, drop everything cached of the files.
   */
  get storeChanges(): number {
    return Atomics.load(this.#flags, STORE_CHANGES_FLAG)
  }

  /**
   * Sets whether the consensus thread wakes this thread for commits. Check for new commits after
   * the call: earlier ones may have arrived without a wake-up.
   */
  wantCommits(wanted: boolean): void {
    Atomics.store(this.#flags, WANTS_COMMITS_FLAG, wanted ? 1 : 0)
  }

  noteTaken(): void {
    Atomics.add(this.#flags, NOTES_TAKEN_FLAG, 1)
  }
}
