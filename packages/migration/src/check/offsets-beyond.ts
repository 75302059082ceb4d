/**
 * Finds consumer offsets beyond the end of a log. A slave replicates offsets and messages
 * separately, so a lagging slave may have offsets for messages that it lacks. This blocks a single
 * copy, but not a broker group in which another replica has those messages.
 */
import type { Comparison } from './compare.ts'
import { type CommittedOffset, committedOffsets } from './config-tables.ts'
import type { StoreReport } from './report.ts'

export interface OffsetBeyond extends CommittedOffset {
  /** Where the queue ends in the log. */
  readonly endOffset: number
}

/**
 * Compares the offsets in `report` with the queues of `log`. A queue without messages is left out:
 * it has expired, or is new.
 */
export function offsetsBeyond(
  report: Pick<StoreReport, 'config'>,
  log: Pick<StoreReport, 'queues'>,
): OffsetBeyond[] {
  const ends = new Map(
    log.queues.map((queue) => [`${queue.topic}@${queue.queueId}`, queue.lastQueueOffset + 1]),
  )
  return committedOffsets(report.config).flatMap((committed) => {
    const endOffset = ends.get(`${committed.topic}@${committed.queueId}`)
    return endOffset !== undefined && committed.offset > endOffset
      ? [{ ...committed, endOffset }]
      : []
  })
}

/** The reports, without the problems that the reference solves for the other replicas. */
export function reportsOfGroup(
  reports: readonly StoreReport[],
  { reference, copies }: Comparison,
): StoreReport[] {
  const whole = reports.find(({ store }) => store === reference)
  return reports.map((report) => {
    const copy = copies.find(({ store }) => store === report.store)
    if (whole === undefined || copy?.verdict.kind !== 'prefix') return report
    if (offsetsBeyond(report, whole).length > 0) return report
    const problems = report.problems.map((problem) =>
      problem.code === 'OFFSETS_AHEAD'
        ? {
            ...problem,
            advice: `${reference} has these messages: this replica receives them before it counts towards a majority`,
            blocks: false,
          }
        : problem,
    )
    return { ...report, problems }
  })
}
