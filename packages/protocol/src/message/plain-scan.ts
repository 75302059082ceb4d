/**
 * Reads a plain commit log and classifies the bytes at a position. A message is valid only if it is
 * complete, its body matches its checksum, and it records its own position, which excludes stale
 * data from an earlier use of the file. The scan resumes after corruption.
 */
import { type ReadByPosition, ReadWindow } from '@ringledger/base'
import { checkMessage, type MessageCheck, msgPhysicalOffset, msgTotalSize } from './decode.ts'
import { MESSAGE_MAGIC_START } from './layout.ts'
import { isPlainLogBlank, PLAIN_LOG_BLANK_BYTES } from './plain-blank.ts'

/** Far above any message: a larger size is corruption and not a reason to allocate. */
const MAX_MESSAGE_BYTES = 64 * 1024 * 1024
const MAGIC_AT = 4
const CHECK = { verifyBodyCrc: true }

export class PlainScan {
  readonly window: ReadWindow
  /**
   * `blank`: the unused end of a file, in order. `gap`: bytes that are no message, up to the next
   * message or the end of what there is.
   */
  kind: 'message' | 'blank' | 'gap' = 'gap'
  sizeBytes = 0
  /** Where the message begins in the window's bytes. */
  offset = 0
  /** Why a gap is one; `unused`: only zeros up to the end. */
  reason: MessageCheck | 'offset' | 'unused' = 'unused'

  /** `leaving`: see `ReadWindow`. */
  constructor(log: ReadByPosition, windowBytes: number, leaving?: () => void) {
    this.window = new ReadWindow(log, windowBytes, leaving)
  }

  /**
   * Looks at `position`. Its file ends at `fileEnd`, and what is written there at `end`, if that is
   * less.
   */
  look(position: number, fileEnd: number, end: number = fileEnd): void {
    const found = this.#check(position, end)
    if (found === 'ok') this.kind = 'message'
    else if (this.#isPadding(position, fileEnd)) this.#set('blank', fileEnd - position)
    else if (this.window.isZero(position, end)) {
      this.#set('gap', end - position)
      this.reason = 'unused'
    } else {
      const next = this.#nextMessage(position + 1, end)
      this.#set('gap', (next < 0 ? end : next) - position)
      this.reason = found
    }
  }

  #set(kind: PlainScan['kind'], sizeBytes: number): void {
    this.kind = kind
    this.sizeBytes = sizeBytes
  }

  #check(position: number, end: number): MessageCheck | 'offset' {
    const { window } = this
    let held = window.load(position, PLAIN_LOG_BLANK_BYTES, end)
    let found = this.#checkHeld(position, held)
    if (found === 'short' && held >= PLAIN_LOG_BLANK_BYTES) {
      if (this.sizeBytes > Math.min(end - position, MAX_MESSAGE_BYTES)) return 'size'
      held = window.load(position, this.sizeBytes, end)
      found = this.#checkHeld(position, held)
    }
    if (found !== 'ok') return found
    return msgPhysicalOffset(window.bytes, this.offset) === position ? 'ok' : 'offset'
  }

  #checkHeld(position: number, heldBytes: number): MessageCheck {
    const { bytes } = this.window
    this.offset = this.window.offsetOf(position)
    if (heldBytes >= PLAIN_LOG_BLANK_BYTES) this.sizeBytes = msgTotalSize(bytes, this.offset)
    return checkMessage(bytes, this.offset, heldBytes, CHECK)
  }

  #isPadding(position: number, fileEnd: number): boolean {
    const held = this.window.load(position, PLAIN_LOG_BLANK_BYTES, fileEnd)
    if (held < PLAIN_LOG_BLANK_BYTES) return false
    return isPlainLogBlank(this.window.bytes, this.window.offsetOf(position), fileEnd - position)
  }

  /** Where the next whole message begins, from `from` on; -1 when there is none. */
  #nextMessage(from: number, end: number): number {
    for (let position = from; ; position++) {
      const magicAt = this.window.find(MESSAGE_MAGIC_START, position + MAGIC_AT, end)
      if (magicAt < 0) return -1
      position = magicAt - MAGIC_AT
      if (this.#check(position, end) === 'ok') return position
    }
  }
}
