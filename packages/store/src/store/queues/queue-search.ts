/**
 * Binary searches in one consume queue. They rely on physical offsets and store times never
 * decreasing. Fillers, which replace messages that are gone from the log, are skipped.
 */
import type { ConsumeQueueUnit } from '@ringledger/protocol'

export type TimeBoundary = 'lower' | 'upper'

/** The queue operations that a search needs. */
export interface SearchableQueue {
  readonly firstStoredOffset: number
  readonly localMinOffset: number
  readonly maxOffset: number
  unitAt(queueOffset: number, out: ConsumeQueueUnit): boolean
  read(
    fromOffset: number,
    maxUnits: number,
    visit: (
      queueOffset: number,
      physicalOffset: number,
      sizeBytes: number,
      tagsCode: number,
    ) => boolean,
  ): number
}

/** Reads the first non-filler unit of [from, to) into `out`. Returns its offset, or `to`. */
function nextUnit(queue: SearchableQueue, from: number, to: number, out: ConsumeQueueUnit): number {
  if (from >= to || queue.unitAt(from, out)) return from
  return queue.read(from, to - from, (_offset, physicalOffset, sizeBytes, tagsCode) => {
    out.physicalOffset = physicalOffset
    out.sizeBytes = sizeBytes
    out.tagsCode = tagsCode
    return false
  })
}

/**
 * The smallest offset in [low, high) whose message satisfies `isLater`; `high` if there is none. A
 * filler compares like the next unit.
 */
function firstWhere(
  queue: SearchableQueue,
  low: number,
  high: number,
  isLater: (unit: ConsumeQueueUnit) => boolean,
): number {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  let from = low
  let to = high
  while (from < to) {
    // A light queue's offsets can be so large that their sum is inexact.
    const middle = from + Math.floor((to - from) / 2)
    const probe = nextUnit(queue, middle, to, unit)
    if (probe === to || isLater(unit)) to = middle
    else from = probe + 1
  }
  return nextUnit(queue, from, high, unit)
}

/**
 * The first unit that is no filler and whose message starts at or above `logMinPosition`; maxOffset
 * when there is none.
 */
export function findOldestReadable(queue: SearchableQueue, logMinPosition: number): number {
  const { firstStoredOffset, maxOffset } = queue
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  if (firstStoredOffset === maxOffset) return maxOffset
  if (queue.unitAt(firstStoredOffset, unit) && unit.physicalOffset >= logMinPosition) {
    return firstStoredOffset
  }
  return firstWhere(
    queue,
    firstStoredOffset,
    maxOffset,
    (found) => found.physicalOffset >= logMinPosition,
  )
}

/** See `ConsumeQueue.offsetByTime`. */
export function findOffsetByTime(
  queue: SearchableQueue,
  timestampMs: number,
  boundary: TimeBoundary,
  storeTimestampOf: (physicalOffset: number, sizeBytes: number) => number,
): number {
  const { localMinOffset: minOffset, maxOffset } = queue
  const storedFrom = (limitMs: number): number =>
    firstWhere(
      queue,
      minOffset,
      maxOffset,
      (unit) => storeTimestampOf(unit.physicalOffset, unit.sizeBytes) >= limitMs,
    )
  const lower = storedFrom(timestampMs)
  if (boundary === 'lower' || lower === maxOffset) return lower
  return Math.max(minOffset, storedFrom(timestampMs + 1) - 1)
}
