/**
 * Iterates over all entries of a stopped store. After corruption it resumes at the next entry that
 * records its own position and whose body matches its checksum.
 *
 * Entries are validated by the same code as in a running replica. They are located from the log's
 * bytes alone, because the index, the recovery checkpoint and the recorded holes may be corrupt
 * too.
 */
import { ReadWindow } from '@ringledger/base'
import {
  BLANK_HEADER_BYTES,
  CHANNEL_BARRIER,
  type ChainEnd,
  ENTRY_HEADER_BYTES,
  EntryScan,
  entryBodyCrc,
  entryChannel,
  entryIndex,
  entrySize,
  MAGIC_NORMAL,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import type { SegmentReader } from './segment-reader.ts'

/** An intact entry. `body` is valid during the call only. */
export interface WalkedEntry {
  readonly index: number
  readonly term: number
  readonly position: number
  readonly sizeBytes: number
  readonly bodyCrc: number
  readonly chainCrc: number
  readonly isBarrier: boolean
  /** Written by Apache, without checksums. */
  readonly isUnsealed: boolean
  readonly body: Buffer
}

/** Corruption: a position where an entry is expected but none can be read. */
export interface WalkedBreak {
  readonly position: number
  /** The index that the entry here should have; -1 when unknown. */
  readonly index: number
  readonly reason: string
  /** The next intact entry; undefined when there is none. */
  readonly resumed: { readonly position: number; readonly index: number } | undefined
}

export interface WalkVisitor {
  /** Return false to end the walk. */
  entry(entry: WalkedEntry): boolean
  /** If the entries that follow `entry` need no visit: the end of the last of them. */
  skip?(entry: WalkedEntry): ChainEnd | undefined
  broken(found: WalkedBreak): void
  /** Called from time to time with the position reached. */
  progress?(position: number): void
}

const WINDOW_BYTES: number = 4 * 1024 ** 2
const PADDING_WINDOW_BYTES: number = 64 * 1024
/**
 * An entry begins with a magic number of four bytes, of which only the last is not zero. There may
 * be a gigabyte of zeros, which a search for this byte skips quickly.
 */
const MAGIC_LAST_BYTE: Buffer = Buffer.of(MAGIC_NORMAL)
const MAGIC_LAST_AT = 3

/** Texts for the reasons why an entry is corrupt. */
const REASONS: Readonly<Record<string, string>> = {
  unused: 'zeros where an entry should be',
  blank: 'zeros where an entry should be',
  short: 'the file ends inside the entry',
  magic: 'no entry begins here',
  size: 'its length is invalid',
  position: 'its recorded position is wrong',
  index: 'its index is wrong',
  bodyCrc: 'its body fails its checksum',
  chainCrc: 'its header checksum does not match the entry before',
  term: 'its term is below that of the entry before',
  unsealed: 'it has no checksums, but earlier entries have them',
  dirtyBlank: 'the unused end of the segment is not empty',
  gap: 'the segment is missing',
}

/** The entry that `scan` has just passed. */
export function entryOf(scan: EntryScan): WalkedEntry {
  const { entryPosition, position, index, term, chainCrc, offset } = scan
  const { bytes, view } = scan.window
  const sizeBytes = position - entryPosition
  const bodyCrc = entryBodyCrc(view, offset)
  return {
    index,
    term,
    position: entryPosition,
    sizeBytes,
    bodyCrc,
    chainCrc,
    isBarrier: entryChannel(view, offset) === CHANNEL_BARRIER,
    isUnsealed: chainCrc === 0 && bodyCrc === 0,
    body: bytes.subarray(offset + ENTRY_HEADER_BYTES, offset + sizeBytes),
  }
}

export class EntryWalk {
  readonly #data: SegmentReader
  readonly #visitor: WalkVisitor
  readonly #scan: EntryScan
  /** For padding, so that the entry after it stays in the other window. */
  readonly #paddings: ReadWindow

  constructor(data: SegmentReader, visitor: WalkVisitor) {
    this.#data = data
    this.#visitor = visitor
    const log = {
      segmentBytes: data.segmentBytes,
      read(position: number, target: Buffer, offset: number, maxBytes: number): number {
        visitor.progress?.(position)
        return data.read(position, target, offset, maxBytes)
      },
    }
    this.#scan = new EntryScan(log, WINDOW_BYTES)
    this.#paddings = new ReadWindow(data, PADDING_WINDOW_BYTES)
  }

  /**
   * Walks through the whole store. Returns the end position and the index of the last intact entry;
   * the index is -1 when there is none.
   */
  run(): { position: number; index: number } {
    const scan = this.#scan
    const start = this.#data.firstPosition
    let end = { position: start, index: -1 }
    if (start === this.#data.endPosition) return end
    scan.begin(start)
    for (;;) {
      const paddingAt = scan.position
      if (scan.next()) {
        if (scan.entryPosition > paddingAt) this.#checkPadding(paddingAt)
        end = { position: scan.position, index: scan.index }
        const entry = entryOf(scan)
        if (!this.#visitor.entry(entry)) return end
        const skipped = this.#visitor.skip?.(entry)
        if (skipped === undefined) continue
        scan.follow(skipped)
        end = skipped
      } else if (!this.#passCorruption()) return end
    }
  }

  /** Reports corruption and looks for the next intact entry. False when there is none. */
  #passCorruption(): boolean {
    const scan = this.#scan
    const { nextPosition: position, stop, term } = scan
    if (scan.position >= this.#data.endPosition) return false
    const index = scan.expected.index ?? -1
    const reason = this.#data.has(position) ? stop : 'gap'
    const resumeAt = this.#afterBody(index) ?? this.#nextEntry(position + 1)
    if (resumeAt < 0) {
      if (reason === 'unused') return false
      this.#report(position, index, reason)
      return false
    }
    const resumed = { position: resumeAt, index: entryIndex(scan.window.view, scan.offset) }
    this.#report(position, index, reason, resumed)
    scan.follow({ position: resumeAt, index: resumed.index - 1, term, chainCrc: UNKNOWN_CHAIN })
    return true
  }

  #report(position: number, index: number, reason: string, resumed?: WalkedBreak['resumed']): void {
    this.#visitor.broken({ position, index, reason: REASONS[reason] ?? reason, resumed })
  }

  /** The end of an entry whose body alone is corrupt, if the next entry starts there. */
  #afterBody(index: number): number | undefined {
    const { stop, nextPosition, window, offset } = this.#scan
    if (stop !== 'bodyCrc' || index < 0) return undefined
    const position = nextPosition + entrySize(window.view, offset)
    return this.#scan.look({ position, index: index + 1 }) === 'ok' ? position : undefined
  }

  /**
   * The next position from `from` on with an intact entry that names this position; -1 if there is
   * none.
   */
  #nextEntry(from: number): number {
    const { window } = this.#scan
    const { segmentBytes, endPosition } = this.#data
    for (let position = from; position < endPosition; position++) {
      const segmentEnd = position - (position % segmentBytes) + segmentBytes
      const magicAt = window.find(MAGIC_LAST_BYTE, position + MAGIC_LAST_AT, segmentEnd)
      position = magicAt < 0 ? segmentEnd - 1 : magicAt - MAGIC_LAST_AT
      if (magicAt >= 0 && this.#scan.look({ position }) === 'ok') return position
    }
    return -1
  }

  /** Padding has only zeros after its header. */
  #checkPadding(position: number): void {
    const { entryPosition, index } = this.#scan
    if (this.#paddings.isZero(position + BLANK_HEADER_BYTES, entryPosition)) return
    this.#report(position, index, 'dirtyBlank', { position: entryPosition, index })
  }
}
