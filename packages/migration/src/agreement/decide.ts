/**
 * Decides what a replica does with its copy of the old commit log, based on the reports of all
 * replicas. A pure function, so that replicas with the same reports reach the same result.
 * Invariants: a broker group starts only after all replicas have reported. It starts on the copy of
 * which more than half of the non-empty copies are prefixes. A diverging copy never joins.
 */
import { type CopyVerdict, compareReports } from '../check/compare.ts'
import type { CopyState } from './copy.ts'

export type LegacyLogDecision =
  | { readonly kind: 'wait'; readonly for: readonly string[] }
  /** This copy is complete, or no replica has one. */
  | { readonly kind: 'start' }
  /** Fetch the rest from one of `sources`, whose copies are equal to `reference`. */
  | {
      readonly kind: 'complete'
      readonly reference: CopyState
      readonly sources: readonly string[]
    }
  /** This copy conflicts with that of replica `than`. */
  | { readonly kind: 'refuse'; readonly than: string; readonly verdict: Relation }

/** The relation between two copies. `ahead`: longer than the copy of a running broker group. */
export type Relation = CopyVerdict | { readonly kind: 'ahead' }

const BEHIND: ReadonlySet<string> = new Set(['empty', 'prefix', 'incomplete'])

/** `copies` contains all reports received, including this replica's. */
export function decideLegacyLog(
  selfId: string,
  copies: ReadonlyMap<string, CopyState>,
  missing: readonly string[],
): LegacyLogDecision {
  const formed = [...copies].filter(([id, copy]) => copy.formed && id !== selfId)
  if (formed.length > 0) return join(selfId, copies, longest(formed))
  if (missing.length > 0) return { kind: 'wait', for: missing }
  const given = [...copies].filter(([, { report }]) => report.messages > 0)
  if (given.length === 0) return { kind: 'start' }
  const reference = chooseReference(given)
  if (reference === undefined) {
    const own = copies.get(selfId) as CopyState
    const other = given.find(([id, copy]) => id !== selfId && !isUsable(relation(own, copy)))
    const [than, against] = other ?? given[0]!
    return { kind: 'refuse', than, verdict: relation(own, against) }
  }
  return join(selfId, copies, reference)
}

/** The copy of which more than half of the candidates are prefixes, equal copies included. */
function chooseReference(
  given: readonly (readonly [string, CopyState])[],
): readonly [string, CopyState] | undefined {
  let best: { member: readonly [string, CopyState]; supporters: number } | undefined
  for (const member of given) {
    const supporters = given.filter(([, copy]) => isUsable(relation(copy, member[1]))).length
    const isBetter =
      best === undefined ||
      supporters > best.supporters ||
      (supporters === best.supporters &&
        member[1].report.endOffset > best.member[1].report.endOffset)
    if (isBetter) best = { member, supporters }
  }
  return best !== undefined && best.supporters * 2 > given.length ? best.member : undefined
}

function join(
  selfId: string,
  copies: ReadonlyMap<string, CopyState>,
  [than, reference]: readonly [string, CopyState],
): LegacyLogDecision {
  const own = copies.get(selfId) as CopyState
  const verdict = relation(own, reference)
  if (verdict.kind === 'same') return { kind: 'start' }
  if (!BEHIND.has(verdict.kind)) return { kind: 'refuse', than, verdict }
  const sources = [...copies]
    .filter(([id, copy]) => id !== selfId && relation(copy, reference).kind === 'same')
    .map(([id]) => id)
  return { kind: 'complete', reference, sources }
}

function longest(members: readonly (readonly [string, CopyState])[]): readonly [string, CopyState] {
  return members.reduce((best, next) =>
    next[1].report.endOffset > best[1].report.endOffset ? next : best,
  )
}

function isUsable({ kind }: Relation): boolean {
  return kind === 'same' || BEHIND.has(kind)
}

/** Compares `copy` with `reference`. */
export function relation(copy: CopyState, reference: CopyState): Relation {
  if (copy.report === reference.report) return { kind: 'same' }
  const compared = compareReports([copy.report, reference.report])
  const verdict = compared.copies[0]?.verdict ?? { kind: 'same' }
  const isMeasured = isReference(copy, reference)
  if (!isMeasured) return verdict
  if (verdict.kind === 'same') return verdict
  // Files that retention deleted from the reference are no loss.
  const coversIt = copy.report.endOffset === reference.report.endOffset
  if (verdict.kind === 'incomplete' && coversIt) return { kind: 'same' }
  return BEHIND.has(verdict.kind) ? { kind: 'ahead' } : verdict
}

/**
 * Whether `compareReports` takes `copy` as its reference, and measures the other one against it.
 */
function isReference(copy: CopyState, other: CopyState): boolean {
  const [left, right] = [copy.report, other.report]
  if (left.endOffset !== right.endOffset) return left.endOffset > right.endOffset
  return left.messages >= right.messages
}
