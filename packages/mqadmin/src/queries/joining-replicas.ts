/**
 * Finds the replicas that are being added to a broker group. Such a replica registers only when it
 * has replicated the log up to its own addition, so until then only its leader knows about it.
 */

import type { BrokerStatus } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { answerOf, factOrDenial } from '../client/fact.ts'
import { progressAt } from './replica-health.ts'
import { peersIn } from './replica-names.ts'

export interface Joining {
  readonly isConnected: boolean
  readonly behindBytes: number
}

interface Replica {
  readonly id: number
  readonly address: string
  readonly selfId?: string | undefined
  readonly runtime: BrokerStatus | undefined
}

/**
 * By `dLegerSelfId`: the learners that do not respond, except those that have registered before and
 * are disconnected, which are down. `replicas`: those of one broker group that ever registered.
 */
export async function joiningReplicas(
  admin: Admin,
  replicas: readonly Replica[],
): Promise<Map<string, Joining>> {
  const joining = new Map<string, Joining>()
  const leader = replicas.find(
    ({ id, runtime }) => id === 0 && runtime?.optional('dLegerLearners')?.length,
  )
  const isSilent = (selfId: string): boolean =>
    !replicas.some((one) => one.selfId === selfId && one.runtime !== undefined)
  const peers = peersIn(leader?.runtime?.optional('dLegerPeers'))
  if (leader === undefined || !peers.keys().some(isSilent)) return joining
  const progress = answerOf(await factOrDenial(progressAt(admin, leader.address)))
  for (const { id, votes, connected, behindBytes } of progress ?? []) {
    const isNew = !replicas.some(({ selfId }) => selfId === id)
    if (votes || !isSilent(id) || !(isNew || connected)) continue
    joining.set(id, { isConnected: connected, behindBytes })
  }
  return joining
}
