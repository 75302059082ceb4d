/**
 * Committed consumer offsets: (topic, consumer group) -> queue id -> next offset to consume. It
 * counts its entries, which are limited. Invariant: each pair is indexed by topic and by consumer
 * group, so neither lookup scans all pairs.
 */
import { OffsetGaps } from './offset-gaps.ts'

export interface PairOffsets {
  readonly topic: string
  readonly group: string
  readonly offsets: Map<number, number>
  readonly gaps: OffsetGaps
}

type Index = Map<string, Set<PairOffsets>>

const NONE: ReadonlySet<PairOffsets> = new Set()

export class OffsetTable {
  /** By Apache's key `topic@group`; neither name may contain an `@`. */
  readonly #pairs = new Map<string, PairOffsets>()
  readonly #byTopic: Index = new Map()
  readonly #byGroup: Index = new Map()
  #entryCount = 0

  get entryCount(): number {
    return this.#entryCount
  }

  get(topic: string, group: string, queueId: number): number {
    return this.#pairs.get(`${topic}@${group}`)?.offsets.get(queueId) ?? -1
  }

  has(topic: string, group: string, queueId: number): boolean {
    return this.get(topic, group, queueId) >= 0
  }

  set(topic: string, group: string, queueId: number, offset: number): void {
    const pair =
      this.pair(topic, group) ??
      this.#add({ topic, group, offsets: new Map(), gaps: new OffsetGaps() })
    if (!pair.offsets.has(queueId)) {
      this.#entryCount++
      pair.gaps.noteFirst(queueId, offset)
    }
    pair.offsets.set(queueId, offset)
  }

  reset(topic: string, group: string, queueId: number, offset: number): void {
    const before = Math.max(0, this.get(topic, group, queueId))
    this.set(topic, group, queueId, offset)
    this.pair(topic, group)?.gaps.noteReset(queueId, before, offset)
  }

  pair(topic: string, group: string): PairOffsets | undefined {
    return this.#pairs.get(`${topic}@${group}`)
  }

  pairs(): IterableIterator<PairOffsets> {
    return this.#pairs.values()
  }

  ofTopic(topic: string): Iterable<PairOffsets> {
    return this.#byTopic.get(topic) ?? NONE
  }

  ofGroup(group: string): Iterable<PairOffsets> {
    return this.#byGroup.get(group) ?? NONE
  }

  remove(pairs: Iterable<PairOffsets>): void {
    for (const pair of pairs) {
      const { topic, group, offsets } = pair
      if (!this.#pairs.delete(`${topic}@${group}`)) continue
      this.#entryCount -= offsets.size
      removeFrom(this.#byTopic, topic, pair)
      removeFrom(this.#byGroup, group, pair)
    }
  }

  clear(): void {
    for (const map of [this.#pairs, this.#byTopic, this.#byGroup]) map.clear()
    this.#entryCount = 0
  }

  #add(pair: PairOffsets): PairOffsets {
    this.#pairs.set(`${pair.topic}@${pair.group}`, pair)
    addTo(this.#byTopic, pair.topic, pair)
    addTo(this.#byGroup, pair.group, pair)
    return pair
  }
}

function addTo(index: Index, name: string, pair: PairOffsets): void {
  const pairs = index.get(name)
  if (pairs === undefined) index.set(name, new Set([pair]))
  else pairs.add(pair)
}

function removeFrom(index: Index, name: string, pair: PairOffsets): void {
  const pairs = index.get(name)
  pairs?.delete(pair)
  if (pairs?.size === 0) index.delete(name)
}
