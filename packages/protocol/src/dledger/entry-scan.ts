/**
 * Reads and verifies a log's entries from its files. `EntryChain` decides which entries belong to
 * the log; this class supplies their bytes.
 */
import { type ReadByPosition, ReadWindow } from '@ringledger/base'
import {
  anchoredChainCrc,
  anchorOfEntry,
  BLANK_HEADER_BYTES,
  type ChainAnchor,
  checkEntry,
  ENTRY_HEADER_BYTES,
  type EntryCheck,
  type ExpectedEntry,
  entryChainCrc,
  entryIndex,
  entrySize,
  entryTerm,
} from './entry.ts'
import { type ChainBreak, type ChainEnd, EntryChain, endBeforeFirst } from './entry-chain.ts'

/** The data files of a log, or a read-only view of them. */
export interface ScannedLog extends ReadByPosition {
  readonly segmentBytes: number
}

/**
 * Why there is no next entry.
 * - `unused`: there are only zeros where it would be.
 * - `blank`: there are only zeros after padding.
 * - The others say what is wrong with it.
 */
export type ScanStop = ChainBreak | 'blank'

export class EntryScan extends EntryChain {
  /**
   * Bytes in this window are not read again until `forget`, so the files must not change in the
   * meantime.
   */
  readonly window: ReadWindow
  /** Where the entry that was looked at last begins in the window's bytes. */
  offset = 0
  /** Why `next` has found no entry; the entry would begin at `nextPosition`. */
  stop: ScanStop = 'unused'
  /** Without it, the first header of a trimmed log is checked only for its position and size. */
  anchor: ChainAnchor | undefined
  readonly #segmentBytes: number

  /** Reads `windowBytes` at a time. */
  constructor(log: ScannedLog, windowBytes: number) {
    super(log.segmentBytes)
    this.window = new ReadWindow(log, windowBytes)
    this.#segmentBytes = log.segmentBytes
  }

  /** Begins with the first entry of a log whose files begin at `position`. */
  begin(position: number): void {
    const first = this.firstEntry(position)
    if (first === undefined) this.startAt(position)
    else this.follow(endBeforeFirst(first.position, first.index))
  }

  /** Goes past the next entry; false if there is none that continues the log. */
  next(): boolean {
    for (;;) {
      const found = this.look(this.expected)
      const step = this.take(found, this.window.view, this.offset)
      if (step === 'entry') return true
      if (step === 'blank') continue
      this.stop = step === 'unused' && this.nextPosition > this.position ? 'blank' : step
      return false
    }
  }

  /** Checks the entry at any position, wherever the scan is. */
  look(expected: ExpectedEntry): EntryCheck {
    const { position } = expected
    const rest = this.#segmentBytes - (position % this.#segmentBytes)
    const held = this.#load(position, Math.min(rest, ENTRY_HEADER_BYTES))
    const found = this.#check(expected, Math.min(rest, held))
    if (found !== 'short' || held < BLANK_HEADER_BYTES) return found
    // What there is of the header is right, so its size can be believed.
    const sizeBytes = entrySize(this.window.view, this.offset)
    if (sizeBytes > rest) return found
    return this.#check(expected, Math.min(rest, this.#load(position, sizeBytes)))
  }

  /**
   * The end of the entry that starts at `position`; undefined if it is corrupt. `chainCrc` is
   * checked only if `previousChainCrc` is given.
   */
  single(position: number, previousChainCrc?: number): ChainEnd | undefined {
    const found = this.look({ position, previousChainCrc })
    if (found !== 'ok' && found !== 'legacy') return undefined
    const { view } = this.window
    return {
      position: position + entrySize(view, this.offset),
      index: entryIndex(view, this.offset),
      term: entryTerm(view, this.offset),
      chainCrc: entryChainCrc(view, this.offset),
    }
  }

  /** The term of the entry at `position`, if its header is intact and continues `before`. */
  sealedTerm(position: number, before: ChainEnd): number | undefined {
    if (before.chainCrc < 0) return undefined
    if (this.#load(position, ENTRY_HEADER_BYTES) < ENTRY_HEADER_BYTES) return undefined
    const { bytes, view } = this.window
    const isSealed = anchorOfEntry(bytes, view, this.offset).previousChainCrc === before.chainCrc
    return isSealed ? entryTerm(view, this.offset) : undefined
  }

  /**
   * The first entry of a log whose files begin at `position`; undefined if it is corrupt. If newer
   * versions of DLedger delete the first entries of a log, they start its first segment with
   * padding that ends at the first remaining entry.
   */
  firstEntry(position: number): { position: number; index: number } | undefined {
    let at = position
    if (this.look({ position }) === 'blank') {
      const sizeBytes = entrySize(this.window.view, this.offset)
      if (sizeBytes > this.#segmentBytes - (position % this.#segmentBytes)) return undefined
      at += sizeBytes
    }
    const entry = this.single(at)
    return entry === undefined ? undefined : { position: at, index: entry.index }
  }

  /** The files may have changed: read them again. */
  forget(): void {
    this.window.forget()
  }

  #load(position: number, wantBytes: number): number {
    const held = this.window.load(position, wantBytes)
    this.offset = this.window.offsetOf(position)
    return held
  }

  #check(expected: ExpectedEntry, availableBytes: number): EntryCheck {
    const { bytes, view } = this.window
    const found = checkEntry(bytes, view, this.offset, availableBytes, expected)
    if (found !== 'ok' || expected.previousChainCrc !== undefined) return found
    const previousChainCrc = anchoredChainCrc(this.anchor, view, this.offset)
    if (previousChainCrc === undefined) return found
    return checkEntry(bytes, view, this.offset, availableBytes, { ...expected, previousChainCrc })
  }
}
