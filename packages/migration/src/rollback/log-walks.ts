/**
 * Iterates over a replica's log: the messages of the plain part, then the entries of the Raft part.
 * Distinguishes the end of the log from corruption, which is never skipped.
 */
import {
  CHANNEL_NORMAL,
  type ChainEnd,
  checkMessage,
  ENTRY_HEADER_BYTES,
  EntryScan,
  entryChannel,
  msgPhysicalOffset,
  msgTotalSize,
  PlainScan,
  type ScannedLog,
} from '@ringledger/protocol'
import { RollbackRejected } from '../rejected.ts'
import type { RollbackSource } from './rollback-source.ts'

const WINDOW_BYTES = 8 * 1024 * 1024
const CHECK_BODY = { verifyBodyCrc: true }
const CHECK_SHAPE = { verifyBodyCrc: false }
const CORRUPTION_ADVICE =
  'roll back the store of another replica, or let the broker group repair this store first'

/** The message that a walk has reached. Its bytes are valid until the next step. */
export interface WalkedMessage {
  readonly bytes: Buffer
  readonly view: DataView
  /** Where it begins in `bytes`. */
  readonly start: number
  readonly sizeBytes: number
  /** The physical offset that is written in the message. */
  readonly fromOffset: number
  /** Where its entry begins and ends; in the plain part the message itself. */
  readonly position: number
  readonly endPosition: number
}

/** Iterates over the messages of the plain part, skipping the padding at the end of each file. */
export class PlainMessages {
  readonly #source: RollbackSource
  readonly #scan: PlainScan
  position: number

  constructor(source: RollbackSource, log: ScannedLog, position: number) {
    this.#source = source
    this.#scan = new PlainScan(log, WINDOW_BYTES)
    this.position = position
  }

  /**
   * Undefined at the end of the plain part.
   * @throws RollbackRejected if the log is corrupt
   */
  next(): WalkedMessage | undefined {
    const { raftFirstOffset, segmentBytes } = this.#source
    const scan = this.#scan
    while (this.position < raftFirstOffset) {
      const { position } = this
      const fileStart = position - (position % segmentBytes)
      const fileEnd = fileStart + segmentBytes
      scan.look(position, fileEnd)
      const { kind, reason, sizeBytes, offset: start } = scan
      if (kind === 'gap' && !(reason === 'unused' && fileEnd === raftFirstOffset)) {
        throw corrupt('the legacy commit log', position, reason, `file ${fileStart}`)
      }
      this.position += sizeBytes
      if (kind !== 'message') continue
      const { bytes, view } = scan.window
      const endPosition = this.position
      return { bytes, view, start, sizeBytes, fromOffset: position, position, endPosition }
    }
    return undefined
  }
}

/** Iterates over the entries from a given position to the end of the log. */
export class RaftMessages {
  readonly #source: RollbackSource
  readonly #scan: EntryScan

  /** Starts at the first entry if no position is given, or no entry precedes it. */
  constructor(source: RollbackSource, log: ScannedLog, after?: ChainEnd) {
    this.#source = source
    this.#scan = new EntryScan(log, WINDOW_BYTES)
    if (after !== undefined && after.index >= 0) this.#scan.follow(after)
    else this.#scan.begin(source.raftFirstOffset)
  }

  /** Plain JSON, so that a later run can continue there. */
  get end(): ChainEnd {
    return this.#scan.end
  }

  /**
   * Undefined at the end of the log.
   * @throws RollbackRejected if the log is corrupt before its end
   */
  next(): WalkedMessage | undefined {
    const scan = this.#scan
    if (!scan.next()) {
      this.#checkEnd()
      return undefined
    }
    const { entryPosition: position, position: endPosition, index, chainCrc } = scan
    const { bytes, view } = scan.window
    const start = scan.offset + ENTRY_HEADER_BYTES
    const sizeBytes = endPosition - position - ENTRY_HEADER_BYTES
    const found =
      entryChannel(view, scan.offset) === CHANNEL_NORMAL
        ? checkMessage(bytes, start, sizeBytes, chainCrc === 0 ? CHECK_BODY : CHECK_SHAPE)
        : 'the entry was not written by a broker'
    const fromOffset = found === 'ok' ? msgPhysicalOffset(bytes, start) : -1
    const fits = found === 'ok' && msgTotalSize(bytes, start) === sizeBytes
    if (!fits || fromOffset !== position + ENTRY_HEADER_BYTES) {
      const reason = found === 'ok' ? 'message size or offset does not match the entry' : found
      throw corrupt('the Raft log', position, reason, `entry ${index}`)
    }
    return { bytes, view, start, sizeBytes, fromOffset, position, endPosition }
  }

  /** The log must not end before an entry that the replica is known to have had. */
  #checkEnd(): void {
    const { committedIndex, endIndex, raft, segmentBytes } = this.#source
    const { stop, nextPosition, index } = this.#scan
    const isBehindFiles = nextPosition >= (raft.at(-1)?.offset ?? 0) + segmentBytes
    const isUnused = stop === 'unused' || stop === 'blank' || isBehindFiles
    const known = isUnused ? committedIndex : Math.max(committedIndex, endIndex)
    if (index < known) throw corrupt('the Raft log', nextPosition, stop, `entry ${index + 1}`)
  }
}

function corrupt(log: string, offset: number, reason: string, part: string): RollbackRejected {
  return new RollbackRejected(
    `${log} is corrupt at offset ${offset} (${reason}; ${part})`,
    CORRUPTION_ADVICE,
  )
}
