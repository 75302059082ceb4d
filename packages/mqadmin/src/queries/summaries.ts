/**
 * The metrics of all topics or consumer groups, with one request per broker group. Invariant: a
 * broker group that does not report is named, so that partial sums are never shown as complete.
 */
import { asJsonObject, parseJsonBody } from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'
import { AdminError, isUnsupported, RejectedError } from '../client/errors.ts'
import { type Broker, missingBrokers } from './queries.ts'

export type Metrics = Record<string, number>

/** By the name in the first column. Undefined if the broker does not support the request. */
export async function summariesAt(
  admin: Admin,
  address: string,
  request: AdminRequest,
): Promise<{ rows: Map<string, Metrics>; isLagComplete: boolean } | undefined> {
  const response = await admin.invokeBroker(address, request).catch((error: unknown) => {
    if (!isUnsupported(error)) throw error
  })
  if (response === undefined) return undefined
  const body = asJsonObject(parseJsonBody(response.body), 'the summaries')
  const { columns, rows } = body
  if (!Array.isArray(columns) || !Array.isArray(rows) || !rows.every(Array.isArray)) {
    throw new AdminError(`the broker at ${address} sent malformed summaries`)
  }
  const found = new Map<string, Metrics>()
  for (const row of rows) {
    const metrics: Metrics = {}
    for (let at = 1; at < columns.length; at++) metrics[String(columns[at])] = Number(row[at])
    found.set(String(row[0]), metrics)
  }
  return { rows: found, isLagComplete: body.isLagComplete === true }
}

export interface Summaries {
  readonly metrics: ReadonlyMap<string, Metrics>
  /** Broker groups that are down or have no leader. */
  readonly unreachable: readonly string[]
  /** Broker groups that run Apache RocketMQ. */
  readonly unsupported: readonly string[]
  /** False while a broker group is still counting messages in flight or in retry. */
  readonly isLagComplete: boolean
}

/** Sums over the broker groups; a consumer is connected to each of them, and counts once. */
export async function summariesOf(
  admin: Admin,
  brokers: readonly Broker[],
  request: AdminRequest,
): Promise<Summaries> {
  const metrics = new Map<string, Metrics>()
  const unreachable = await missingBrokers(admin, brokers)
  const unsupported: string[] = []
  let isLagComplete = true
  const add = async ({ name, addresses }: Broker): Promise<void> => {
    const leader = addresses.get(0)
    try {
      if (leader === undefined) throw new AdminError(`${name} has no leader`)
      const found = await summariesAt(admin, leader, request)
      if (found === undefined) unsupported.push(name)
      else isLagComplete &&= found.isLagComplete
      for (const [key, own] of found?.rows ?? []) metrics.set(key, combined(own, metrics.get(key)))
    } catch (error) {
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (isDenied || !(error instanceof AdminError)) throw error
      unreachable.push(name)
    }
  }
  await Promise.all(brokers.map(add))
  return {
    metrics,
    unreachable: unreachable.sort(),
    unsupported: unsupported.sort(),
    isLagComplete,
  }
}

function combined(own: Metrics, others: Metrics = {}): Metrics {
  for (const column in others) {
    const [left = 0, right = 0] = [own[column], others[column]]
    own[column] =
      column === 'consumers' ? Math.max(left, right) : Math.round((left + right) * 100) / 100
  }
  return own
}
