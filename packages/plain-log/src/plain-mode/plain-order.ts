/**
 * Appends messages to a plain log in the arena, exactly as Apache's broker does: consecutively,
 * without entry headers, and with at least 8 bytes of padding where the next message does not fit
 * into the file. Tracks the end of the log. Used only on the core thread.
 */
import { assert } from '@ringledger/base'
import { ClaimRefusal, type LogEnd } from '@ringledger/consensus'
import { PLAIN_LOG_BLANK_BYTES, writePlainLogBlank } from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

/** Messages that are not committed may fill at most this part of the arena. */
const MAX_UNCOMMITTED_PART = 0.5

export class PlainOrder {
  /** The only node always is the master. */
  readonly leading = true
  readonly term = 0
  readonly handingOver = false
  /** Messages that end here or below may be acknowledged. */
  committedPosition: number
  readonly #arena: LogArena
  readonly #fileBytes: number
  #end: number
  #claimedPosition = -1
  #claimedBytes = 0

  constructor(arena: LogArena, fileBytes: number, endPosition: number) {
    this.#arena = arena
    this.#fileBytes = fileBytes
    this.#end = endPosition
    this.committedPosition = endPosition
  }

  get bytes(): Buffer {
    return this.#arena.bytes
  }

  get view(): DataView {
    return this.#arena.view
  }

  get endPosition(): number {
    return this.#end
  }

  get claimedPosition(): number {
    assert(this.#claimedPosition >= 0, 'a message is claimed')
    return this.#claimedPosition
  }

  get end(): LogEnd {
    return { endPosition: this.#end, lastIndex: -1, lastTerm: 0, lastChainCrc: 0 }
  }

  claim(messageBytes: number): number {
    const arena = this.#arena
    const neededBytes = messageBytes + PLAIN_LOG_BLANK_BYTES
    if (messageBytes > arena.entryCapacityBytes || neededBytes > this.#fileBytes) {
      return ClaimRefusal.TOO_LARGE
    }
    if (!this.#mayGrowBy(messageBytes)) return ClaimRefusal.BUSY
    const left = this.#fileBytes - (this.#end % this.#fileBytes)
    const paddingBytes = neededBytes > left ? left : 0
    if (paddingBytes > 0 && !this.#writePadding(paddingBytes)) return ClaimRefusal.BUSY
    const position = this.#end + paddingBytes
    const offset = arena.claim(position, messageBytes)
    if (offset < 0) return ClaimRefusal.BUSY
    this.#claimedPosition = position
    this.#claimedBytes = messageBytes
    return offset
  }

  seal(): void {
    this.#end = this.claimedPosition + this.#claimedBytes
    this.#claimedPosition = -1
  }

  /**
   * Claims `sizeBytes` after the end of the log, which the caller fills with messages and padding.
   * Returns the arena offset, or a ClaimRefusal.
   */
  claimRun(sizeBytes: number): number {
    if (!this.#mayGrowBy(sizeBytes)) return ClaimRefusal.BUSY
    const offset = this.#arena.claimRun(this.#end, sizeBytes)
    return offset < 0 ? ClaimRefusal.BUSY : offset
  }

  /**
   * `lapEnd` is the end of the message that crossed the arena's wrap-around point; 0 if none did.
   */
  sealRun({ endPosition }: LogEnd, lapEnd: number): void {
    if (lapEnd > 0) this.#arena.endLap(lapEnd)
    this.#end = endPosition
    this.#claimedPosition = -1
  }

  takeBack({ endPosition }: LogEnd): void {
    assert(endPosition >= this.#arena.appended, 'published messages are never discarded')
    this.#end = endPosition
    this.#claimedPosition = -1
  }

  #mayGrowBy(sizeBytes: number): boolean {
    const uncommitted = this.#end + sizeBytes - this.committedPosition
    return uncommitted <= this.#arena.sizeBytes * MAX_UNCOMMITTED_PART
  }

  /** Pads the rest of the file. The padding takes effect only when a message after it is sealed. */
  #writePadding(sizeBytes: number): boolean {
    const { bytes } = this.#arena
    const offset = this.#arena.claim(this.#end, sizeBytes)
    if (offset < 0) return false
    bytes.fill(0, offset, offset + sizeBytes)
    writePlainLogBlank(bytes, offset, sizeBytes)
    return true
  }
}
