/** The result of recovery. Plain data, which the I/O thread sends to other threads. */

import type { ReplicaIdentity } from '@ringledger/base'
import { LedgerError } from '@ringledger/base'
import type { HardState, LogTail } from '@ringledger/protocol'
import type { StoreLayout } from './config.ts'

/** Bytes at the end of the log that were not kept. */
export interface Damage {
  readonly position: number
  readonly index: number
  readonly reason: string
}

/** An entry that was durable but is now unreadable. Its position and size are known. */
export interface Hole extends Damage {
  /** The end of the previous entry. Padding between it and `position` belongs to the hole. */
  readonly previousEndPosition: number
  /** The hole reaches from `position` to here. */
  readonly endPosition: number
  readonly term: number
}

/** The end of the last entry before the first hole; Infinity if there is no hole. */
export function soundPositionOf(holes: Iterable<Hole>): number {
  let sound = Number.POSITIVE_INFINITY
  for (const hole of holes) sound = Math.min(sound, hole.previousEndPosition)
  return sound
}

/** The part of its log that this replica discarded. It may have acknowledged entries in it. */
export interface LostLog {
  /** The previous end of the log. */
  readonly untilPosition: number
  /** The saved term at that time. */
  readonly term: number
}

export interface Recovered {
  readonly tail: LogTail
  /**
   * `chainCrc` of the last entry: 0 if there is none or if Apache has written it, -1 if it is not
   * known.
   */
  readonly lastChainCrc: number
  readonly hardState: HardState
  /** Always set by `openStore`. */
  readonly identity?: ReplicaIdentity
  /** Known to have been committed before the start. Never beyond the end of the log. */
  readonly committedPosition: number
  readonly committedIndex: number
  /** Added by the owner: its saved state contains the entries up to here. */
  readonly derivedPosition?: number
  /**
   * Whether the store was closed properly. Also false for a new store and for one that Apache has
   * written.
   */
  readonly cleanShutdown: boolean
  /** With `asyncFlush`, a power loss may have taken entries that this replica acknowledged. */
  readonly hasLostPower?: boolean
  /** Lines for the operator. */
  readonly report: readonly string[]
  /** The incomplete tail of the log that was truncated. None of it had been synced. */
  readonly damage: readonly Damage[]
  /**
   * Entries that were durable and are unreadable now. They must not be served, and nothing beyond
   * them may be acknowledged.
   */
  readonly holes: readonly Hole[]
  /** Set while this node lacks entries of its former log. */
  readonly lost?: LostLog
}

/** The error for corruption that prevents startup because the extent of the loss is unknown. */
export function rejectCorruption(
  path: string,
  layout: StoreLayout,
  corruption: Damage,
): LedgerError {
  const { position, index, reason } = corruption
  return new LedgerError(
    'CORRUPT',
    `${path}: entry ${index} at position ${position} was acknowledged ` +
      `as durable but is unreadable (${reason}). Dropping it could lose committed data, so this ` +
      'replica does not start; nothing was dropped. If a majority of the Raft group is healthy, ' +
      `move ${layout.directory} away and start this replica empty: it catches up from the others.`,
  )
}
