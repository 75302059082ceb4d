/** Finds broker groups that keep losing their leader, and look healthy between the elections. */

import { maxOf, minOf } from '@ringledger/base'
import { durationText } from '../../client/text.ts'
import { replicaName } from '../../queries/replica-names.ts'
import { byBroker, type ClusterFacts, type Finding, type NodeFacts } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'
import { reportsOf } from '../facts/unchecked.ts'

const WINDOW_MS = 600_000
const WINDOW = durationText(WINDOW_MS / 1_000)
const MIN_ELECTIONS = 5

const isRecent = (ageMs: number): boolean => ageMs < WINDOW_MS

export function findRepeatedElections({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]): Finding[] => {
    // Only its winner reports an election.
    const agesMs = reportsOf(members, 'raftElectionAgesMs')
      .flatMap(([, own]) => own)
      .filter(isRecent)
    // Without one, the terms have grown through leadership transfers.
    if (agesMs.length === 0) return []
    if (agesMs.length < MIN_ELECTIONS) return findRepeatedCrashes(broker, members)
    return [
      {
        kind: 'repeatedElections',
        problem: `${broker} has lost its leader at least ${agesMs.length} times in ${WINDOW}, most recently ${durationText(minOf(agesMs) / 1_000)} ago: sends pause each time`,
        advice:
          "check its hosts for CPU saturation, pauses and packet loss; the replicas log the reason for each election. If the pauses cannot be avoided, set electionTimeoutMs above their length in every replica's broker.conf",
        broker,
      },
    ]
  })
}

/**
 * A winner that crashes forgets its election, so this compares the terms in which the crashed
 * replicas came back. After a power failure, or crashes of followers, those are equal. If only two
 * replicas take turns, another one has seen all the changes of leader.
 */
function findRepeatedCrashes(broker: string, members: readonly NodeFacts[]): Finding[] {
  const crashed = members.flatMap((node) => {
    const term = latestOf(node)?.optional('raftTermAfterCrash')
    const uptime = latestOf(node)?.read('runtime')
    const isNew = uptime?.state === 'reported' && isRecent(1_000 * uptime.value)
    return term !== undefined && isNew ? [{ node, term }] : []
  })
  const termCount = new Set(crashed.map(({ term }) => term)).size
  const changeCount = maxOf(
    members.map((node) => {
      return (latestOf(node)?.optional('raftLeaderChangeAgesMs') ?? []).filter(isRecent).length
    }),
  )
  if (termCount < (changeCount < MIN_ELECTIONS ? 3 : 2)) return []
  const restarts = crashed
    .toSorted((left, right) => left.term - right.term)
    .map(({ node, term }) => `${replicaName(node.selfId, node.address)} in term ${term}`)
  return [
    {
      kind: 'repeatedElections',
      problem: `${broker} keeps changing its leader while replicas crash. In the last ${WINDOW}, these came back from a crash: ${restarts.join(', ')}`,
      advice: `find the cause in their logs before each start, and in the kernel's log, which names processes that ran out of memory. This finding ends ${WINDOW} after the crashes`,
      broker,
      replicas: crashed.flatMap(({ node }) => node.selfId ?? []),
      cause: 'crashes',
    },
  ]
}
