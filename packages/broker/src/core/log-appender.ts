/**
 * Appends messages to the log and assigns physical offset, queue offset and store time. Runs on the
 * core thread. Invariants: a queue's offsets follow the order of its messages in the log; nothing
 * is appended while another replica may lead or the next queue offsets are unknown.
 */

import { assert, type Clock } from '@ringledger/base'
import { ClaimRefusal, type LogEnd } from '@ringledger/consensus'
import { patchMessage } from '@ringledger/protocol'
import { slotOfMessage } from '../shared/core-port-api.ts'
import { PendingKind, type PendingSends } from './pending-sends.ts'
import type { TopicTable } from './topic-table.ts'

/** Store times are paused during a step back of the clock up to this size, and so stay sorted. */
const MAX_HELD_MS = 1_000

/** What the appender needs of the log. */
export interface AppendableLog {
  /** Claims space for a body at the log's end. Returns its offset in `bytes`, or a ClaimRefusal. */
  claim(bodyBytes: number): number
  readonly claimedPosition: number
  /** Makes the claimed entry the last one of the log. */
  seal(): void
  readonly end: LogEnd
  /** Drops what was sealed in this turn behind `end`, an earlier end of the log. */
  takeBack(end: LogEnd): void
  readonly endPosition: number
  readonly bytes: Buffer
  readonly view: DataView
}

export interface LogAppenderDependencies {
  log: AppendableLog
  headerBytes: number
  topics: TopicTable
  pending: PendingSends
  clock: Clock
}

export class LogAppender {
  readonly log: AppendableLog
  /** Bytes of the entry header before each message; 0 in plain mode. */
  readonly headerBytes: number
  readonly topics: TopicTable
  readonly pending: PendingSends
  /** Whether sends are accepted: this replica leads, and the next queue offsets are known. */
  serving = false
  /** True: there is no space for new segments, and sends are rejected until there is. */
  diskFull = false
  /** Whether sends wait where they are, because leadership moves, or the log or dispatch lags. */
  holding = false
  readonly #clock: Clock
  #nowMs = 0

  constructor({ log, headerBytes, topics, pending, clock }: LogAppenderDependencies) {
    this.log = log
    this.headerBytes = headerBytes
    this.topics = topics
    this.pending = pending
    this.#clock = clock
  }

  /** The store time of what is appended now. */
  get nowMs(): number {
    return this.#nowMs
  }

  /**
   * At least once per turn of the event loop. Store times follow a clock that is set back: delays
   * and retention count from them, so a clock that was ahead once must not mark all later messages.
   */
  beginTurn(): void {
    const wallMs = this.#clock.wallMs()
    if (wallMs > this.#nowMs || this.#nowMs - wallMs > MAX_HELD_MS) this.#nowMs = wallMs
  }

  /**
   * Appends an encoded message to the log and to its queue; slot -1: to no queue. Returns its index
   * in the arrays of `pending`, where the caller records the requester, or a ClaimRefusal.
   */
  append(kind: number, queueSlot: number, bytes: Buffer, start: number, end: number): number {
    const { log, pending } = this
    if (pending.full) return ClaimRefusal.BUSY
    const offset = log.claim(end - start)
    if (offset < 0) return offset
    const physicalOffset = log.claimedPosition + this.headerBytes
    const queueOffset = queueSlot < 0 ? 0 : this.topics.takeOffset(queueSlot)
    bytes.copy(log.bytes, offset, start, end)
    patchMessage(log.view, offset, queueOffset, physicalOffset, this.#nowMs)
    log.seal()
    const at = pending.push(log.endPosition)
    pending.kind[at] = kind
    pending.physicalOffset[at] = physicalOffset
    pending.queueOffset[at] = queueOffset
    pending.storeTimestampMs[at] = this.#nowMs
    return at
  }

  /**
   * Appends the broker thread's encoded messages, back to back in `bytes`: all of them at
   * consecutive offsets of their queues, or none. Their sequences are consecutive too; `isAsOne`:
   * only the last one has a sequence and gets a result. Returns the log's end, or a ClaimRefusal.
   */
  appendAll(
    sequence: number,
    queueSlot: number,
    bytes: Buffer,
    start: number,
    end: number,
    isAsOne = false,
  ): number {
    const { log, pending, topics } = this
    const endBefore = log.end
    const pendingBefore = pending.mark
    let count = 0
    for (let at = start; at < end; count++) {
      const sizeBytes = bytes.readInt32BE(at)
      assert(sizeBytes > 0 && at + sizeBytes <= end, 'messages lie back to back')
      const hasResult = !isAsOne || at + sizeBytes === end
      const kind = hasResult ? PendingKind.BROKER : PendingKind.ONE_WAY
      const pendingAt = this.append(
        kind,
        slotOfMessage(queueSlot, bytes, at),
        bytes,
        at,
        at + sizeBytes,
      )
      if (pendingAt < 0) {
        log.takeBack(endBefore)
        pending.takeBack(pendingBefore)
        for (let taken = start; taken < at; taken += bytes.readInt32BE(taken)) {
          const slot = slotOfMessage(queueSlot, bytes, taken)
          if (slot >= 0) topics.releaseOffsets(slot, 1)
        }
        return pendingAt
      }
      pending.sequence[pendingAt] = isAsOne ? sequence : sequence + count
      at += sizeBytes
    }
    return log.endPosition
  }
}
