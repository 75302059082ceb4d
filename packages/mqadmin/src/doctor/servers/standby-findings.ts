/** Findings about a standby site. Invariant: none holds up a rolling restart of the primary site. */

import { describeDegradation, minOf, shellWord } from '@ringledger/base'
import { durationText } from '../../client/text.ts'
import { formatZonedTime } from '../../client/time.ts'
import { degradationsIn, standbyBehindMs } from '../../queries/replica-health.ts'
import { hostOf, isLearner, replicaName } from '../../queries/replica-names.ts'
import {
  byBroker,
  type Check,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
} from '../facts/facts.ts'
import {
  configOf,
  configuredIn,
  groupOf,
  hasNewStore,
  hasOnlyStandbySite,
  latestOf,
  leaderIn,
  memberId,
  presenceOf,
  responds,
  standbyReplicasOf,
} from '../facts/group-state.ts'
import { clusterOf } from '../facts/remedy-commands.ts'
import { groupAddressFinding } from './group-addresses.ts'
import { findSilentNameServers } from './name-server-findings.ts'
import { REMEDIES, STALL_ADVICE, unresponsiveText } from './replica-findings.ts'
import { fullDiskFinding } from './store-findings.ts'

const BEHIND_MS = 10_000

interface StandbyReplica {
  readonly node: NodeFacts
  readonly behindMs: number | undefined
  /** Absent while it is healthy. */
  readonly trouble?: { readonly state: string; readonly remedy: string }
}

/** Of the broker groups that have a leader. */
function standbyReplicasIn({ nodes }: ClusterFacts): StandbyReplica[] {
  return [...byBroker(nodes).values()].flatMap((members) => {
    const leader = leaderIn(members)
    return leader === undefined ? [] : standbyReplicasOf(members).map((one) => assess(one, leader))
  })
}

function assess(node: NodeFacts, leader: NodeFacts): StandbyReplica {
  const progress = leader.progress?.find(({ id }) => id === node.selfId)
  const behindMs = standbyBehindMs(latestOf(node), progress)
  const found = (state: string, remedy: string): StandbyReplica => ({
    node,
    behindMs,
    trouble: { state, remedy },
  })
  const link = `the link between ${memberId(leader)} and ${progress?.address ?? memberId(node)}`
  if (progress?.degraded)
    return found(`is degraded (${progress.degraded})`, 'read its log, and check its disk')
  if (presenceOf(node) === 'unresponsive') return found(unresponsiveText(node), STALL_ADVICE)
  if (progress?.connected === false) {
    return !responds(node)
      ? found('is down or cut off', `restart ${memberId(node)}, or check ${link}`)
      : found('is cut off from its leader', `check ${link} in both directions`)
  }
  if (progress === undefined && !responds(node))
    return found('does not respond', 'check that it runs')
  if ((behindMs ?? 0) < BEHIND_MS) return { node, behindMs }
  return found(
    'has not caught up',
    `unless it has just started, check its disk and the bandwidth of ${link}`,
  )
}

export function findStandbyProblems(facts: ClusterFacts): Finding[] {
  return standbyReplicasIn(facts).flatMap(({ node, behindMs, trouble }) => {
    if (trouble === undefined) return []
    const name = `${replicaName(node.selfId, node.address)} of the standby site ${node.siteName}`
    const bound = latestOf(node)?.has('standbyBehindMs') ? '' : 'at least '
    const behind = behindMs ? `, and is ${bound}${durationText(behindMs / 1_000)} behind` : ''
    return {
      kind: 'standbyBehind',
      broker: node.broker,
      replicas: [memberId(node)],
      problem: `${node.broker}: ${name} ${trouble.state}${behind}`,
      advice: `${trouble.remedy}. No commit waits for it, but a promotion loses what its site lacks`,
    }
  })
}

export function findLostPrimarySites({ nodes }: ClusterFacts): Finding[] {
  const untilMsOf = (node: NodeFacts): number =>
    latestOf(node)?.optional('standbyCompleteUntilMs') ?? -1
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const [best] = members.toSorted((left, right) => untilMsOf(right) - untilMsOf(left))
    if (best === undefined || !hasOnlyStandbySite(members)) return []
    const { siteName = '' } = best
    const until =
      untilMsOf(best) > 0 ? `, which is complete up to ${formatZonedTime(untilMsOf(best))}` : ''
    const emptied = members.filter((node) => node.siteName !== siteName && hasNewStore(node))
    const [state, repair] =
      emptied.length === 0
        ? [
            `only its standby site ${siteName} responds`,
            'restart the primary site, or repair the link to it: it may still serve its own clients. If it is lost',
          ]
        : [
            `the stores of ${emptied.map(memberId).sort().join(', ')} are empty or copies, and the only reachable log is at its standby site ${siteName}`,
            'start the primary site with its original disks. If they are lost',
          ]
    return {
      kind: 'noLeader',
      problem: `${broker} has no reachable leader: ${state}${until}`,
      advice: `${repair}, take over without its last messages: mqadmin site promote --to ${shellWord(siteName)} --brokerName ${shellWord(broker)}`,
      broker,
    }
  })
}

const ADD_SITE = 'on a host of the standby site, run: mqadmin site add --config <broker.conf>'

/** Replicas that were never added do not register, so only the others' settings hint at them. */
export function findMissingStandbys(facts: ClusterFacts): Finding[] {
  const all = standbyReplicasIn(facts).map(({ node }) => node)
  return [...byBroker(facts.nodes)].flatMap(([broker, members]) => {
    const leader = leaderIn(members)
    // The remedy for fenced replicas makes them the standby site.
    if (leader === undefined || facts.fenced?.some((node) => node.broker === broker)) return []
    if (standbyReplicasOf(members).length > 0) return incompleteStandby(broker, members)
    const spansSites = members.some(
      ({ siteName }) => siteName && leader.siteName && siteName !== leader.siteName,
    )
    const other = all.find((node) => clusterOf(facts, node.broker) === clusterOf(facts, broker))
    if (spansSites || leader.joining?.size || !(other || leader.siteName)) return []
    const evidence = other
      ? `${other.broker} has one in ${other.siteName}`
      : `it has siteName=${leader.siteName}`
    return {
      kind: 'noStandby',
      problem: `${broker} replicates to no standby site, although ${evidence}: it would be lost with its site`,
      advice: `start its standby replicas. Then, ${ADD_SITE}${other ? '' : '. If it needs none, remove siteName from its broker.conf for the next start'}`,
      broker,
    }
  })
}

function incompleteStandby(broker: string, members: readonly NodeFacts[]): Finding[] {
  const configured = standbyReplicasOf(members).flatMap((node) => {
    const { peers, witnessIds } = configuredIn(configOf(node))
    // The witness of a standby site is added only when the site takes over.
    return [...peers.keys()].filter((id) => !witnessIds.includes(id))
  })
  const replicas = [...new Set(configured).difference(groupOf(members).peers)]
  if (replicas.length === 0) return []
  const ids = replicas.join(' and ')
  const problem = `${broker} does not replicate to ${ids}, which dLegerPeers of its standby site lists`
  const advice = `start ${ids}. Then, ${ADD_SITE}. After a removal, correct dLegerPeers there instead`
  return [{ kind: 'noStandby', problem, advice, broker, replicas }]
}

/** A load balancer forwards only to replicas that have caught up. */
export function findDeadStandbyAddresses(facts: ClusterFacts): Finding[] {
  const healthy = standbyReplicasIn(facts).flatMap(({ node, trouble }) => (trouble ? [] : node))
  return deadAddressesOf(
    { groupAddresses: facts.groupAddresses?.filter(({ isRouted }) => !isRouted) ?? [] },
    healthy,
  )
}

function deadAddressesOf(
  { groupAddresses = [] }: Pick<ClusterFacts, 'groupAddresses'>,
  nodes: readonly NodeFacts[],
): Finding[] {
  return groupAddresses
    .filter(({ address }) => nodes.some((node) => configOf(node)?.groupAddress === address))
    .map(groupAddressFinding)
}

/** Why the site could not serve as the primary, apart from replicas that are down or behind. */
export function findUnfitSite(siteName: string): Check {
  return (facts) =>
    [...byBroker(facts.nodes)].flatMap(([broker, members]) => {
      const own = members.filter((node) => node.siteName === siteName)
      const causes = degradationsIn(members.map(latestOf))
      const degraded = own.flatMap<Finding>((node) => {
        if (latestOf(node)?.or('diskFull', false)) return fullDiskFinding(node, leaderIn(members))
        const cause = causes.get(memberId(node))
        if (cause === undefined) return []
        const problem = describeDegradation(nameOf(node), cause)
        return {
          kind: 'memberDegraded',
          problem,
          advice: REMEDIES[cause],
          cause,
          broker,
          replicas: [memberId(node)],
        }
      })
      return [...degraded, ...deadAddressesOf(facts, own)]
    })
}

/** A name server names no site, so it counts as the standby site's if it shares only its hosts. */
export function findSilentPrimaryNameServers(facts: ClusterFacts): Finding[] {
  const standby = new Set(standbyReplicasIn(facts).map(({ node }) => node))
  const nameServers = facts.nameServers.filter(({ address }) => {
    const beside = facts.nodes.filter((node) => hostOf(node.address) === hostOf(address))
    return beside.length === 0 || beside.some((node) => !standby.has(node))
  })
  return findSilentNameServers({ ...facts, nameServers })
}

export function siteHints(facts: ClusterFacts): string {
  const healthy = standbyReplicasIn(facts).filter(
    (one) => !one.trouble && one.behindMs !== undefined,
  )
  const sites = Map.groupBy(
    healthy,
    ({ node }) => `${node.broker}: the standby site ${node.siteName}`,
  )
  const lags = Array.from(sites, ([name, replicas]) => {
    // A promotion elects the replica with the most complete log.
    const seconds = minOf(replicas.map(({ behindMs = 0 }) => behindMs)) / 1_000
    return `hint: ${name} is ${seconds.toFixed(1)} s behind\n`
  })
  return [
    ...lags,
    ...Array.from(byBroker(facts.nodes), ([broker, members]) => mixedVotersHint(broker, members)),
  ].join('')
}

function mixedVotersHint(broker: string, members: readonly NodeFacts[]): string {
  const { learnerIds } = groupOf(members)
  const voters = members.filter(({ selfId }) => !isLearner(selfId, learnerIds))
  const sites = [...new Set(voters.flatMap(({ siteName }) => siteName ?? []))]
  if (learnerIds === undefined || sites.length !== 2) return ''
  return `hint: ${broker} has voters in ${sites.join(' and ')}. If a switchover was interrupted, complete it with: mqadmin site switchover --to <site>\n`
}
