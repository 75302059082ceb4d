/**
 * The queue offsets that an administrator has removed from a topic, by a purge or by resending or
 * discarding dead letters. They are kept in hidden attributes of the topic, so they are replicated,
 * snapshotted and deleted with it. Invariant: the ranges of a queue are ascending, not empty, and
 * do not touch.
 */
import { firstNotBefore } from '@ringledger/base'
import type { TopicConfig } from './configs.ts'

/** `to` is excluded. */
export type OffsetRange = readonly [from: number, to: number]
/** By queue id. */
export type RemovedRanges = ReadonlyMap<number, readonly OffsetRange[]>
type Attributes = TopicConfig['attributes']

/** Enough for one range in each queue of the largest topic. */
export const MAX_RANGES = 20_000
/** The text is split over `removed.0`, `removed.1`, … because attributes are short. */
const PREFIX = 'removed.'
/** The log position below which the topic's delayed messages are removed too. */
const WAITING = `${PREFIX}waiting`
/** Some pending dead letters may be copies that have replaced their originals. */
const MOVED = `${PREFIX}moved`
const PART_CHARACTERS = 4_000
/** A topic has at most 64 attributes. */
const MAX_PARTS = 54
const RADIX = 36
const NONE: RemovedRanges = new Map()

const decoded = new WeakMap<Attributes, RemovedRanges>()

export function hasRemovedRanges(attributes: Attributes): boolean {
  return attributes[`${PREFIX}0`] !== undefined
}

export function removedRangesOf(attributes: Attributes): RemovedRanges {
  if (!hasRemovedRanges(attributes)) return NONE
  const known = decoded.get(attributes)
  if (known !== undefined) return known
  let text = ''
  for (let part = 0; part < MAX_PARTS; part++) text += attributes[`${PREFIX}${part}`] ?? ''
  const ranges = decode(text)
  decoded.set(attributes, ranges)
  return ranges
}

/** `queueId,gap,length,gap,length;…`. A malformed text hides no message. */
function decode(text: string): RemovedRanges {
  if (!/^[0-9a-z,;]+$/.test(text)) return NONE
  const queues = new Map<number, OffsetRange[]>()
  for (const ofQueue of text.split(';')) {
    const numbers = ofQueue.split(',').map((digits) => Number.parseInt(digits, RADIX))
    if (numbers.length % 2 === 0 || !numbers.every(Number.isSafeInteger)) return NONE
    const ranges: OffsetRange[] = []
    for (let at = 1, end = 0; at < numbers.length; at += 2) {
      const from = end + numbers[at]!
      end = from + numbers[at + 1]!
      ranges.push([from, end])
    }
    queues.set(numbers[0]!, ranges)
  }
  return queues
}

/** Undefined if there are too many ranges. */
export function withRemovedRanges(
  attributes: Attributes,
  removed: RemovedRanges,
): Attributes | undefined {
  let count = 0
  const texts = Array.from(removed, ([queueId, ranges]) => {
    let text = queueId.toString(RADIX)
    let end = 0
    for (const [from, to] of ranges) {
      text += `,${(from - end).toString(RADIX)},${(to - from).toString(RADIX)}`
      end = to
    }
    count += ranges.length
    return text
  })
  const text = texts.join(';')
  if (count > MAX_RANGES || text.length > MAX_PARTS * PART_CHARACTERS) return undefined
  const changed = { ...withoutRemovedRanges(attributes) }
  for (const name of [WAITING, MOVED]) {
    if (attributes[name] !== undefined) changed[name] = attributes[name]
  }
  for (let part = 0; part * PART_CHARACTERS < text.length; part++) {
    changed[`${PREFIX}${part}`] = text.slice(part * PART_CHARACTERS, (part + 1) * PART_CHARACTERS)
  }
  decoded.set(changed, removed)
  return changed
}

/** Removes the offsets below each end. Returns `config` itself if that changes nothing. */
export function withQueuesHidden(
  config: TopicConfig,
  ends: readonly (readonly [queueId: number, end: number])[],
): TopicConfig {
  const removed = new Map(removedRangesOf(config.attributes))
  const fresh = ends.filter(([id, end]) => remainderOf([0, end], removed.get(id) ?? []).length > 0)
  for (const [id, end] of fresh) removed.set(id, unionOf([[0, end], ...(removed.get(id) ?? [])]))
  const attributes = fresh.length > 0 ? withRemovedRanges(config.attributes, removed) : undefined
  return attributes === undefined ? config : { ...config, attributes }
}

/** 0 if none is removed, also for a malformed text. */
export function waitingRemovedBelow(attributes: Attributes): number {
  const position = Number(attributes[WAITING] ?? 0)
  return Number.isSafeInteger(position) ? position : 0
}

export function withWaitingRemoved(attributes: Attributes, belowPosition: number): Attributes {
  return { ...attributes, [WAITING]: String(belowPosition) }
}

export function hasMovedLetters(attributes: Attributes): boolean {
  return attributes[MOVED] !== undefined
}

export function withMovedLetters(attributes: Attributes): Attributes {
  return { ...attributes, [MOVED]: 'true' }
}

export function withoutRemovedRanges(attributes: Attributes): Attributes {
  const hasAny =
    hasRemovedRanges(attributes) || hasMovedLetters(attributes) || WAITING in attributes
  if (!hasAny) return attributes
  return Object.fromEntries(Object.entries(attributes).filter(([name]) => !name.startsWith(PREFIX)))
}

export function onlyRemovedRanges(attributes: Attributes): Attributes {
  return Object.fromEntries(Object.entries(attributes).filter(([name]) => name.startsWith(PREFIX)))
}

/** The arguments may be in any order, and may overlap. */
export function unionOf(ranges: readonly OffsetRange[]): OffsetRange[] {
  const union: OffsetRange[] = []
  for (const range of ranges.toSorted((left, right) => left[0] - right[0])) {
    const last = union.at(-1)
    if (range[0] >= range[1]) continue
    if (last === undefined || range[0] > last[1]) union.push(range)
    else if (range[1] > last[1]) union[union.length - 1] = [last[0], range[1]]
  }
  return union
}

/** The parts of a range that are not in `removed`. */
export function remainderOf(
  [from, to]: OffsetRange,
  removed: readonly OffsetRange[],
): OffsetRange[] {
  const rest: OffsetRange[] = []
  let next = from
  for (let at = firstEndingAfter(from, removed); at < removed.length && next < to; at++) {
    const range = removed[at]!
    if (range[0] > next) rest.push([next, Math.min(range[0], to)])
    next = range[1]
  }
  if (next < to) rest.push([next, to])
  return rest
}

function firstEndingAfter(offset: number, ranges: readonly OffsetRange[]): number {
  return firstNotBefore(0, ranges.length, (at) => ranges[at]![1] <= offset)
}

export function lengthOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0)
}
