/**
 * Where the pending dead letters of a queue are stored. Tools know each one by its first offset,
 * which also orders their lists, but retention may have moved it to a later one. Invariant: once a
 * leader has the places of a queue, no dead letter is pending there together with its copy.
 */

import { firstNotBefore } from '@ringledger/base'
import { MessageView } from '@ringledger/protocol'
import {
  hasMovedLetters,
  type OffsetRange,
  remainderOf,
  removedRangesOf,
  unionOf,
} from '@ringledger/store/state'
import { confirmLeadership } from '../../common/context/change-responses.ts'
import { loaded, type Steps, sorted } from '../../common/context/sliced-requests.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import { firstOffsetOf, isMoved } from '../../common/messages/moved-messages.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { readKept } from '../../common/messages/queue-reader.ts'
import { isRemovedAt, remainingIn } from '../../common/topics/removed-messages.ts'
import type { Needs } from '../context.ts'
import { remove } from './message-removal.ts'

/** `length` dead letters from the first offset `first` on are at the offsets from `offset` on. */
export interface Run {
  readonly first: number
  readonly offset: number
  readonly length: number
}

export type PlacesContext = Needs<'changes' | 'log' | 'role' | 'store' | 'topics'>

const known = new WeakMap<TermScope, WeakMap<QueueView, LetterPlaces>>()

export class LetterPlaces {
  readonly #queue: QueueView
  readonly #context: Needs<'topics'>
  /** The copies, by ascending first offset. */
  #runs: Run[] = []
  /** The offsets of the copies. */
  #copies: OffsetRange[] = []

  constructor(queue: QueueView, context: Needs<'topics'>) {
    this.#queue = queue
    this.#context = context
  }

  /** The pending dead letters with these first offsets, in the order of those. */
  pendingIn(ranges: readonly OffsetRange[]): Run[] {
    const { minOffset, maxOffset } = this.#queue
    const found: Run[] = []
    for (const [from, to] of unionOf(ranges)) {
      const runs = this.#runs
      const start = firstNotBefore(
        0,
        runs.length,
        (at) => runs[at]!.first + runs[at]!.length <= from,
      )
      for (let at = start; at < runs.length && runs[at]!.first < to; at++) {
        for (const part of this.#pendingParts(within(runs[at]!, from, to))) found.push(part)
      }
      // Offsets beyond the end must not be removed, because later dead letters get them.
      const stored: OffsetRange = [Math.max(from, minOffset), Math.min(to, maxOffset)]
      for (const [first, end] of remainderOf(stored, this.#copies)) {
        const run = { first, offset: first, length: end - first }
        for (const part of this.#pendingParts(run)) found.push(part)
      }
    }
    return found.sort((a, b) => a.first - b.first)
  }

  /** Call it when the originals of these copies are removed. */
  add(copies: readonly Run[]): void {
    const pending = this.#runs.flatMap((run) => this.#pendingParts(run))
    this.#runs = joined([...pending, ...copies].sort((a, b) => a.first - b.first))
    this.#copies = offsetsOf(this.#runs)
  }

  #pendingParts({ first, offset, length }: Run): Run[] {
    const { topic, queueId, minOffset } = this.#queue
    const { attributes = {} } = this.#context.topics.get(topic) ?? {}
    const removed = removedRangesOf(attributes).get(queueId) ?? []
    return remainderOf([Math.max(offset, minOffset), offset + length], removed).map(
      ([from, to]) => {
        return { first: first + from - offset, offset: from, length: to - from }
      },
    )
  }
}

export function offsetsOf(runs: readonly Run[]): OffsetRange[] {
  return unionOf(runs.map(({ offset, length }) => [offset, offset + length]))
}

function within({ first, offset, length }: Run, from: number, to: number): Run {
  const start = Math.max(first, from)
  return {
    first: start,
    offset: offset + start - first,
    length: Math.min(first + length, to) - start,
  }
}

function joined(runs: readonly Run[]): Run[] {
  const all: Run[] = []
  for (const run of runs) append(all, run)
  return all
}

function append(runs: Run[], run: Run): void {
  const last = runs.at(-1)
  const continues =
    last !== undefined &&
    last.first + last.length === run.first &&
    last.offset + last.length === run.offset
  if (continues) runs[runs.length - 1] = { ...last, length: last.length + run.length }
  else runs.push(run)
}

/**
 * Call it `exclusively`. The first call of a term reads the pending dead letters of a topic in
 * which some have moved, and completes an interrupted move. @throws RequestError
 */
export function* placesIn(queue: QueueView, context: PlacesContext): Steps<LetterPlaces> {
  const { scope } = context.role
  const ofTerm = known.getOrInsertComputed(scope, () => new WeakMap())
  const places = ofTerm.get(queue) ?? new LetterPlaces(queue, context)
  const config = context.topics.get(queue.topic)
  if (ofTerm.has(queue) || config === undefined || !hasMovedLetters(config.attributes))
    return places
  // The copies of a move that has failed in this term may not be in the queue yet.
  yield* confirmLeadership(context)
  const copies = yield* copiesIn(
    queue,
    remainingIn(queue, context.topics.get(queue.topic) ?? config),
    context,
  )
  const newest: Run[] = []
  const replaced: OffsetRange[] = []
  for (const [at, copy] of copies.entries()) {
    const isNewest = copies[at + 1]?.first !== copy.first
    if (isNewest) append(newest, copy)
    const offset = isNewest ? copy.first : copy.offset
    if (offset >= queue.minOffset && !isRemovedAt(context, queue.topic, queue.queueId, offset)) {
      replaced.push([offset, offset + 1])
    }
    yield
  }
  if (scope.isOver) throw appendFailure('LEADERSHIP_LOST')
  if (replaced.length > 0)
    yield* remove(queue.topic, new Map([[queue, unionOf(replaced)]]), context)
  places.add(newest)
  ofTerm.set(queue, places)
  return places
}

/** After a move that has failed halfway. */
export function forgetPlaces(queue: QueueView, scope: TermScope): void {
  known.get(scope)?.delete(queue)
}

/** One by one, ordered by first offset and then by offset. */
function* copiesIn(
  queue: QueueView,
  ranges: readonly OffsetRange[],
  context: PlacesContext,
): Steps<Run[]> {
  const copies: Run[] = []
  for (const [from, to] of ranges) {
    for (let offset = from; offset < to; offset++) {
      const bytes = yield* loaded(context, () => readKept(context, queue, offset, 'dead letters'))
      // A corrupt one must not keep the others from being listed or discarded.
      const letter = typeof bytes === 'string' ? undefined : new MessageView(bytes)
      if (letter && isMoved(letter))
        copies.push({ first: firstOffsetOf(letter), offset, length: 1 })
      yield
    }
  }
  return yield* sorted(copies, (a, b) => a.first - b.first)
}
