/**
 * Replaces the core thread in tests: appends entries and padding to an arena, as the consensus
 * package does.
 */
import { assert } from '@ringledger/base'
import {
  blankNeeded,
  type ChainEnd,
  ENTRY_HEADER_BYTES,
  sealEntry,
  writeBlank,
  writeEntryHeader,
} from '@ringledger/protocol'
import { LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'

export class CoreFake {
  readonly arena: LogArena
  readonly segmentBytes: number
  end: ChainEnd

  constructor(shared: LogArenaShared, segmentBytes: number, end: ChainEnd) {
    this.arena = new LogArena(shared)
    this.segmentBytes = segmentBytes
    this.end = end
    this.arena.reset(end.position)
  }

  /** Appends an entry whose body repeats one byte. Returns false if the arena is full. */
  append(term: number, bodyBytes: number, fill: number): boolean {
    const { arena, end } = this
    const entryBytes = ENTRY_HEADER_BYTES + bodyBytes
    const padding = blankNeeded(end.position % this.segmentBytes, entryBytes, this.segmentBytes)
    if (padding > 0) {
      const at = arena.claim(end.position, padding)
      if (at < 0) return false
      writeBlank(arena.bytes, arena.view, at, padding)
    }
    const position = end.position + padding
    const offset = arena.claim(position, entryBytes)
    if (offset < 0) return false
    const index = end.index + 1
    writeEntryHeader(arena.view, offset, { index, term, position, bodyBytes })
    arena.bytes.fill(fill, offset + ENTRY_HEADER_BYTES, offset + entryBytes)
    const chainCrc = sealEntry(arena.bytes, arena.view, offset, end.chainCrc)
    this.end = { position: position + entryBytes, index, term, chainCrc }
    arena.appended = this.end.position
    return true
  }

  /** The log was truncated to `end`. */
  cut(end: ChainEnd): void {
    assert(end.position <= this.end.position, 'a truncation does not extend the log')
    this.arena.truncate(end.position)
    this.end = end
  }
}
