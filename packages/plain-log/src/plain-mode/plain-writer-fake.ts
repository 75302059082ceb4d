/** The core and I/O parts of a plain log on one thread, for tests: messages in, files out. */
import { assert } from '@ringledger/base'
import type { Disk } from '@ringledger/io'
import { encodeMessage, messageParts, messageSize, patchMessage } from '@ringledger/protocol'
import { Doorbell, Histogram, LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { PlainIoAgent, type PlainIoConfig } from './io-agent.ts'
import { type PlainIoShared, PlainIoWords } from './io-words.ts'
import { PlainCore } from './plain-core.ts'

export const FILE_BYTES = 8192
const ARENA_BYTES = 65_536
const MAX_MESSAGE_BYTES = 4096

export interface PlainWriterOptions {
  readonly disk: Disk
  readonly directories: string
  readonly syncBeforeAck?: boolean
  readonly minimumFreeBytes?: number
  readonly endPosition?: number
}

export class PlainWriter {
  readonly core: PlainCore
  readonly io: PlainIoAgent
  readonly writeTimes: Histogram
  readonly arena: LogArena
  /** The events that the core thread got, in order. */
  readonly events: string[] = []
  nowMs = 0
  #sent = 0

  constructor(options: PlainWriterOptions) {
    const { disk, directories, syncBeforeAck = true, minimumFreeBytes = 0 } = options
    const { endPosition = 0 } = options
    const shared: LogArenaShared = LogArena.allocate({
      sizeBytes: ARENA_BYTES,
      maxEntryBytes: MAX_MESSAGE_BYTES,
    })
    const io: PlainIoShared = PlainIoWords.allocate()
    this.writeTimes = new Histogram(io.writeTimes)
    const config: PlainIoConfig = {
      directories,
      fileBytes: FILE_BYTES,
      syncBeforeAck,
      minimumFreeBytes,
      fullAboveRatio: 1,
      fullUntilRatio: 1,
    }
    this.core = new PlainCore({
      selfId: 'n0',
      fileBytes: FILE_BYTES,
      syncBeforeAck,
      arena: shared,
      io,
      endPosition,
      hooks: {
        touch: () => {},
        onRole: (...role) => this.events.push(role.join(' ')),
        onCommit: () => {},
        onDiskFull: (full) => this.events.push(full ? 'full' : 'not full'),
        onTransferred: (done) => this.events.push(`transferred ${done}`),
        log: () => {},
      },
    })
    this.io = new PlainIoAgent({
      config,
      disk,
      arena: shared,
      io,
      coreBell: Doorbell.allocate(),
      endPosition,
      nowMs: () => this.nowMs,
    })
    this.arena = this.core.arena
  }

  /** Returns the physical offset, or the reason for the rejection. */
  append(bodyBytes: number, preparedTransactionOffset = 0): number {
    const number = this.#sent++
    const parts = messageParts({
      topic: 'T',
      queueId: 0,
      queueOffset: number,
      body: Buffer.alloc(bodyBytes, number),
      bornTimestampMs: 1_000_000,
      storeTimestampMs: 1_000_000,
      properties: `KEYS\u0001key-${number}`,
      preparedTransactionOffset,
    })
    const { replica } = this.core
    const sizeBytes = messageSize(parts)
    const offset = replica.claim(sizeBytes)
    if (offset < 0) return offset
    const position = replica.claimedPosition
    const written = encodeMessage(replica.bytes, offset, parts)
    assert(written === sizeBytes, 'a message is as long as was claimed')
    patchMessage(replica.view, offset, number, position, 1_000_000 + number)
    replica.seal()
    return position
  }

  /** As if this many messages had been written before. */
  skip(count: number): void {
    this.#sent = count
  }

  /** One turn of the core thread. */
  turn(): void {
    this.core.pollStorage()
    this.core.endTurn()
  }
}
