/** What replicas report about each other's health. A stalled replica cannot report its own. */

import type { Cell, Degradation } from '@ringledger/base'
import type { ReplicaView } from '@ringledger/engine/membership-steps'
import type { BrokerStatus } from '@ringledger/protocol'
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'

/** The causes by `dLegerSelfId`. `runtimes`: those of one broker group's replicas. */
export function degradationsIn(
  runtimes: readonly (BrokerStatus | undefined)[],
): Map<string, Degradation> {
  const causes = new Map(
    runtimes.flatMap((runtime) => Object.entries(runtime?.optional('raftDegraded') ?? {})),
  )
  // 0.7.0 lists these with `slow_dispatch` as their cause.
  for (const id of runtimes.flatMap((runtime) => runtime?.optional('raftDispatchBlocked') ?? []))
    causes.set(id, 'blocked_dispatch')
  return causes
}

/** A leader's view of the replicas; undefined if it no longer leads. @throws AdminError */
export async function progressAt(
  admin: Admin,
  address: string,
): Promise<ReplicaView[] | undefined> {
  const response = await admin.invokeBroker(address, { code: RequestCode.GET_MEMBERS })
  const { leads, members } = asJsonObject(
    parseJsonBody(response.body),
    'the membership configuration',
  )
  return leads !== false && Array.isArray(members)
    ? (members as unknown as ReplicaView[])
    : undefined
}

/** A leader reports `replicating` only for its peers. */
export function isReplicating({ connected, replicating }: ReplicaView): boolean {
  return connected && replicating !== false
}

/**
 * How far a replica of a standby site is behind. Its leader's figure starts again at a failover,
 * so it serves only if the replica does not respond.
 */
export function standbyBehindMs(
  runtime: BrokerStatus | undefined,
  progress: ReplicaView | undefined,
): number | undefined {
  return runtime?.optional('standbyBehindMs') ?? progress?.behindMs
}

export const PROGRESS_COLUMNS: readonly string[] = [
  'Replica',
  'Address',
  'Role',
  '>Bytes behind',
  '>Round trip',
]

/** A leader's view of one replica, as a table row. */
export function progressRow(replica: ReplicaView, leaderId: string | undefined): Cell[] {
  const { id, address, votes, witness, connected, replicating, degraded } = replica
  const voter = witness ? 'witness' : 'follower'
  const parts = [id === leaderId ? 'leader' : votes ? voter : 'learner']
  if (!connected) parts.push('not connected')
  else if (replicating === false) parts.push('not replicating')
  if (degraded !== undefined) parts.push(`degraded: ${degraded}`)
  return [id, address, parts.join(', '), replica.behindBytes, roundTripText(replica.roundTripMs)]
}

export function roundTripText(roundTripMs: number | undefined): string {
  return roundTripMs === undefined ? '' : `${roundTripMs.toFixed(roundTripMs < 10 ? 1 : 0)} ms`
}
