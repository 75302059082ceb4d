/**
 * Checks the path that applications take: routes name the group address, while all other checks go
 * to the replicas' own addresses.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { RejectedError } from '../client/errors.ts'
import { factOrDenial } from '../client/fact.ts'
import { brokerConfig } from '../queries/server-settings.ts'
import { byBroker, type ClusterFacts, type Finding, type GroupAddressFailure } from './facts.ts'
import { configOf, leaderIn, responds } from './group-state.ts'
import { type Inquiry, reasonOf } from './inquiry.ts'

/** Long enough for a load balancer to notice a failover. */
const RETRY_MS = 2_000
const LOOPBACK = /^(127\.[\d.]+|\[::1\]):/

type GroupAddress = Omit<GroupAddressFailure, 'cause'>

/** Without a leader, an address is expected to fail, and another finding names the cause. */
export function groupAddressesOf({
  nameServers,
  nodes,
}: Pick<ClusterFacts, 'nameServers' | 'nodes'>): GroupAddress[] {
  const listed = nameServers.flatMap(({ brokers }) => brokers ?? [])
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    if (leaderIn(members) === undefined) return []
    const routed = listed.findLast(
      ({ name, groupAddress }) => name === broker && groupAddress,
    )?.groupAddress
    const ofSites = members
      .filter((node) => node.siteName && responds(node))
      .map((node) => configOf(node)?.groupAddress)
    return [...new Set([routed, ...ofSites])].flatMap((address) =>
      address ? { broker, address, isRouted: address === routed } : [],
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
    return cause === undefined ? [] : { ...one, cause }
  })
  return (await Promise.all(tried)).flat()
}

async function failureOf(
  inquiry: Inquiry,
  { broker, address }: GroupAddress,
): Promise<string | undefined> {
  // An old connection may work although new ones do not.
  inquiry.admin.forget(address)
  const fact = await factOrDenial(brokerConfig(inquiry.admin, address))
  if (fact.kind === 'answered') {
    const { brokerName = broker } = fact.value
    return brokerName === broker ? undefined : `it leads to ${brokerName}`
  }
  const { kind, error } = fact
  if (kind === 'silent') return error.reason
  if (error instanceof RejectedError && !error.isAccessDenied) return error.message
  inquiry.skip('the group address', address, reasonOf(fact))
  return undefined
}

export function findDeadGroupAddresses({ groupAddresses = [] }: ClusterFacts): Finding[] {
  return groupAddresses.filter(({ isRouted }) => isRouted).map(groupAddressFinding)
}

export function groupAddressFinding({
  broker,
  address,
  cause,
  isRouted,
}: GroupAddressFailure): Finding {
  return {
    kind: 'groupAddressDown',
    problem: `the group address ${address} does not reach ${broker} from this host (${cause}). Applications send only to that address${isRouted ? '' : ' once its site is the primary'}`,
    advice: LOOPBACK.test(address)
      ? 'each host needs its own relay at this loopback address: start ringledger relay on this one, and check that it reaches the name servers and the replicas'
      : 'check that its load balancer, relay, keepalived or Kubernetes Service runs and forwards to the replicas, and that no firewall blocks the port',
    broker,
  }
}
