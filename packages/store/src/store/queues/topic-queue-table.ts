/**
 * Maps topics to their queues, by name or, without allocating a string, by the name's UTF-8 bytes
 * in a message. The byte lookup is an open-addressing hash table with a random seed against hash
 * flooding.
 */
import { randomInt } from 'node:crypto'
import { type Random, randomBetween } from '@ringledger/base'
import { equalBytes } from '@ringledger/protocol'
import { topicPrefixHash } from '../index/key-hash.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { topicHash } from './saved-queues.ts'

export interface TopicQueues {
  readonly topic: string
  readonly bytes: Buffer
  readonly hash: number
  /** The hash of `topic#`. The hashes of the topic's index keys continue from it. */
  readonly keyPrefixHash: number
  /** By queue id. */
  readonly queues: Map<number, ConsumeQueue>
  /** The topic is deduplicated, so its keys are recorded. */
  isStoredOnce: boolean
}

const FIRST_CAPACITY = 64
const SEEDS = 0x7fffffff

export class TopicQueueTable {
  readonly #byName = new Map<string, TopicQueues>()
  readonly seed: number
  #cells: (TopicQueues | undefined)[] = new Array(FIRST_CAPACITY).fill(undefined)
  #latest: TopicQueues | undefined
  /** Increases whenever entries are removed. */
  removals = 0

  /** Without `random` the seed comes from the system, so that nobody can predict it. */
  constructor(random?: Random) {
    this.seed = random === undefined ? randomInt(SEEDS) : randomBetween(random, 0, SEEDS)
  }

  byName(topic: string): TopicQueues | undefined {
    return this.#byName.get(topic)
  }

  byBytes(bytes: Buffer, start: number, end: number): TopicQueues | undefined {
    const latest = this.#latest
    if (
      latest !== undefined &&
      equalBytes(bytes, start, end, latest.bytes, 0, latest.bytes.length)
    ) {
      return latest
    }
    const hash = topicHash(this.seed, bytes, start, end)
    const mask = this.#cells.length - 1
    for (let cell = hash & mask; ; cell = (cell + 1) & mask) {
      const entry = this.#cells[cell]
      if (entry === undefined) return undefined
      if (
        entry.hash === hash &&
        equalBytes(bytes, start, end, entry.bytes, 0, entry.bytes.length)
      ) {
        this.#latest = entry
        return entry
      }
    }
  }

  /** The topic's entry; it is created when there is none. */
  add(topic: string): TopicQueues {
    const known = this.#byName.get(topic)
    if (known !== undefined) return known
    const bytes = Buffer.from(topic)
    const hash = topicHash(this.seed, bytes, 0, bytes.length)
    const entry: TopicQueues = {
      topic,
      bytes,
      hash,
      keyPrefixHash: topicPrefixHash(topic),
      queues: new Map(),
      isStoredOnce: false,
    }
    this.#byName.set(topic, entry)
    if (this.#byName.size * 2 > this.#cells.length) this.#rebuild(this.#cells.length * 2)
    else this.#insert(entry)
    return entry
  }

  remove(topic: string): void {
    const entry = this.#byName.get(topic)
    if (entry === undefined) return
    this.#byName.delete(topic)
    this.removals++
    this.#latest = undefined
    const cells = this.#cells
    const mask = cells.length - 1
    let cell = entry.hash & mask
    while (cells[cell] !== entry) cell = (cell + 1) & mask
    cells[cell] = undefined
    // A probe stops at an empty cell, so the following entries are reinserted.
    for (cell = (cell + 1) & mask; cells[cell] !== undefined; cell = (cell + 1) & mask) {
      const moved = cells[cell] as TopicQueues
      cells[cell] = undefined
      this.#insert(moved)
    }
  }

  clear(): void {
    this.#byName.clear()
    this.removals++
    this.#latest = undefined
    this.#rebuild(FIRST_CAPACITY)
  }

  topics(): Iterable<TopicQueues> {
    return this.#byName.values()
  }

  *all(): Generator<ConsumeQueue> {
    for (const entry of this.#byName.values()) yield* entry.queues.values()
  }

  #rebuild(capacity: number): void {
    this.#cells = new Array(capacity).fill(undefined)
    for (const entry of this.#byName.values()) this.#insert(entry)
  }

  #insert(entry: TopicQueues): void {
    const mask = this.#cells.length - 1
    let cell = entry.hash & mask
    while (this.#cells[cell] !== undefined) cell = (cell + 1) & mask
    this.#cells[cell] = entry
  }
}
