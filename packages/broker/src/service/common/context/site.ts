/**
 * What a replica tells `mqadmin site` about its site, and when it accepts a promotion. Invariant: a
 * replica that has a leader, or may be about to get one from an election, is never promoted.
 */
import { addressesOf } from '@ringledger/engine/settings'
import { ResponseCode } from '@ringledger/protocol'
import { parsePeers } from '@ringledger/settings'
import type { Promotion } from '../../../shared/broker-group-changes.ts'
import type { Needs } from './context.ts'
import { type BrokerRequest, RequestError } from './request.ts'
import type { RoleView } from './role.ts'

export interface SiteReport {
  readonly name: string
  readonly brokerName: string
  readonly selfId: string
  /** The replicas of the site, from `dLegerPeers`. */
  readonly replicas: ReturnType<typeof addressesOf>
  readonly preferredLeaderIds: readonly string[]
  /** Empty until the id is committed. */
  readonly groupId: string
  readonly appliedPosition: number
  /** See `StandbyProgress`; 0 on a voter. */
  readonly completeUntilMs: number
  /** It has had no leader for longer than an election takes. */
  readonly isLeaderless: boolean
}

/** Undefined without `siteName`. */
export function siteReportOf({
  settings,
  role,
  store,
}: Needs<'role' | 'settings' | 'store'>): SiteReport | undefined {
  if (settings.siteName === '') return undefined
  return {
    name: settings.siteName,
    brokerName: settings.brokerName,
    selfId: settings.dLegerSelfId,
    replicas: addressesOf(settings.peers),
    preferredLeaderIds: settings.preferredLeaderIds,
    groupId: role.standing?.groupId ?? '',
    appliedPosition: store.dispatchedPosition,
    completeUntilMs: Math.floor(role.standbySite?.completeUntilMs ?? 0),
    isLeaderless: isLeaderless(role),
  }
}

/** Validates PROMOTE_REPLICA. @throws RequestError */
export function promotionIn(
  { ext }: BrokerRequest,
  { settings, role }: Needs<'role' | 'settings'>,
): Promotion {
  const { INVALID_PARAMETER, SYSTEM_ERROR } = ResponseCode
  const { siteName, dLegerSelfId: selfId } = settings
  if (siteName === '' || ext.siteName !== siteName) {
    throw new RequestError(INVALID_PARAMETER, `${selfId} is not in the site that is being promoted`)
  }
  const voters = parsePeers(ext.voters ?? '')
  if (typeof voters === 'string') throw new RequestError(INVALID_PARAMETER, `voters: ${voters}`)
  if (!voters.some(({ id }) => id === selfId)) {
    throw new RequestError(INVALID_PARAMETER, `the voters must include this replica, ${selfId}`)
  }
  const groupId = role.standing?.groupId ?? ''
  if ((ext.groupId ?? '') !== groupId) {
    throw new RequestError(SYSTEM_ERROR, `the group id of ${selfId} has changed`)
  }
  if (!isLeaderless(role)) {
    throw new RequestError(SYSTEM_ERROR, `${selfId} has a leader, or had one a moment ago`)
  }
  return { kind: 'promote', groupId, voters }
}

/** `leaderId` is also empty while a witness leads. */
function isLeaderless({ leaderId, leaderlessSinceMs, standbySite }: RoleView): boolean {
  return leaderId === '' && leaderlessSinceMs !== undefined && !standbySite?.hearsLeader
}
