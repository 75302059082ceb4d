/** Findings about the continuous backup, which only a leader reports. */

import type { StatusValue } from '@ringledger/protocol'
import { durationText, numberText } from '../../client/text.ts'
import type { ClusterFacts, Finding } from '../facts/facts.ts'
import { configOf, latestOf } from '../facts/group-state.ts'

/** Besides `backupIntervalMs`. */
const MAX_AGE_MS = 60_000
const MIB: number = 1024 ** 2

export function findBackupProblems({ nodes }: ClusterFacts): Finding[] {
  return nodes.flatMap((node) => {
    const status = latestOf(node)
    if (!status?.has('backupState')) return []
    const state = status.require('backupState')
    const cause = status.optional('backupProblem') ?? ''
    const ageMs = status.optional('backupAgeMs') ?? 0
    const isOld = ageMs > MAX_AGE_MS + Number(configOf(node)?.backupIntervalMs ?? 0)
    if (state === 'continuous' && !isOld && cause === '') return []
    const lagMib = numberText((status.optional('backupLagBytes') ?? 0) / MIB)
    const harmless = status.has('historyTopics') ? '' : 'clients are not affected, and '
    return {
      kind: 'backup',
      problem: `${node.broker}: ${describe(state, ageMs)}${cause === '' ? '' : `. ${cause}`}`,
      advice:
        cause === ''
          ? `the leader has ${lagMib} MiB to upload; if that does not shrink, check the bandwidth to the bucket`
          : `${harmless}the leader keeps trying: see docs/operate/continuous-backup.md`,
    }
  })
}

function describe(backupState: StatusValue<'backupState'>, ageMs: number): string {
  if (backupState === 'unknown') return 'the state of the continuous backup is unknown'
  if (backupState === 'incomplete') return 'the continuous backup cannot be restored yet'
  const age = `a restore would lack up to ${durationText(ageMs / 1_000)}`
  return backupState === 'gap'
    ? `the continuous backup has a gap, because retention has overtaken the upload: ${age}`
    : `continuous backup: ${age}`
}
