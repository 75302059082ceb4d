/**
 * Findings about replicas and broker groups that are down or have no leader. Invariants: a cluster
 * that cannot accept writes is never reported as healthy, and silence alone never counts as down.
 * Missing broker groups are detected from the name servers' records and from `--expect`.
 */

import { shellWord } from '@ringledger/base'
import { durationText } from '../../client/text.ts'
import { replicaName } from '../../queries/replica-names.ts'
import { NOT_LISTED } from '../../queries/replica-states.ts'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
} from '../facts/facts.ts'
import {
  asFollower,
  groupOf,
  hasOnlyStandbySite,
  isAbsent,
  isFollowed,
  isImpaired,
  latestOf,
  leaderIn,
  memberId,
  presenceOf,
  type Replica,
  replicasOf,
  responds,
  spareOf,
} from '../facts/group-state.ts'
import { STALL_ADVICE, unresponsiveText } from './replica-findings.ts'

const COUNT_WORDS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine']

export function findNoBroker(facts: ClusterFacts): Finding[] {
  const { nodes, fenced = [], split = [], nameServers, expected } = facts
  const there = byBroker([...nodes, ...fenced, ...split])
  const missing = expected.filter((name) => !there.has(name))
  if (missing.length === 0 && there.size > 0) return []
  const asked = nameServers
    .flatMap(({ address, brokers }) => (brokers === undefined ? [] : [address]))
    .join(', ')
  const what =
    missing.length === 0 ? 'no broker is registered' : `${missing.join(' and ')}: unknown`
  return [
    {
      kind: 'noBroker',
      problem: `${what} at ${asked}: writes are unavailable`,
      advice:
        'start the brokers and check their logs: at its first start, a broker group waits for all of its replicas. Brokers register with a restarted name server within 30 s',
    },
  ]
}

/** Broker groups in which no replica responds. */
export function findDeadBrokerGroups({ nodes, known }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    if (members.some(responds)) return []
    const waitsFor = members.find((member) => member.waitsFor !== undefined)?.waitsFor
    if (waitsFor !== undefined) return waitingGroup(broker, waitsFor)
    if (members.some((node) => presenceOf(node) === 'unresponsive'))
      return stalledGroup(broker, members)
    const isDown = members.every((node) => presenceOf(node) === 'down')
    const since = known.get(broker)?.goneAtMs
    const time = since === undefined ? '' : ` for ${durationText((Date.now() - since) / 1_000)}`
    const isListed = members.some(({ id }) => id >= 0)
    const forget = isListed
      ? ''
      : `. If it was removed permanently: mqadmin forgetBroker -b ${shellWord(broker)}`
    return {
      kind: 'noLeader',
      broker,
      problem: `${broker} is down${isDown ? '' : ' or cut off'}${time}: ${silenceText(members)}. Its topics can be neither written nor read${isDown ? '' : ' from this host'}`,
      advice: `${isDown ? '' : 'if the broker group does not run, '}${recoveryAdvice(members)}${isListed ? REACH : forget}`,
      ...(isListed ? {} : { missing: broker }),
    }
  })
}

/** Name servers drop a broker at once when its connection closes, and after 2 min of silence. */
const REACH = ', or check that they are reachable from this host: a name server still lists them'

/** Replicas stall together for a common cause, which a restart does not remove. */
function stalledGroup(broker: string, members: readonly NodeFacts[]): Finding {
  const stalled = members.filter((node) => presenceOf(node) === 'unresponsive')
  const states = stalled.map(
    (node) => `${replicaName(node.selfId, node.address)} ${unresponsiveText(node)}`,
  )
  const otherIds = members.filter((node) => !stalled.includes(node)).map(memberId)
  const next =
    otherIds.length > 0
      ? `Check that ${otherIds.join(' and ')} ${otherIds.length === 1 ? 'runs' : 'run'}`
      : `If those are fine, restart ${members.length === 1 ? 'it' : 'one replica, and check again'}`
  return {
    kind: 'noLeader',
    broker,
    problem: `${broker} has no reachable leader: ${states.sort().join('; ')}`,
    advice: `${members.length === 1 ? '' : 'on each replica, '}${STALL_ADVICE}. ${next}`,
  }
}

function waitingGroup(broker: string, waitsFor: string): Finding {
  return {
    kind: 'noLeader',
    broker,
    problem: `${broker} has not started yet: its topics are not writable until ${waitsFor} ${waitsFor.includes(',') ? 'are' : 'is'} up`,
    advice: `start ${waitsFor}: only the first start of a broker group needs all of its replicas`,
  }
}

function silenceText(members: readonly NodeFacts[]): string {
  const names = members.map(({ selfId, address }) => replicaName(selfId, address)).sort()
  const [only = ''] = names
  return names.length === 1 ? `${only} does not respond` : `none of ${names.join(', ')} responds`
}

function recoveryAdvice(members: readonly NodeFacts[]): string {
  const isGroup = members.length > 1 && members.every(({ selfId }) => /^n\d/.test(selfId ?? ''))
  if (!isGroup) return 'restart it; its log shows why it exited'
  const [first] = members
  if (members.some(({ siteName }) => siteName !== first?.siteName)) {
    return 'restart its replicas at all sites; their logs show why they exited'
  }
  const most = Math.floor(members.length / 2) + 1
  return `restart at least ${most} of its ${members.length} replicas; their logs show why they exited`
}

export function findMissingLeaders({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)]
    .filter(([, members]) => members.some(responds))
    .filter(([, members]) => leaderIn(members) === undefined && !hasOnlyStandbySite(members))
    .map(([broker, members]) => {
      const replicas = replicasOf(members)
      const silent = replicas.find(({ id, node }) => node === undefined && isFollowed(id, members))
      if (silent !== undefined) {
        return {
          kind: 'noLeader',
          broker,
          problem: `${broker} has no reachable leader: ${silent.name} leads, but does not respond to this host`,
          advice: transferAdvice(broker, replicas),
        }
      }
      return {
        kind: 'noLeader',
        broker,
        problem: `${broker} has no reachable leader: its topics are not writable`,
        advice: blockedAdvice(members) ?? electionAdvice(replicas),
      }
    })
}

function transferAdvice(broker: string, replicas: readonly Replica[]): string {
  const successor = replicas.find(({ votes, state, node }) => {
    return (
      votes && state === 'up' && node !== undefined && !latestOf(node)?.optional('raftRecovering')
    )
  })
  if (successor?.node === undefined)
    return 'no follower can take over: check its log, its disk and the firewall of its client port'
  return `if applications fail too, transfer the leadership to ${successor.id} with: mqadmin electMaster --brokerName ${shellWord(broker)} -b ${shellWord(asFollower(successor.node).id)}`
}

function electionAdvice(replicas: readonly Replica[]): string {
  const isSilent = (one: Replica): boolean => isAbsent(one) || one.state === 'unknown'
  if (replicas.length <= 1 || spareOf(replicas, isSilent) < 0) {
    // Without a leader, nobody reports whether a witness runs.
    const silent = replicas.filter(isSilent).map(({ name }) => name)
    const check = silent.length === 0 ? '' : `: check ${silent.join(' and ')}`
    return `a broker group elects one within seconds if a majority of its replicas are running and connected${check}`
  }
  const slow = replicas.filter(({ votes, degraded }) => votes && degraded === 'slow_disk')
  const suspects = slow.length > 0 ? slow : replicas.filter((one) => one.votes && !isSilent(one))
  const names = suspects.map(({ name }) => name).join(' and ')
  return `a majority is running. If this persists, check the disk latency of ${names}, because each vote is synced to disk, and the replication ports in both directions`
}

const FORCE = 'force-new-group'

/** Prefers the report of a replica that cannot be elected over one that is still waiting. */
function blockedAdvice(members: readonly NodeFacts[]): string | undefined {
  const reasonOf = (node: NodeFacts): string => latestOf(node)?.optional('raftBlocked') ?? ''
  const blocked = members.filter(reasonOf)
  const stuck = blocked.find((node) => reasonOf(node).includes(FORCE))
  const reporter = stuck ?? blocked[0]
  if (reporter === undefined) return undefined
  const said = `${replicaName(reporter.selfId, reporter.address)} reports: ${reasonOf(reporter)}`
  if (stuck === undefined) return said
  return `${said}. For that, stop all replicas, and run on the host of that store: mqadmin store ${FORCE} -c <broker.conf>. Then start only that replica, and add new ones`
}

export function findMissingReplicas({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    if (!members.some(responds) || hasOnlyStandbySite(members)) return []
    if (groupOf(members).peers.size <= 1)
      return members.filter((node) => !responds(node)).map(silentBroker)
    const replicas = replicasOf(members)
    const absent = replicas.filter(isAbsent)
    if (absent.length === 0) return []
    const isDown = absent.every(({ state }) => state === 'down')
    const ids = absent.map(({ id }) => id)
    const names = absent.map(({ name }) => name).join(' and ')
    const state = isDown ? 'down' : 'down or cut off'
    const verb =
      ids.length === 1 ? `is ${state}, one replica` : `are ${state}, ${word(ids.length)} replicas`
    const remedy = isDown
      ? `restart ${ids.join(' and ')}, or check its log`
      : `start ${ids.join(' and ')}, or if it runs, check its log, its CPU and its network`
    return {
      kind: 'memberDown',
      problem: `${broker}: ${names} ${verb} of ${word(replicas.length)}: ${marginText(replicas, members)}`,
      advice: `${remedy}; it catches up automatically`,
      broker,
      replicas: ids,
    }
  })
}

function marginText(replicas: readonly Replica[], members: readonly NodeFacts[]): string {
  if (spareOf(replicas, ({ state }) => state === 'down') < 0) return 'writes are unavailable'
  if (spareOf(replicas, isAbsent) < 0) return 'the others are no majority'
  if (!leaderIn(members) && replicas.some(({ state }) => state === 'unknown'))
    return 'no leader responds'
  const spare = spareOf(replicas, isImpaired)
  if (spare < 0) return 'writes depend on a replica that is not healthy'
  return spare === 0 ? 'the next failure stops writes' : `${word(spare)} more may fail`
}

/** Of a broker group without Raft. */
function silentBroker(node: NodeFacts): Finding {
  const { broker } = node
  if (presenceOf(node) === 'unresponsive') {
    const problem = `${nameOf(node)} ${unresponsiveText(node)}`
    return { kind: 'memberUnreachable', problem, advice: STALL_ADVICE, broker }
  }
  const isListed = node.id !== NOT_LISTED
  return {
    kind: 'memberDown',
    problem: `${nameOf(node)} ${isListed ? 'is registered' : 'was registered'}, but does not respond`,
    advice: isListed
      ? 'restart it, or check that its address is reachable from this host'
      : `restart it. If it was removed permanently: mqadmin forgetBroker -b ${shellWord(broker)}`,
    broker,
  }
}

function word(count: number): string {
  return COUNT_WORDS[count] ?? String(count)
}
