/**
 * Checks the path that applications take: routes name the group address, while all other checks go
 * to the replicas' own addresses.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { visible } from '@ringledger/base'
import type { Admin } from '../../client/admin.ts'
import { RejectedError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { relayStatus } from '../../queries/relay-status.ts'
import { statusAt } from '../../queries/replica-states.ts'
import { brokerConfig } from '../../queries/server-settings.ts'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type GroupAddressFailure,
} from '../facts/facts.ts'
import { configOf, leaderIn, responds } from '../facts/group-state.ts'
import { type Inquiry, reasonOf } from '../facts/inquiry.ts'

/** Long enough for a load balancer to notice a failover. */
const RETRY_MS = 2_000
const ADVICE =
  'check that its load balancer, relay, keepalived or Kubernetes Service runs and forwards to the replicas, and that no firewall blocks the port'
const FOREIGN_ADVICE =
  'messages may be stored in the wrong broker group: give each broker group of each cluster its own group address, and check that the load balancer or relay there forwards to the replicas of this one'

type Cause = Pick<GroupAddressFailure, 'cause' | 'isForeign'>

interface GroupAddress extends Omit<GroupAddressFailure, keyof Cause> {
  /** Of the Raft group that must respond there. */
  readonly groupId?: string | undefined
}

/** Without a leader, an address is expected to fail, and another finding names the cause. */
export function groupAddressesOf({
  nameServers,
  nodes,
}: Pick<ClusterFacts, 'nameServers' | 'nodes'>): GroupAddress[] {
  const listed = nameServers.flatMap(({ brokers }) => brokers ?? [])
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const leader = leaderIn(members)
    if (leader === undefined) return []
    const routed = listed.findLast(
      ({ name, groupAddress }) => name === broker && groupAddress,
    )?.groupAddress
    const ofSites = members
      .filter((node) => node.siteName && responds(node))
      .map((node) => configOf(node)?.groupAddress)
    return [...new Set([routed, ...ofSites])].flatMap((address) =>
      address ? { broker, address, isRouted: address === routed, groupId: leader.groupId } : [],
    )
  })
}

/** Returns the addresses that twice do not lead to their broker group. */
export async function tryGroupAddresses(
  inquiry: Inquiry,
  addresses: readonly GroupAddress[],
): Promise<GroupAddressFailure[]> {
  const tried = addresses.map(async (one) => {
    if ((await failureOf(inquiry, one)) === undefined) return []
    await sleep(RETRY_MS)
    const cause = await failureOf(inquiry, one)
    return cause === undefined ? [] : { ...one, ...cause }
  })
  return (await Promise.all(tried)).flat()
}

async function failureOf(
  inquiry: Inquiry,
  { broker, address, groupId }: GroupAddress,
): Promise<Cause | undefined> {
  // An old connection may work although new ones do not.
  inquiry.admin.forget(address)
  const fact = await factOrDenial(brokerConfig(inquiry.admin, address))
  if (fact.kind === 'answered') {
    const { brokerName = broker } = fact.value
    if (brokerName !== broker) return { cause: `it leads to ${brokerName}`, isForeign: true }
    const status = groupId ? await factOrDenial(statusAt(inquiry.admin, address)) : undefined
    return otherGroup(answerOf(status)?.optional('raftGroupId'), groupId)
  }
  const { kind, error } = fact
  if (kind === 'silent') return { cause: error.reason }
  if (error instanceof RejectedError && !error.isAccessDenied) return { cause: error.message }
  // Another cluster has other users, but its relay tells its group id even in a rejection.
  const relay = await factOrDenial(relayStatus(inquiry.admin, address))
  const rejection = relay.kind === 'rejected' && relay.error instanceof RejectedError && relay.error
  const cause = otherGroup(rejection ? rejection.ext.groupId : answerOf(relay)?.groupId, groupId)
  if (cause === undefined) inquiry.skip('the group address', address, reasonOf(fact))
  return cause
}

/** Two clusters often have the same broker names. An empty id is unknown. */
function otherGroup(foundId = '', groupId = ''): Cause | undefined {
  if (foundId === '' || groupId === '' || foundId === groupId) return undefined
  const cause = `it leads to another Raft group, with the id ${visible(foundId)} instead of ${groupId}`
  return { cause, isForeign: true }
}

/** Of the connections that `tryGroupAddresses` has opened. */
export function certificatesAt(
  admin: Admin,
  addresses: readonly GroupAddress[],
): Promise<NonNullable<ClusterFacts['groupCertificates']>> {
  const asked = addresses.map(async ({ address }) => ({
    address,
    certificateEndsAtMs: await admin.certificateEndsAtMs(address),
  }))
  return Promise.all(asked)
}

export function findDeadGroupAddresses({ groupAddresses = [] }: ClusterFacts): Finding[] {
  return groupAddresses.filter(({ isRouted }) => isRouted).map(groupAddressFinding)
}

export function groupAddressFinding({
  broker,
  address,
  cause,
  isForeign,
  isRouted,
}: GroupAddressFailure): Finding {
  return {
    kind: 'groupAddressDown',
    problem: `the group address ${address} does not reach ${broker} from this host (${cause}). Applications send only to that address${isRouted ? '' : ' once its site is the primary'}`,
    advice: isForeign ? FOREIGN_ADVICE : ADVICE,
    broker,
  }
}
