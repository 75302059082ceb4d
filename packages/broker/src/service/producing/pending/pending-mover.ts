/**
 * Unblocks retention: the leader copies pending messages of all kinds from old segments to the end
 * of the log. Invariant: only a small fraction of the log is rewritten. Segments that are mostly
 * pending stay, because moving them frees no space.
 */

import { MessageView } from '@ringledger/protocol'
import { keepsUnconsumed } from '@ringledger/settings'
import { CorruptLogError } from '@ringledger/store'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { RequestError } from '../../common/context/request.ts'
import { loaded, type SlicedRequests, type Steps } from '../../common/context/sliced-requests.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import type { Movable, MovableQueue } from '../../common/messages/moved-messages.ts'
import { readKept } from '../../common/messages/queue-reader.ts'
import { type Missing, prefetchQueued, readWaiting } from '../../common/messages/read-or-repair.ts'
import type { BlockedSegments, OnHold } from '../../storage/api.ts'
import type { Needs } from '../context.ts'

/** Pending messages are moved if they take at most 1/SHARE of the space that becomes deletable. */
const SHARE = 4
/** The same when the disk is about to be full. */
const URGENT_SHARE = 2
/** A round moves up to a segment's worth of messages; on a full disk, this part of that. */
const FULL_DISK_PART = 1 / 16
const UNITS_PER_STEP = 2_048
const BATCH_MESSAGES = 256
/** The log takes a batch as a whole or not at all, so it is also at most a quarter of a segment. */
const BATCH_BYTES = 256 * 1024
/** After a fruitless search, the next one waits this many times the search's duration. */
const PAUSE_FACTOR = 20

type Unit = readonly [offset: number, position: number, sizeBytes: number]

type PendingMoverContext = Needs<
  'clock' | 'diskFull' | 'guard' | 'log' | 'retention' | 'role' | 'settings' | 'store'
>

export class PendingMover implements BrokerService {
  readonly runsOn = 'leader'
  /** Retention's request is polled; the next round is soon enough. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: PendingMoverContext
  readonly #sliced: Pick<SlicedRequests, 'run'>
  readonly #kinds: readonly Movable[]
  /** The request of the last round of retention. */
  #seen: BlockedSegments | undefined
  #searchAtMs = 0
  #isBusy = false
  #recoveredIn: TermScope | undefined

  constructor(
    context: PendingMoverContext,
    sliced: Pick<SlicedRequests, 'run'>,
    kinds: readonly Movable[],
  ) {
    this.#context = context
    this.#sliced = sliced
    this.#kinds = kinds
    context.retention.addMover({ forEachHold: (hold) => this.#forEachHold(hold) })
  }

  duty(nowMs: number): boolean {
    const { retention, role, settings } = this.#context
    if (this.#isBusy || settings.pauseConsumption) return false
    const { scope } = role
    if (this.#recoveredIn !== scope) {
      this.#recoveredIn = scope
      return this.#run(this.#recover())
    }
    for (const kind of this.#kinds) {
      const position = kind.takeWantedPosition?.() ?? 0
      if (position > 0) return this.#run(this.#moveBelow(position, [kind], scope))
    }
    const { blocked } = retention
    if (blocked === this.#seen) return false
    this.#seen = blocked
    if (blocked === undefined || nowMs < this.#searchAtMs) return false
    return this.#run(this.#clear(blocked, nowMs, scope))
  }

  #run(steps: Steps): true {
    this.#isBusy = true
    this.#sliced.run(this.#thenIdle(steps))
    return true
  }

  *#thenIdle(steps: Steps): Steps<undefined> {
    yield* this.#contained(steps)
    this.#isBusy = false
  }

  /** What fails keeps its segment, so a later round of retention asks for it again. */
  *#contained(steps: Steps): Steps {
    try {
      yield* steps
    } catch (error) {
      if (error instanceof RequestError || error instanceof CorruptLogError) return
      this.#context.guard.contain(error, 'moving pending messages', {}, 'message.stuck')
    }
  }

  *#recover(): Steps {
    for (const kind of this.#kinds) if (kind.recover) yield* this.#contained(kind.recover())
  }

  *#forEachHold(hold: OnHold): Steps {
    for (const pending of this.#queues(this.#kinds)) {
      yield
      if (pending?.holder === undefined) continue
      let oldest: Unit | undefined
      for (let from = 0; oldest === undefined && from < pending.queue.maxOffset;) {
        const { units, next } = yield* this.#units(pending, from, 1)
        oldest = units[0]
        from = next
      }
      if (oldest !== undefined) hold(oldest[1], pending.holder)
    }
  }

  *#queues(kinds: readonly Movable[]): Generator<MovableQueue | undefined> {
    for (const kind of kinds) {
      for (const pending of kind.queues()) {
        const mayExpire = pending?.holder !== undefined && !keepsUnconsumed(this.#context.settings)
        yield mayExpire ? undefined : pending
      }
    }
  }

  /** `next` is greater than `from`. */
  *#units(
    pending: MovableQueue,
    from: number,
    maxUnits: number,
  ): Steps<{ units: Unit[]; next: number }> {
    yield
    return yield* loaded(this.#context, () => {
      const units: Unit[] = []
      if (pending.queue.deleted) return { units, next: Number.POSITIVE_INFINITY }
      const next = pending.read(from, maxUnits, (...unit) => units.push(unit))
      return { units: units.sort((a, b) => a[0] - b[0]), next: Math.max(next, from + 1) }
    })
  }

  /** Gives `use` the pending units below a log position in portions, while it returns true. */
  *#walk(
    pending: MovableQueue,
    belowPosition: number,
    maxUnits: number,
    use: (units: Unit[]) => Steps<boolean> | boolean,
  ): Steps {
    for (let from = 0; from < pending.queue.maxOffset;) {
      const { units, next } = yield* this.#units(pending, from, maxUnits)
      const below = units.filter(([, position]) => position < belowPosition)
      const result = below.length === 0 || use(below)
      const goesOn = typeof result === 'boolean' ? result : yield* result
      if (!goesOn || below.length < units.length) return
      from = next
    }
  }

  *#clear(blocked: BlockedSegments, startedMs: number, scope: TermScope): Steps {
    const { clock, diskFull, settings } = this.#context
    const share = blocked.isUrgent ? URGENT_SHARE : SHARE
    const sizesBytes = yield* this.#count(blocked, share)
    const part = diskFull('message') ? FULL_DISK_PART : 1
    const worthwhile = worthMovingTo(blocked, sizesBytes, share)
    const affordable = affordableTo(blocked, sizesBytes, settings.mappedFileSizeCommitLog * part)
    const position = Math.min(worthwhile, affordable)
    const hasAny = blocked.endPositions.some((end, at) => end <= position && sizesBytes[at]! > 0)
    if (hasAny) {
      yield* this.#moveBelow(position, this.#kinds, scope)
      return
    }
    const nowMs = clock.monotonicMs()
    this.#searchAtMs = nowMs + (nowMs - startedMs) * PAUSE_FACTOR
  }

  /** The pending bytes in each segment. */
  *#count({ fromPosition, endPositions }: BlockedSegments, share: number): Steps<number[]> {
    const lastEnd = endPositions.at(-1) as number
    const sizesBytes = endPositions.map(() => 0)
    for (const pending of this.#queues(this.#kinds)) {
      yield
      if (pending === undefined) continue
      let index = 0
      let ownBytes = 0
      yield* this.#walk(pending, lastEnd, UNITS_PER_STEP, (units) => {
        for (const [, position, sizeBytes] of units) {
          while (position >= (endPositions[index] as number)) index += 1
          // A lost message has no size, but must be ended too.
          sizesBytes[index] = (sizesBytes[index] as number) + Math.max(1, sizeBytes)
          ownBytes += sizeBytes
        }
        // The rest of the queue is in this segment or later ones, which are not worth it then.
        return ownBytes * share <= lastEnd - fromPosition
      })
    }
    return sizesBytes
  }

  *#moveBelow(position: number, kinds: readonly Movable[], scope: TermScope): Steps {
    for (const pending of this.#queues(kinds)) {
      yield
      if (scope.isOver) return
      if (pending === undefined) continue
      const move = (units: Unit[]): Steps<boolean> => this.#move(pending, units, position, scope)
      yield* this.#contained(this.#walk(pending, position, BATCH_MESSAGES, move))
    }
  }

  /** Stops at a message that awaits its repair, so that the messages move in their order. */
  *#move(
    pending: MovableQueue,
    units: readonly Unit[],
    belowPosition: number,
    scope: TermScope,
  ): Steps<boolean> {
    const { queue } = pending
    const maxBytes = Math.min(BATCH_BYTES, this.#context.settings.mappedFileSizeCommitLog / 4)
    for (const batch of batchesOf(units, maxBytes)) {
      for (const offset of batch) prefetchQueued(this.#context, queue.topic, queue.queueId, offset)
      const messages: MessageView[] = []
      const lostOffsets: number[] = []
      for (const offset of batch) {
        const message = yield* loaded(this.#context, () => this.#read(queue, offset))
        if (message === 'unreadable') break
        if (message === 'gone') lostOffsets.push(offset)
        else messages.push(message)
        yield
      }
      const count = messages.length + lostOffsets.length
      if (count === 0 || scope.isOver || queue.deleted) return false
      const goesOn = yield* pending.move({ messages, lostOffsets, belowPosition })
      if (!goesOn || count < batch.length) return false
    }
    return true
  }

  #read(queue: QueueView, offset: number): MessageView | Missing {
    const bytes = readKept(this.#context, queue, offset)
    // A single replica has no peer to repair it from.
    if (bytes === 'unreadable')
      return readWaiting(this.#context, queue.topic, queue.queueId, offset)
    return bytes === 'gone' ? bytes : new MessageView(bytes)
  }
}

/** The offsets of the units. A large message is alone in its batch. */
function* batchesOf(units: readonly Unit[], maxBytes: number): Generator<number[]> {
  let batch: number[] = []
  let batchBytes = 0
  for (const [offset, , sizeBytes] of units) {
    if (batch.length > 0 && batchBytes + sizeBytes > maxBytes) {
      yield batch
      batch = []
      batchBytes = 0
    }
    batch.push(offset)
    batchBytes += sizeBytes
  }
  yield batch
}

/**
 * The end of the segments that are worth emptying. A segment with many pending messages is judged
 * together with the following ones, because it blocks their deletion too.
 */
function worthMovingTo(
  blocked: BlockedSegments,
  sizesBytes: readonly number[],
  share: number,
): number {
  let position = blocked.fromPosition
  let waitingBytes = 0
  for (const [index, endPosition] of blocked.endPositions.entries()) {
    waitingBytes += sizesBytes[index] as number
    if (waitingBytes * share > endPosition - position) continue
    position = endPosition
    waitingBytes = 0
  }
  return position
}

/**
 * Copies take space before any is freed, so a round empties the oldest segments within its budget,
 * and at least the first one that has pending messages.
 */
function affordableTo(
  { fromPosition, endPositions }: BlockedSegments,
  sizesBytes: readonly number[],
  budgetBytes: number,
): number {
  let position = fromPosition
  let movedBytes = 0
  for (const [index, endPosition] of endPositions.entries()) {
    const sizeBytes = sizesBytes[index] as number
    if (movedBytes > 0 && movedBytes + sizeBytes > budgetBytes) break
    movedBytes += sizeBytes
    position = endPosition
  }
  return position
}
