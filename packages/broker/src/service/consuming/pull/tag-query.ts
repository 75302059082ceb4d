/**
 * Finds a topic's newest messages with a tag. RocketMQ keeps tags in its key index; this search
 * uses the tag hash in the consume queue units, so a frequent tag costs no storage. Invariant: a
 * search reads a bounded number of units. A topic's history has none, and is not searched.
 */

import { pushAll } from '@ringledger/base'
import { tagsCode } from '@ringledger/protocol'
import { findOldestReadable } from '@ringledger/store'
import { queueCountOf } from '@ringledger/store/state'
import { type QueueView, unitOf } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'

/** Some milliseconds of the broker thread; shared by the queues of the topic. */
const MAX_UNITS = 200_000
const BLOCK_UNITS = 4_096

export interface TagSearch {
  readonly topic: string
  readonly tag: string
  readonly maxNum: number
  readonly beginMs: number
  readonly endMs: number
  /** For a page: only messages below this physical offset. */
  readonly belowOffset: number | undefined
}

export interface FoundByTag {
  /** Physical offsets, the newest first. Another tag may have the same hash. */
  readonly offsets: number[]
  /** The oldest message down to which all queues were searched, if older ones are left. */
  readonly limit?: { readonly physicalOffset: number; readonly sizeBytes: number } | undefined
}

export function findByTag(
  { topic, tag, maxNum, beginMs, endMs, belowOffset }: TagSearch,
  { store, topics }: Needs<'store' | 'topics'>,
): FoundByTag {
  const config = topics.get(topic)
  const count = queueCountOf(config)
  const code = tagsCode(tag)
  const timeOf = (physicalOffset: number, sizeBytes: number): number =>
    store.reader.storeTimestampAt(physicalOffset, sizeBytes)
  const found: number[] = []
  let limit: FoundByTag['limit']
  for (let queueId = 0; queueId < count; queueId++) {
    const queue = store.queues.find(topic, queueId)
    if (queue === undefined) continue
    const first = Math.max(queue.localMinOffset, queue.offsetByTime(beginMs, 'lower', timeOf))
    const end = Math.min(
      queue.offsetByTime(endMs + 1, 'lower', timeOf),
      belowOffset === undefined ? queue.maxOffset : findOldestReadable(queue, belowOffset),
    )
    const lowest = Math.max(first, end - Math.ceil(MAX_UNITS / count))
    pushAll(found, newestWith(code, queue, lowest, end, maxNum))
    // A page has no gap, so it ends where the first queue has used up its share.
    const last = belowOffset !== undefined && lowest > first ? unitOf(queue, lowest) : undefined
    if (last && last.physicalOffset > (limit?.physicalOffset ?? 0)) limit = last
  }
  const offsets = found.filter((offset) => offset >= (limit?.physicalOffset ?? 0))
  return { offsets: offsets.sort((left, right) => right - left).slice(0, maxNum), limit }
}

function newestWith(
  code: number,
  queue: QueueView,
  lowest: number,
  end: number,
  maxNum: number,
): number[] {
  let found: number[] = []
  for (let to = end; to > lowest && found.length < maxNum; to -= BLOCK_UNITS) {
    const from = Math.max(lowest, to - BLOCK_UNITS)
    const block: number[] = []
    queue.read(from, to - from, (_queueOffset, physicalOffset, _sizeBytes, unitCode) => {
      if (unitCode === code) block.push(physicalOffset)
      return true
    })
    found = [...block, ...found]
  }
  return found.slice(-maxNum)
}
