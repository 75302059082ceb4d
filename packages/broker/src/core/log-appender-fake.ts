/**
 * A log for tests: a real appender, arena and entry writer, but no disk and no peers. Nothing
 * commits until the test commits it.
 */
import { FakeClock } from '@ringledger/base'
import { ClaimRefusal, EntryWriter, type LogEnd } from '@ringledger/consensus'
import { decodeMessage, ENTRY_HEADER_BYTES, type StoredMessage } from '@ringledger/protocol'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { type AppendableLog, LogAppender } from './log-appender.ts'
import { PendingSends } from './pending-sends.ts'
import { TopicTable } from './topic-table.ts'

const SEGMENT_BYTES = 2 ** 30
const EMPTY: LogEnd = { endPosition: 0, lastIndex: -1, lastTerm: -1, lastChainCrc: 0 }

export class FakeLog implements AppendableLog {
  readonly arena: LogArena
  readonly writer: EntryWriter
  readonly appender: LogAppender
  readonly clock: FakeClock = new FakeClock()
  /** True: a leadership transfer is in progress, and every claim is rejected. */
  handingOver = false

  constructor(arenaBytes: number, pendingCapacity: number) {
    this.arena = new LogArena(LogArena.allocate({ sizeBytes: arenaBytes, maxEntryBytes: 8192 }))
    this.arena.reset(0)
    this.writer = new EntryWriter(this.arena, SEGMENT_BYTES, EMPTY)
    this.appender = new LogAppender({
      log: this,
      headerBytes: ENTRY_HEADER_BYTES,
      topics: new TopicTable(),
      pending: new PendingSends(pendingCapacity),
      clock: this.clock,
    })
    this.appender.beginTurn()
  }

  get bytes(): Buffer {
    return this.arena.bytes
  }

  get view(): DataView {
    return this.arena.view
  }

  get end(): LogEnd {
    return this.writer.end
  }

  get endPosition(): number {
    return this.writer.endPosition
  }

  get claimedPosition(): number {
    return this.writer.claimedPosition
  }

  claim(bodyBytes: number): number {
    return this.handingOver ? ClaimRefusal.HANDING_OVER : this.writer.claim(bodyBytes)
  }

  seal(): void {
    this.writer.seal(1)
  }

  takeBack(end: LogEnd): void {
    this.writer.takeBack(end)
  }

  /** The message with this physical offset. */
  stored(physicalOffset: number): StoredMessage {
    const entryAt = this.arena.offsetOf(physicalOffset - ENTRY_HEADER_BYTES)
    return decodeMessage(this.arena.bytes, entryAt + ENTRY_HEADER_BYTES)
  }
}
