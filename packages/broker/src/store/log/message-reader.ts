/**
 * Reads committed messages by physical offset: from the arena if possible, otherwise from the
 * segment files or the plain log. Invariant: readers see only whole messages below the commit
 * position.
 */
import { readAll } from '@ringledger/base/internal'
import type { MessageFilterWork } from '@ringledger/hot-path'
import {
  checkMessage,
  crc32,
  ENTRY_HEADER_BYTES,
  entryBodyBytes,
  entryBodyCrc,
  entryChainCrc,
  entryMagic,
  entryPosition,
  MAGIC_NORMAL,
  MESSAGE_MAGIC_V1,
  MESSAGE_MAGIC_V2,
  MIN_MESSAGE_BYTES,
  msgMagic,
  msgPhysicalOffset,
  msgStoreTimestamp,
  msgTotalSize,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { LOG_BLOCK_BYTES, LogBlocks } from './log-blocks.ts'
import { CorruptLogError, type LogFiles } from './log-files.ts'

const CHECK = { verifyBodyCrc: true }
/** An entry header and the beginning of a message, up to its store timestamp behind IPv6 hosts. */
const HEAD_BYTES = ENTRY_HEADER_BYTES + MIN_MESSAGE_BYTES
/** From this many messages of one block on, reading the whole block is cheaper. */
const MIN_MESSAGES_OF_BLOCK = 3

/** Messages of one queue in offset order; the first `count` elements are valid. */
export interface FoundMessages {
  readonly physicalOffsets: Float64Array
  readonly sizesBytes: Int32Array
  readonly queueOffsets: Float64Array
  readonly count: number
}

/** A filter compiled for the WebAssembly module, and the queue to which it applies. */
export interface QueueFilter {
  readonly program: Buffer
  readonly topic: string
  readonly queueId: number
}

export class MessageReader {
  readonly #arena: LogArena
  readonly #files: LogFiles
  readonly #blocks: LogBlocks
  readonly #filterWork: MessageFilterWork | undefined
  /** Messages below this position are in the plain log and have no entry header. */
  readonly #raftFirstPosition: number
  readonly #head: Buffer = Buffer.alloc(HEAD_BYTES)
  readonly #headView: DataView = new DataView(this.#head.buffer, this.#head.byteOffset, HEAD_BYTES)
  readonly #verified: Buffer = Buffer.alloc(ENTRY_HEADER_BYTES)
  readonly #verifiedView: DataView = new DataView(
    this.#verified.buffer,
    this.#verified.byteOffset,
    ENTRY_HEADER_BYTES,
  )
  /**
   * The last known committed position. It only rises, so it is read again only for messages above
   * it.
   */
  #committed = 0
  #firstPosition = 0

  constructor(arena: LogArena, files: LogFiles, filterWork?: MessageFilterWork) {
    this.#arena = arena
    this.#files = files
    this.#filterWork = filterWork
    this.#blocks = new LogBlocks(files, filterWork?.blocks)
    this.#raftFirstPosition = files.plain?.raftFirstPosition ?? 0
  }

  /** Everything below counts as deleted, even if files still have it. */
  get firstPosition(): number {
    return this.#firstPosition
  }

  set firstPosition(position: number) {
    this.#firstPosition = position
    this.#blocks.forget()
  }

  /**
   * A prefetch hint: the first `count` of these messages, in offset order, will be read next. Loads
   * whole blocks where that is cheaper.
   */
  expect(physicalOffsets: Float64Array, sizesBytes: Int32Array, count: number): void {
    if (count === 0 || this.#arena.holds((physicalOffsets[0] as number) - ENTRY_HEADER_BYTES))
      return
    let at = 0
    while (at < count) {
      const blockEnd = endOfBlock(physicalOffsets[at] as number)
      let next = at + 1
      while (next < count && (physicalOffsets[next] as number) < blockEnd) next++
      if (next - at >= MIN_MESSAGES_OF_BLOCK) {
        const last = next - 1
        this.#loadBlocks(
          (physicalOffsets[at] as number) - ENTRY_HEADER_BYTES,
          (physicalOffsets[last] as number) + (sizesBytes[last] as number),
        )
      }
      at = next
    }
  }

  /** Whether the message that starts there can be read without a file. */
  isNear(physicalOffset: number): boolean {
    const isInBlocks = this.#blocks.offsetOf(physicalOffset, physicalOffset + 1) >= 0
    return isInBlocks || this.#arena.holds(physicalOffset - ENTRY_HEADER_BYTES)
  }

  /** Sets the filter for the next calls of `filter`. False: the caller must read the messages. */
  prepareFilter({ program, topic, queueId }: QueueFilter): boolean {
    const isReady = this.#filterWork?.begin(program, topic, queueId) ?? false
    // Filters access many more blocks at once than other readers.
    if (isReady) this.#blocks.useAll()
    return isReady
  }

  /**
   * Filters prefetched messages in one call; `passes` then returns each result. False: filtering
   * failed, and the caller must read the messages.
   */
  filter(found: FoundMessages): boolean {
    const work = this.#filterWork
    if (work === undefined) return false
    const arena = this.#arena
    const { oldest } = arena
    let firstInArena = Number.POSITIVE_INFINITY
    /**
     * Where the arena's lap of the last message begins; a remainder costs more than a comparison.
     */
    let lapStart = Number.POSITIVE_INFINITY
    for (let at = 0; at < found.count; at++) {
      const physicalOffset = found.physicalOffsets[at] as number
      const sizeBytes = found.sizesBytes[at] as number
      const queueOffset = found.queueOffsets[at] as number
      const position = physicalOffset - ENTRY_HEADER_BYTES
      const isThere =
        !this.#isInPlainLog(physicalOffset) && this.#isCommitted(physicalOffset, sizeBytes)
      if (isThere && position >= oldest) {
        if (position < firstInArena) firstInArena = position
        if (position < lapStart || position >= lapStart + arena.sizeBytes) {
          lapStart = position - arena.offsetOf(position)
        }
        const offset = physicalOffset - lapStart
        work.putFromArena(at, offset, sizeBytes, physicalOffset, queueOffset)
      } else {
        const entry = isThere ? this.#blocks.offsetOf(position, physicalOffset + sizeBytes) : -1
        const offset = entry < 0 ? -1 : entry + ENTRY_HEADER_BYTES
        work.putFromBlocks(at, offset, sizeBytes, physicalOffset, queueOffset)
      }
    }
    work.run(found.count)
    // Entries that left the arena meanwhile may have been overwritten during filtering.
    return firstInArena >= arena.oldest
  }

  /** After `filter`: whether the message matched; undefined if the caller must read it. */
  passes(message: number): boolean | undefined {
    return this.#filterWork?.passes(message)
  }

  /** The physical offset of the message whose entry begins at `position`. */
  messageOffsetAt(position: number): number {
    return position < this.#raftFirstPosition ? position : position + ENTRY_HEADER_BYTES
  }

  /**
   * Copies one stored message. False when it is not committed or deleted, or when no message of
   * this size starts there. @throws CorruptLogError
   */
  read(physicalOffset: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    if (sizeBytes < MIN_MESSAGE_BYTES || targetOffset + sizeBytes > target.length) return false
    if (!this.#isCommitted(physicalOffset, sizeBytes)) return false
    if (!this.#copy(physicalOffset, sizeBytes, target, targetOffset)) return false
    return isMessageOf(target, targetOffset, sizeBytes)
  }

  /**
   * The size of the message that starts exactly there; -1 when none does. Any number that a client
   * sends is safe.
   */
  sizeAt(physicalOffset: number): number {
    if (this.#isInPlainLog(physicalOffset)) return this.#sizeInPlainLog(physicalOffset)
    if (!this.#readHead(physicalOffset)) return -1
    return entryBodyBytes(this.#headView, 0)
  }

  /** When the message of this size was stored, in ms; -1 when it is not there. */
  storeTimestampAt(physicalOffset: number, sizeBytes: number): number {
    if (sizeBytes < MIN_MESSAGE_BYTES || !this.#isCommitted(physicalOffset, sizeBytes)) return -1
    const head = this.#head
    if (!this.#copy(physicalOffset, MIN_MESSAGE_BYTES, head, 0)) return -1
    return isMessageOf(head, 0, sizeBytes) ? msgStoreTimestamp(head, 0) : -1
  }

  #loadBlocks(from: number, end: number): void {
    if (from < this.#firstPosition) return
    if (!this.#isCommitted(from + ENTRY_HEADER_BYTES, end - from - ENTRY_HEADER_BYTES)) return
    // `#committed` may lag behind the block's content, so use the arena's value.
    const { committed } = this.#arena
    for (let at = from; at < end; at += LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES)) {
      this.#blocks.load(at, committed)
    }
  }

  #isCommitted(physicalOffset: number, sizeBytes: number): boolean {
    const isInPlainLog = this.#isInPlainLog(physicalOffset)
    const first = isInPlainLog
      ? this.firstPosition
      : Math.max(this.firstPosition, this.#raftFirstPosition) + ENTRY_HEADER_BYTES
    if (!Number.isSafeInteger(physicalOffset) || physicalOffset < first) return false
    const end = physicalOffset + sizeBytes
    if (isInPlainLog) return end <= (this.#files.plain?.endPosition ?? 0)
    if (end <= this.#committed) return true
    this.#committed = this.#arena.committed
    return end <= this.#committed
  }

  #isInPlainLog(physicalOffset: number): boolean {
    return physicalOffset < this.#raftFirstPosition
  }

  #sizeInPlainLog(physicalOffset: number): number {
    const head = this.#head
    if (!this.#isCommitted(physicalOffset, MIN_MESSAGE_BYTES)) return -1
    if (!this.#readFiles(physicalOffset, MIN_MESSAGE_BYTES, head, 0)) return -1
    const sizeBytes = msgTotalSize(head, 0)
    const isThere = isMessageOf(head, 0, sizeBytes) && msgPhysicalOffset(head, 0) === physicalOffset
    const fits = sizeBytes >= MIN_MESSAGE_BYTES && this.#isCommitted(physicalOffset, sizeBytes)
    return isThere && fits ? sizeBytes : -1
  }

  /** Copies a whole message, or the beginning of one. */
  #copyOfPlainLog(
    physicalOffset: number,
    sizeBytes: number,
    target: Buffer,
    offset: number,
  ): boolean {
    if (!this.#readFiles(physicalOffset, sizeBytes, target, offset)) return false
    const found = checkMessage(target, offset, sizeBytes, CHECK)
    if (found !== 'bodyCrc') return true
    this.#blocks.forget()
    throw new CorruptLogError(this.#files, physicalOffset, found)
  }

  /** Reads the entry header and the first bytes of the message; true if a message starts there. */
  #readHead(physicalOffset: number): boolean {
    if (!this.#isCommitted(physicalOffset, MIN_MESSAGE_BYTES)) return false
    const position = physicalOffset - ENTRY_HEADER_BYTES
    const view = this.#headView
    if (!this.#copyRange(position, HEAD_BYTES, this.#head, 0)) return false
    if (entryMagic(view, 0) !== MAGIC_NORMAL || entryPosition(view, 0) !== position) return false
    const sizeBytes = entryBodyBytes(view, 0)
    return (
      sizeBytes >= MIN_MESSAGE_BYTES &&
      isMessageOf(this.#head, ENTRY_HEADER_BYTES, sizeBytes) &&
      this.#isCommitted(physicalOffset, sizeBytes)
    )
  }

  #copy(physicalOffset: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    if (this.#isInPlainLog(physicalOffset)) {
      return this.#copyOfPlainLog(physicalOffset, sizeBytes, target, targetOffset)
    }
    const arena = this.#arena
    const position = physicalOffset - ENTRY_HEADER_BYTES
    if (arena.holds(position)) {
      const start = arena.offsetOf(position) + ENTRY_HEADER_BYTES
      if (start + sizeBytes <= arena.bytes.length) {
        arena.bytes.copy(target, targetOffset, start, start + sizeBytes)
        if (arena.holds(position)) return true
      }
    }
    if (!this.#readFiles(physicalOffset, sizeBytes, target, targetOffset)) return false
    this.#verify(position, sizeBytes, target, targetOffset)
    return true
  }

  /** Verifies bytes from a file: an entry of this size must match its checksum. */
  #verify(position: number, sizeBytes: number, target: Buffer, targetOffset: number): void {
    if (!this.#readFiles(position, ENTRY_HEADER_BYTES, this.#verified, 0)) return
    const header = this.#verifiedView
    const bodyCrc = entryBodyCrc(header, 0)
    const isSealed = bodyCrc !== 0 || entryChainCrc(header, 0) !== 0
    if (!isSealed) return
    const isEntry = entryMagic(header, 0) === MAGIC_NORMAL && entryPosition(header, 0) === position
    if (isEntry && entryBodyBytes(header, 0) > sizeBytes) return
    if (isEntry && crc32(target, targetOffset, targetOffset + sizeBytes) === bodyCrc) return
    this.#blocks.forget()
    throw new CorruptLogError(this.#files, position, 'bodyCrc')
  }

  /** Copies from the entry's first byte. `position` is untrusted, so validate the result. */
  #copyRange(position: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    const arena = this.#arena
    if (arena.holds(position)) {
      const start = arena.offsetOf(position)
      arena.bytes.copy(target, targetOffset, start, start + sizeBytes)
      if (arena.holds(position)) return true
    }
    return this.#readFiles(position, sizeBytes, target, targetOffset)
  }

  #readFiles(position: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    if (this.#blocks.copy(position, sizeBytes, target, targetOffset)) return true
    return readAll(this.#files, position, target, targetOffset, sizeBytes) === sizeBytes
  }
}

function endOfBlock(physicalOffset: number): number {
  return (Math.floor(physicalOffset / LOG_BLOCK_BYTES) + 1) * LOG_BLOCK_BYTES
}

function isMessageOf(bytes: Buffer, offset: number, sizeBytes: number): boolean {
  const magic = msgMagic(bytes, offset)
  return (
    msgTotalSize(bytes, offset) === sizeBytes &&
    (magic === MESSAGE_MAGIC_V1 || magic === MESSAGE_MAGIC_V2)
  )
}
