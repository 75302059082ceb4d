/**
 * Compares the logs of a broker group's replicas by their reports. A copy is identical to the
 * reference, is a prefix of it, diverges at some offset, or cannot be decided from the reports.
 * Every verdict is backed by digests.
 */
import type { FileReport, Mark, StoreReport } from './report.ts'

export type CopyVerdict =
  /** The data is the same, byte for byte. */
  | { readonly kind: 'same' }
  /** This copy is a prefix of the reference. */
  | {
      readonly kind: 'prefix'
      readonly missingBytes: number
      /** Undefined when the reports do not show how many messages follow the end of this copy. */
      readonly missingMessages?: number
    }
  /** The copy has no messages. */
  | { readonly kind: 'empty' }
  /** The common data is identical, but this copy lacks files at the start or in the middle. */
  | { readonly kind: 'incomplete'; readonly missingFiles: readonly string[] }
  /** The first difference is in `[fromOffset, beforeOffset)`. */
  | {
      readonly kind: 'different'
      readonly file: string
      readonly fromOffset: number
      readonly beforeOffset: number
    }
  /** The segment sizes differ, so the copies cannot belong to one broker group. */
  | { readonly kind: 'otherSegments' }
  /** Equal as far as there are digests. A digest of the reference at `atOffset` would decide. */
  | { readonly kind: 'undecided'; readonly atOffset: number }

/** A table under `config/` that differs from the reference's. */
export interface TableDifference {
  readonly name: string
  readonly onlyHere: readonly string[]
  readonly onlyInReference: readonly string[]
}

export interface CopyComparison {
  readonly store: string
  readonly verdict: CopyVerdict
  readonly tables: readonly TableDifference[]
}

export interface Comparison {
  /**
   * The copy with the longest log, in controller mode among those with the highest master epoch.
   * The others are compared with it.
   */
  readonly reference: string
  /** In controller mode: the master epoch of the reference. */
  readonly epoch?: number
  readonly copies: readonly CopyComparison[]
}

/** Compares two or more reports. The first of several equally long copies is the reference. */
export function compareReports(reports: readonly StoreReport[]): Comparison {
  const [first, ...rest] = reports
  if (first === undefined) throw new RangeError('there is nothing to compare')
  const reference = rest.reduce((best, next) => (isBetter(next, best) ? next : best), first)
  return {
    reference: reference.store,
    ...(reference.epoch === undefined ? {} : { epoch: reference.epoch }),
    copies: reports
      .filter((report) => report !== reference)
      .map((report) => ({
        store: report.store,
        verdict: compareLogs(report, reference),
        tables: isEmpty(report) ? [] : compareTables(report, reference),
      })),
  }
}

/**
 * The higher epoch wins, because a deposed master's log may be longer but unreplicated. Then the
 * longer log wins, and of two with the same end offset, the one that starts earlier.
 */
function isBetter(next: StoreReport, best: StoreReport): boolean {
  const [nextEpoch = 0, bestEpoch = 0] = [next.epoch, best.epoch]
  if (nextEpoch !== bestEpoch) return nextEpoch > bestEpoch
  if (next.endOffset !== best.endOffset) return next.endOffset > best.endOffset
  return next.messages > best.messages
}

function isEmpty(report: StoreReport): boolean {
  return report.messages === 0
}

function compareLogs(copy: StoreReport, reference: StoreReport): CopyVerdict {
  if (isEmpty(copy)) return isEmpty(reference) ? { kind: 'same' } : { kind: 'empty' }
  if (copy.segmentBytes !== reference.segmentBytes) return { kind: 'otherSegments' }
  const missingFiles: string[] = []
  for (const file of reference.files) {
    if (file.messages === 0 || file.offset >= copy.endOffset) continue
    const own = copy.files.find(({ offset }) => offset === file.offset)
    if (own === undefined) {
      missingFiles.push(file.name)
      continue
    }
    const verdict = compareFiles(own, file, copy, reference)
    if (verdict !== undefined) return verdict
  }
  if (missingFiles.length > 0) return { kind: 'incomplete', missingFiles }
  if (copy.endOffset === reference.endOffset) return { kind: 'same' }
  return prefixOf(copy, reference)
}

/** Undefined when the copy is equal as far as it reaches. */
function compareFiles(
  own: FileReport,
  other: FileReport,
  copy: StoreReport,
  reference: StoreReport,
): CopyVerdict | undefined {
  if (own.endOffset === other.endOffset && own.digest === other.digest) return undefined
  const [low, high] = differingRange(own, other)
  const different = { kind: 'different', file: own.name } as const
  if (high < Math.min(own.endOffset, other.endOffset)) {
    return { ...different, fromOffset: low, beforeOffset: high }
  }
  const unequal = firstUnequalMessage(own, other, low)
  if (unequal !== undefined && unequal < own.endOffset) {
    return { ...different, fromOffset: unequal, beforeOffset: unequal + 1 }
  }
  const isLast = own.offset + reference.segmentBytes >= copy.endOffset
  if (own.endOffset === other.endOffset || !isLast || own.endOffset > other.endOffset) {
    const beforeOffset = Math.max(own.endOffset, other.endOffset)
    return { ...different, fromOffset: low, beforeOffset }
  }
  if (unequal !== undefined) return undefined
  const mark = other.marks.find(({ offset }) => offset === own.endOffset)
  if (mark === undefined) return { kind: 'undecided', atOffset: own.endOffset }
  if (mark.digest === own.digest) return undefined
  return { ...different, fromOffset: low, beforeOffset: own.endOffset }
}

/**
 * The offset of the first message that only one copy has, or the copy's end offset if there is
 * none. Undefined if the tail digests do not reach back to `low`.
 */
function firstUnequalMessage(own: FileReport, other: FileReport, low: number): number | undefined {
  const [ownFirst, otherFirst] = [own.tail?.[0], other.tail?.[0]]
  if (own.tail === undefined || other.tail === undefined) return undefined
  if (ownFirst === undefined || otherFirst === undefined) return undefined
  if (Math.max(ownFirst.offset, otherFirst.offset) > low) return undefined
  const others = new Map(other.tail.map(({ offset, digest }) => [offset, digest]))
  const from = otherFirst.offset
  const unequal = own.tail.find(({ offset, digest }) => {
    return offset >= from && others.get(offset) !== digest
  })
  return unequal?.offset ?? own.endOffset
}

/**
 * A digest covers everything before it, so the difference lies between the last equal and the first
 * unequal one.
 */
function differingRange(own: FileReport, other: FileReport): [low: number, high: number] {
  let low = own.offset
  for (const { offset, digest } of own.marks) {
    const same = other.marks.find((mark: Mark) => mark.offset === offset)
    if (same === undefined) continue
    if (same.digest !== digest) return [low, offset]
    low = offset
  }
  return [low, Number.POSITIVE_INFINITY]
}

function prefixOf(copy: StoreReport, reference: StoreReport): CopyVerdict {
  const missingBytes = reference.endOffset - copy.endOffset
  const complete = copy.firstOffset === reference.firstOffset
  return complete
    ? { kind: 'prefix', missingBytes, missingMessages: reference.messages - copy.messages }
    : { kind: 'prefix', missingBytes }
}

function compareTables(copy: StoreReport, reference: StoreReport): TableDifference[] {
  return reference.config.flatMap(({ name, entries }) => {
    const own = new Set(copy.config.find((table) => table.name === name)?.entries ?? [])
    const others = new Set(entries)
    const onlyHere = [...own].filter((entry) => !others.has(entry))
    const onlyInReference = [...others].filter((entry) => !own.has(entry))
    if (onlyHere.length + onlyInReference.length === 0) return []
    return [{ name, onlyHere, onlyInReference }]
  })
}
