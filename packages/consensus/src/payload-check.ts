/**
 * Checks log bytes received from a peer before any of them are copied: place, size, checksums and
 * order of every entry. Owns the invariant: bytes that pass are whole entries without gaps, each
 * with the blank before it, from `fromPosition` to the end of the bytes.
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
  /** Why the bytes are refused, if `ok` is false. */
  problem: string
  endPosition: number
  lastIndex: number
  lastTerm: number
  lastChainCrc: number
  spans: RunSpan[]
  /**
   * Where to cut the entries into pieces for copying: after an entry that crosses the end of an
   * arena lap, and before a piece becomes too long.
   */
  pieceEnds: number[]
}

export interface PayloadPlace {
  fromPosition: number
  /** The `chainCrc` of the entry before `fromPosition`; undefined if this node does not know it. */
  previousChainCrc: number | undefined
  segmentBytes: number
  /** The size of one lap of the arena (see LogArena). */
  lapBytes: number
  /** The size of the longest entry, and of the longest piece that is copied at once. */
  maxPieceBytes: number
  entryCheck?: EntryCheck | undefined
}

/** The members of the group are configured differently. */
const TOO_LONG = 'an entry longer than this node takes (maxMessageSize must be equal on all nodes)'
const PROBLEMS: Readonly<Record<string, string>> = {
  size: 'an entry or blank of a wrong size (mappedFileSizeCommitLog must be equal on all nodes)',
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
  const pieces = new PieceCutter(run.pieceEnds, place)
  const endPosition = place.fromPosition + end - start
  while (chain.nextPosition < endPosition) {
    const position = chain.nextPosition
    const at = start + position - place.fromPosition
    const available = Math.min(chain.segmentRest, end - at)
    const step = chain.take(checkEntry(bytes, view, at, available, chain.expected), view, at)
    if (step !== 'entry' && step !== 'blank') return reject(run, PROBLEMS[step] ?? step)
    const room = place.maxPieceBytes + (step === 'blank' ? BLANK_HEADER_BYTES : 0)
    if (chain.nextPosition - position > room) return reject(run, TOO_LONG)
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
  if (run.endPosition < endPosition) return reject(run, 'a blank without an entry after it')
  pieces.finish()
  return run
}

/**
 * Cuts the entries so that each piece is contiguous in the arena, where only a single entry may
 * cross the end of a lap (see LogArena).
 */
class PieceCutter {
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
    if (end - this.#from > this.#maxBytes && position > this.#from) this.#cut(position)
    this.#last = end
    if (end >= this.#lapEnd) this.#cut(end)
  }

  finish(): void {
    if (this.#last > this.#from) this.#cut(this.#last)
  }

  #cut(position: number): void {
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
