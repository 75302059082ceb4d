/**
 * Findings about replicas that run, but are degraded, do not replicate or are far away. Invariant:
 * no remedy restarts a replica that the majority needs.
 */
import {
  type Degradation,
  describeDegradation,
  isDegradation,
  minOf,
  visible,
} from '@ringledger/base'
import { followerBrokerId } from '@ringledger/settings'
import { roundTripText } from '../../queries/replica-health.ts'
import {
  byBroker,
  type Check,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
} from '../facts/facts.ts'
import {
  hasOnlyStandbySite,
  isImpaired,
  leaderIdOf,
  leaderIn,
  memberId,
  presenceOf,
  type Replica,
  replicasOf,
  responds,
  spareOf,
  standbyReplicasOf,
  usesReserve,
} from '../facts/group-state.ts'
import { reasonOf } from '../facts/inquiry.ts'
import { isCatchingUp } from './broker-group-findings.ts'
import { fullDiskFinding } from './store-findings.ts'
import { witnessDiskFinding } from './witness-findings.ts'

/** More than between any two regions of a continent. */
const LONG_ROUND_TRIP_MS = 200
/** With more in flight, a heartbeat measures the queue rather than the link. */
const QUEUED_BYTES = 256 * 1024

export const REMEDIES: Readonly<Record<Degradation, string>> = {
  disk_full: 'free space on its host',
  slow_disk: 'check its disk (iostat -x, dmesg) and the I/O limits of its volume',
  stuck_thread: 'check its disk (dmesg) and its CPU limit',
  slow_dispatch: 'compare its CPU and disk with those of the other replicas, or reduce the load',
  no_name_server:
    'its log has the errors: check namesrvAddr, the firewall on its host, and its credentials',
  blocked_dispatch:
    'follow the advice for a corrupt entry, if one is reported. If none is, and the other replicas are a healthy majority, move its store away and start it empty',
  restoring: 'wait until it has caught up',
}
export const STALL_ADVICE = 'check its disk (iostat -x, dmesg), its CPU limit and its log'
const NO_RESTART = 'Stop no other replica until it has recovered'

export function findDegradedReplicas(facts: ClusterFacts): Finding[] {
  return degradedAmong(facts, (replica) => !usesReserve(replica))
}

/** These do not hold up a rolling restart, which may be what brings the larger disks. */
export function findReservesInUse(facts: ClusterFacts): Finding[] {
  return degradedAmong(facts, usesReserve)
}

/** The replicas on which sends would fail or stall once `id` has gained its vote, or lost it. */
export function findUnfitMajority(id: string, gainsVote: boolean): Check {
  return ({ nodes }) => {
    const replicas = replicasOf(nodes)
    const before = replicas.filter(({ votes }) => votes)
    const after = replicas.filter((one) => (one.id === id ? gainsVote : one.votes))
    // With the other causes, a follower still stores the log in time.
    return worsening(nodes, before, after, ({ degraded }) => degraded === 'slow_disk')
  }
}

/** Why the follower with this broker id would serve worse than the leader. */
export function findUnfitSuccessor(brokerId: number): Check {
  return ({ nodes }) => {
    const replicas = replicasOf(nodes)
    const before = replicas.filter(({ id }) => id === leaderIdOf(nodes[0]))
    const after = replicas.filter(({ id }) => followerBrokerId(id) === brokerId)
    return worsening(nodes, before, after, ({ degraded }) => degraded !== undefined)
  }
}

/**
 * Compares the replicas of which a send needs a majority, before and after a change. A change that
 * makes nothing worse has no finding, because it may be the remedy.
 */
function worsening(
  nodes: readonly NodeFacts[],
  before: readonly Replica[],
  after: readonly Replica[],
  isSlow: (replica: Replica) => boolean,
): Finding[] {
  const isFull = ({ degraded, progress }: Replica): boolean =>
    degraded === 'disk_full' || Boolean(progress?.diskLevel)
  // A leader that does not report on itself may be worse than any slow follower.
  const levels = leaderIn(nodes) ? [isFull, (one: Replica) => isFull(one) || isSlow(one)] : [isFull]
  const works = (replicas: readonly Replica[], isUnfit: (one: Replica) => boolean): boolean =>
    2 * replicas.filter((one) => one.progress?.connected !== false && !isUnfit(one)).length >
    replicas.length
  const isUnfit = levels.find((level) => works(before, level) && !works(after, level))
  if (isUnfit === undefined) return []
  const broker = nodes[0]?.broker ?? ''
  return after
    .filter(isUnfit)
    .flatMap((one) => degradedFinding(broker, one, replicasOf(nodes)) ?? [])
}

function degradedAmong(
  { nodes, nameServers }: ClusterFacts,
  isWanted: (one: Replica) => boolean,
): Finding[] {
  // The finding `superseded` has the cause of these failed registrations, and the remedy.
  const isRejected = ({ degraded, node }: Replica): boolean =>
    degraded === 'no_name_server' &&
    nameServers.some(({ superseded }) => superseded?.includes(node?.groupId ?? ''))
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const replicas = replicasOf(members)
    return replicas
      .filter((one) => isWanted(one) && !isRejected(one))
      .flatMap((one) => degradedFinding(broker, one, replicas) ?? [])
  })
}

function degradedFinding(
  broker: string,
  replica: Replica,
  replicas: readonly Replica[],
): Finding | undefined {
  const { id, name, degraded: cause, node, progress } = replica
  if (cause === undefined) return undefined
  if (cause === 'disk_full' && node !== undefined) {
    return fullDiskFinding(node, leaderIn(replicas.flatMap((one) => one.node ?? [])))
  }
  if (cause === 'disk_full' && progress?.disk !== undefined) {
    return witnessDiskFinding(
      broker,
      id,
      'is full: sends are rejected while a data replica is missing',
      replicas,
    )
  }
  // A later release may have further causes.
  const [problem, remedy] = isDegradation(cause)
    ? [describeDegradation(name, cause), REMEDIES[cause]]
    : [`${name} is degraded: ${cause}`, 'read its log']
  const restart = cause === 'stuck_thread' ? restartAdvice(replica, replicas) : ''
  return {
    kind: cause === 'disk_full' ? 'diskFull' : 'memberDegraded',
    problem: `${broker}: ${problem}${node?.id === 0 ? '. It is still the leader' : ''}`,
    advice: `${remedy}${restart}${replicas.length > 1 ? `. ${NO_RESTART}` : ''}`,
    cause,
    broker,
    replicas: [id],
  }
}

/** Empty unless the others are a healthy majority, which only the leader's view can show. */
function restartAdvice(replica: Replica, replicas: readonly Replica[]): string {
  const isSpare = spareOf(replicas, (one) => one === replica || isImpaired(one)) >= 0
  return replica.progress && isSpare ? `; if this persists, restart ${replica.id}` : ''
}

export function findStalledReplication({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const leader = leaderIn(members)
    if (leader === undefined) return []
    return replicasOf(members).flatMap(({ id, name, state, node, progress }) => {
      if (progress === undefined || (state !== 'up' && state !== 'notReplicating')) return []
      const { address, connected, recovering } = progress
      if (connected && node !== undefined && isCatchingUp(node, leader)) return []
      if (connected && recovering) {
        return {
          kind: 'memberBehind',
          broker,
          replicas: [id],
          problem: `${broker}: ${name} does not vote until the leader has admitted its new disk`,
          advice: 'wait before you restart another replica',
        }
      }
      if (state === 'up') return []
      const why = connected ? 'gets no timely acknowledgements from it' : 'has no connection to it'
      return {
        kind: 'memberNotReplicating',
        broker,
        replicas: [id],
        problem: `${broker}: ${name} is not replicating: the leader ${memberId(leader)} ${why}`,
        advice: `check its log${connected ? ', its disk' : ''}, and the network and firewall between the leader and ${address} in both directions. ${NO_RESTART}`,
      }
    })
  })
}

export function findUnreachableReplicas({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    if (!members.some(responds) || hasOnlyStandbySite(members)) return []
    return replicasOf(members).flatMap((replica, _, replicas) => {
      const { id, name, state } = replica
      if (state !== 'unreachable' && state !== 'unresponsive') return []
      const stalled = members.find(
        (one) => memberId(one) === id && presenceOf(one) === 'unresponsive',
      )
      return {
        kind: 'memberUnreachable',
        problem: `${broker}: ${name} ${stalled ? unresponsiveText(stalled) : 'responds to its peers, but cannot be reached from this host'}`,
        advice: stalled
          ? `${STALL_ADVICE}${restartAdvice(replica, replicas)}. ${NO_RESTART}`
          : 'it may be starting: read its log, and check brokerIP1 and the firewall of its client port',
        broker,
        replicas: [id],
      }
    })
  })
}

/** For a replica that accepts connections. */
export function unresponsiveText({ status }: NodeFacts): string {
  if (status.kind === 'answered') return 'responds'
  if (status.kind !== 'silent') return visible(`runs, but reports no status (${reasonOf(status)})`)
  const cause = status.error.silence === 'noResponse' ? '' : ` (${reasonOf(status)})`
  return `accepts connections, but does not respond${cause}`
}

/** Only a hint: the distance may be intended, and a busy host also responds late. */
export function roundTripHint({ nodes }: ClusterFacts): string {
  const lines = nodes.flatMap((leader) =>
    (leader.progress ?? []).flatMap((peer) => {
      if (
        standbyReplicasOf(byBroker(nodes).get(leader.broker) ?? []).some(
          ({ selfId }) => selfId === peer.id,
        )
      )
        return []
      const samples = [peer, leader.earlierProgress?.find(({ id }) => id === peer.id)]
      const shortestMs = minOf(
        samples.map((one) => (one && one.behindBytes < QUEUED_BYTES && one.roundTripMs) || 0),
      )
      if (shortestMs < LONG_ROUND_TRIP_MS) return []
      return `hint: ${leader.broker}: a round trip from the leader ${memberId(leader)} to ${peer.id} takes ${roundTripText(shortestMs)}. Check the network and the CPU of both hosts\n`
    }),
  )
  return lines.join('')
}
