/**
 * The module's topic table, a hash table keyed by name. It is at most half full. A topic that does
 * not fit is omitted, and JavaScript handles its messages.
 */
import { randomInt } from 'node:crypto'
import { MAX_TOPIC_CELLS, MAX_TOPIC_NAMES_BYTES, TOPIC_CELL_BYTES } from './layout.ts'
import type { WorkModule } from './module.ts'

export interface TopicArea {
  readonly cellsAt: number
  readonly namesAt: number
  /** Cells of the state. */
  readonly maskAt: number
  readonly seedAt: number
}

interface KnownTopic {
  readonly bytes: Buffer
  values: readonly number[]
  /** Address of its cell, 0 while it has none. */
  cell: number
}

const FIRST_CELLS = 256
const NAME_BYTES_AT = 4
const VALUES_AT = 8
/** Names are compared eight bytes at a time. */
const NAME_SLACK_BYTES = 16

export class TopicCells {
  readonly #module: WorkModule
  readonly #area: TopicArea
  readonly #topics = new Map<string, KnownTopic>()
  readonly #seed = randomInt(0x7fffffff)
  #cellCount = 0
  #namesBytes = 0
  #usedCount = 0

  constructor(module: WorkModule, area: TopicArea) {
    this.#module = module
    this.#area = area
    module.cells[area.seedAt / 8] = this.#seed
    this.#rebuild(FIRST_CELLS)
  }

  /** `values`: at most six, each a 32-bit integer; the module knows what they mean. */
  set(name: string, values: readonly number[]): void {
    const known = this.#topics.get(name)
    if (known !== undefined) {
      known.values = values
      if (known.cell !== 0) this.#writeValues(known)
      return
    }
    const topic: KnownTopic = { bytes: Buffer.from(name), values, cell: 0 }
    this.#topics.set(name, topic)
    if (this.#topics.size * 2 > this.#cellCount && this.#cellCount < MAX_TOPIC_CELLS) {
      this.#rebuild(this.#cellCount * 2)
    } else {
      this.#insert(topic)
    }
  }

  clear(): void {
    this.#topics.clear()
    this.#rebuild(FIRST_CELLS)
  }

  delete(name: string): void {
    if (this.#topics.delete(name)) this.#rebuild(this.#cellCount)
  }

  #rebuild(cellCount: number): void {
    const { cells, bytes } = this.#module
    const { cellsAt, maskAt } = this.#area
    this.#cellCount = cellCount
    this.#namesBytes = 0
    this.#usedCount = 0
    cells[maskAt / 8] = cellCount - 1
    bytes.fill(0, cellsAt, cellsAt + cellCount * TOPIC_CELL_BYTES)
    for (const topic of this.#topics.values()) this.#insert(topic)
  }

  #insert(topic: KnownTopic): void {
    const { run, bytes, view } = this.#module
    const { cellsAt, namesAt } = this.#area
    const nameAt = namesAt + this.#namesBytes
    topic.cell = 0
    const isCrowded = this.#usedCount * 2 >= this.#cellCount
    if (
      isCrowded ||
      this.#namesBytes + topic.bytes.length + NAME_SLACK_BYTES > MAX_TOPIC_NAMES_BYTES
    ) {
      return
    }
    this.#namesBytes += topic.bytes.length + NAME_SLACK_BYTES
    this.#usedCount += 1
    topic.bytes.copy(bytes, nameAt)
    const mask = this.#cellCount - 1
    let place = (run.hashName(nameAt, topic.bytes.length, this.#seed) & mask) >>> 0
    while (view.getUint32(cellsAt + place * TOPIC_CELL_BYTES, true) !== 0)
      place = (place + 1) & mask
    topic.cell = cellsAt + place * TOPIC_CELL_BYTES
    this.#writeValues(topic)
    view.setUint32(topic.cell + NAME_BYTES_AT, topic.bytes.length, true)
    // Last: a cell with a name counts.
    view.setUint32(topic.cell, nameAt, true)
  }

  #writeValues({ cell, values }: KnownTopic): void {
    const { view } = this.#module
    for (const [at, value] of values.entries())
      view.setInt32(cell + VALUES_AT + at * 4, value, true)
  }
}
