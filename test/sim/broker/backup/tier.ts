/** The shipped tier thread of one process, and what the bucket's oracle must know about it. */

import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { startPulse } from '../../../../packages/broker/src/shared/pulses.ts'
import type {
  TierReport,
  TierRequest,
  TierWorkerData,
} from '../../../../packages/broker/src/shared/wiring.ts'
import { TierThread } from '../../../../packages/broker/src/tier/tier-thread.ts'
import { inlineWorkers } from '../../../../packages/tier/src/index.ts'
import type { Thread } from '../event-loop.ts'
import { type ReaderHost, readerDisk } from '../reader-disk.ts'
import type { BucketAccess, Sender } from './access.ts'

const workers = await inlineWorkers()

/** Returns the function with which the broker thread posts to it. */
export function startTier(
  node: ReaderHost,
  bucket: BucketAccess,
  thread: Thread,
  data: TierWorkerData,
  process: { groupId(): string; report(report: TierReport): void },
): (request: TierRequest) => void {
  const { loop } = node.world
  const arena = new LogArena(data.shared.arena)
  const commits: { atMs: number; position: number }[] = []
  let safePosition = 0
  let first = { term: 0, monotonicMs: 0 }
  const sender: Sender = {
    groupId: process.groupId,
    safePosition: () => {
      safePosition = Math.max(safePosition, Math.min(arena.committed, arena.durable))
      return safePosition
    },
    committedAt: (timeMs) => commits.findLast(({ atMs }) => atMs <= timeMs)?.position ?? 0,
    termStartMs: () => first.monotonicMs,
  }
  const store = bucket.connect(thread, sender)
  const note = (report: TierReport): void => {
    if (report.kind === 'backupStatus') bucket.checkStatus(sender, report.status)
    process.report(structuredClone(report))
  }
  const disk = readerDisk(node, thread)
  const limits = node.world.scenario.tiering?.packLimits ?? {}
  const tier = new TierThread(data, { store, disk, workers, limits, note })
  loop.plan(thread, 0, () => startPulse(data.shared.pulses, 'tier'))
  return (request) => {
    const isProgress = request.kind === 'backup' && request.progress !== undefined
    if (isProgress) commits.push({ atMs: loop.uptimeMs + loop.nowMs, position: arena.committed })
    if (isProgress && request.progress.term !== first.term) first = request.progress
    const copy = structuredClone(request)
    loop.plan(thread, 0, () => tier.onRequest(copy))
  }
}
