/** Findings about a broker group with a witness: a missing copy, and the witness's disk. */
import { witnessesIn } from '../witnesses.ts'
import { type ClusterFacts, durationText, type Finding, numberText } from './facts.ts'

export function findWitnessProblems({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap(({ broker, runtime }) => {
    const findings: Finding[] = []
    if (runtime?.raftDataCopies === '1') {
      findings.push({
        kind: 'oneCopy',
        problem: `${broker}: older messages have one copy, on ${runtime.dLegerSelfId}; the witness has only the newest`,
        advice: `keep the disk of ${runtime.dLegerSelfId}. Restart the missing data replica, also with an empty store, or add one, and wait until it has caught up`,
      })
    }
    for (const { id, disk, connected } of witnessesIn(runtime)) {
      // A witness with a full disk is degraded, and reported as such.
      if (!connected || disk === undefined || disk.fullInMs < 0 || disk.freeBytes === 0) continue
      const when = `will be full in about ${durationText(disk.fullInMs / 1000)} (${numberText(disk.freeBytes / 1024 ** 2)} MiB left), and sends will then be rejected`
      findings.push(witnessDiskFinding(broker, id, when))
    }
    return findings
  })
}

export function witnessDiskFinding(broker: string, id: string, when: string): Finding {
  return {
    kind: 'witnessDisk',
    problem: `${broker}: the disk of the witness ${id} ${when}`,
    advice:
      'restart the missing data replica, also with an empty store, or add space. As a last resort: mqadmin removeMember --force',
  }
}
