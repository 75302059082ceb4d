/** A bucket as a simulated process sees it. */
import type { BackupStatus, ObjectStore } from '../../../../packages/tier/src/index.ts'
import type { Thread } from '../event-loop.ts'

/** What the oracle knows of a process with a tier thread. */
export interface Sender {
  /** Of its store; empty until it is known. */
  groupId(): string
  /** The most that it has ever had both committed and durable. */
  safePosition(): number
  /** Its committed position at this monotonic time. */
  committedAt(monotonicMs: number): number
  /** The monotonic time at which its newest term as a leader began. */
  termStartMs(): number
}

export interface BucketAccess {
  connect(thread: Thread, sender: Sender): ObjectStore
  checkStatus(sender: Sender, status: BackupStatus): void
}
