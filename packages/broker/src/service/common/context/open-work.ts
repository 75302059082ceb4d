/**
 * Unfinished work, besides the backlog, that prevents removing a broker group. The leader's
 * services count it; followers report none.
 */
import type {
  BlockedKey,
  PrefetchState,
  ReaderProgress,
  StatusValues,
  UncheckedTransactions,
} from '@ringledger/protocol'
import type { BackupStatus } from '@ringledger/tier'
import type { AppendResult } from '../../../shared/core-port-api.ts'

/** The read-only part of a POP `Checkpoint`. */
export interface OpenCheckpoint {
  readonly startOffset: number
  /** Queue offset of its first record in the revive topic; -1 while that is in flight. */
  readonly firstRecord: number
  /** Monotonic time of the redelivery. */
  readonly deadlineMs: number
  readonly openMask: number
  /** Defined for an ordered pop, whose open messages the consumer offset has not passed. */
  readonly order: { readonly carriedMask?: number | undefined } | undefined
  bitOf(offset: number): number
  openOffsets(): number[]
}

export interface GroupQueue {
  readonly topic: string
  readonly group: string
  readonly queueId: number
}

/** `ready`: the delivery has timed out, or its retry is due. */
export type DeliveryState = 'inflight' | 'retrying' | 'ready'

export interface UnfinishedMessage {
  readonly offset: number
  /** Monotonic time from which it is delivered again. */
  readonly deadlineMs: number
  /** Undefined before its first delivery. */
  stateAt(nowMs: number): DeliveryState | undefined
}

/** The read-only part of a `KeyWindow`. In key order, messages above the consumer offset finish. */
export interface OpenWindow {
  /** The first offset that it has not looked at. */
  readonly cursor: number
  isFinished(offset: number): boolean
  /** Counts only messages that the consumer offset has not passed. */
  finishedIn(fromOffset: number, toOffset: number): number
  headAt(offset: number): UnfinishedMessage | undefined
  delivered(): Iterable<UnfinishedMessage>
}

/** Without the fields that need a read of the message. */
export type Unnamed<Found> = Omit<Found, 'key' | 'messageId'>

/** The deliveries of a consumer group's suspects. */
export interface SuspectCounts {
  /** Wall time of the first suspect. The count ends 5 min after the last one, or with the term. */
  readonly sinceMs: number
  readonly alone: number
  /** Beside other messages, because earlier suspects have succeeded. */
  readonly together: number
}

export interface OpenCheckpoints {
  suspectsOf(group: string): SuspectCounts | undefined
  /** The failing or slow message for which an ordered one waits. */
  blockerOf(
    queue: GroupQueue,
    offset: number,
    messageGroup: string,
  ): Unnamed<BlockedKey> | undefined
  /** Whether a push consumer of the consumer group is processing a message in key order. */
  isPushing(group: string): boolean
  /** Only in key order, whose checkpoints `forEach` omits. */
  windowOf(queue: GroupQueue): OpenWindow | undefined
  /** The queues that have unordered checkpoints. It may be read across duties. */
  queues(): Iterable<GroupQueue>
  /** Visits the checkpoints, ordered or not, that may have unacknowledged messages of a queue. */
  forEach(queue: GroupQueue, visit: (checkpoint: OpenCheckpoint) => void): void
}

/** What gRPC push consumers hold. */
export interface PrefetchView {
  stateOf(group: string, pushConsumer: string): PrefetchState | undefined
  /** A consumer with `auto` that has had more messages since `wallMs` than it is known to run. */
  hoarderIn(group: string, wallMs: number): { clientId: string; heldCount: number } | undefined
}

/** How far the leader's continuous backup is behind. */
export interface BackupView {
  readonly state: BackupStatus['state']
  /** A restore lacks at most the commits of this time. Undefined: no restore is known to work. */
  readonly ageMs: number | undefined
  /** Where a restore ends. */
  readonly restorablePosition: number | undefined
  /** Committed, and still to be uploaded. */
  readonly lagBytes: number | undefined
  readonly problem: string
  /** Since the process started. */
  readonly failedRequests: number
}

/** How far the leader's packs are behind. */
export interface HistoryView {
  /** Of the log after the lowest cursor. Up to 16 segments wait for their pack to fill. */
  readonly lagBytes: number
  /** How long retention has been waiting to delete a segment that is not packed. */
  readonly awaitedMs: number
  readonly problem: string
  /** Since the process started. */
  readonly failedRequests: number
}

/** The services that count it. */
export interface OpenWork {
  readonly transactions: {
    /** Undefined on a follower. */
    readonly openCount: number | undefined
    /** As the last round of check-backs found them. Empty on a follower. */
    readonly unchecked: readonly UncheckedTransactions[]
    /** Grows when this leader resumes or commits an abandoned transaction. */
    readonly resolvedPosition: number
    /**
     * By the half message's queue offset. Undefined until a new leader has replayed the outcomes.
     */
    isOpen(halfOffset: number): boolean | undefined
  }
  readonly pop: {
    /** Pops with messages that are not acknowledged yet. */
    readonly openPops: number
    /** The messages in the windows of key order. */
    readonly keyOrderMessages: number
    /** Consumer groups that have reached their limit of such pops, and get no further messages. */
    readonly limitedGroups: string[]
    /** Undefined on a follower, and until a new leader has replayed them. */
    readonly checkpoints: OpenCheckpoints | undefined
    /** Undefined on a follower. */
    readonly prefetch: PrefetchView | undefined
    /** Calls back when even Apache's broker could continue the open pops, or at a failover. */
    prepareStop(onDone: () => void): void
    /** Leader only. Ends the unordered pops of these queues without a redelivery. */
    abandon(isMeant: (queue: GroupQueue) => boolean): void
    /** Leader only. Calls back with the result of a POP record that follows all earlier ones. */
    sync(onWritten: (result: AppendResult) => void): void
  }
  readonly readers: {
    /** Undefined on a follower. */
    readonly leading:
      | {
          readonly size: number
          /** The connected gRPC clients of a broadcasting consumer group, by topic. */
          progressOf(group: string): ReadonlyMap<string, ReaderProgress>
        }
      | undefined
  }
  readonly grpc: { readonly clientCount: number }
  readonly backup: { readonly view: BackupView | undefined }
  readonly history: { readonly view: HistoryView | undefined }
  /** On every replica: runtime statistics about the first entry that nothing has repaired. */
  readonly repair: { readonly status: StatusValues }

  readonly delayedRetries: {
    /** Updates the counts by one bounded step. False: counting continues in the background. */
    refresh(): boolean
    /** Messages that were sent back and are not yet due in this queue of a retry topic. */
    countOf(topic: string, queueId: number): number
    /** The same for all of its queues, also removed ones. */
    totalOf(topic: string): number
  }
}
