/**
 * Quotas and usage by broker group, from all replicas, because each counts its own reads.
 * Invariant: a replica that does not report is named, so that partial sums never look complete.
 */

import { maxOf } from '@ringledger/base'
import {
  parseJsonBody,
  QUOTA_OUTCOMES,
  type QuotaReport,
  type QuotaUsage,
  RequestCode,
} from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'
import { AdminError, isUnsupported, RejectedError } from '../client/errors.ts'
import { inParallel } from '../client/parallel.ts'

export interface Replica {
  readonly broker: string
  readonly address: string
}

export interface Reports<Body> {
  readonly reports: readonly (Replica & { readonly body: Body })[]
  /** Addresses. */
  readonly unreachable: readonly string[]
  /** Those of Apache RocketMQ. */
  readonly unsupported: readonly string[]
}

export type BrokerUsage = QuotaUsage & { readonly broker: string }

const MAX_CONCURRENT_REQUESTS = 16
const SUMMED = ['messageRate', 'byteRate', 'delayed', 'rejected', 'dropped'] as const
const PEAKS = ['peakMessageRate', 'peakByteRate'] as const

export const KIND_NAMES: Readonly<Record<QuotaUsage['kind'], string>> = {
  user: 'user',
  topic: 'topic',
  consumerGroup: 'consumer group',
}

/** @throws RejectedError if the user lacks the permission */
export async function reportsOf<Body>(
  admin: Admin,
  replicas: readonly Replica[],
  request: AdminRequest,
): Promise<Reports<Body>> {
  const [unreachable, unsupported]: [string[], string[]] = [[], []]
  const found = await inParallel(replicas, MAX_CONCURRENT_REQUESTS, async (replica) => {
    try {
      const { body } = await admin.invokeBroker(replica.address, request)
      return [{ ...replica, body: parseJsonBody(body) as Body }]
    } catch (error) {
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (isDenied || !(error instanceof AdminError)) throw error
      const missing = isUnsupported(error) ? unsupported : unreachable
      missing.push(replica.address)
      return []
    }
  })
  return { reports: found.flat(), unreachable: unreachable.sort(), unsupported: unsupported.sort() }
}

/** `heaviest`: how many subjects of each kind a replica reports besides those with a quota. */
export function quotaReportsOf(
  admin: Admin,
  replicas: readonly Replica[],
  heaviest: number,
): Promise<Reports<QuotaReport>> {
  return reportsOf(admin, replicas, { code: RequestCode.GET_QUOTAS, ext: { heaviest } })
}

/** One row for each subject, direction and broker group; the heaviest first. */
export function usagesOf({ reports }: Reports<QuotaReport>): BrokerUsage[] {
  const all = reports.flatMap(({ broker, body }) => body.rows.map((row) => ({ ...row, broker })))
  const same = Map.groupBy(all, (row) => [row.broker, row.kind, row.direction, row.name].join(' '))
  return Array.from(same.values(), merged).sort(
    (left, right) => right.messageRate - left.messageRate || right.peakByteRate - left.peakByteRate,
  )
}

function merged(rows: readonly BrokerUsage[]): BrokerUsage {
  const usage = { ...(rows[0] as BrokerUsage) }
  for (const name of SUMMED) usage[name] = rows.reduce((sum, row) => sum + row[name], 0)
  for (const name of PEAKS) usage[name] = maxOf(rows.map((row) => row[name]))
  const throttling = QUOTA_OUTCOMES.find((one) => rows.some((row) => row.throttling === one))
  return { ...usage, ...(throttling && { throttling }) }
}
