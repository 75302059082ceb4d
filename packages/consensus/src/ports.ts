/**
 * The replica's interfaces to the I/O thread, the peer connections and the log files. The engine
 * passes `IoClient`, `PeerHub` and `LogFileReader`; tests and the simulator pass fakes.
 */
import type { ReplicaIdentity } from '@ringledger/base'
import type { HardState } from './core/index.ts'

export interface LogStorage {
  /** Everything in the arena before `toPosition` may be written to disk. */
  write(toPosition: number): void
  /** Truncates the log files. Completes with `onTruncated`. */
  truncate(position: number, id: number): void
  /**
   * Deletes the whole log and starts an empty one at `position`. Before that, it saves a record of
   * what is lost. `onTruncated` is called when that is done.
   */
  reset(
    position: number,
    index: number,
    lost: { readonly untilPosition: number; readonly term: number },
    id: number,
  ): void
  /** Saves a record that an unknown part of the log is lost, before anything that comes later. */
  learns?(lost: { readonly untilPosition: number; readonly term: number }): void
  /** Saves the identity, before anything that comes later. */
  saveIdentity?(identity: ReplicaIdentity): void
  /** Nothing is missing any more: deletes the record of what was lost. */
  healed(): void
  /** Deletes the record of a power loss. */
  caughtUp?(): void
  /** `onHardStateSaved` is called once the state is synced. */
  saveHardState(state: HardState, id: number): void
  /** Wakes the I/O thread if there were requests since the last flush. */
  flush(): void
}

/** Log bytes that follow an Append message and are sent without copying. */
export interface LogPiece {
  buffer: Buffer
  offset: number
  sizeBytes: number
  /** Log position of the first byte. */
  position: number
  /**
   * Whether the bytes are in the arena, where they must not be overwritten before they are sent.
   */
  pinned: boolean
}

export interface PeerTransport<Message> {
  send(to: string, message: Message, pieces?: readonly LogPiece[]): void
  /** Bytes passed to `send` that the kernel has not accepted yet. */
  queuedBytes(id: string): number
  /**
   * The lowest log position of pinned pieces that the kernel has not accepted yet; Infinity if
   * there are none.
   */
  unflushedPosition(id: string): number
  /** Closes the connection, which releases the pieces that it still had to send. */
  drop(id: string, reason: string): void
  /** The longest entry that every peer accepts. Absent: the same as this replica. */
  entryCapacityBytes?(): number
}

/** The end of a range of whole entries. */
export interface EntryRange {
  endPosition: number
  /** Index of the entry that ends there. */
  lastIndex: number
}

/** Reads older parts of the log from its files, without blocking the event loop. */
export interface CatchUpReader {
  /**
   * {@link range} and {@link readAsync} in one step, for a `limit` that is on disk. `offset` is
   * where the entries start in `target`. Undefined: those two must do it, as next to corruption.
   */
  readBatch?(
    from: number,
    limit: number,
    maxBytes: number,
    target: Buffer,
  ): Promise<(EntryRange & { offset: number }) | undefined>
  /**
   * As many whole entries after `from` as fit into `maxBytes`, but at least one, and none beyond
   * `limit`.
   */
  range(from: number, limit: number, maxBytes: number): EntryRange | Promise<EntryRange>
  /** By how much the buffer for {@link readAsync} must be longer than the range. */
  readonly aroundBytes: number
  /**
   * Reads [from, to) into `target`, which must start on a page. Returns the offset of the range in
   * it.
   */
  readAsync(from: number, to: number, target: Buffer): Promise<number>
}

/** Checks a whole run of entries at once. */
export interface EntryCheck {
  /**
   * Whether `payload[start..end)` is a run of whole entries of one term without padding, starting
   * at `position` after an entry with the chained checksum `previousChainCrc`. False is
   * inconclusive.
   */
  isRun(
    payload: Buffer,
    start: number,
    end: number,
    position: number,
    previousChainCrc: number,
    maxEntryBytes: number,
  ): boolean
  /** Of the run that was found right. */
  readonly lastIndex: number
  readonly lastTerm: number
  readonly lastChainCrc: number
}

/** Writes the checksums of an entry in the log arena. */
export interface EntrySeal {
  /**
   * For the entry at `offset`, which is whole but for them; returns its chained one. See
   * `sealEntry`.
   */
  seal(offset: number, previousChainCrc: number): number
}
