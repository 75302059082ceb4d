/** The messages between a leader's broker thread and its uploader. All of it is plain data. */
import type { BackupStatus } from '../backup/backup-status.ts'
import type { FailureReason } from '../objects/object-store.ts'
import type { ClassRow, Expiry, PackRange, PackWriter, SpanRow } from './contract.ts'

export interface TopicRow {
  readonly name: string
  readonly id: number
  readonly retentionMs: number
  readonly trimmedRetentionMs: number
  readonly spans: readonly SpanRow[]
}

/** The replicated history table at one moment, without first offsets. */
export interface HistoryRows {
  readonly classes: ReadonlyMap<number, ClassRow & { readonly id: number; readonly cursor: number }>
  readonly topics: readonly TopicRow[]
  /** Packs that no span needs, but that a restore may need. */
  readonly held: readonly PackRange[]
  /** Changes whenever held packs become garbage. */
  readonly releasePosition: number
  /** Other group ids below which this broker group may delete. */
  readonly adoptedIds: readonly string[]
}

/** A serving leader at one moment. */
export interface HistoryProgress {
  readonly groupId: string
  readonly term: number
  /** Undefined: as in the previous progress of this term. */
  readonly rows: HistoryRows | undefined
  /** The end of a committed entry, up to which `rows` say which messages belong into packs. */
  readonly scanLimit: number
  /** Retention waits for the cursors to reach it. */
  readonly awaitedPosition: number
  readonly backupState: BackupStatus['state']
  /** The changes that have been applied since the previous progress, so that `rows` have them. */
  readonly appliedIds: readonly number[]
  readonly wallMs: number
  readonly monotonicMs: number
}

/** A span's id, and the number and the bytes of its messages in one pack. */
export type SpanSize = readonly [spanId: number, messageCount: number, sizeBytes: number]

/** Found for the period `retentionMs`, and void if the topic's is longer by now. */
export type TopicExpiry = Expiry & Pick<TopicRow, 'name' | 'id' | 'retentionMs'>

/** What the uploader needs in the log. The leader retries it until its term ends. */
export type UploaderChange =
  | {
      readonly kind: 'packed'
      readonly classId: number
      readonly cursor: number
      /** Absent: the class has no messages up to `cursor`. */
      readonly pack?: PackWriter
      readonly sizes: readonly SpanSize[]
    }
  | { readonly kind: 'expired'; readonly topics: readonly TopicExpiry[] }

export interface HistoryStatus {
  /** `problem` belongs to this term; 0 on a replica that does not lead. */
  readonly term: number
  /** Why packs are not uploaded, expired or deleted; empty if nothing is wrong. */
  readonly problem: string
  /** In this term, the bucket has shown that it has the history. */
  readonly isBucketFound: boolean
  /** Since the process started, lookups included. */
  readonly uploadedBytes: number
  readonly failedRequests: Readonly<Partial<Record<FailureReason, number>>>
}
