/** Applies a filter to many stored messages in one call; see `assembly/filter/messages.ts`. */
import { assert } from '@ringledger/base'
import { FALSE, NULL, TRUE } from './filter-kinds.ts'
import {
  ARENA,
  FILTER,
  FILTER_MESSAGE_BYTES,
  FILTER_MESSAGES,
  FILTER_QUEUE_ID,
  FILTER_TOPIC,
  FILTER_TOPIC_BYTES,
  LOG_BLOCKS,
  LOG_BLOCKS_BYTES,
  MAX_FILTER_BYTES,
  MAX_FILTER_MESSAGES,
  MAX_FILTER_TOPIC_BYTES,
} from './layout.ts'
import type { WorkModule } from './module.ts'

export { MAX_FILTER_MESSAGES }

/** Of each message, in words of 8 or 4 bytes from its start. */
const DOUBLES = FILTER_MESSAGE_BYTES / 8
const INTEGERS = FILTER_MESSAGE_BYTES / 4

export class MessageFilterWork {
  /** Space for pieces of the log's files. */
  readonly blocks: Buffer
  readonly #module: WorkModule
  readonly #doubles: Float64Array
  readonly #integers: Int32Array

  constructor(module: WorkModule) {
    this.#module = module
    this.blocks = module.bytes.subarray(LOG_BLOCKS, LOG_BLOCKS + LOG_BLOCKS_BYTES)
    const { buffer } = module.bytes
    this.#doubles = new Float64Array(buffer, FILTER_MESSAGES, MAX_FILTER_MESSAGES * DOUBLES)
    this.#integers = new Int32Array(buffer, FILTER_MESSAGES, MAX_FILTER_MESSAGES * INTEGERS)
  }

  /** For the messages that follow. False: the module cannot look at messages of this topic. */
  begin(program: Buffer, topic: string, queueId: number): boolean {
    const { bytes, view } = this.#module
    assert(program.length <= MAX_FILTER_BYTES, 'a filter fits into its area')
    if (topic.length > MAX_FILTER_TOPIC_BYTES) return false
    program.copy(bytes, FILTER)
    view.setUint32(FILTER_TOPIC_BYTES, bytes.write(topic, FILTER_TOPIC, 'latin1'), true)
    view.setInt32(FILTER_QUEUE_ID, queueId, true)
    return true
  }

  /** A message that the arena has at `offset`. */
  putFromArena(
    message: number,
    offset: number,
    sizeBytes: number,
    physicalOffset: number,
    queueOffset: number,
  ): void {
    this.#put(message, ARENA + offset, sizeBytes, physicalOffset, queueOffset)
  }

  /** A message at `offset` of `blocks`; -1: it is not whole there. */
  putFromBlocks(
    message: number,
    offset: number,
    sizeBytes: number,
    physicalOffset: number,
    queueOffset: number,
  ): void {
    const address = offset < 0 ? 0 : LOG_BLOCKS + offset
    this.#put(message, address, sizeBytes, physicalOffset, queueOffset)
  }

  /** Looks at the first `count` messages. */
  run(count: number): void {
    this.#module.run.filterMessages(count)
  }

  /** Undefined where JavaScript must decide. */
  passes(message: number): boolean | undefined {
    const response = this.#integers[message * INTEGERS + 6]
    if (response === TRUE) return true
    return response === FALSE || response === NULL ? false : undefined
  }

  #put(
    message: number,
    address: number,
    sizeBytes: number,
    physicalOffset: number,
    queueOffset: number,
  ): void {
    this.#doubles[message * DOUBLES] = physicalOffset
    this.#doubles[message * DOUBLES + 1] = queueOffset
    this.#integers[message * INTEGERS + 4] = address
    this.#integers[message * INTEGERS + 5] = sizeBytes
  }
}
