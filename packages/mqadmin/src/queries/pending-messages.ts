/** The timer, delayed, half and abandoned messages that leaders count for their topics. */
import {
  PENDING_KINDS,
  type PendingKind,
  type PendingReport,
  parseJsonBody,
  RequestCode,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, isUnsupported } from '../client/errors.ts'
import type { Section } from '../client/view.ts'
import type { Broker } from './queries.ts'

export type PendingTotals = Record<PendingKind, number> & {
  /** Broker groups whose messages are not counted, or only in part. */
  readonly incomplete: string[]
}

const LABELS: Readonly<Record<PendingKind, string>> = {
  timer: 'with a timer',
  delayed: 'with a delay level',
  half: 'in open transactions',
  abandoned: 'in abandoned transactions',
}

/** Without a topic, for all of them. */
export async function pendingAt(admin: Admin, leader: string, topic = ''): Promise<PendingReport> {
  const request = { code: RequestCode.GET_PENDING_MESSAGES, ext: { topic } }
  return parseJsonBody((await admin.invokeBroker(leader, request)).body) as PendingReport
}

/** Undefined if all brokers are Apache's, which count nothing. */
export async function pendingOf(
  admin: Admin,
  brokers: readonly Broker[],
  topic: string,
): Promise<PendingTotals | undefined> {
  const totals: PendingTotals = { timer: 0, delayed: 0, half: 0, abandoned: 0, incomplete: [] }
  let unsupportedCount = 0
  const onError = (error: unknown): undefined => {
    if (!(error instanceof AdminError)) throw error
    if (isUnsupported(error)) unsupportedCount += 1
  }
  for (const { name, addresses } of brokers) {
    const leader = addresses.get(0)
    const report =
      leader === undefined ? undefined : await pendingAt(admin, leader, topic).catch(onError)
    for (const { kind, messages } of report?.counts ?? []) totals[kind] += messages
    if (report?.isComplete !== true) totals.incomplete.push(name)
  }
  return unsupportedCount === brokers.length ? undefined : totals
}

/** Empty if nothing is pending. */
export function pendingSections(heading: string, totals: PendingTotals | undefined): Section[] {
  if (totals === undefined) return []
  const parts = PENDING_KINDS.flatMap((kind) =>
    totals[kind] > 0 ? `${totals[kind]} ${LABELS[kind]}` : [],
  )
  const lines = parts.length === 0 ? [] : [`${heading}: ${parts.join(', ')}`]
  if (totals.incomplete.length > 0) {
    lines.push(`pending messages could not be counted in full on ${totals.incomplete.join(', ')}`)
  }
  return lines.length === 0 ? [] : [{ kind: 'text', text: lines.join('\n') }]
}
