/** What the store asks of its writer, and what it learns in return. */
import type { LedgerError } from '@ringledger/base'
import type { KeyIndexHeader } from '@ringledger/protocol'
import type { Checkpoint } from './checkpoint-file.ts'

export interface IndexShape {
  slots: number
  /** The number of entries that a file can hold, with entry 0, which is never used. */
  entries: number
}

export interface WriteJob {
  readonly kind: 'write'
  readonly path: string
  readonly position: number
  /** A file that is missing or shorter gets this length (sparse). */
  readonly fileBytes: number
  /** How many directories above a new file are synced with it. */
  readonly depth: number
  /** The file is never synced, and a full disk drops the write. */
  readonly isOptional?: boolean
}

export interface IndexJob {
  readonly kind: 'index'
  readonly path: string
  readonly shape: IndexShape
  /** The number of the batch's first entry. 1 creates the file. */
  readonly first: number
  /** After the batch. The writer counts the used slots itself. */
  readonly header: KeyIndexHeader
}

/** These run strictly in order. Some have a payload of bytes. */
export type Job =
  | WriteJob
  | IndexJob
  /** Writes the payload to a file that grows. At position 0 it empties the file first. */
  | { readonly kind: 'append'; readonly path: string; readonly position: number }
  /** An earlier process has written the file, and may not have synced it. */
  | { readonly kind: 'unsynced'; readonly path: string; readonly depth: number }
  /** Syncs all earlier writes. Later jobs overtake it, unless it `isBarrier`. */
  | { readonly kind: 'sync'; readonly isBarrier: boolean }
  | {
      readonly kind: 'checkpoint'
      readonly checkpoint: Omit<Checkpoint, 'sequence'>
      readonly isSynced: boolean
    }
  /** Durable, and with a backup of the previous text. */
  | { readonly kind: 'replace'; readonly path: string }
  /** Durably creates a file with the payload, unless it exists. */
  | { readonly kind: 'create'; readonly path: string }
  | { readonly kind: 'makeDirectory'; readonly path: string }
  /** Of a file or a tree, if it exists. */
  | { readonly kind: 'remove'; readonly path: string; readonly isSynced: boolean }
  /** Removes a tree atomically and durably, by way of `trash`. */
  | { readonly kind: 'discard'; readonly path: string; readonly trash: string }
  | { readonly kind: 'close' }

/** These overtake all others, also one that waits for space. */
export type UrgentJob =
  /** Durably removes a file that no other job refers to. */
  | { readonly kind: 'release'; readonly path: string }
  /** Repeats the job that has found the disk full. */
  | { readonly kind: 'retry' }

/** The counts wrap around like 32-bit integers. */
export interface WriterProgress {
  /** Finished jobs. A `sync` that is no barrier counts when it begins. */
  readonly jobCount: number
  /** Finished `sync` jobs. */
  readonly syncCount: number
  readonly failureCount: number
  /** DISK_FULL until a retry succeeds. After any other error, the writer does nothing more. */
  readonly failure: LedgerError | undefined
}

/** The path to a writer. */
export interface WriterLink {
  /** Each job runs before `send` returns. */
  readonly isInline: boolean
  readonly progress: WriterProgress
  /** False: there is no capacity. Call it again with the same job, and with no other before. */
  send(job: Job, payload: readonly Uint8Array[]): boolean
  sendUrgent(job: UrgentJob): boolean
  /** Wakes the writer. */
  flush(): void
  /** `send` has returned false, and there is capacity again. */
  readonly hasNewCapacity: boolean
}
