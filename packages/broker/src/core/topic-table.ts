/**
 * The topics that clients may send to, and the next offset of every queue. Invariant: while this
 * replica is the serving leader, every queue offset comes from this table.
 */
import { assert } from '@ringledger/base'
import type { PublishedTopic } from '../shared/core-port-api.ts'

interface KnownTopic {
  readonly queueSlotBase: number
  /** How many slots the topic has. It keeps those of queues that it has lost. */
  readonly slotCount: number
}

/** Where the WebAssembly module finds topics. */
export interface TopicMirror {
  readonly queueOffsets: Float64Array
  put(topic: PublishedTopic): void
  remove(name: string): void
}

export class TopicTable {
  readonly #topics = new Map<string, KnownTopic>()
  readonly #mirror: TopicMirror | undefined
  #nextOffsets: Float64Array

  /** `mirror` receives every change, and may provide the memory for the offsets. */
  constructor(mirror?: TopicMirror) {
    this.#mirror = mirror
    this.#nextOffsets = mirror?.queueOffsets ?? new Float64Array(1024)
  }

  /** By queue slot. The array is replaced when the queues outgrow it. */
  get nextOffsets(): Float64Array {
    return this.#nextOffsets
  }

  put(topic: PublishedTopic): void {
    const { queueSlotBase, queueCount } = topic
    const known = this.#topics.get(topic.topic)
    const stays = known?.queueSlotBase === queueSlotBase
    this.#reserve(queueSlotBase + queueCount)
    if (!stays) this.#moveOffsets(known, topic)
    const slotCount = Math.max(queueCount, stays ? known.slotCount : 0)
    this.#topics.set(topic.topic, { queueSlotBase, slotCount })
    this.#mirror?.put(topic)
  }

  remove(name: string): void {
    if (this.#topics.delete(name)) this.#mirror?.remove(name)
  }

  setNextOffset(queueSlot: number, nextOffset: number): void {
    this.#reserve(queueSlot + 1)
    this.#nextOffsets[queueSlot] = nextOffset
  }

  /** Returns the offset for the queue's next message, and counts on. */
  takeOffset(queueSlot: number): number {
    assert(queueSlot < this.#nextOffsets.length, 'the slot was published before')
    const offset = this.#nextOffsets[queueSlot] as number
    this.#nextOffsets[queueSlot] = offset + 1
    return offset
  }

  /** Takes back the queue's last `count` offsets, which were not used. */
  releaseOffsets(queueSlot: number, count: number): void {
    this.#nextOffsets[queueSlot] = (this.#nextOffsets[queueSlot] as number) - count
  }

  #moveOffsets(from: KnownTopic | undefined, to: PublishedTopic): void {
    for (let queueId = 0; queueId < to.queueCount; queueId++) {
      const kept =
        from !== undefined && queueId < from.slotCount
          ? (this.#nextOffsets[from.queueSlotBase + queueId] as number)
          : 0
      const next = Math.max(kept, to.nextOffsets?.[queueId] ?? 0)
      this.#nextOffsets[to.queueSlotBase + queueId] = next
    }
  }

  #reserve(slots: number): void {
    if (slots <= this.#nextOffsets.length) return
    const grown = new Float64Array(Math.max(slots, this.#nextOffsets.length * 2))
    grown.set(this.#nextOffsets)
    this.#nextOffsets = grown
  }
}
