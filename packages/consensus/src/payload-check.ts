/**
 * Verifies log bytes received from a peer before any are copied: position, size, checksums and
 * order of every entry. Invariant: verified bytes are whole, contiguous entries, each with its
 * preceding padding, from `fromPosition` to the end of the bytes.
 */
import {
  BLANK_HEADER_BYTES,
  checkEntry,
  ENTRY_HEADER_BYTES,
  EntryChain,
  entryIndex,
} from '@ringledger/protocol'
import type { EntryCheck } from './ports.ts'

/** Consecutive entries of one term. */
export interface RunSpan {
  term: number
  firstPosition: number
  firstIndex: number
}

export interface PayloadRun {
  ok: boolean
  /** Why the bytes are rejected, if `ok` is false. */
  problem: string
  endPosition: number
  lastIndex: number
  lastTerm: number
  lastChainCrc: number
  spans: RunSpan[]
  /**
   * The points at which to split the entries for copying: after an entry that crosses the end of an
   * arena lap, and before a piece becomes too long.
   */
  pieceEnds: number[]
}

export interface PayloadPlace {
  fromPosition: number
  /** The `chainCrc` of the entry before `fromPosition`; undefined if it is unknown. */
  previousChainCrc: number | undefined
  segmentBytes: number
  /** The size of one lap of the arena (see LogArena). */
  lapBytes: number
  /** The size of the longest entry, and of the longest piece that is copied at once. */
  maxPieceBytes: number
  entryCheck?: EntryCheck | undefined
}

/** The limit for entries was lowered, and the arena is small too. */
const TOO_LONG =
  'an entry larger than this replica accepts (raise logArenaSizeBytes to more than twice the largest entry in the log)'
const PROBLEMS: Readonly<Record<string, string>> = {
  size: 'an entry or padding of the wrong size (mappedFileSizeCommitLog must be equal on all replicas)',
  term: 'the term decreases',
}

export function checkPayload(
  bytes: Buffer,
  view: DataView,
  start: number,
  end: number,
  place: PayloadPlace,
): PayloadRun {
  return (
    checkWhole(bytes, view, start, end, place) ?? checkEachEntry(bytes, view, start, end, place)
  )
}

/** The usual payload in one call; undefined for others, and for what is wrong. */
function checkWhole(
  bytes: Buffer,
  view: DataView,
  start: number,
  end: number,
  place: PayloadPlace,
): PayloadRun | undefined {
  const { entryCheck, fromPosition, previousChainCrc, lapBytes, maxPieceBytes } = place
  const endPosition = fromPosition + end - start
  const isOnePiece =
    endPosition - fromPosition <= maxPieceBytes &&
    endPosition <= (Math.floor(fromPosition / lapBytes) + 1) * lapBytes
  if (entryCheck === undefined || previousChainCrc === undefined || !isOnePiece) return undefined
  if (end - start < ENTRY_HEADER_BYTES) return undefined
  if (!entryCheck.isRun(bytes, start, end, fromPosition, previousChainCrc, maxPieceBytes)) {
    return undefined
  }
  const { lastIndex, lastTerm, lastChainCrc } = entryCheck
  return {
    ok: true,
    problem: '',
    endPosition,
    lastIndex,
    lastTerm,
    lastChainCrc,
    spans: [{ term: lastTerm, firstPosition: fromPosition, firstIndex: entryIndex(view, start) }],
    pieceEnds: [endPosition],
  }
}

function checkEachEntry(
  bytes: Buffer,
  view: DataView,
  start: number,
  end: number,
  place: PayloadPlace,
): PayloadRun {
  const run: PayloadRun = {
    ok: true,
    problem: '',
    endPosition: place.fromPosition,
    lastIndex: -1,
    lastTerm: -1,
    lastChainCrc: 0,
    spans: [],
    pieceEnds: [],
  }
  const chain = new EntryChain(place.segmentBytes)
  chain.startAt(place.fromPosition, place.previousChainCrc)
  const pieces = new PieceSplitter(run.pieceEnds, place)
  const endPosition = place.fromPosition + end - start
  while (chain.nextPosition < endPosition) {
    const position = chain.nextPosition
    const at = start + position - place.fromPosition
    const available = Math.min(chain.segmentRest, end - at)
    const step = chain.take(checkEntry(bytes, view, at, available, chain.expected), view, at)
    if (step !== 'entry' && step !== 'blank') return reject(run, PROBLEMS[step] ?? step)
    const capacity = place.maxPieceBytes + (step === 'blank' ? BLANK_HEADER_BYTES : 0)
    if (chain.nextPosition - position > capacity) return reject(run, TOO_LONG)
    pieces.add(position, chain.nextPosition)
    if (step === 'blank') continue
    if (chain.term !== run.lastTerm) {
      const span = { term: chain.term, firstPosition: run.endPosition, firstIndex: chain.index }
      run.spans.push(span)
    }
    run.endPosition = chain.position
    run.lastIndex = chain.index
    run.lastTerm = chain.term
    run.lastChainCrc = chain.chainCrc
  }
  if (run.endPosition < endPosition) return reject(run, 'padding without an entry after it')
  pieces.finish()
  return run
}

/**
 * Splits the entries so that each piece is contiguous in the arena, where only a single entry may
 * cross the end of a lap (see LogArena).
 */
class PieceSplitter {
  readonly #ends: number[]
  readonly #lapBytes: number
  readonly #maxBytes: number
  #from: number
  #last: number
  #lapEnd: number

  constructor(ends: number[], place: PayloadPlace) {
    this.#ends = ends
    this.#lapBytes = place.lapBytes
    this.#maxBytes = place.maxPieceBytes
    this.#from = place.fromPosition
    this.#last = place.fromPosition
    this.#lapEnd = this.#lapEndAfter(place.fromPosition)
  }

  add(position: number, end: number): void {
    if (end - this.#from > this.#maxBytes && position > this.#from) this.#split(position)
    this.#last = end
    if (end >= this.#lapEnd) this.#split(end)
  }

  finish(): void {
    if (this.#last > this.#from) this.#split(this.#last)
  }

  #split(position: number): void {
    this.#ends.push(position)
    this.#from = position
    if (position >= this.#lapEnd) this.#lapEnd = this.#lapEndAfter(position)
  }

  #lapEndAfter(position: number): number {
    return (Math.floor(position / this.#lapBytes) + 1) * this.#lapBytes
  }
}

function reject(run: PayloadRun, problem: string): PayloadRun {
  run.ok = false
  run.problem = `${problem} at position ${run.endPosition}`
  return run
}
