/**
 * Looks once for damage in a plain log whose queues another broker built, so that the log was not
 * read at the start. It does so while there is no other work. Damage is reported with its position,
 * and readers skip the damaged messages, as if the queues had been built from the log. Owns the
 * file `ringledger-unread` in the store's root: it exists until the search is complete, and every
 * start that finds it begins the search again.
 */

import { join } from 'node:path'
import type { Clock, EventLog } from '@ringledger/base'
import { type Disk, replaceFile } from '@ringledger/io/readers'
import type { QueueRepair } from './queue-repair.ts'

const NOTE = 'ringledger-unread'
/** A tenth of the idle time. */
const STEP_MS = 10
const STEP_INTERVAL_MS = 100
const LOG_EVERY_BYTES = 1024 * 1024 * 1024

/** To be called before the checkpoint says that the queues can be trusted. */
export function noteUnread(disk: Disk, rootDirectory: string): void {
  replaceFile(
    disk,
    join(rootDirectory, NOTE),
    Buffer.from('the old commit log is looked through\n'),
  )
}

export interface LegacyLogScanOptions {
  /** storePathRootDir */
  readonly rootDirectory: string
  readonly disk: Disk
  readonly clock: Clock
  readonly repair: QueueRepair
  /** The part of the plain log to look through. */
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
    this.#isOver = !options.disk.exists(this.#path)
  }

  /** Looks through a small piece if it is time. The log begins at `first`. */
  tick(nowMs: number, first: number): void {
    if (this.#isOver || (nowMs < this.#dueMs && this.#dueMs - nowMs <= STEP_INTERVAL_MS)) return
    this.#dueMs = nowMs + STEP_INTERVAL_MS
    const { repair, endPosition, clock } = this.#options
    this.#position = Math.max(this.#position, first)
    const endMs = clock.monotonicMs() + STEP_MS
    while (this.#position < endPosition && clock.monotonicMs() < endMs) {
      this.#position = repair.lookOnce(this.#position, endPosition)
    }
    if (this.#position >= endPosition) this.#finish()
    else if (this.#position >= this.#logAt) this.#logProgress()
  }

  /**
   * A reader found no message at `position`, so that place is looked at now. True when it is
   * damaged: readers skip it from now on.
   */
  lookAt(position: number): boolean {
    const { repair, endPosition } = this.#options
    if (this.#isOver || position < this.#position || position >= endPosition) return false
    const before = repair.dropped
    repair.lookOnce(position, endPosition)
    return repair.dropped > before
  }

  #logProgress(): void {
    const { firstPosition, endPosition, log } = this.#options
    this.#logAt = this.#position + LOG_EVERY_BYTES
    const share = (this.#position - firstPosition) / (endPosition - firstPosition)
    log(`scanning the old commit log: ${Math.floor(share * 100)}%`)
  }

  #finish(): void {
    const { disk, repair, log } = this.#options
    this.#isOver = true
    disk.removeAll(this.#path)
    log(
      `scanned the old commit log: skipped ${repair.dropped} units of corrupt messages, repaired ${repair.repairs} units`,
    )
  }
}
