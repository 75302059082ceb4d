/**
 * Committed consumer offsets: (topic, consumer group) -> queue id -> next offset to consume. It
 * counts its entries, which are limited. Invariant: each pair is indexed by topic and by consumer
 * group, so neither lookup scans all pairs.
 */

import { assert } from '@ringledger/base'
import { isReaderName } from '@ringledger/protocol'
import { countRowId, isCountRow, isStaleRow } from './count-rows.ts'
import { OffsetGaps } from './offset-gaps.ts'

export interface PairOffsets {
  readonly topic: string
  readonly group: string
  readonly offsets: Map<number, number>
  readonly gaps: OffsetGaps
  /** Apart from the offsets, and outside their limit: a queue has only a few. */
  countRows?: Map<number, number>
}

/** The pair as it is stored: its offsets, and then its count rows. */
export function rowsOf({ offsets, countRows }: PairOffsets): ReadonlyMap<number, number> {
  return countRows === undefined ? offsets : new Map([...offsets, ...countRows])
}

/** The pairs of one moment. Later changes of the table do not show in it. */
export interface FrozenOffsets {
  readonly pairs: readonly PairOffsets[]
  /** With the count rows. */
  offsetsOf(pair: PairOffsets): ReadonlyMap<number, number>
  /** Ends the copying of pairs that change. */
  release(): void
}

/** By topic and then by consumer group, or the other way round. */
type Index = Map<string, Map<string, PairOffsets>>

export class OffsetTable {
  /** The pairs of broadcasting consumers. `groupsOf` omits them. */
  readonly readerPairs: Set<PairOffsets> = new Set()
  readonly #pairs = new Set<PairOffsets>()
  readonly #byTopic: Index = new Map()
  readonly #byGroup: Index = new Map()
  /**
   * Pairs with only `staleTo` rows. If they were listed, broadcasting consumers would have a lag.
   */
  readonly #unlisted = new Set<PairOffsets | undefined>()
  /** While the table is frozen: the former offsets of the pairs that have changed. */
  #former: Map<PairOffsets, ReadonlyMap<number, number>> | undefined
  #entryCount = 0

  get entryCount(): number {
    return this.#entryCount
  }

  get(topic: string, group: string, queueId: number): number {
    const pair = this.pair(topic, group)
    return (isCountRow(queueId) ? pair?.countRows : pair?.offsets)?.get(queueId) ?? -1
  }

  has(topic: string, group: string, queueId: number): boolean {
    return this.get(topic, group, queueId) >= 0
  }

  set(topic: string, group: string, queueId: number, offset: number): void {
    const known = this.pair(topic, group)
    const pair = known ?? this.#add({ topic, group, offsets: new Map(), gaps: new OffsetGaps() })
    if (!isStaleRow(queueId)) this.#unlisted.delete(pair)
    else if (known === undefined) this.#unlisted.add(pair)
    if (this.#former?.has(pair) === false) this.#former.set(pair, new Map(rowsOf(pair)))
    if (isCountRow(queueId)) {
      pair.countRows = (pair.countRows ?? new Map()).set(queueId, offset)
      return
    }
    pair.countRows?.delete(countRowId('resetTo', queueId))
    const countedTo = pair.countRows?.get(countRowId('countedTo', queueId))
    if (countedTo !== undefined && countedTo <= offset) {
      pair.countRows?.delete(countRowId('countedTo', queueId))
    }
    if (!pair.offsets.has(queueId)) {
      this.#entryCount++
      pair.gaps.noteFirst(queueId, offset)
    }
    pair.offsets.set(queueId, offset)
  }

  reset(topic: string, group: string, queueId: number, offset: number): void {
    const before = Math.max(0, this.get(topic, group, queueId))
    this.set(topic, group, queueId, offset)
    if (isCountRow(queueId)) return
    this.set(topic, group, countRowId('resetTo', queueId), offset)
    this.pair(topic, group)?.gaps.noteReset(queueId, before, offset)
  }

  pair(topic: string, group: string): PairOffsets | undefined {
    return this.#byTopic.get(topic)?.get(group)
  }

  pairs(): IterableIterator<PairOffsets> {
    return this.#pairs.values()
  }

  ofTopic(topic: string): Iterable<PairOffsets> {
    return this.#byTopic.get(topic)?.values() ?? []
  }

  ofGroup(group: string): Iterable<PairOffsets> {
    return this.#byGroup.get(group)?.values() ?? []
  }

  groupsOf(topic: string): string[] {
    const groups = this.#namesIn(this.#byTopic.get(topic))
    return this.readerPairs.size === 0 ? groups : groups.filter((group) => !isReaderName(group))
  }

  topicsOf(group: string): string[] {
    return this.#namesIn(this.#byGroup.get(group))
  }

  /** A copy of the index's keys, which is many times faster than visiting the pairs. */
  #namesIn(pairs: ReadonlyMap<string, PairOffsets> | undefined): string[] {
    const names = [...(pairs?.keys() ?? [])]
    if (this.#unlisted.size === 0) return names
    return names.filter((name) => !this.#unlisted.has(pairs?.get(name)))
  }

  /** Copies only the list of pairs; a pair's offsets are copied before their first change. */
  freeze(): FrozenOffsets {
    assert(this.#former === undefined, 'the offsets are frozen for one reader at a time')
    const former = new Map<PairOffsets, ReadonlyMap<number, number>>()
    this.#former = former
    return {
      pairs: [...this.#pairs],
      offsetsOf: (pair) => former.get(pair) ?? rowsOf(pair),
      release: () => {
        this.#former = undefined
      },
    }
  }

  removeTopic(topic: string): void {
    for (const pair of this.ofTopic(topic)) this.#remove(pair, this.#byGroup, pair.group, topic)
    this.#byTopic.delete(topic)
  }

  removeGroup(group: string): void {
    for (const pair of this.ofGroup(group)) this.#remove(pair, this.#byTopic, pair.topic, group)
    this.#byGroup.delete(group)
  }

  removePair(topic: string, group: string): void {
    const pair = this.pair(topic, group)
    if (pair === undefined) return
    this.#remove(pair, this.#byTopic, topic, group)
    removeFrom(this.#byGroup, group, topic)
  }

  clear(): void {
    for (const map of [this.#pairs, this.#byTopic, this.#byGroup, this.#unlisted]) map.clear()
    this.readerPairs.clear()
    this.#entryCount = 0
  }

  #add(pair: PairOffsets): PairOffsets {
    this.#pairs.add(pair)
    if (isReaderName(pair.group)) this.readerPairs.add(pair)
    addTo(this.#byTopic, pair.topic, pair.group, pair)
    addTo(this.#byGroup, pair.group, pair.topic, pair)
    return pair
  }

  #remove(pair: PairOffsets, index: Index, outer: string, inner: string): void {
    this.#pairs.delete(pair)
    this.readerPairs.delete(pair)
    this.#unlisted.delete(pair)
    this.#entryCount -= pair.offsets.size
    removeFrom(index, outer, inner)
  }
}

function removeFrom(index: Index, outer: string, inner: string): void {
  const pairs = index.get(outer)
  if (pairs?.size === 1) index.delete(outer)
  else pairs?.delete(inner)
}

function addTo(index: Index, outer: string, inner: string, pair: PairOffsets): void {
  const pairs = index.get(outer)
  if (pairs === undefined) index.set(outer, new Map([[inner, pair]]))
  else pairs.set(inner, pair)
}
