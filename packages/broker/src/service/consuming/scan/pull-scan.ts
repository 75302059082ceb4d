/**
 * Scans a consume queue for the messages of one pull, applying its limits and tags. The response
 * codes are listed in docs/reference/remoting.md, "Pulls". An inner batch has several units and is
 * returned once; as in RocketMQ, each of its messages counts against the limit. All pulls share one
 * instance, so nothing is allocated per message.
 */

import {
  type ConsumeQueueUnit,
  MAX_FRAME_BYTES,
  MAX_INNER_BATCH,
  MIN_MESSAGE_BYTES,
  ResponseCode,
} from '@ringledger/protocol'
import type { QueueView } from '../../common/context/store-view.ts'
import type { HistoryRun } from '../../common/history/history-run.ts'
import type { Allowance } from '../../common/port/response-memory.ts'
import type { Selector } from '../filters/selector.ts'
import type { Claimant } from '../groups/members/waiting-queues.ts'

/** Units scanned per pull, unless it requests more messages than that. */
const MIN_SCANNED_UNITS = 800
const MAX_MESSAGES = 1_024
/** What one pull reads of messages that it skips. Each counts with a page of the cache more. */
const MAX_UNVERIFIED_BYTES = 4 * 1024 * 1024
const PAGE_BYTES = 4_096

export interface SkippedUnit extends Readonly<ConsumeQueueUnit> {
  readonly queueOffset: number
}

export interface PullLimits {
  /** Unlike `maxBytes`, it also applies to the first message. `findMessages` enforces it. */
  readonly allowance?: Allowance | undefined
  readonly maxMessages: number
  readonly maxBytes: number
}

export class PullScan {
  /** Locations of the messages found; the first `count` elements are valid. */
  readonly physicalOffsets: Float64Array = new Float64Array(MAX_MESSAGES)
  readonly sizesBytes: Int32Array = new Int32Array(MAX_MESSAGES)
  readonly queueOffsets: Float64Array = new Float64Array(MAX_MESSAGES)
  /** How many units of the queue the message has. */
  readonly units: Int32Array = new Int32Array(MAX_MESSAGES)
  queue: QueueView | undefined
  /** Present: it has the messages, and the local log does not. */
  history: HistoryRun | undefined
  count = 0
  /** Units of the found messages in all. */
  unitCount = 0
  totalBytes = 0
  /** A ResponseCode. */
  code = 0
  remark = ''
  nextBeginOffset = 0
  minOffset = 0
  maxOffset = 0
  /** Queue offset of the corrupt unit at which the scan stopped, or -1. */
  corruptOffset = -1
  /** Present: the message at `nextBeginOffset` is for a consumer with this other filter. */
  claimant: Claimant | undefined
  /** After `HELD_BACK`: the size of the next message. */
  neededBytes = 0
  /** Rejected by their tag codes, for which no checksum vouches. See `verifySkipped`. */
  readonly unverified: SkippedUnit[] = []

  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  #selector: Selector | undefined
  #maxMessages = 0
  #maxBytes = 0
  /** Queue offset at which the scan stopped early, or -1. */
  #endedAt = -1
  /** The message seen last, and whether it passed. */
  #lastOffset = -1
  #lastBytes = 0
  #lastTagsCode = 0
  #lastPassed = false
  #fromOffset = 0
  /** The last check of units applies below this offset. */
  #checkedEnd = 0
  #areIntact = false
  #unverifiedBytes = 0

  run(queue: QueueView | undefined, offset: number, selector: Selector, limits: PullLimits): void {
    this.clear(queue)
    if (queue === undefined) this.#outside(offset, 'NO_MATCHED_LOGIC_QUEUE')
    else if (this.maxOffset === 0) this.#outside(offset, 'NO_MESSAGE_IN_QUEUE')
    else if (offset < this.minOffset) this.#moved(this.minOffset, 'OFFSET_TOO_SMALL')
    else if (offset > this.maxOffset) this.#moved(this.maxOffset, 'OFFSET_OVERFLOW_BADLY')
    else if (offset === this.maxOffset) {
      this.end(ResponseCode.PULL_NOT_FOUND, 'OFFSET_OVERFLOW_ONE', offset)
    } else this.#scan(queue, offset, selector, limits)
  }

  /** Resets the result for a scan of this queue. */
  clear(queue: QueueView | undefined): void {
    this.queue = queue
    this.history = undefined
    this.count = 0
    this.unitCount = 0
    this.totalBytes = 0
    this.corruptOffset = -1
    this.claimant = undefined
    if (this.unverified.length > 0) this.unverified.length = 0
    this.minOffset = queue?.minOffset ?? 0
    this.maxOffset = queue?.maxOffset ?? 0
  }

  add(queueOffset: number, physicalOffset: number, sizeBytes: number, units = 1): void {
    this.physicalOffsets[this.count] = physicalOffset
    this.sizesBytes[this.count] = sizeBytes
    this.queueOffsets[this.count] = queueOffset
    this.units[this.count] = units
    this.count += 1
    this.unitCount += units
    this.totalBytes += sizeBytes
  }

  /** Adds a message that another scan has found. */
  keep({ queueOffsets, physicalOffsets, sizesBytes, units }: PullScan, at: number): void {
    this.add(queueOffsets[at]!, physicalOffsets[at]!, sizesBytes[at]!, units[at])
  }

  end(code: number, remark: string, nextOffset: number): void {
    this.code = code
    this.remark = remark
    this.nextBeginOffset = nextOffset
  }

  /** Drops what the scan has found after a unit that has turned out to be corrupt. */
  endAtCorrupt(queueOffset: number): void {
    while (this.count > 0 && (this.queueOffsets[this.count - 1] as number) > queueOffset) {
      this.#dropLast()
    }
    this.corruptOffset = queueOffset
    this.#endBefore(queueOffset)
  }

  #scan(queue: QueueView, offset: number, selector: Selector, limits: PullLimits): void {
    this.#selector = selector
    this.#maxMessages = Math.max(1, Math.min(limits.maxMessages, MAX_MESSAGES))
    this.#maxBytes = limits.maxBytes
    this.#endedAt = -1
    this.#lastOffset = -1
    this.#fromOffset = offset
    this.#checkedEnd = this.#unverifiedBytes = 0
    // One more than wanted: the last message may be a batch, whose end must be seen.
    const wantedEnd = offset + this.#maxMessages + 1
    let scannedTo = queue.read(offset, wantedEnd - offset, this.#visit)
    const end = Math.min(Math.max(offset + MIN_SCANNED_UNITS, wantedEnd), this.maxOffset)
    if (this.#endedAt < 0 && scannedTo < end) {
      scannedTo = queue.read(scannedTo, end - scannedTo, this.#visit)
    }
    this.#endBefore(
      this.#endedAt >= 0 ? this.#endedAt : this.#offsetAfter(queue, offset, scannedTo),
    )
  }

  #endBefore(next: number): void {
    const offset = this.#fromOffset
    if (this.count > 0) this.end(ResponseCode.SUCCESS, 'FOUND', next)
    else if (next > offset) {
      this.end(ResponseCode.PULL_RETRY_IMMEDIATELY, 'NO_MATCHED_MESSAGE', next)
    } else this.end(ResponseCode.PULL_NOT_FOUND, 'OFFSET_FOUND_NULL', offset)
  }

  /** The next pull's offset when the scan stopped at its limit, possibly inside a batch. */
  #offsetAfter(queue: QueueView, offset: number, scannedTo: number): number {
    if (scannedTo >= this.maxOffset || this.#lastOffset < 0) return Math.max(scannedTo, offset)
    const unit = this.#unit
    if (!queue.unitAt(scannedTo, unit) || unit.physicalOffset !== this.#lastOffset) return scannedTo
    const end = queue.read(scannedTo, MAX_INNER_BATCH, this.#isSame)
    if (this.#lastPassed) this.#addUnits(end - scannedTo)
    return end
  }

  #addUnits(units: number): void {
    this.units[this.count - 1] = (this.units[this.count - 1] as number) + units
    this.unitCount += units
  }

  readonly #isSame = (
    _queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): boolean =>
    physicalOffset === this.#lastOffset &&
    sizeBytes === this.#lastBytes &&
    tagsCode === this.#lastTagsCode

  #dropLast(): void {
    this.count--
    this.unitCount -= this.units[this.count] as number
    this.totalBytes -= this.sizesBytes[this.count] as number
  }

  /** For a unit that the tag filter rejects. False: the scan ends before it. */
  #skip(queueOffset: number, physicalOffset: number, sizeBytes: number, tagsCode: number): boolean {
    if (queueOffset >= this.#checkedEnd) {
      const { state, endOffset } = (this.queue as QueueView).check(queueOffset)
      this.#areIntact = state === 'intact'
      this.#checkedEnd = endOffset
    }
    if (this.#areIntact) return true
    this.#unverifiedBytes += sizeBytes + PAGE_BYTES
    if (this.#unverifiedBytes > MAX_UNVERIFIED_BYTES && this.unverified.length > 0) {
      this.#endedAt = queueOffset
      return false
    }
    this.unverified.push({ queueOffset, physicalOffset, sizeBytes, tagsCode })
    return true
  }

  /** A further unit of the message seen last. */
  #visitSame(): boolean {
    if (!this.#lastPassed) return true
    this.#addUnits(1)
    if (this.unitCount <= this.#maxMessages || this.count === 1) return true
    // More than wanted: the whole batch is left to the next pull.
    this.#dropLast()
    this.#endedAt = this.queueOffsets[this.count] as number
    return false
  }

  readonly #visit = (
    queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): boolean => {
    const isSame =
      physicalOffset === this.#lastOffset &&
      this.#isSame(queueOffset, physicalOffset, sizeBytes, tagsCode)
    if (isSame) return this.#visitSame()
    if (this.unitCount >= this.#maxMessages) {
      this.#endedAt = queueOffset
      return false
    }
    if (sizeBytes < MIN_MESSAGE_BYTES || sizeBytes > MAX_FRAME_BYTES) {
      this.corruptOffset = queueOffset
      this.#endedAt = queueOffset
      return false
    }
    this.#lastOffset = physicalOffset
    this.#lastBytes = sizeBytes
    this.#lastTagsCode = tagsCode
    this.#lastPassed = false
    if (!(this.#selector as Selector).mayMatch(tagsCode)) {
      return this.#skip(queueOffset, physicalOffset, sizeBytes, tagsCode)
    }
    if (this.count > 0 && this.totalBytes + sizeBytes > this.#maxBytes) {
      this.#endedAt = queueOffset
      return false
    }
    this.add(queueOffset, physicalOffset, sizeBytes)
    this.#lastPassed = true
    return true
  }

  /** In an empty queue, offset 0 waits for the first message and any other offset is invalid. */
  #outside(offset: number, remark: string): void {
    const code = offset === 0 ? ResponseCode.PULL_NOT_FOUND : ResponseCode.PULL_OFFSET_MOVED
    this.end(code, remark, 0)
  }

  #moved(nextOffset: number, remark: string): void {
    this.end(ResponseCode.PULL_OFFSET_MOVED, remark, nextOffset)
  }
}
