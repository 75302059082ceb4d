/**
 * Read-only access to the consume queues of a stopped store, Apache's or ours. A queue ends at its
 * first unit that is empty or points past the end of the log.
 */

import { join } from 'node:path'
import { firstNotBefore } from '@ringledger/base'
import {
  type Disk,
  NodeDisk,
  OpenMode,
  openExisting,
  readNamedDirectories,
} from '@ringledger/io/readers'
import {
  type ConsumeQueueUnit,
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  fileNameOfOffset,
  offsetOfFileName,
  readConsumeQueueUnit,
} from '@ringledger/protocol'

const BLOCK_UNITS = 512
const BLOCK_BYTES = BLOCK_UNITS * CQ_UNIT_BYTES

export interface QueueEnd {
  readonly topic: string
  readonly queueId: number
  /** The offset that the next message would get. */
  readonly maxOffset: number
  readonly lastUnit: ConsumeQueueUnit
}

export class StoppedQueues {
  readonly #disk: Disk
  readonly #directory: string
  readonly #topicDirectories: ReadonlyMap<string, string>
  /** The size of the files, which is mappedFileSizeConsumeQueue; undefined when there are none. */
  readonly fileBytes: number | undefined
  readonly #block: Buffer = Buffer.alloc(BLOCK_BYTES)
  readonly #view: DataView = new DataView(this.#block.buffer, this.#block.byteOffset, BLOCK_BYTES)
  #blockPath = ''
  #blockAt = 0
  #blockBytes = 0

  /** `directory`: `<storePathRootDir>/consumequeue`. It may be missing. */
  constructor(directory: string, disk: Disk = new NodeDisk()) {
    this.#disk = disk
    this.#directory = directory
    this.#topicDirectories = readNamedDirectories(disk, directory)
    this.fileBytes = this.#firstFileBytes()
  }

  /** The unit of a queue offset; undefined when there is none, or a filler. */
  unitAt(topic: string, queueId: number, queueOffset: number): ConsumeQueueUnit | undefined {
    const { fileBytes } = this
    if (fileBytes === undefined) return undefined
    // Some file systems list a name in another spelling.
    const directory = this.#topicDirectories.get(topic) ?? join(this.#directory, topic)
    const at = queueOffset * CQ_UNIT_BYTES
    const start = at - (at % fileBytes)
    const path = join(directory, String(queueId), fileNameOfOffset(start))
    const unit = this.#read(path, at - start)
    return unit === undefined || unit.sizeBytes === CQ_FILLER_SIZE ? undefined : unit
  }

  /** The ends of all queues that have units. Units of messages from `logEnd` on do not count. */
  *ends(logEnd: number): Generator<QueueEnd> {
    for (const [topic, directory] of this.#topicDirectories) {
      for (const name of this.#names(directory)) {
        if (!/^\d{1,9}$/.test(name)) continue
        const end = this.#endOf(join(directory, name), logEnd)
        if (end !== undefined) yield { topic, queueId: Number(name), ...end }
      }
    }
  }

  #endOf(
    directory: string,
    logEnd: number,
  ): { maxOffset: number; lastUnit: ConsumeQueueUnit } | undefined {
    const starts = this.#names(directory)
      .map(offsetOfFileName)
      .filter((start) => start !== undefined)
      .sort((left, right) => right - left)
    for (const start of starts) {
      const path = join(directory, fileNameOfOffset(start))
      const capacity = Math.floor((this.#disk.stat(path)?.sizeBytes ?? 0) / CQ_UNIT_BYTES)
      const count = firstNotBefore(0, capacity, (at) => {
        const unit = this.#read(path, at * CQ_UNIT_BYTES)
        return unit !== undefined && unit.physicalOffset < logEnd
      })
      const lastUnit = count === 0 ? undefined : this.#read(path, (count - 1) * CQ_UNIT_BYTES)
      if (lastUnit !== undefined) return { maxOffset: start / CQ_UNIT_BYTES + count, lastUnit }
    }
    return undefined
  }

  #read(path: string, at: number): ConsumeQueueUnit | undefined {
    const isHeld =
      path === this.#blockPath &&
      at >= this.#blockAt &&
      at + CQ_UNIT_BYTES <= this.#blockAt + this.#blockBytes
    if (!isHeld && !this.#load(path, at)) return undefined
    const unit = readConsumeQueueUnit(this.#view, at - this.#blockAt)
    return unit.sizeBytes > 0 && unit.physicalOffset >= 0 ? unit : undefined
  }

  #load(path: string, at: number): boolean {
    this.#blockPath = ''
    const file = openExisting(this.#disk, path, OpenMode.READ)
    if (file === undefined) return false
    try {
      this.#blockAt = at - (at % BLOCK_BYTES)
      this.#blockBytes = file.readAt(this.#block, 0, BLOCK_BYTES, this.#blockAt)
    } finally {
      file.close()
    }
    this.#blockPath = path
    return at + CQ_UNIT_BYTES <= this.#blockAt + this.#blockBytes
  }

  #firstFileBytes(): number | undefined {
    for (const directory of this.#topicDirectories.values()) {
      for (const queue of this.#names(directory)) {
        const path = join(directory, queue)
        const file = this.#names(path).find((name) => offsetOfFileName(name) !== undefined)
        if (file !== undefined) return this.#disk.stat(join(path, file))?.sizeBytes
      }
    }
    return undefined
  }

  #names(directory: string): string[] {
    return this.#disk.stat(directory)?.isDirectory === true ? this.#disk.list(directory) : []
  }
}
