/**
 * Combines what the replicas of one broker group report into one state for each replica. Invariant:
 * a replica is `down` only if its port is closed, and no peer has a sign of life from it.
 */

import { type Degradation, DiskLevel, splitList } from '@ringledger/base'
import type { ReplicaView } from '@ringledger/engine/membership-steps'
import type { BrokerStatus } from '@ringledger/protocol'
import type { Silence } from '../../client/errors.ts'
import { answerOf } from '../../client/fact.ts'
import { degradationsIn, isReplicating } from '../../queries/replica-health.ts'
import { isLearner, peersIn, replicaName } from '../../queries/replica-names.ts'
import { witnessesIn, witnessIdsIn } from '../../queries/witnesses.ts'
import { byBroker, type NodeFacts, type Values } from './facts.ts'

/** What this host alone can tell about a replica's process. */
type Presence =
  | 'up'
  /** It accepts connections, but reports no status. */
  | 'unresponsive'
  /** There is no sign of it, so it is down or cut off. */
  | 'missing'
  | 'down'

type ReplicaState =
  | Presence
  | 'joining'
  | 'degraded'
  | 'notReplicating'
  /** It works for its peers, but this host cannot connect to it. */
  | 'unreachable'
  /** A witness, on which no leader reports. */
  | 'unknown'

export interface Membership {
  /** The replication addresses by id. */
  readonly peers: ReadonlyMap<string, string>
  readonly witnessIds: readonly string[]
  /** Undefined until the first membership change. */
  readonly learnerIds?: readonly string[] | undefined
}

export interface Replica {
  readonly id: string
  /** `n1 (10.0.0.12)` */
  readonly name: string
  readonly votes: boolean
  readonly state: ReplicaState
  readonly degraded: Degradation | undefined
  /** Undefined if it does not respond, which a witness never does. */
  readonly node: NodeFacts | undefined
  /** The leader's view of it. */
  readonly progress: ReplicaView | undefined
}

/** After a membership change, brokers report the membership; before, broker.conf defines it. */
export function groupOf(members: readonly NodeFacts[]): Membership {
  // A replica that is cut off may have missed a change.
  const reports = [leaderIn(members), ...members].flatMap((node) => latestOf(node) ?? [])
  const report =
    reports.find((one) => one.has('dLegerLearners')) ??
    reports.find((one) => one.optional('dLegerPeers'))
  if (report === undefined)
    return configuredIn(members.map(configOf).find((one) => one?.dLegerPeers))
  return {
    peers: peersIn(report.optional('dLegerPeers')),
    witnessIds: witnessIdsIn(report),
    learnerIds: report.optional('dLegerLearners'),
  }
}

export function configuredIn(config: Values | undefined): Membership {
  return {
    peers: peersIn(config?.dLegerPeers),
    witnessIds: splitList(config?.dLegerWitnesses ?? ''),
  }
}

export function memberId(node: NodeFacts): string {
  return node.selfId || (node.id === 0 ? leaderIdOf(node) || 'n0' : `n${node.id - 1}`)
}

export function responds({ status }: NodeFacts): boolean {
  return status.kind === 'answered'
}

export function leads(node: NodeFacts): boolean {
  return node.id === 0 && responds(node)
}

export function leaderIn(members: readonly NodeFacts[]): NodeFacts | undefined {
  return members.find(leads)
}

/** For what a replica reports. Only `presenceOf` may conclude something from a missing report. */
export function latestOf(node: NodeFacts | undefined): BrokerStatus | undefined {
  return answerOf(node?.status)
}

export function configOf(node: NodeFacts | undefined): Values | undefined {
  return answerOf(node?.config)
}

/** Empty if the replica reports that it has no leader. */
export function leaderIdOf(node: NodeFacts | undefined): string | undefined {
  return latestOf(node)?.or('raftLeaderId', undefined)
}

const PRESENCES: Readonly<Record<Silence, Presence>> = {
  notListening: 'down',
  noConnection: 'missing',
  noResponse: 'unresponsive',
  disconnected: 'unresponsive',
}

export function presenceOf({ status }: NodeFacts): Presence {
  switch (status.kind) {
    case 'answered':
      return 'up'
    case 'rejected':
    case 'unsupported':
      return 'unresponsive'
    case 'silent':
      return PRESENCES[status.error.silence]
  }
}

/** False for Apache's brokers, and in plain mode. */
export function reportsRole(node: NodeFacts): boolean {
  const status = latestOf(node)
  return Boolean(status?.has('raftRole') && status.optional('dLegerSelfId'))
}

/** Gives the id 0 to the replica that leads: a name server may have missed a failover. */
export function withReportedLeaders(nodes: readonly NodeFacts[]): NodeFacts[] {
  const termOf = (node: NodeFacts): number => latestOf(node)?.or('raftTerm', 0) ?? 0
  return [...byBroker(nodes).values()].flatMap((members) => {
    const [leader] = members
      .filter((node) => reportsRole(node) && latestOf(node)?.require('raftRole') === 'leader')
      .sort((left, right) => termOf(right) - termOf(left))
    return members.map((node) => {
      if (node === leader) return { ...node, id: 0 }
      return node.id === 0 && reportsRole(node) ? asFollower(node) : node
    })
  })
}

export function asFollower(node: NodeFacts): NodeFacts {
  return { ...node, id: Number(memberId(node).slice(1)) + 1 }
}

/** The learners that have a site other than their leader's, whether they respond or not. */
export function standbyReplicasOf(members: readonly NodeFacts[]): NodeFacts[] {
  const { learnerIds } = groupOf(members)
  const learns = ({ selfId }: NodeFacts): boolean => isLearner(selfId, learnerIds)
  const primarySite = leaderIn(members)?.siteName
  return members.filter((node) => learns(node) && node.siteName && node.siteName !== primarySite)
}

/** Whether the replica reports a store that does not count, because it is empty or a copy. */
export function hasNewStore(node: NodeFacts): boolean {
  const status = latestOf(node)
  if (status === undefined) return node.waitsFor !== undefined
  return status.optional('raftRecovering') === true || status.optional('raftGroupId') === ''
}

/** Whether no replica with the log responds but those of a standby site, which hear no leader. */
export function hasOnlyStandbySite(members: readonly NodeFacts[]): boolean {
  const isCutOff = (node: NodeFacts): boolean =>
    latestOf(node)?.optional('standbyHearsLeader') === false
  const isUseless = (node: NodeFacts): boolean =>
    !responds(node) || (hasNewStore(node) && !leaderIdOf(node))
  return members.some(isCutOff) && members.every((node) => isCutOff(node) || isUseless(node))
}

/**
 * Every replica of the membership configuration, except for a standby site, on which no commit
 * depends. Without a configuration, the brokers that respond.
 */
export function replicasOf(members: readonly NodeFacts[]): Replica[] {
  const group = groupOf(members)
  const responding = new Map(
    members.flatMap((one) => (responds(one) ? [[memberId(one), one]] : [])),
  )
  const configured = group.peers
  const standbyIds = standbyReplicasOf(members).map(memberId)
  const ids = [...(configured.size > 1 ? configured : responding).keys()].filter(
    (id) => !standbyIds.includes(id),
  )
  const leader = leaderIn(members)
  const causes = degradationsIn(members.map(latestOf))
  const views = [...(leader?.progress ?? []), ...witnessesIn(latestOf(leader))]
  return Array.from(ids, (id) => {
    const node = responding.get(id)
    const progress = views.find((one) => one.id === id)
    // Plain mode reports no degradation, and a witness may be full before it reports one.
    const isFull =
      latestOf(node)?.or('diskFull', false) ||
      (progress?.connected && progress.disk?.freeBytes === 0)
    const replica = {
      id,
      name: node
        ? replicaName(node.selfId, node.address)
        : replicaName(id, configured.get(id) ?? ''),
      votes: !isLearner(id, group.learnerIds),
      degraded: progress?.degraded ?? causes.get(id) ?? (isFull ? 'disk_full' : undefined),
      node,
      progress,
    }
    return { ...replica, state: stateOf(replica, members) }
  })
}

function stateOf(
  { id, degraded, node, progress }: Omit<Replica, 'state'>,
  members: readonly NodeFacts[],
): ReplicaState {
  if (degraded !== undefined) return 'degraded'
  if (members.some(({ joining }) => joining?.has(id))) return 'joining'
  const isWitness = groupOf(members).witnessIds.includes(id)
  if (isWitness && progress === undefined) return 'unknown'
  if (node !== undefined || (isWitness && progress?.connected)) {
    return progress === undefined || isReplicating(progress) ? 'up' : 'notReplicating'
  }
  // The name servers may know no address of it, or also a former one.
  const seen = members.filter((one) => memberId(one) === id).map(presenceOf)
  if (seen.includes('unresponsive')) return 'unresponsive'
  if (progress === undefined && isFollowed(id, members)) return 'unreachable'
  if (progress?.connected && progress.replicating !== undefined) {
    return progress.replicating ? 'unreachable' : 'notReplicating'
  }
  return seen.length > 0 && seen.every((one) => one === 'down') ? 'down' : 'missing'
}

/** Whether neither this host nor a peer has a sign of life from the replica. */
export function isAbsent({ state }: Replica): boolean {
  return state === 'down' || state === 'missing'
}

export function isFollowed(id: string, members: readonly NodeFacts[]): boolean {
  return members.some((node) => leaderIdOf(node) === id)
}

/** How many more voters may fail, if those that `isLost` selects do not count. */
export function spareOf(
  replicas: readonly Replica[],
  isLost: (replica: Replica) => boolean,
): number {
  const voters = replicas.filter(({ votes }) => votes)
  return Math.floor((voters.length - 1) / 2) - voters.filter(isLost).length
}

/** Whether its only trouble is a full disk, with which it still counts towards a majority. */
export function usesReserve({ degraded, node, progress }: Replica): boolean {
  if (degraded !== 'disk_full') return false
  if (node?.id === 0)
    return (latestOf(node)?.or('diskLevel', undefined) ?? DiskLevel.EXHAUSTED) < DiskLevel.EXHAUSTED
  if (progress?.diskLevel === undefined) return false
  return progress.diskLevel < DiskLevel.EXHAUSTED && isReplicating(progress) && !progress.recovering
}

/** Whether a commit cannot count on the replica now. */
export function isImpaired(replica: Replica): boolean {
  const { state, degraded, progress } = replica
  if (progress !== undefined && (progress.recovering || !isReplicating(progress))) return true
  if (degraded !== undefined) return degraded !== 'no_name_server' && !usesReserve(replica)
  return state !== 'up' && state !== 'unreachable' && state !== 'joining'
}
