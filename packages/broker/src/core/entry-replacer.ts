/**
 * Reports the corrupt entries that no peer has repaired, and builds the replacements that the
 * broker thread requests. Invariant: the I/O thread verifies each against the checksum chain, like
 * a copy from a peer, and overwrites nothing but a known corrupt entry.
 */
import { type Clock, LedgerError } from '@ringledger/base'
import type { LedgerCore } from '@ringledger/engine/internal'
import {
  anchorOfEntry,
  checkEntry,
  ENTRY_HEADER_BYTES,
  type EntryChecksums,
  entryBodyCrc,
  entryChainCrc,
  entrySize,
  isTombstone,
  MIN_MESSAGE_BYTES,
  msgStoreTimestamp,
  rebuildHeader,
  SystemTopic,
  writeTombstone,
} from '@ringledger/protocol'
import type {
  RepairReport,
  ReplaceEntry,
  Replacement,
  UnrepairedEntry,
} from '../shared/entry-repairs.ts'

const MAX_REPORTED = 100
/** An entry's header, and its message up to the store time. */
const HEAD_BYTES = ENTRY_HEADER_BYTES + MIN_MESSAGE_BYTES

type Log = Pick<LedgerCore, 'arena' | 'damagedEntries' | 'files' | 'repairs' | 'replica'>

export class EntryReplacer {
  readonly #log: Log
  readonly #clock: Clock
  readonly #note: (report: RepairReport) => void
  #reported = '[]'

  constructor(log: Log, clock: Clock, note: (report: RepairReport) => void) {
    this.#log = log
    this.#clock = clock
    this.#note = note
  }

  report(): void {
    if (this.#log.damagedEntries === 0 && this.#reported === '[]') return
    const entries = this.#log.repairs.unrepaired.slice(0, MAX_REPORTED)
    const text = JSON.stringify(entries)
    if (text === this.#reported) return
    this.#reported = text
    this.#note({ kind: 'unrepaired', entries })
  }

  replace({ position, replacement }: ReplaceEntry): void {
    const { repairs } = this.#log
    const done = (rejection: string): void => {
      this.report()
      this.#note({ kind: 'entryReplaced', rejection })
    }
    const entry = repairs.unrepaired.find((one) => one.position === position)
    try {
      const built = entry ? this.#build(entry, replacement) : 'it is no longer corrupt'
      if (typeof built === 'string') done(built)
      else repairs.offer(position, built, done)
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      done(error.message)
    }
  }

  /** For an entry that the I/O thread has just verified. If a read fails, the queue scrub finds it. */
  hasTombstoneAt(position: number): boolean {
    try {
      const sizeBytes = entrySize(viewOf(this.#read(position, ENTRY_HEADER_BYTES)), 0)
      if (sizeBytes < HEAD_BYTES || sizeBytes > this.#log.arena.entryCapacityBytes) return false
      return isTombstone(
        this.#read(position, sizeBytes),
        ENTRY_HEADER_BYTES,
        sizeBytes - ENTRY_HEADER_BYTES,
      )
    } catch (error) {
      if (error instanceof LedgerError) return false
      throw error
    }
  }

  /** The entry, or why there is none. */
  #build(entry: UnrepairedEntry, replacement: Replacement): Uint8Array | string {
    if (replacement.kind === 'copy') return replacement.bytes
    const { position, endPosition, index, term } = entry
    if (this.#log.repairs.isDamaged(index - 1))
      return 'the entry before it is corrupt too, and must be repaired or given up first'
    const bytes = this.#read(position, endPosition - position)
    const checksums = this.#checksumsOf(entry, bytes)
    const bodyBytes = bytes.length - ENTRY_HEADER_BYTES
    rebuildHeader(bytes, { position, index, term, bodyBytes }, checksums)
    if (replacement.kind === 'header') {
      const isIntact = checkEntry(bytes, viewOf(bytes), 0, bytes.length, { position }) === 'ok'
      return isIntact && checksums.previousChainCrc !== undefined
        ? bytes
        : 'its body may be corrupt'
    }
    const { deletedTopic: topic } = replacement
    const text = JSON.stringify({ kind: 'deleteTopic', topic })
    const isWritten = writeTombstone(bytes, {
      physicalOffset: position + ENTRY_HEADER_BYTES,
      storeTimestampMs: this.#storedMsNear(index),
      record: topic === undefined ? undefined : { topic: SystemTopic.STATE, text },
    })
    return isWritten ? bytes : 'it is too small for a message'
  }

  /** Intact neighbours know them better than the entry itself. */
  #checksumsOf({ index }: UnrepairedEntry, bytes: Buffer): EntryChecksums {
    const { repairs, replica } = this.#log
    const [before, next] = [this.#headOf(index - 1), this.#headOf(index + 1)]
    const previousChainCrc = index === 0 ? 0 : before && entryChainCrc(viewOf(before), 0)
    const stored = anchorOfEntry(bytes, viewOf(bytes), 0)
    const isPlausible = (previousChainCrc ?? stored.previousChainCrc) === stored.previousChainCrc
    let { chainCrc } = stored
    if (index === replica.end.lastIndex && replica.end.lastChainCrc >= 0) {
      chainCrc = replica.end.lastChainCrc
    } else if (next !== undefined && !(isPlausible && repairs.isDamaged(index + 1))) {
      const anchor = anchorOfEntry(next, viewOf(next), 0)
      chainCrc = anchor.chainCrc === 0 ? 0 : anchor.previousChainCrc
    }
    // The next header is destroyed too, so any value serves that does not mean "no checksums".
    if (chainCrc === 0 && previousChainCrc) chainCrc = 1
    return { previousChainCrc, chainCrc, bodyCrc: entryBodyCrc(viewOf(bytes), 0) }
  }

  /** Retention and a restore to an earlier time rely on the store time of any entry. */
  #storedMsNear(index: number): number {
    for (
      let at = index - 1;
      at <= Math.min(index + MAX_REPORTED, this.#log.replica.end.lastIndex);
      at++
    ) {
      const head = this.#log.repairs.isDamaged(at) ? undefined : this.#headOf(at)
      if (head && entrySize(viewOf(head), 0) >= HEAD_BYTES)
        return msgStoreTimestamp(head, ENTRY_HEADER_BYTES)
    }
    return this.#clock.wallMs()
  }

  #headOf(index: number): Buffer | undefined {
    const { files, replica } = this.#log
    const position =
      index < 0 || index > replica.end.lastIndex ? -1 : files.entryPositionOfIndex(index)
    return position < 0 ? undefined : this.#read(position, HEAD_BYTES)
  }

  #read(position: number, sizeBytes: number): Buffer {
    const bytes = Buffer.alloc(sizeBytes)
    this.#log.files.read(position, bytes, 0, sizeBytes)
    return bytes
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
