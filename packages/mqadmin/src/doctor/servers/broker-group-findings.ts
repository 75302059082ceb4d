/** Findings about a broker group's replicas: down, lagging, clock skew, or differing settings. */

import { liveKeys, shellWord, witnessProblem } from '@ringledger/base'
import { brokerSchema } from '@ringledger/settings'
import { durationText, numberText } from '../../client/text.ts'
import { NOT_LISTED } from '../../queries/replica-states.ts'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
} from '../facts/facts.ts'
import {
  configOf,
  configuredIn,
  groupOf,
  isImpaired,
  latestOf,
  leaderIn,
  type Membership,
  memberId,
  type Replica,
  replicasOf,
  responds,
  spareOf,
  standbyReplicasOf,
} from '../facts/group-state.ts'
import { settingCommand } from '../facts/remedy-commands.ts'
import { hasCorruption } from './damage-findings.ts'

/** A follower with less replication lag catches up within moments. */
const BEHIND_BYTES = 16 * 1024 * 1024
const CLOCKS_APART_MS = 5_000

/** Settings that may differ between replicas: identity, and host or thread tuning. */
const OWN_SETTING =
  /^(brokerIP|brokerId$|brokerRole$|listenPort$|groupListenPort$|bindAddress$|haListenPort$|haMasterAddress$|fastListenPort$|dLegerSelfId$|namesrvAddr$|rocketmqHome$|storePath|metrics|threads$|sendMessageThreadPoolNums$|logArenaSizeBytes$|clientMemorySizeBytes$|readCacheSizeBytes$|clientMemorySizeBytes$|oldCommitLogWithout$|directLogWrites$|scrubBytesPerSecond$|.*ThreadPoolNums$|.*[pP]assword|.*[sS]ecret|brokerConfigPath$|joinsGroup$|siteName$)/
/** These are compared only among the replicas of one site. */
const SITE_SETTING = /^(groupAddress|proxyProtocolFrom|preferredLeaderId)$/

export function findJoiningReplicas({ nodes }: ClusterFacts): Finding[] {
  const groups = byBroker(nodes)
  const isStandby = (broker: string, id: string): boolean =>
    standbyReplicasOf(groups.get(broker) ?? []).some(({ selfId }) => selfId === id)
  return nodes.flatMap(({ broker, joining = new Map(), progress }) =>
    [...joining]
      .filter(([id]) => !isStandby(broker, id))
      .map(([id, { isConnected, behindBytes }]) => ({
        kind: 'memberJoining',
        broker,
        replicas: [id],
        problem: isConnected
          ? `${broker}: ${id} is joining, with ${numberText(behindBytes / 1024 ** 2)} MiB left to replicate`
          : `${broker}: ${id} is joining, but has not connected yet`,
        advice: isConnected
          ? `wait until it has caught up${resumeAdvice(
              broker,
              progress?.find((one) => one.id === id),
            )}`
          : `start it with joinsGroup=true, or cancel with: mqadmin removeMember --brokerName ${shellWord(broker)} -i ${shellWord(id)}`,
      })),
  )
}

/** The command promotes a learner, not the leader. */
function resumeAdvice(broker: string, learner: Replica['progress']): string {
  if (learner === undefined) return ''
  const { id, address, witness } = learner
  const kindWords = witness ? ' --witness' : ''
  return `. If its addition was interrupted, give it its vote with: mqadmin addMember --brokerName ${shellWord(broker)} -i ${shellWord(id)} -m ${shellWord(address)}${kindWords}`
}

/** Name servers keep a record of removed replicas, which must not be reported as down. */
export function withoutRemovedReplicas(nodes: readonly NodeFacts[]): NodeFacts[] {
  return [...byBroker(nodes).values()].flatMap((members) => {
    const { peers, learnerIds } = groupOf(members)
    if (learnerIds === undefined) return members
    return members.filter(({ id, selfId }) => id !== NOT_LISTED || !selfId || peers.has(selfId))
  })
}

/** A replica that has lost its disk starts with the membership in its broker.conf. */
export function findOutdatedPeers({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const group = groupOf(members)
    const dLegerWitnesses = group.witnessIds.join(';')
    // The files of a site need list only its own replicas.
    const standby = standbyReplicasOf(members)
    const primary = members.filter((node) => !standby.includes(node))
    const sites = new Set(primary.flatMap(({ siteName }) => siteName ?? []))
    if (group.learnerIds === undefined || sites.size > 1) return []
    const dLegerPeers = [...group.peers]
      .filter(([id]) => !standby.some(({ selfId }) => selfId === id))
      .map((peer) => peer.join('-'))
      .join(';')
    const own = configuredIn({ dLegerPeers, dLegerWitnesses })
    const valid = [sorted(group), sorted(own)]
    const outdated = primary.filter((node) => {
      const config = configOf(node)
      return config?.dLegerPeers !== undefined && !valid.includes(sorted(configuredIn(config)))
    })
    const hasWitness =
      dLegerWitnesses !== '' || outdated.some((node) => configOf(node)?.dLegerWitnesses)
    if (outdated.length === 0) return []
    const settings = [
      `dLegerPeers=${dLegerPeers}`,
      ...(hasWitness ? [`dLegerWitnesses=${dLegerWitnesses}`] : []),
      ...dependentSettings(own, outdated),
    ]
    // A witness has no client port, so its settings are unknown.
    const where = dLegerWitnesses === '' ? '' : ' there and on each witness'
    return {
      kind: 'peersOutdated',
      problem: `${broker}: the membership has changed, and dLegerPeers is outdated in broker.conf of ${outdated.map(memberId).join(', ')}`,
      advice: `before the next start, set${where}: ${settings.join(' and ')}`,
    }
  })
}

/** Those without which a broker would reject the new membership at its start. */
function dependentSettings(
  { peers, witnessIds }: Membership,
  outdated: readonly NodeFacts[],
): string[] {
  const mayLead = (id: string): boolean => peers.has(id) && !witnessIds.includes(id)
  const preferredIds = outdated
    .map((node) => configOf(node)?.preferredLeaderId?.match(/[^\s;,]+/g) ?? [])
    .find((ids) => !ids.every(mayLead))
  return [
    // Only a forced removal leaves so few data replicas, and no broker group may be founded so.
    ...(witnessProblem(peers.size, witnessIds.length) === '' ? [] : ['joinsGroup=true']),
    ...(preferredIds ? [`preferredLeaderId=${preferredIds.filter(mayLead).join(';')}`] : []),
  ]
}

function sorted({ peers, witnessIds }: Membership): string {
  return [...peers, witnessIds].flat().sort().join(';')
}

/** Whether `findLaggingReplicas` reports the replica. */
export function isCatchingUp(node: NodeFacts, leader: NodeFacts): boolean {
  return endOf(leader) - endOf(node) > BEHIND_BYTES || notAdmitted(node).length > 0
}

export function findLaggingReplicas({ nodes, lookMs }: ClusterFacts): Finding[] {
  return [...byBroker(nodes).values()].flatMap((members) => {
    const leader = leaderIn(members)
    if (leader === undefined) return []
    return members.flatMap((node) => {
      const behind = endOf(leader) - endOf(node)
      if (node === leader || standbyReplicasOf(members).includes(node)) return []
      if (!(behind > BEHIND_BYTES)) return notAdmitted(node)
      const problem = `${nameOf(node)} is ${entriesText(behind, leader)} behind`
      if (node.earlier === undefined) return behindFinding(node, problem)
      const behindLater = endOf(leader, latestOf(leader)) - endOf(node, latestOf(node))
      const perSecond = ((behind - behindLater) / lookMs) * 1000
      if (perSecond > 0) {
        return behindFinding(
          node,
          `${problem} and catches up in about ${durationText(behindLater / perSecond)}`,
        )
      }
      const advice = hasCorruption(leader)
        ? "it cannot pass the leader's corrupt entry: follow the advice for that"
        : 'compare its disk, CPU and network with those of the other replicas'
      return { ...behindFinding(node, `${problem} and is not catching up`), advice }
    })
  })
}

function behindFinding(node: NodeFacts, problem: string): Finding {
  const advice = 'wait before you restart another replica'
  return { kind: 'memberBehind', problem, advice, broker: node.broker, replicas: [memberId(node)] }
}

function notAdmitted(node: NodeFacts): Finding[] {
  if (!latestOf(node)?.optional('raftRecovering')) return []
  const problem = `${nameOf(node)} has an empty or copied disk, and does not vote until the leader has admitted it`
  return [behindFinding(node, problem)]
}

function endOf(node: NodeFacts, sample = node.earlier ?? latestOf(node)): number {
  return sample && responds(node) ? sample.or('commitLogMaxOffset', Number.NaN) : Number.NaN
}

function entriesText(bytes: number, leader: NodeFacts): string {
  const size = `${numberText(bytes / 1024 ** 2)} MiB`
  const averageBytes = latestOf(leader)?.or('putMessageAverageSize', 0) ?? 0
  return averageBytes > 0 ? `about ${numberText(bytes / averageBytes)} entries (${size})` : size
}

export function findClocksApart({ nodes }: ClusterFacts): Finding[] {
  const clocks = nodes.flatMap((node) => {
    const aheadMs = clockAheadMs(node)
    return aheadMs === undefined ? [] : [{ node, aheadMs }]
  })
  clocks.sort((left, right) => left.aheadMs - right.aheadMs)
  const [slowest, fastest] = [clocks[0], clocks.at(-1)]
  if (slowest === undefined || fastest === undefined) return []
  const apartMs = fastest.aheadMs - slowest.aheadMs
  if (apartMs < CLOCKS_APART_MS) return []
  return [
    {
      kind: 'clocksApart',
      problem: `the clock of ${nameOf(fastest.node)} is ${durationText(apartMs / 1000)} ahead of that of ${nameOf(slowest.node)}`,
      advice:
        'synchronize the clocks with NTP, for example with chrony; delayed messages depend on them',
    },
  ]
}

/** Other brokers report only their start time and uptime, which a step of the clock can falsify. */
function clockAheadMs(node: NodeFacts): number | undefined {
  const status = latestOf(node)
  if (status?.has('wallClockMs')) return status.require('wallClockMs') - node.askedAtMs
  if (!status?.has('runtime') || status.or('bootTimestamp', 0) <= 0) return undefined
  return status.require('bootTimestamp') + status.require('runtime') * 1000 - node.askedAtMs
}

export function findDifferentSettings({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const configured = members.filter((node) => configOf(node) !== undefined)
    const keys = new Set(configured.flatMap((node) => Object.keys(configOf(node) ?? {})))
    const hasChanged = groupOf(members).learnerIds !== undefined
    return [...keys].sort().flatMap((key) => {
      if (OWN_SETTING.test(key) || (hasChanged && /^dLeger(Peers|Witnesses)$/.test(key))) return []
      const byValue = Map.groupBy(comparedIn(configured, key), (node) => configOf(node)?.[key])
      if (byValue.size < 2 || byValue.has(undefined)) return []
      const parts = [...byValue].map(
        ([value, having]) => `${having.map(memberId).join(', ')}: ${value}`,
      )
      return {
        kind: 'settingsDiffer',
        problem: `${broker}: ${key} differs between the replicas (${parts.join('; ')})`,
        advice: `the leader's value applies, so a failover changes it. ${alignAdvice(broker, key, members)}`,
      }
    })
  })
}

/** For a setting of a site: the replicas of the first site that disagree about it. */
function comparedIn(members: readonly NodeFacts[], key: string): readonly NodeFacts[] {
  if (!SITE_SETTING.test(key)) return members
  const sites = Map.groupBy(members, ({ siteName }) => siteName).values()
  return sites.find((site) => new Set(site.map((node) => configOf(node)?.[key])).size > 1) ?? []
}

function alignAdvice(broker: string, key: string, members: readonly NodeFacts[]): string {
  if (liveKeys(brokerSchema).includes(key)) {
    return `Set one value on all replicas: ${settingCommand(broker, key, '<value>')}`
  }
  return spareOf(replicasOf(members), isImpaired) > 0
    ? `Set the same ${key} in each broker.conf, and restart those replicas one at a time`
    : `Set the same ${key} in each broker.conf for the next start. Stopping a replica now would stop writes`
}

/** Each replica reads its own ACL files, and those of the leader take effect. */
export function findDifferentAclFiles({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const asked = members.filter(responds)
    const byDigest = Map.groupBy(asked, (node) => latestOf(node)?.optional('aclFilesDigest'))
    if (byDigest.size < 2) return []
    const groups = [...byDigest].map(([digest, having]) => {
      return `${having.map(memberId).join(', ')}${digest === undefined ? ' (none)' : ''}`
    })
    return {
      kind: 'aclFilesDiffer',
      problem: `${broker}: plain_acl.yml differs between the replicas (${groups.join('; ')})`,
      advice:
        "the leader's file applies, so a failover changes permissions: make the files identical; replicas reload them automatically",
    }
  })
}
