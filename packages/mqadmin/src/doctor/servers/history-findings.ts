/** Findings about the history of topics: uploads of the leader, and reads of every replica. */

import { shellWord } from '@ringledger/base'
import type { BrokerStatus } from '@ringledger/protocol'
import { durationText, sizeText } from '../../client/text.ts'
import { type ClusterFacts, type Finding, type NodeFacts, nameOf } from '../facts/facts.ts'
import { configOf, latestOf } from '../facts/group-state.ts'

/** Besides `backupIntervalMs`. A shorter wait is normal, because it is what closes a pack. */
const MAX_AWAITED_MS = 120_000

export function findHistoryProblems({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const status = latestOf(node)
    if (status === undefined) return []
    return [uploadFinding(node, status) ?? [], readFinding(node, status) ?? []].flat()
  })
}

function uploadFinding(node: NodeFacts, status: BrokerStatus): Finding | undefined {
  const { broker } = node
  const cause = status.optional('historyProblem') ?? ''
  const awaitedMs = status.optional('historyAwaitedMs') ?? 0
  const isLate = awaitedMs > MAX_AWAITED_MS + Number(configOf(node)?.backupIntervalMs ?? 0)
  if (cause === '' && !isLate) return undefined
  const lag = `${sizeText(status.optional('historyLagBytes') ?? 0)} of the log`
  const state = isLate
    ? `retention has waited ${durationText(awaitedMs / 1_000)} for the upload of history from ${lag}`
    : `an upload, expiry or deletion of history fails, and ${lag} must stay until it is uploaded`
  const remedy = cause === '' ? 'check the bandwidth to the bucket' : 'correct the cause'
  return {
    kind: 'history',
    problem: `${broker}: ${state}${cause === '' ? '' : `. ${cause}`}`,
    advice: `${remedy}. If the disks fill up meanwhile, you can accept a gap with: mqadmin tier skip -b ${shellWord(broker)}`,
  }
}

function readFinding(node: NodeFacts, status: BrokerStatus): Finding | undefined {
  const historyReadProblem = status.optional('historyReadProblem') ?? ''
  if (historyReadProblem === '') return undefined
  return {
    kind: 'historyReads',
    problem: `${nameOf(node)}: a read of history has failed in the last 2 min: ${historyReadProblem}`,
    advice: `its consumers wait and retry: correct the cause. If a pack is missing or corrupt, list what is lost with: mqadmin tier lost -b ${shellWord(node.broker)} --deep`,
  }
}
