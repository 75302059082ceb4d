/**
 * Findings about unfinished messages that keep expired segments of the log. Invariant: one appears
 * with the first kept segment, long before the disk is full, and names the command that ends it.
 */

import { shellWord } from '@ringledger/base'
import type { RetentionHolder } from '@ringledger/protocol'
import { durationText, sizeText } from '../../client/text.ts'
import type { ClusterFacts, Finding, NodeFacts } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'

const ALTERNATIVES: Readonly<Record<RetentionHolder['kind'], string>> = {
  consumerGroup: 'run its consumers until they have caught up',
  deadLetters: 'resend them',
  abandonedTransactions: 'commit them or roll them back',
  openTransactions: 'start their producers, which end them',
}

export function findKeptLogs({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const { broker } = node
    const diskFullInMs = latestOf(node)?.optional('diskFullInMs')
    return holdersOf(node).map((holder) => {
      const { kind: cause, group, topic, keptBytes, command } = holder
      return {
        kind: 'logKept',
        problem: `${broker} keeps ${sizeText(keptBytes)} of expired log for ${subjectOf(holder)}. ${outlookText(diskFullInMs)}`,
        advice: releaseAdvice(holder),
        ...{ broker, cause, topic },
        ...(group !== '' && { group }),
        kept: { keptBytes, command, ...(diskFullInMs !== undefined && { diskFullInMs }) },
      }
    })
  })
}

/** Oldest first. Of the holders that one command releases, the oldest stands for all. */
export function holdersOf(leader: NodeFacts | undefined): RetentionHolder[] {
  const holders = latestOf(leader)?.optional('retentionHolders') ?? []
  return holders.filter(
    (one) => one.command === '' || one === holders.find(({ command }) => command === one.command),
  )
}

export function subjectOf({ kind, group, topic }: RetentionHolder): string {
  switch (kind) {
    case 'consumerGroup':
      return `messages of ${topic} that ${group} has not consumed`
    case 'deadLetters':
      return `pending dead letters of ${group}`
    case 'abandonedTransactions':
      return 'abandoned transactions'
    case 'openTransactions':
      return 'open transactions'
  }
}

export function releaseAdvice({ kind, group, command }: RetentionHolder): string {
  if (command === '' && group === '') return ALTERNATIVES[kind]
  if (command === '') {
    return `${ALTERNATIVES[kind]}. To see why they wait: mqadmin consumerProgress -g ${shellWord(group)}`
  }
  return `${ALTERNATIVES[kind]}. To give the messages up, and release the log: ${command}`
}

function outlookText(diskFullInMs: number | undefined): string {
  if (diskFullInMs === undefined) return 'The log does not grow at present'
  if (diskFullInMs === 0) return 'Its disk is full'
  return `Its disk is full in about ${durationText(diskFullInMs / 1_000)}, and then sends to all topics are rejected`
}
