/**
 * Reads the pops and acknowledgements of a message from the revive topic. Its records have no keys,
 * so they are scanned from the message's position on, once for all consumer groups. Invariant: the
 * scan is bounded, and each history says whether the scan reached the end for it.
 */

import { QueueMap } from '../../common/context/queue-map.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { Needs } from '../context.ts'
import { reviveTopicOf } from '../groups/revive-queue.ts'
import { type DoneMark, firstRecordOf, type PoppedQueue } from '../pop/model/checkpoint.ts'
import { type CheckpointRecord, reviveRecordsOf } from '../pop/records/revive-records.ts'
import { firstAfter, messageAt, step, unitsOf } from './copies.ts'

/** Records that are read after a copy, or after its latest pop. */
export const WINDOW_RECORDS = 10_000
const MAX_RECORDS = 50_000
const UNITS_PER_STEP = 128
/** Per copy and consumer group; a long lease is renewed again and again. */
const MAX_POPS = 64

/** A copy in a queue that a consumer group reads. */
export interface QueuedCopy extends PoppedQueue {
  readonly offset: number
  readonly physicalOffset: number
}

interface Logged {
  readonly timeMs: number
  readonly physicalOffset: number
}

export interface Pop extends Logged {
  /** Of its checkpoint. */
  readonly id: number
  readonly bit: number
  /** The consumer changed the invisibility timeout of an earlier pop. */
  readonly isChange: boolean
  readonly isOrdered: boolean
  readonly dueMs: number
  /** Earlier pops of an ordered message. */
  readonly count: number
}

export interface PopHistory {
  readonly pops: Pop[]
  /** The record that finished a pop: an acknowledgement, or a timeout. */
  done: (Logged & { readonly pop: Pop; readonly hasTimedOut: boolean }) | undefined
  /** A pop went past the message without taking it. */
  wasSkipped: boolean
  /** The consumer group popped from the queue after the copy was stored. */
  isPopped: boolean
  /** All records after the copy were read. */
  isComplete: boolean
  /** One of them is corrupt. */
  isUnreadable: boolean
}

interface Target {
  readonly copy: QueuedCopy
  readonly history: PopHistory
  readonly from: number
  until: number
}

type PopHistoryContext = Needs<'clock' | 'settings' | 'store'>

export class PopHistoryScan {
  readonly #context: PopHistoryContext
  readonly #targets: Target[] = []
  readonly #byQueue = new QueueMap<Target[]>()
  readonly #byCheckpoint = new Map<number, Target[]>()
  readonly #firstRecords = new Map<number, number>()

  constructor(context: PopHistoryContext) {
    this.#context = context
  }

  /** The offset of the first record that can refer to a message at this physical offset. */
  *firstRecordAfter(physicalOffset: number): Steps<number> {
    const queue = this.#context.store.queues.find(reviveTopicOf(this.#context), 0)
    const offset =
      this.#firstRecords.get(physicalOffset) ??
      (queue === undefined ? 0 : yield* firstAfter(this.#context, queue, physicalOffset))
    this.#firstRecords.set(physicalOffset, offset)
    return offset
  }

  /** `run` fills the history. */
  *add(copy: QueuedCopy): Steps<PopHistory> {
    const from = yield* this.firstRecordAfter(copy.physicalOffset)
    const flags = { wasSkipped: false, isPopped: false, isComplete: true, isUnreadable: false }
    const history: PopHistory = { pops: [], done: undefined, ...flags }
    const target = { copy, history, from, until: from + WINDOW_RECORDS }
    this.#targets.push(target)
    const { topic, group, queueId } = copy
    const others = this.#byQueue.get(topic, group, queueId) ?? []
    this.#byQueue.set(topic, group, queueId, [...others, target])
    return history
  }

  /** Reads the records below `endPosition`, until the monotonic time `deadlineMs`. */
  *run(endPosition: number, deadlineMs: number): Steps {
    const context = this.#context
    const queue = context.store.queues.find(reviveTopicOf(context), 0)
    if (queue === undefined) return
    const end = yield* firstAfter(context, queue, endPosition)
    let next = 0
    for (let count = 0; next < end; count += UNITS_PER_STEP) {
      const open = this.#targets.filter(({ history }) => history.isComplete && !isEnded(history))
      const isOver = count >= MAX_RECORDS || context.clock.monotonicMs() > deadlineMs
      let from = end
      for (const target of open) {
        if (target.from < end && (isOver || target.until <= next)) target.history.isComplete = false
        else from = Math.min(from, target.from)
      }
      next = Math.max(next, from)
      const units = yield* unitsOf(context, queue, next, Math.min(UNITS_PER_STEP, end - next))
      for (const { queueOffset, physicalOffset } of units) {
        yield* this.#read(queueOffset, physicalOffset)
      }
      next += UNITS_PER_STEP
    }
  }

  *#read(recordOffset: number, physicalOffset: number): Steps {
    const found = yield* step(this.#context, () => messageAt(this.#context, physicalOffset))
    if (typeof found === 'string' || found.message.queueOffset !== recordOffset) {
      for (const { history, from } of this.#targets) {
        if (from > recordOffset || isEnded(history)) continue
        history.isComplete = false
        history.isUnreadable = true
      }
      return
    }
    const logged = { timeMs: found.message.storeTimestampMs, physicalOffset }
    for (const read of reviveRecordsOf(found.message)) {
      if (read.kind === 'done') for (const mark of read.marks) this.#onDone(mark, logged)
      if (read.kind !== 'checkpoint') continue
      const firstRecord = firstRecordOf(read.record.id ?? recordOffset, recordOffset)
      const { topic, group, queueId } = read.record.messages
      for (const target of this.#byQueue.get(topic, group, queueId) ?? []) {
        // A rewritten checkpoint may be older than the copy, in a topic that was recreated.
        if (firstRecord < target.from || target.history.done !== undefined) continue
        this.#onCheckpoint(target, read.record, recordOffset, logged)
      }
    }
  }

  #onCheckpoint(target: Target, record: CheckpointRecord, offset: number, logged: Logged): void {
    const { copy, history } = target
    const { messages, order, fromOffset = Number.POSITIVE_INFINITY, nextOffset = 0 } = record
    const index = messages.offsets.indexOf(copy.offset)
    history.isPopped = true
    if (index < 0) {
      history.wasSkipped ||= fromOffset <= copy.offset && copy.offset < nextOffset
      return
    }
    if (((order?.carriedMask ?? 0) >>> index) & 1) return
    const id = record.id ?? offset
    const dueMs = order?.visibleAtMs[index] ?? messages.popTimeMs + messages.invisibleMs
    const earlier = history.pops.findLast((pop) => pop.id === id)
    // A rewrite converts the times between clocks, so they differ slightly.
    if (earlier !== undefined && Math.abs(earlier.dueMs - dueMs) < 100) return
    const isChange = earlier !== undefined || record.replaces !== undefined
    // The record's count may restart if a smaller pop of the queue came in between.
    const counted = (history.pops.at(-1)?.count ?? -1) + (isChange ? 0 : 1)
    const count = order === undefined ? 0 : Math.max(order.counts[index] ?? 0, counted)
    const times = { ...logged, dueMs, count }
    if (history.pops.length >= MAX_POPS) history.pops.splice(MAX_POPS / 2, 1)
    history.pops.push({ id, bit: 2 ** index, isChange, isOrdered: order !== undefined, ...times })
    if (earlier === undefined) append(this.#byCheckpoint, id, target)
    target.until = offset + WINDOW_RECORDS
  }

  #onDone({ id, mask, timedOutMask = 0 }: DoneMark, logged: Logged): void {
    for (const { history } of this.#byCheckpoint.get(id) ?? []) {
      const pop = history.pops.findLast((one) => one.id === id)
      if (pop === undefined || (mask & pop.bit) === 0) continue
      history.done ??= { ...logged, pop, hasTimedOut: (timedOutMask & pop.bit) !== 0 }
    }
  }
}

function isEnded({ done }: PopHistory): boolean {
  return done !== undefined
}

function append<Key>(map: Map<Key, Target[]>, key: Key, target: Target): void {
  map.set(key, [...(map.get(key) ?? []), target])
}
