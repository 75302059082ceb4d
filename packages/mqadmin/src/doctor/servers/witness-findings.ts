/** Findings about a broker group with a witness: a missing copy, and the witness's disk. */
import { shellWord } from '@ringledger/base'
import { durationText, numberText } from '../../client/text.ts'
import { witnessesIn } from '../../queries/witnesses.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'
import {
  isAbsent,
  isImpaired,
  latestOf,
  memberId,
  type Replica,
  replicasOf,
} from '../facts/group-state.ts'

export function findWitnessProblems({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const { broker } = node
    const status = latestOf(node)
    const replicas = replicasOf(nodes.filter((one) => one.broker === broker))
    const findings: Finding[] = []
    if (status?.optional('raftDataCopies') === 1) {
      const remedy = replicas.some(
        (one) => !one.progress?.witness && one.node !== node && !isAbsent(one),
      )
        ? 'Follow the advice for the other data replica'
        : 'Restart the missing data replica, also with an empty store, or add one'
      findings.push({
        kind: 'oneCopy',
        problem: `${broker}: older messages have one copy, on ${memberId(node)}; the witness has only the newest`,
        advice: `keep the disk of ${memberId(node)}. ${remedy}, and wait until it has caught up`,
      })
    }
    for (const { id, disk, connected } of witnessesIn(status)) {
      // A witness with a full disk is degraded, and reported as such.
      if (!connected || disk === undefined || disk.fullInMs < 0 || disk.freeBytes === 0) continue
      const when = `will be full in about ${durationText(disk.fullInMs / 1000)} (${numberText(disk.freeBytes / 1024 ** 2)} MiB left), and sends will then be rejected`
      findings.push(witnessDiskFinding(broker, id, when, replicas))
    }
    return findings
  })
}

export function witnessDiskFinding(
  broker: string,
  id: string,
  when: string,
  replicas: readonly Replica[],
): Finding {
  const missing = replicas.find((one) => one.votes && !one.progress?.witness && isImpaired(one))
  return {
    kind: 'witnessDisk',
    problem: `${broker}: the disk of the witness ${id} ${when}`,
    advice: adviceFor(broker, id, missing),
  }
}

/** A witness keeps the log that `missing` lacks. */
function adviceFor(broker: string, id: string, missing: Replica | undefined): string {
  const space = `add space to the disk of ${id}`
  if (missing === undefined) return `${space}, or remove other files from it`
  if (!isAbsent(missing))
    return `it keeps what ${missing.id} lacks: follow the advice for that replica, or ${space}`
  return (
    `restart ${missing.id}, also with an empty store, or ${space}. As a last resort, continue without that copy: ` +
    `mqadmin removeMember --brokerName ${shellWord(broker)} -i ${shellWord(missing.id)} --force`
  )
}
