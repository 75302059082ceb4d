/** The shipped tier thread of one process, and what the bucket's oracle must know about it. */
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import type {
  BackupReport,
  BackupRequest,
  TierWorkerData,
} from '../../../../packages/broker/src/shared/wiring.ts'
import { startBackup } from '../../../../packages/broker/src/tier/tier-thread.ts'
import type { Thread } from '../event-loop.ts'
import { type ReaderHost, readerDisk } from '../reader-disk.ts'
import type { BucketAccess, Sender } from './access.ts'

/** Returns the function with which the broker thread posts to it. */
export function startTier(
  node: ReaderHost,
  bucket: BucketAccess,
  thread: Thread,
  data: TierWorkerData,
  process: { groupId(): string; report(report: BackupReport): void },
): (request: BackupRequest) => void {
  const { loop } = node.world
  const arena = new LogArena(data.shared.arena)
  const commits: { atMs: number; position: number }[] = []
  let safePosition = 0
  const sender: Sender = {
    groupId: process.groupId,
    safePosition: () => {
      safePosition = Math.max(safePosition, Math.min(arena.committed, arena.durable))
      return safePosition
    },
    committedAt: (timeMs) => commits.findLast(({ atMs }) => atMs <= timeMs)?.position ?? 0,
  }
  const store = bucket.connect(thread, sender)
  const backup = startBackup(data, store, readerDisk(node, thread), (report) => {
    bucket.checkStatus(sender, report.status)
    process.report(report)
  })
  return ({ progress }) => {
    if (progress) commits.push({ atMs: loop.nowMs, position: arena.committed })
    loop.plan(thread, 0, () => backup.onProgress(progress))
  }
}
