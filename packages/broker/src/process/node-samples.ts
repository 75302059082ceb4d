/** The metrics that the main thread can read without a request to another thread. */

import { DEGRADATIONS, release, residentBytes } from '@ringledger/base'
import type { LedgerShared } from '@ringledger/engine/internal'
import { copiesOf } from '@ringledger/engine/membership-steps'
import type { IoPort } from '@ringledger/io'
import type { NodeSettings } from '@ringledger/settings'
import { isPlain } from '@ringledger/settings'
import { Counters, Histogram, LogArena } from 'sharedarraybuffer-ringbuffer'
import { CoreCounters, REJECTION_NAMES } from '../metrics/core-counters.ts'
import type { MetricSamples } from '../metrics/samples.ts'
import { threadSeconds } from '../metrics/thread-times.ts'
import { diskUsageOf } from '../shared/disk-state.ts'
import type { ElectionCounts } from '../shared/election-counts.ts'
import type { BrokerShared } from '../shared/wiring.ts'
import type { NodeState } from './node-state.ts'

const ROLES = ['leader', 'follower', 'candidate'] as const

export interface NodeMetrics<Shared = BrokerShared> {
  readonly settings: NodeSettings
  readonly shared: Shared
  /** 1 for the first broker of the process. */
  readonly place: number
  readonly status: NodeState
  readonly elections: ElectionCounts
}

export function addNodeSamples(samples: MetricSamples, metrics: NodeMetrics): void {
  const { settings, shared } = metrics
  if (!isPlain(settings)) addGroup(samples, metrics)
  addLog(samples, metrics, (isPlain(settings) ? shared.plainIo : shared.ioPort).writeTimes)
  addDisk(samples, metrics)
  const log = diskUsageOf(settings.storePathDLedgerCommitLog)
  samples.add('rocketmq_storage_size_bytes', log.usedBytes, 'local', 'disk')
  const rest = diskUsageOf(settings.storePathRootDir)
  samples.add('ringledger_disk_used_ratio', Math.max(0, rest.usedRatio), 'queues')
  const counters = new CoreCounters(shared.coreCounters)
  samples.add('ringledger_damage_found_total', counters.corruptionFound)
  samples.add('ringledger_damage_repaired_total', counters.corruptionRepaired)
  const rejections = new Counters(shared.rejections)
  for (const [slot, reason] of REJECTION_NAMES.entries()) {
    samples.add('ringledger_refused_sends_total', rejections.get(slot), reason)
  }
  addProcess(samples, metrics.place)
}

export function addWitnessSamples(
  samples: MetricSamples,
  metrics: NodeMetrics<LedgerShared>,
): void {
  samples.add('ringledger_witness', 1)
  addGroup(samples, metrics)
  addLog(samples, metrics, metrics.shared.ioPort.writeTimes)
  addDisk(samples, metrics)
  addProcess(samples, metrics.place)
}

export function addFencedSamples(samples: MetricSamples, place: number): void {
  samples.add('ringledger_fenced', 1)
  addProcess(samples, place)
}

function addProcess(samples: MetricSamples, place: number): void {
  for (const [thread, seconds] of threadSeconds(place)) {
    samples.add('ringledger_thread_seconds_total', seconds, thread)
  }
  const { version, commit = '' } = release()
  samples.add('ringledger_build_info', 1, version, commit)
  samples.add('process_resident_memory_bytes', residentBytes())
  samples.add('process_start_time_seconds', performance.timeOrigin / 1000)
}

function addGroup(samples: MetricSamples, metrics: NodeMetrics<unknown>): void {
  const { settings, status, elections } = metrics
  const { role, term, leaderId, health } = status
  const shown = role === 'preCandidate' ? 'candidate' : role
  for (const name of ROLES) samples.add('ringledger_role', Number(name === shown), name)
  samples.add('ringledger_has_leader', Number(leaderId !== ''))
  samples.add('ringledger_term', term)
  for (const [reason, count] of elections.begun) {
    samples.add('ringledger_elections_total', count, reason)
  }
  samples.add('ringledger_leader_changes_total', elections.leaderChanges)
  for (const cause of DEGRADATIONS) {
    samples.add('ringledger_degraded', Number(cause === health?.cause), cause)
  }
  samples.add('ringledger_pending_write_seconds', (health?.pendingWriteMs ?? 0) / 1000)
  samples.add('ringledger_split_brain', Number(status.isSplitBrain === true))
  if (status.standbySite !== undefined) {
    const untilMs = status.standbySite.completeUntilMs || performance.timeOrigin
    samples.add('ringledger_standby_behind_seconds', Math.max(0, Date.now() - untilMs) / 1000)
  }
  if (role !== 'leader') return
  for (const { id, behindMs } of status.members) {
    if (behindMs !== undefined)
      samples.add('ringledger_learner_behind_seconds', behindMs / 1000, id)
  }
  for (const { id, connected, behindBytes, votes, replicating, roundTripMs } of status.members) {
    if (id === settings.dLegerSelfId) continue
    samples.add('ringledger_peer_connected', Number(connected), id)
    samples.add('ringledger_peer_behind_bytes', behindBytes, id)
    samples.add('ringledger_peer_votes', Number(votes), id)
    samples.add('ringledger_peer_replicating', Number(replicating ?? connected), id)
    if (roundTripMs === undefined) continue
    samples.add('ringledger_peer_round_trip_seconds', roundTripMs / 1000, id)
  }
  const witnesses = status.members.filter(({ witness }) => witness)
  if (witnesses.length > 0) samples.add('ringledger_data_copies', copiesOf(status.members))
  for (const { id, disk } of witnesses) {
    if (disk === undefined) continue
    samples.add('ringledger_witness_free_bytes', disk.freeBytes, id)
    if (disk.fullInMs >= 0) samples.add('ringledger_witness_full_seconds', disk.fullInMs / 1000, id)
  }
}

function addLog(
  samples: MetricSamples,
  { shared, status }: NodeMetrics<LedgerShared>,
  writeTimes: IoPort['writeTimes'],
): void {
  const arena = new LogArena(shared.arena)
  const { appended, committed, oldest, sizeBytes } = arena
  samples.add('ringledger_takes_writes', Number(status.serving && !status.diskFull))
  samples.add('ringledger_log_end_bytes', appended)
  samples.add('ringledger_commit_behind_bytes', Math.max(0, appended - committed))
  samples.add('ringledger_log_memory_bytes', Math.max(0, appended - oldest))
  samples.add('ringledger_log_memory_limit_bytes', sizeBytes)
  const times = new Histogram(writeTimes)
  samples.addHistogram('ringledger_durable_write_seconds', times.counts(), times.sum / 1000)
}

function addDisk(samples: MetricSamples, { settings, status }: NodeMetrics<unknown>): void {
  const log = diskUsageOf(settings.storePathDLedgerCommitLog)
  samples.add('ringledger_disk_used_ratio', Math.max(0, log.usedRatio), 'log')
  samples.add('ringledger_disk_full', Number(status.diskFull))
  samples.add('ringledger_damaged_entries', status.damagedEntries)
}
