/**
 * Findings about two Raft groups under one broker name: a split brain, or a fenced predecessor.
 * Invariant: no other check sees their replicas, because restarting or aligning them would harm.
 */

import { shellWord } from '@ringledger/base'
import { replicaName } from '../../queries/replica-names.ts'
import { NOT_LISTED } from '../../queries/replica-states.ts'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  type ReplicaLocation,
} from '../facts/facts.ts'
import { configOf, latestOf, leaderIdOf, leads, responds } from '../facts/group-state.ts'

type Records = Pick<ClusterFacts, 'nameServers' | 'known'>

export function separateLineages(
  asked: readonly NodeFacts[],
  records: Records,
): { current: NodeFacts[]; fenced: ReplicaLocation[]; split: NodeFacts[] } {
  const fenced = fencedAmong(asked, records)
  const others = asked.filter((node) => !fenced.some(({ address }) => address === node.address))
  const split = [...byBroker(others).values()].filter((all) => sidesOf(all).size > 1).flat()
  return { current: others.filter((node) => !split.includes(node)), fenced, split }
}

function fencedAmong(
  asked: readonly NodeFacts[],
  { nameServers, known }: Records,
): ReplicaLocation[] {
  const found = new Map<string, ReplicaLocation>()
  for (const { name: broker, replicas = [] } of nameServers.flatMap(
    ({ brokers }) => brokers ?? [],
  )) {
    for (const [address, { fenced, selfId }] of replicas) {
      if (fenced) found.set(address, { id: NOT_LISTED, broker, address, selfId })
    }
  }
  // A name server that the successor does not use has no entry in its cluster table.
  for (const [broker, members] of byBroker(asked)) {
    if (members.some(responds)) continue
    for (const node of members) {
      if (known.get(broker)?.fenced?.includes(node.address)) found.set(node.address, node)
    }
  }
  return [...found.values()]
}

/** By group id. A recorded address may have passed to another broker, or to a removed replica. */
function sidesOf(members: readonly NodeFacts[]): Map<string | undefined, NodeFacts[]> {
  const active = members.filter((node) => {
    const { broker, id, groupId } = node
    const isIdle = id === NOT_LISTED && leaderIdOf(node) === ''
    return groupId && !isIdle && (configOf(node)?.brokerName ?? broker) === broker
  })
  return Map.groupBy(active, ({ groupId }) => groupId)
}

function namesOf(nodes: readonly ReplicaLocation[]): string {
  return nodes
    .map(({ selfId, address }) => replicaName(selfId, address))
    .sort()
    .join(', ')
}

export function findSplitBrains({ split = [] }: ClusterFacts): Finding[] {
  return Array.from(byBroker(split), ([broker, members]) => {
    const sides = Array.from(sidesOf(members), ([groupId, side]) => {
      return `${namesOf(side)} with the group id ${groupId}${hasLeader(side) ? ' and a leader' : ''}`
    })
    return {
      kind: 'splitBrain',
      problem: `${broker} has a split brain: ${sides.join('; ')}. Each side has its own messages and offsets, and clients may reach either`,
      advice:
        'stop all replicas of one side now, normally the one that a restore or a forced new group was to replace, and keep them stopped. Keep their stores: the logs cannot be merged. See docs/operate/disaster-recovery.md#split-brain',
    }
  })
}

/** Only these split brains leave open which side a change would reach. The other side may be lost. */
export function findRivalLeaders(facts: ClusterFacts): Finding[] {
  const split = [...byBroker(facts.split ?? []).values()].filter(
    (members) => [...sidesOf(members).values()].filter(hasLeader).length > 1,
  )
  return findSplitBrains({ ...facts, split: split.flat() })
}

function hasLeader(side: readonly NodeFacts[]): boolean {
  return side.some((node) => latestOf(node)?.or('raftRole', undefined) === 'leader')
}

export function findFencedReplicas(facts: ClusterFacts): Finding[] {
  return [...byBroker(facts.fenced ?? [])].flatMap(([broker, members]) => {
    const successor = facts.nodes.find((node) => node.broker === broker && leads(node))
    if (!hasOthers(facts, broker)) return []
    const storeWords = `-c <broker.conf> --brokerName ${shellWord(broker)}`
    return {
      kind: 'fenced',
      problem: `${broker}: ${namesOf(members)} ${members.length === 1 ? 'is' : 'are'} fenced, because another group id has taken over. The last messages of the former one may exist only there`,
      advice:
        successor === undefined
          ? 'keep these stores until the broker group is healthy again'
          : `on the host of each data replica, save those messages with: mqadmin store export-fenced ${storeWords} --to <file>. To reuse a host, stop its broker and delete the store with: mqadmin store make-standby ${storeWords}`,
    }
  })
}

/** Broker groups of which the name servers know nothing but fenced replicas. */
export function findMissingSuccessors(facts: ClusterFacts): Finding[] {
  return [...byBroker(facts.fenced ?? [])]
    .filter(([broker]) => !hasOthers(facts, broker))
    .map(([broker, members]) => ({
      kind: 'noLeader',
      problem: `${broker} has only fenced replicas at these name servers: ${namesOf(members)}`,
      advice:
        'keep their stores. List these name servers in namesrvAddr of the site that has taken over, or move the clients to its name servers',
    }))
}

function hasOthers({ nodes, split = [] }: ClusterFacts, broker: string): boolean {
  return [...nodes, ...split].some((node) => node.broker === broker)
}
