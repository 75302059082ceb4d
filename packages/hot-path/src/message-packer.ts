/**
 * Verifies log entries and packs their messages; see `assembly/packer.ts`. Each thread has its own
 * area of the work memory for that.
 */
import {
  PACK_GATHERED,
  PACK_MESSAGE_BYTES,
  PACK_MESSAGES,
  PACK_OUTPUT,
  PACK_PIECE_BYTES,
  PACK_PIECES,
  PACK_TOPIC,
} from './layout.ts'
import type { WorkModule } from './module.ts'

/** Where entries lie: from an address of the work memory on, or outside of it, which costs a copy. */
export type PackSource = number | Buffer

export class MessagePacker {
  readonly #module: WorkModule
  readonly #area: number
  readonly #sources: readonly PackSource[]
  #count = 0
  #pieceCount = 0
  #gatheredEnd = 0
  #messagesBytes = 0

  /** `area` is the address of `PACK_AREA_BYTES`. */
  constructor(module: WorkModule, area: number, sources: readonly PackSource[]) {
    this.#module = module
    this.#area = area
    this.#sources = sources
  }

  begin(): void {
    this.#count = this.#pieceCount = this.#messagesBytes = 0
    this.#gatheredEnd = this.#area + PACK_GATHERED
  }

  /** Describes the next message. The caller keeps to `MAX_PACKED_MESSAGES`. */
  expect(physicalOffset: number, queueOffset: number, sizeBytes: number): void {
    const { view } = this.#module
    const at = this.#area + PACK_MESSAGES + this.#count++ * PACK_MESSAGE_BYTES
    view.setFloat64(at, physicalOffset, true)
    view.setFloat64(at + 8, queueOffset, true)
    view.setFloat64(at + 16, sizeBytes, true)
    this.#messagesBytes += sizeBytes
  }

  /**
   * Appends bytes of the entries, from the source with this number. The caller keeps to
   * `MAX_PACKED_PIECES` and `MAX_PACK_ENTRIES_BYTES`.
   */
  add(sourceNumber: number, offset: number, sizeBytes: number): void {
    const { view } = this.#module
    const source = this.#sources[sourceNumber | 0] as PackSource
    const address =
      typeof source === 'number' ? source + offset : this.#gather(source, offset, sizeBytes)
    const at = this.#area + PACK_PIECES + this.#pieceCount++ * PACK_PIECE_BYTES
    view.setUint32(at, address, true)
    view.setUint32(at + 4, sizeBytes, true)
  }

  /** Whether the entries are intact, and are the expected messages of this queue. */
  pack(queueId: number, topic: Buffer, topicStart: number, topicEnd: number): boolean {
    const { bytes, run } = this.#module
    const area = this.#area
    const topicBytes = topicEnd - topicStart
    for (let at = 0; at < topicBytes; at++) bytes[area + PACK_TOPIC + at] = topic[topicStart + at]!
    const { sizeBytes } = this
    return (
      run.packMessages(area, this.#count, sizeBytes, this.#pieceCount, queueId, topicBytes) === 1
    )
  }

  /** The size of all expected messages. */
  get sizeBytes(): number {
    return this.#messagesBytes
  }

  /** After `pack` has succeeded. */
  copyTo(target: Buffer, offset: number): void {
    const output = this.#area + PACK_OUTPUT
    this.#module.bytes.copy(target, offset, output, output + this.#messagesBytes)
  }

  /** V8 copies byte by byte between two shared buffers that are not aligned alike. */
  #gather(source: Buffer, offset: number, sizeBytes: number): number {
    const address = this.#gatheredEnd + ((offset - this.#gatheredEnd) & 7)
    source.copy(this.#module.bytes, address, offset, offset + sizeBytes)
    this.#gatheredEnd = address + sizeBytes
    return address
  }
}
