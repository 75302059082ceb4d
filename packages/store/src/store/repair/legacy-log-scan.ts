/**
 * A one-time background scan for corruption in a plain log that startup did not read, because it
 * reused another broker's queues. Corruption is reported with its position, and readers skip the
 * corrupt messages, as they would after a rebuild. The file `ringledger-unread` in the store's root
 * exists until the scan is complete; a start that finds it restarts the scan.
 */

import { join } from 'node:path'
import type { Clock, EventLog } from '@ringledger/base'
import { type Disk, replaceFile } from '@ringledger/io/readers'
import type { StoreFiles } from '../writer/store-files.ts'
import type { QueueRepair } from './queue-repair.ts'

const NOTE = 'ringledger-unread'
/** A tenth of the idle time. */
const STEP_MS = 10
const STEP_INTERVAL_MS = 100
const LOG_EVERY_BYTES = 1024 * 1024 * 1024

/** Call it before a checkpoint marks the queues as valid. */
export function requestLegacyScan(disk: Disk, rootDirectory: string): void {
  replaceFile(
    disk,
    join(rootDirectory, NOTE),
    Buffer.from('the old commit log is looked through\n'),
  )
}

export interface LegacyLogScanOptions {
  /** storePathRootDir */
  readonly rootDirectory: string
  readonly files: StoreFiles
  readonly clock: Clock
  readonly repair: QueueRepair
  /** The range of the plain log to scan. */
  readonly firstPosition: number
  readonly endPosition: number
  readonly log: EventLog
}

export class LegacyLogScan {
  readonly #options: LegacyLogScanOptions
  readonly #path: string
  #position: number
  #logAt: number
  #dueMs = 0
  #isOver: boolean

  constructor(options: LegacyLogScanOptions) {
    this.#options = options
    this.#path = join(options.rootDirectory, NOTE)
    this.#position = options.firstPosition
    this.#logAt = options.firstPosition + LOG_EVERY_BYTES
    this.#isOver = !options.files.disk.exists(this.#path)
  }

  /** Scans a small range if a step is due. The log starts at `first`. */
  tick(nowMs: number, first: number): void {
    if (this.#isOver || (nowMs < this.#dueMs && this.#dueMs - nowMs <= STEP_INTERVAL_MS)) return
    this.#dueMs = nowMs + STEP_INTERVAL_MS
    const { repair, endPosition, clock } = this.#options
    this.#position = Math.max(this.#position, first)
    const endMs = clock.monotonicMs() + STEP_MS
    while (this.#position < endPosition && clock.monotonicMs() < endMs) {
      this.#position = repair.checkPlainMessage(this.#position, endPosition)
    }
    if (this.#position >= endPosition) this.#finish()
    else if (this.#position >= this.#logAt) this.#logProgress()
  }

  /**
   * Scans `position` immediately, because a reader found no message there. True if it is corrupt;
   * readers then skip it.
   */
  scanAt(position: number): boolean {
    const { repair, endPosition } = this.#options
    if (this.#isOver || position < this.#position || position >= endPosition) return false
    const before = repair.dropped
    repair.checkPlainMessage(position, endPosition)
    return repair.dropped > before
  }

  #logProgress(): void {
    const { firstPosition, endPosition, log } = this.#options
    this.#logAt = this.#position + LOG_EVERY_BYTES
    const share = (this.#position - firstPosition) / (endPosition - firstPosition)
    log(`scanning the old commit log: ${Math.floor(share * 100)}%`)
  }

  #finish(): void {
    const { files, repair, log } = this.#options
    this.#isOver = true
    files.remove({ kind: 'remove', path: this.#path, isSynced: false })
    log(
      `scanned the old commit log: skipped ${repair.dropped} units of corrupt messages, repaired ${repair.repairs} units`,
    )
  }
}
