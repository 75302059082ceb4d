/** Findings about corrupt log entries. Invariant: no advice costs a disk that may be the only copy. */

import { shellWord } from '@ringledger/base'
import { amount } from '../../client/text.ts'
import { type ClusterFacts, type Finding, type NodeFacts, nameOf } from '../facts/facts.ts'
import { latestOf, leaderIdOf, memberId } from '../facts/group-state.ts'
import { reportsOf } from '../facts/unchecked.ts'

const KEEP = 'keep this disk, which may have the only copy of other entries'

export function findCorruption({ nodes }: ClusterFacts): Finding[] {
  return reportsOf(nodes, 'damagedEntries')
    .filter(([, count]) => count > 0)
    .map(([node, count]) => ({
      kind: 'damage',
      problem: `${nameOf(node)}: ${amount(count, 'entry', 'entries')} of the log cannot be read`,
      advice: `${KEEP}. ${remedyOf(node)}`,
    }))
}

export function hasCorruption(node: NodeFacts): boolean {
  return Boolean(latestOf(node)?.or('damagedEntries', 0))
}

function remedyOf(node: NodeFacts): string {
  const status = latestOf(node)
  const position = status?.optional('unrepairedPosition')
  const silent = status?.optional('unrepairedSilentPeers') ?? []
  const bucketProblem = status?.optional('unrepairedBucketProblem') ?? ''
  const leaderId = leaderIdOf(node) ?? ''
  if (position === undefined)
    return 'The replica is looking for an intact copy: start all other replicas, and check again'
  const steps = [
    ...(silent.length === 0
      ? []
      : [`Start ${silent.join(' and ')}, which may have an intact copy`]),
    ...(bucketProblem === ''
      ? []
      : [`Restore access to the bucket, which may have an intact copy (${bucketProblem})`]),
  ]
  if (leaderId !== '' && leaderId !== memberId(node))
    return [
      ...steps,
      `It follows when the leader, ${leaderId}, has repaired or given up the entry, or when the entry expires`,
    ].join('. ')
  const command = `mqadmin giveUpEntry -b ${shellWord(node.address)} -p ${shellWord(position)}`
  const condition = steps.length === 0 ? 'No intact copy was found, so' : 'If that is impossible,'
  return [...steps, `${condition} list what is lost, and give it up, with: ${command}`].join('. ')
}
