/**
 * Finds the replicas that are being added to a broker group. Such a replica registers only when it
 * has replicated the log up to its own addition, so until then only its leader knows about it.
 */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from './admin.ts'
import { AdminError } from './errors.ts'
import { peersIn } from './replica-names.ts'

export interface Joining {
  readonly isConnected: boolean
  readonly behindBytes: number
}

interface Replica {
  readonly id: number
  readonly address: string
  readonly selfId?: string | undefined
  readonly runtime: Readonly<Record<string, string>> | undefined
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
  const leader = replicas.find(({ id, runtime }) => id === 0 && runtime?.dLegerLearners)
  const isSilent = (selfId: string): boolean =>
    !replicas.some((one) => one.selfId === selfId && one.runtime !== undefined)
  const peers = peersIn(leader?.runtime?.dLegerPeers)
  if (leader === undefined || !peers.keys().some(isSilent)) return joining
  for (const member of await membersAt(admin, leader.address)) {
    const { id, votes, connected, behindBytes } = asJsonObject(member, 'a replica')
    const isNew = !replicas.some(({ selfId }) => selfId === id)
    if (votes !== false || !isSilent(String(id)) || !(isNew || connected === true)) continue
    joining.set(String(id), { isConnected: connected === true, behindBytes: Number(behindBytes) })
  }
  return joining
}

async function membersAt(admin: Admin, address: string): Promise<unknown[]> {
  try {
    const response = await admin.invokeBroker(address, { code: RequestCode.GET_MEMBERS })
    const { members } = asJsonObject(parseJsonBody(response.body), 'the membership configuration')
    return Array.isArray(members) ? members : []
  } catch (error) {
    if (error instanceof AdminError) return []
    throw error
  }
}
