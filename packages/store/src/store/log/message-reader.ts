/**
 * Reads committed messages by physical offset: from the arena, else from the recent log, else from
 * the files through the cache. Invariant: readers see only whole messages below the commit
 * position, and whatever comes from a file is verified.
 */
import { systemClock } from '@ringledger/base'
import type { MessageFilterWork, MessagePacker } from '@ringledger/hot-path'
import { DiskError } from '@ringledger/io/readers'
import {
  checkMessage,
  crc32,
  ENTRY_HEADER_BYTES,
  entryBodyBytes,
  entryBodyCrc,
  entryChainCrc,
  entryMagic,
  entryPosition,
  isTombstone,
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
import type { Span } from '../cache/extent-cache.ts'
import { type FoundMessages, Pieces, Source } from '../cache/pieces.ts'
import { Reads } from '../cache/reads.ts'
import { CachedLog } from './cached-log.ts'
import { CorruptLogError, type LocateLog, type LogFiles } from './log-files.ts'
import { RecentLog } from './recent-log.ts'

const CHECK = { verifyBodyCrc: true }
/** An entry header and the beginning of a message, up to its store timestamp behind IPv6 hosts. */
const HEAD_BYTES = ENTRY_HEADER_BYTES + MIN_MESSAGE_BYTES

/** Bounds the search for a span, of which messages that lie far apart use little. */
const MAX_SPAN_BYTES = 512 * 1024

const runPieces = new Pieces()

export type MessageRanges = Omit<FoundMessages, 'queueOffsets'>

/** A filter compiled for the WebAssembly module, and the queue to which it applies. */
export interface QueueFilter {
  readonly program: Buffer
  readonly topic: string
  readonly queueId: number
}

/** A result of the key index. That stores only hashes, so the message may have another key. */
export interface IndexedMessage {
  readonly physicalOffset: number
  /** Undefined: deleted or not known to be committed. @throws CorruptLogError */
  read(): Buffer | undefined
}

export interface MessageReaderOptions {
  readonly filterWork?: MessageFilterWork | undefined
  readonly packer?: MessagePacker | undefined
  readonly reads?: Reads
  readonly locate?: LocateLog | undefined
  readonly recent?: RecentLog
}

export class MessageReader {
  /** How many messages were read from each source. */
  readonly readCounts = { arena: 0, recent: 0, files: 0 }
  readonly #arena: LogArena
  readonly #files: LogFiles
  readonly #reads: Reads
  readonly #recent: RecentLog
  readonly #log: CachedLog
  readonly #filterWork: MessageFilterWork | undefined
  readonly #packer: MessagePacker | undefined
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
  readonly #span: Span = { from: 0, to: 0, offset: 0 }

  constructor(arena: LogArena, files: LogFiles, options: MessageReaderOptions = {}) {
    this.#arena = arena
    this.#files = files
    this.#filterWork = options.filterWork
    this.#packer = options.packer
    this.#reads = options.reads ?? new Reads(systemClock)
    this.#recent = options.recent ?? new RecentLog(arena, undefined, systemClock)
    this.#log = new CachedLog(arena, files, this.#reads, options.locate)
    this.#raftFirstPosition = files.plain?.raftFirstPosition ?? 0
  }

  /** Everything below counts as deleted, even if files still have it. */
  get firstPosition(): number {
    return this.#firstPosition
  }

  set firstPosition(position: number) {
    this.#firstPosition = position
    this.#log.forget()
  }

  /** A consumer reads from this replica. If there is cold data, one may want it soon. */
  noteConsumer(): void {
    if (this.#arena.oldest > this.#firstPosition) this.#reads.prepare()
  }

  /** Whether the message is in the arena or, in plain mode, equally new. So are all later ones. */
  isAtTail(physicalOffset: number): boolean {
    return this.#isInPlainLog(physicalOffset)
      ? this.#log.isPlainTail(physicalOffset)
      : this.#arena.holds(physicalOffset - ENTRY_HEADER_BYTES)
  }

  /** Whether the message must come from a file, or from the cache of the files. */
  isCold(physicalOffset: number, sizeBytes: number): boolean {
    return this.#isCold(physicalOffset, sizeBytes, this.#arena.oldest)
  }

  /** `oldest` is the arena's. Loading it costs more than the rest, so `require` loads it once. */
  #isCold(physicalOffset: number, sizeBytes: number, oldest: number): boolean {
    if (sizeBytes < MIN_MESSAGE_BYTES) return false
    const position = this.#entryPositionOf(physicalOffset)
    const isInMemory = this.#isInPlainLog(physicalOffset)
      ? this.#log.isPlainTail(position)
      : position >= oldest || this.#recent.copy(physicalOffset, sizeBytes)
    return !isInMemory && this.#isCommitted(physicalOffset, sizeBytes)
  }

  /**
   * Within an attempt, fetches all of these messages together and aborts until they are in memory.
   * Returns the bytes of the cold ones.
   */
  require(messages: MessageRanges): number {
    const { physicalOffsets, sizesBytes, count } = messages
    if (count === 0 || this.isAtTail(physicalOffsets[0] as number)) return 0
    const { oldest } = this.#arena
    let coldBytes = 0
    for (let at = 0; at < count; at++) {
      const end = this.#endInSpan(messages, at, oldest)
      for (; at < end; at++) coldBytes += sizesBytes[at] as number
      if (at === count) break
      const physicalOffset = physicalOffsets[at] as number
      const sizeBytes = sizesBytes[at] as number
      if (!this.#isCold(physicalOffset, sizeBytes, oldest)) continue
      const position = this.#entryPositionOf(physicalOffset)
      this.#log.require(position, physicalOffset + sizeBytes - position)
      coldBytes += sizeBytes
    }
    this.#reads.abortIfMissed()
    return coldBytes
  }

  /**
   * The messages of a dense backlog mostly lie in one span of extents, and need no lookup each.
   * Sets that span from the message `first` on, and returns the first message outside of it. Those
   * within it are cold, committed and in memory.
   */
  #endInSpan(
    { physicalOffsets, sizesBytes, count }: MessageRanges,
    first: number,
    oldest: number,
  ): number {
    const from = physicalOffsets[first]! - ENTRY_HEADER_BYTES
    const lowest = Math.max(this.#firstPosition, this.#raftFirstPosition)
    if (from >= oldest || from < lowest) return first
    const span = this.#span
    span.from = from
    const lastEnd = physicalOffsets[count - 1]! + sizesBytes[count - 1]!
    span.to = Math.min(oldest, lastEnd, from + MAX_SPAN_BYTES)
    // Extents have only committed bytes.
    this.#log.shorten(span)
    const to = span.to > from ? Math.min(span.to, this.#recent.nextFrom(from)) : from
    let at = first
    for (; at < count; at++) {
      const physicalOffset = physicalOffsets[at]!
      const sizeBytes = sizesBytes[at]!
      const isWithin =
        physicalOffset - ENTRY_HEADER_BYTES >= from && physicalOffset + sizeBytes <= to
      if (!isWithin || sizeBytes < MIN_MESSAGE_BYTES) break
    }
    return at
  }

  /** Whether `require` would succeed at once. Nothing is fetched. */
  has({ physicalOffsets, sizesBytes, count }: MessageRanges): boolean {
    if (count === 0 || this.isAtTail(physicalOffsets[0] as number)) return true
    for (let at = 0; at < count; at++) {
      const physicalOffset = physicalOffsets[at] as number
      const sizeBytes = sizesBytes[at] as number
      if (!this.isCold(physicalOffset, sizeBytes)) continue
      const position = this.#entryPositionOf(physicalOffset)
      if (!this.#log.has(position, physicalOffset + sizeBytes - position)) return false
    }
    return true
  }

  /** Starts to fetch a message if it is cold. False: the cache has no space for it. */
  readAhead(physicalOffset: number, sizeBytes: number): boolean {
    if (!this.isCold(physicalOffset, sizeBytes)) return true
    const position = this.#entryPositionOf(physicalOffset)
    return this.#log.readAhead(position, physicalOffset + sizeBytes - position)
  }

  /**
   * Starts to fetch the extents of cold messages that lie close together. Returns how many of the
   * messages need no further read.
   */
  readExtents({ physicalOffsets, sizesBytes, count }: MessageRanges): number {
    const { oldest } = this.#arena
    let fetchedTo = 0
    for (let at = 0; at < count; at++) {
      const physicalOffset = physicalOffsets[at] as number
      const end = physicalOffset + (sizesBytes[at] as number)
      if (end <= fetchedTo || !this.#isCold(physicalOffset, end - physicalOffset, oldest)) continue
      fetchedTo = Math.max(fetchedTo, this.#entryPositionOf(physicalOffset))
      while (fetchedTo >= 0 && fetchedTo < end) fetchedTo = this.#log.readExtent(fetchedTo)
      if (fetchedTo < 0) return at
    }
    return count
  }

  /**
   * Finds the entries of these messages in shared memory, without touching them. Whoever copies
   * them must verify the copy. False: one of them needs `read`.
   */
  locate(messages: MessageRanges, pieces: Pieces): boolean {
    const { physicalOffsets, sizesBytes, count } = messages
    const span = this.#span
    const arena = this.#arena
    const { oldest } = arena
    let inArena = 0
    let inRecent = 0
    pieces.clear()
    for (let at = 0; at < count; at++) {
      for (const end = this.#endInSpan(messages, at, oldest); at < end; at++) {
        const offset = span.offset + (physicalOffsets[at]! - ENTRY_HEADER_BYTES - span.from)
        pieces.add(Source.CACHE, offset, ENTRY_HEADER_BYTES + sizesBytes[at]!)
      }
      if (at === count) break
      const physicalOffset = physicalOffsets[at] as number
      const sizeBytes = sizesBytes[at] as number
      const position = physicalOffset - ENTRY_HEADER_BYTES
      const entryBytes = ENTRY_HEADER_BYTES + sizeBytes
      if (this.#isInPlainLog(physicalOffset) || !this.#isCommitted(physicalOffset, sizeBytes)) {
        return false
      }
      if (position >= oldest) {
        const offset = arena.offsetOf(position)
        if (offset + entryBytes > arena.bytes.length) return false
        pieces.add(Source.ARENA, offset, entryBytes)
        inArena += 1
      } else if (this.#recent.copy(position, entryBytes, pieces)) inRecent += 1
      else if (!this.#log.locate(position, entryBytes, pieces)) return false
    }
    if (!pieces.fit) return false
    this.readCounts.arena += inArena
    this.readCounts.recent += inRecent
    this.readCounts.files += count - inArena - inRecent
    return true
  }

  /**
   * Copies messages of one queue one behind the other, and verifies them in one WebAssembly call.
   * False: one of them needs `read`.
   */
  readAll(found: FoundMessages, topic: string, queueId: number, target: Buffer): boolean {
    const packer = this.#packer
    if (packer === undefined || !this.locate(found, runPieces)) return false
    packer.begin()
    const { physicalOffsets, queueOffsets, sizesBytes } = found
    for (let at = 0; at < found.count; at++) {
      packer.expect(physicalOffsets[at]!, queueOffsets[at]!, sizesBytes[at]!)
    }
    const { values } = runPieces
    for (let at = 0; at < 3 * runPieces.count; at += 3) {
      packer.add(values[at]!, values[at + 1]!, values[at + 2]!)
    }
    const name = Buffer.from(topic)
    if (!packer.pack(queueId, name, 0, name.length)) return false
    packer.copyTo(target, 0)
    return true
  }

  /** Sets the filter for the next calls of `filter`. False: the caller must read the messages. */
  prepareFilter({ program, topic, queueId }: QueueFilter): boolean {
    return this.#filterWork?.begin(program, topic, queueId) ?? false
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
    let copiedBytes = 0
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
        const entryBytes = ENTRY_HEADER_BYTES + sizeBytes
        const isCopied = isThere && this.#copyToFilter(position, entryBytes, work, copiedBytes)
        const offset = isCopied ? copiedBytes + ENTRY_HEADER_BYTES : -1
        if (isCopied) copiedBytes += entryBytes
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
   * Copies one stored message. False when it is not committed, deleted or given up, or when no
   * message of this size starts there. @throws CorruptLogError
   */
  read(physicalOffset: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    if (sizeBytes < MIN_MESSAGE_BYTES || targetOffset + sizeBytes > target.length) return false
    if (!this.#isCommitted(physicalOffset, sizeBytes)) return false
    const source = this.#copy(physicalOffset, sizeBytes, target, targetOffset)
    if (source === undefined) return false
    this.readCounts[source] += 1
    if (isTombstone(target, targetOffset, sizeBytes)) return false
    return isMessageOf(target, targetOffset, sizeBytes) || this.#discard(physicalOffset, sizeBytes)
  }

  /**
   * The size of the message that starts exactly there; -1 when none does. Any number that a client
   * sends is safe.
   */
  sizeAt(physicalOffset: number): number {
    return this.#sizeAt(physicalOffset, false)
  }

  /** For an offset from the key index, where anything but a message is corruption. */
  indexed(physicalOffset: number): IndexedMessage {
    const read = (): Buffer | undefined => {
      const bytes = Buffer.allocUnsafe(Math.max(0, this.#sizeAt(physicalOffset, true)))
      return this.read(physicalOffset, bytes.length, bytes, 0) ? bytes : undefined
    }
    return { physicalOffset, read }
  }

  #sizeAt(physicalOffset: number, isIndexed: boolean): number {
    if (!this.#isCommitted(physicalOffset, MIN_MESSAGE_BYTES)) return -1
    const sizeBytes = this.#isInPlainLog(physicalOffset)
      ? this.#sizeInPlainLog(physicalOffset)
      : this.#sizeInEntry(physicalOffset, isIndexed)
    if (sizeBytes >= MIN_MESSAGE_BYTES && this.#isCommitted(physicalOffset, sizeBytes)) {
      return sizeBytes
    }
    this.#discard(physicalOffset, MIN_MESSAGE_BYTES)
    return -1
  }

  /** When the message of this size was stored, in ms; -1 when it is not there. */
  storeTimestampAt(physicalOffset: number, sizeBytes: number): number {
    if (sizeBytes < MIN_MESSAGE_BYTES || !this.#isCommitted(physicalOffset, sizeBytes)) return -1
    const head = this.#head
    if (this.#copy(physicalOffset, MIN_MESSAGE_BYTES, head, 0) === undefined) return -1
    if (isMessageOf(head, 0, sizeBytes)) return msgStoreTimestamp(head, 0)
    this.#discard(physicalOffset, MIN_MESSAGE_BYTES)
    return -1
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

  #entryPositionOf(physicalOffset: number): number {
    return this.#isInPlainLog(physicalOffset) ? physicalOffset : physicalOffset - ENTRY_HEADER_BYTES
  }

  #sizeInPlainLog(physicalOffset: number): number {
    const head = this.#head
    if (!this.#log.copy(physicalOffset, MIN_MESSAGE_BYTES, head, 0)) return -1
    const sizeBytes = msgTotalSize(head, 0)
    const isThere = isMessageOf(head, 0, sizeBytes) && msgPhysicalOffset(head, 0) === physicalOffset
    return isThere ? sizeBytes : -1
  }

  #sizeInEntry(physicalOffset: number, isIndexed: boolean): number {
    const position = physicalOffset - ENTRY_HEADER_BYTES
    const head = this.#head
    const view = this.#headView
    const isCopied =
      this.#copyFromArena(position, 0, HEAD_BYTES, head, 0) ||
      this.#recent.copy(position, HEAD_BYTES, head, 0) ||
      this.#log.copy(position, HEAD_BYTES, head, 0)
    if (!isCopied) return -1
    const sizeBytes = entryBodyBytes(view, 0)
    const isThere = entryMagic(view, 0) === MAGIC_NORMAL && entryPosition(view, 0) === position
    if (isThere && isMessageOf(head, ENTRY_HEADER_BYTES, sizeBytes)) return sizeBytes
    if (isIndexed) throw this.#corrupt(physicalOffset, MIN_MESSAGE_BYTES)
    return -1
  }

  /** Copies a message or its beginning, and says from where. Undefined: the files lack it. */
  #copy(
    physicalOffset: number,
    sizeBytes: number,
    target: Buffer,
    offset: number,
  ): keyof MessageReader['readCounts'] | undefined {
    if (this.#isInPlainLog(physicalOffset)) {
      if (!this.#log.copy(physicalOffset, sizeBytes, target, offset)) return undefined
      if (checkMessage(target, offset, sizeBytes, CHECK) !== 'bodyCrc') return 'files'
      throw this.#corrupt(physicalOffset, sizeBytes)
    }
    const position = physicalOffset - ENTRY_HEADER_BYTES
    if (this.#copyFromArena(position, ENTRY_HEADER_BYTES, sizeBytes, target, offset)) return 'arena'
    if (this.#recent.copy(physicalOffset, sizeBytes, target, offset)) return 'recent'
    // So that an attempt fetches the header together with the message.
    this.#log.require(position, ENTRY_HEADER_BYTES)
    if (!this.#log.copy(physicalOffset, sizeBytes, target, offset)) return undefined
    const isIntact =
      this.#log.copy(position, ENTRY_HEADER_BYTES, this.#verified, 0) &&
      matchesHeader(this.#verifiedView, position, sizeBytes, target, offset)
    if (isIntact) return 'files'
    throw this.#corrupt(physicalOffset, sizeBytes)
  }

  /** `position` is that of an entry, or any number; the range begins `skipped` bytes behind it. */
  #copyFromArena(
    position: number,
    skippedBytes: number,
    sizeBytes: number,
    target: Buffer,
    targetOffset: number,
  ): boolean {
    const arena = this.#arena
    if (!arena.holds(position)) return false
    const start = arena.offsetOf(position) + skippedBytes
    if (start + sizeBytes > arena.bytes.length) return false
    arena.bytes.copy(target, targetOffset, start, start + sizeBytes)
    return arena.holds(position)
  }

  /** The module verifies the entry itself, and leaves a corrupt one to `read`. */
  #copyToFilter(
    position: number,
    entryBytes: number,
    { blocks }: MessageFilterWork,
    offset: number,
  ): boolean {
    if (offset + entryBytes > blocks.length) return false
    try {
      return (
        this.#recent.copy(position, entryBytes, blocks, offset) ||
        this.#log.copy(position, entryBytes, blocks, offset)
      )
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
  }

  #corrupt(physicalOffset: number, sizeBytes: number): CorruptLogError {
    this.#discard(physicalOffset, sizeBytes)
    return new CorruptLogError(this.#files, this.#entryPositionOf(physicalOffset), 'bodyCrc')
  }

  /** The file may be repaired, so the cache must not keep what it has read there. */
  #discard(physicalOffset: number, sizeBytes: number): false {
    const position = this.#entryPositionOf(physicalOffset)
    this.#log.discard(position, physicalOffset + sizeBytes - position)
    return false
  }
}

/** For bytes from a file: if an entry of this size is there, its checksum must match. */
function matchesHeader(
  header: DataView,
  position: number,
  sizeBytes: number,
  bytes: Buffer,
  offset: number,
): boolean {
  const bodyCrc = entryBodyCrc(header, 0)
  const isSealed = bodyCrc !== 0 || entryChainCrc(header, 0) !== 0
  if (!isSealed) return true
  if (entryMagic(header, 0) !== MAGIC_NORMAL || entryPosition(header, 0) !== position) return false
  if (entryBodyBytes(header, 0) > sizeBytes) return true
  return crc32(bytes, offset, offset + sizeBytes) === bodyCrc
}

function isMessageOf(bytes: Buffer, offset: number, sizeBytes: number): boolean {
  const magic = msgMagic(bytes, offset)
  return (
    msgTotalSize(bytes, offset) === sizeBytes &&
    (magic === MESSAGE_MAGIC_V1 || magic === MESSAGE_MAGIC_V2)
  )
}
