/**
 * `mqadmin store restore` from a bucket. Invariant: the outcome and every warning are printed
 * before an existing store is changed.
 */

import { type BucketRestorePlan, restoreBrokerFromBucket } from '@ringledger/broker/offline'
import type { NodeSettings } from '@ringledger/settings'
import { AdminError, UsageError } from '../client/errors.ts'
import { formatZonedTime, parseTime } from '../client/time.ts'
import type { AdminIo, Section, View } from '../client/view.ts'
import { withProgress } from './with-progress.ts'

export interface BucketArguments {
  readonly from: string
  readonly replace?: boolean
  readonly supersede?: boolean
  readonly until?: string
  readonly untilPosition?: string
  readonly dryRun?: boolean
}

export async function restoreFromBucket(
  settings: NodeSettings,
  options: BucketArguments,
  io: AdminIo,
  nextStep: Section,
): Promise<View> {
  const { from, replace, supersede, dryRun: isDryRun } = options
  const limit = limitOf(options)
  const info = await withProgress(from, io, (onProgress) =>
    restoreBrokerFromBucket(settings, {
      from,
      replace,
      supersede,
      isDryRun,
      ...limit,
      onProgress,
      onPlan: (plan) => announce(plan, options, io),
      onLaterEntry: ({ position, storedMs }) => {
        io.stderr.write(
          `mqadmin: warning: a clock was wrong. An entry stored at ${formatZonedTime(storedMs)} is ` +
            'restored, because entries from before --until follow it. To end before it, use ' +
            `--until-position ${position}\n`,
        )
      },
    }),
  )
  const fields: Section = {
    kind: 'fields',
    fields: [
      ['Taken from', `${info.brokerName}, ${info.from}`],
      ['Last entry stored at', formatZonedTime(info.lastStoredMs)],
      isDryRun
        ? ['End position', info.endPosition]
        : ['Entries', `${info.firstIndex} to ${info.lastIndex}`],
      ['Bytes', info.sizeBytes],
    ],
  }
  const verified: Section = { kind: 'text', text: 'The backup is verified. Nothing was changed.' }
  return { json: info, sections: [fields, isDryRun ? verified : nextStep] }
}

function limitOf({ until, untilPosition }: BucketArguments): {
  untilMs?: number
  untilPosition?: number
} {
  if (untilPosition === undefined) return until === undefined ? {} : { untilMs: parseTime(until) }
  if (until !== undefined) throw new UsageError('give either --until or --until-position')
  if (/^\d{1,15}$/.test(untilPosition)) return { untilPosition: Number(untilPosition) }
  throw new UsageError(`--until-position: '${untilPosition}' is not a physical offset`)
}

function announce(plan: BucketRestorePlan, { replace }: BucketArguments, io: AdminIo): void {
  const { from, endPosition, unusableToMs, historyElsewhere } = plan
  const say = (text: string): void => void io.stderr.write(`mqadmin: ${text}\n`)
  const last = `the entry stored at ${formatZonedTime(plan.lastStoredMs)}`
  if (unusableToMs > 0) {
    const gap =
      `the backup has a gap after ${last}. Its later entries, stored until ` +
      `${formatZonedTime(unusableToMs)}, cannot be restored`
    if (replace) {
      const remedy = `to replace the store with the log before the gap, add --until-position ${endPosition}`
      throw new AdminError(`${gap}; nothing was changed`, remedy)
    }
    say(`warning: ${gap}`)
  }
  say(`the restore from ${from} ends with ${last}, at position ${endPosition}`)
  if (historyElsewhere === '') return
  say(
    `warning: ${historyElsewhere} has the history of topics, but this broker has another ` +
      'objectStoreBucket or objectStorePrefix. If its topics have a history, it cannot read that, ' +
      'and its retention stops. Copy each ID/class-* to its prefix, or remove ' +
      'tiered.retention.time from the topics: see docs/operate/history.md',
  )
}
