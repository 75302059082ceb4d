/**
 * A log for tests: entries are in a small arena, and in a growing buffer that replaces the segment
 * files and counts as durable. It follows the real layout: padding at segment ends, and physical
 * offset = position + 48.
 */
import { ARENA_AT, allocateWorkMemory, openWorkModule, type WorkModule } from '@ringledger/hot-path'
import {
  blankNeeded,
  ENTRY_HEADER_BYTES,
  encodeMessage,
  type MessageInit,
  messageParts,
  messageSize,
  patchMessage,
  sealEntry,
  writeBlank,
  writeEntryHeader,
} from '@ringledger/protocol'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { LogFiles } from './log-files.ts'

export interface FakeLogOptions {
  segmentBytes?: number
  arenaBytes?: number
  maxEntryBytes?: number
  /** The arena lies where the WebAssembly module can work on it; see `work`. */
  withModule?: boolean
}

export class FakeLog implements LogFiles {
  readonly arena: LogArena
  /** The module for dispatching and filtering this log. */
  readonly work: WorkModule | undefined
  #segmentBytes: number
  #bytes: Buffer
  #view: DataView
  #end = 0
  #index = 0
  #chainCrc = 0
  /** Called when a reader finds corruption. */
  damaged?: (position: number, reason: string) => Error
  #filesEnd = Number.POSITIVE_INFINITY
  /** Everything below this position is deleted. */
  filesBegin = 0
  /** Of new entries. */
  term = 1

  constructor(options: FakeLogOptions = {}) {
    this.#segmentBytes = options.segmentBytes ?? 1 << 20
    const { arenaBytes = 64 * 1024, maxEntryBytes = 8 * 1024 } = options
    const dataBytes = LogArena.dataBytes(arenaBytes, maxEntryBytes)
    const memory = options.withModule === true ? allocateWorkMemory(dataBytes) : undefined
    this.work = memory && openWorkModule(memory)
    const within = memory && { buffer: memory.buffer, offset: ARENA_AT }
    this.arena = new LogArena(LogArena.allocate({ sizeBytes: arenaBytes, maxEntryBytes, within }))
    this.#bytes = Buffer.alloc(1 << 20)
    this.#view = new DataView(this.#bytes.buffer)
  }

  get end(): number {
    return this.#end
  }

  /** Appends and commits; returns the physical offset. */
  append(init: MessageInit): number {
    const parts = messageParts(init)
    const message = Buffer.alloc(messageSize(parts))
    encodeMessage(message, 0, parts)
    return this.appendBytes(message, init.queueOffset ?? 0, init.storeTimestampMs ?? 0)
  }

  appendBytes(message: Buffer, queueOffset: number, storeTimestampMs: number): number {
    const entryBytes = ENTRY_HEADER_BYTES + message.length
    const padding = blankNeeded(this.#end % this.#segmentBytes, entryBytes, this.#segmentBytes)
    this.#reserve(this.#end + padding + entryBytes)
    if (padding > 0) {
      writeBlank(this.#bytes, this.#view, this.#end, padding)
      this.#toArena(this.#end, padding)
      this.#end += padding
    }
    const position = this.#end
    const header = { index: this.#index++, term: this.term, position, bodyBytes: message.length }
    writeEntryHeader(this.#view, position, header)
    const physicalOffset = position + ENTRY_HEADER_BYTES
    message.copy(this.#bytes, physicalOffset)
    patchMessage(this.#view, physicalOffset, queueOffset, physicalOffset, storeTimestampMs)
    this.#chainCrc = sealEntry(this.#bytes, this.#view, position, this.#chainCrc)
    this.#toArena(position, entryBytes)
    this.#end += entryBytes
    this.arena.durable = this.#end
    this.arena.committed = this.#end
    return physicalOffset
  }

  read(position: number, target: Buffer, offset: number, maxBytes: number): number {
    const end = Math.min(this.#end, this.#filesEnd, position + maxBytes)
    if (end <= position || position < this.filesBegin) return 0
    return this.#bytes.copy(target, offset, position, end)
  }

  /** The same log after a restart: nothing in the arena, everything committed. */
  restarted(): FakeLog {
    const next = new FakeLog({
      segmentBytes: this.#segmentBytes,
      arenaBytes: this.arena.sizeBytes,
      maxEntryBytes: this.arena.maxEntryBytes,
      withModule: this.work !== undefined,
    })
    next.#bytes = this.#bytes
    next.#view = this.#view
    next.#end = this.#end
    next.filesBegin = this.filesBegin
    next.#chainCrc = this.#chainCrc
    next.#index = this.#index
    next.arena.reset(this.#end)
    next.arena.committed = this.#end
    return next
  }

  /** Corrupts one byte in the files, but not in the arena. */
  corrupt(position: number): void {
    this.#bytes[position]! ^= 0xff
  }

  #toArena(position: number, sizeBytes: number): void {
    const { arena } = this
    const offset = arena.claim(position, sizeBytes)
    if (offset < 0) throw new Error('the arena of a fake log has everything durable')
    this.#bytes.copy(arena.bytes, offset, position, position + sizeBytes)
    arena.appended = position + sizeBytes
  }

  #reserve(sizeBytes: number): void {
    if (sizeBytes <= this.#bytes.length) return
    const larger = Buffer.alloc(Math.max(sizeBytes, this.#bytes.length * 2))
    this.#bytes.copy(larger)
    this.#bytes = larger
    this.#view = new DataView(larger.buffer)
  }
}
