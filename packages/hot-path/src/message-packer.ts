/**
 * Verifies copies of log entries and packs their messages; see `assembly/packer.ts`. Its memory is
 * private, because V8 copies byte by byte between two shared buffers that are not aligned alike.
 */
import { readFileSync } from 'node:fs'
import {
  PACK_ENTRIES,
  PACK_MEMORY_PAGES,
  PACK_MESSAGE_BYTES,
  PACK_MESSAGES,
  PACK_OUTPUT,
  PACK_TOPIC,
} from './layout.ts'
import { Instance, Memory, Module } from './webassembly.ts'

interface PackerExports {
  initializeCrc(): void
  packMessages(count: number, queueId: number, topicBytes: number): number
}

let compiled: object | undefined

/** A thread that serves clients calls this at its start, so that no request waits for the file. */
export function loadPacker(): object {
  compiled ??= new Module(readFileSync(new URL('../packer.wasm', import.meta.url)))
  return compiled
}

export class MessagePacker {
  readonly #run: PackerExports
  readonly #bytes: Buffer
  readonly #view: DataView
  #count = 0
  #entriesBytes = 0
  #messagesBytes = 0

  constructor() {
    const memory = new Memory({ initial: PACK_MEMORY_PAGES, maximum: PACK_MEMORY_PAGES })
    this.#run = new Instance(loadPacker(), { env: { memory } }).exports as PackerExports
    this.#bytes = Buffer.from(memory.buffer)
    this.#view = new DataView(memory.buffer)
    this.#run.initializeCrc()
  }

  begin(): void {
    this.#count = this.#entriesBytes = this.#messagesBytes = 0
  }

  /** Describes the next message. The caller keeps to `MAX_PACKED_MESSAGES`. */
  expect(physicalOffset: number, queueOffset: number, sizeBytes: number): void {
    const view = this.#view
    const at = PACK_MESSAGES + this.#count++ * PACK_MESSAGE_BYTES
    view.setFloat64(at, physicalOffset, true)
    view.setFloat64(at + 8, queueOffset, true)
    view.setFloat64(at + 16, sizeBytes, true)
    this.#messagesBytes += sizeBytes
  }

  /** Appends bytes of the entries. The caller keeps to `MAX_PACK_ENTRIES_BYTES`. */
  add(source: Buffer, offset: number, sizeBytes: number): void {
    source.copy(this.#bytes, PACK_ENTRIES + this.#entriesBytes, offset, offset + sizeBytes)
    this.#entriesBytes += sizeBytes
  }

  /** Whether the entries are intact, and are the expected messages of this queue. */
  pack(queueId: number, topic: Buffer, topicStart: number, topicEnd: number): boolean {
    const bytes = this.#bytes
    for (let at = topicStart; at < topicEnd; at++) bytes[PACK_TOPIC + at - topicStart] = topic[at]!
    return this.#run.packMessages(this.#count, queueId, topicEnd - topicStart) === 1
  }

  /** The size of all expected messages. */
  get sizeBytes(): number {
    return this.#messagesBytes
  }

  /** After `pack` has succeeded. */
  copyTo(target: Buffer, offset: number): void {
    this.#bytes.copy(target, offset, PACK_OUTPUT, PACK_OUTPUT + this.#messagesBytes)
  }
}
