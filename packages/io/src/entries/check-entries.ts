/**
 * Verifies entries read from files before they are used. Invariant: no byte of the log leaves a
 * replica unverified.
 */
import { BLANK_HEADER_BYTES, checkEntry, EntryChain } from '@ringledger/protocol'

export interface CheckedPosition {
  readonly segmentBytes: number
  /** `chainCrc` of the entry before, or `UNKNOWN_CHAIN`. */
  readonly previousChainCrc: number
  /** Index of the last entry in the range, if it is known. */
  readonly lastIndex: number | undefined
}

export interface CheckedRun {
  /** The position of the first corrupt entry; -1 if there is none. */
  readonly corruptAt: number
  readonly reason: string
  /** `chainCrc` of the last entry. */
  readonly chainCrc: number
}

/** `bytes` starts with the bytes [from, to) of the log. */
export function checkEntries(
  bytes: Buffer,
  from: number,
  to: number,
  place: CheckedPosition,
): CheckedRun {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const chain = new EntryChain(place.segmentBytes)
  chain.startAt(from, place.previousChainCrc)
  while (chain.nextPosition < to) {
    const at = chain.nextPosition - from
    const available = Math.min(chain.segmentRest, to - chain.nextPosition)
    const step = chain.take(checkEntry(bytes, view, at, available, chain.expected), view, at)
    if (step === 'entry') continue
    // After a checksummed entry, padding contains only zeros.
    const isGood = step === 'blank' && chain.nextPosition < to
    const paddingEnd = chain.nextPosition - from
    if (isGood && (chain.chainCrc === 0 || isZero(bytes, at + BLANK_HEADER_BYTES, paddingEnd)))
      continue
    return { corruptAt: from + at, reason: step, chainCrc: 0 }
  }
  if (place.lastIndex !== undefined && chain.index !== place.lastIndex) {
    return { corruptAt: chain.entryPosition, reason: 'index', chainCrc: 0 }
  }
  return { corruptAt: -1, reason: '', chainCrc: chain.chainCrc }
}

function isZero(bytes: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return false
  return true
}
