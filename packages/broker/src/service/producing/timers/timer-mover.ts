/**
 * Unblocks retention: the leader copies pending timer messages from old segments to the end of the
 * log. The copy is itself pending, and marks the original as done. Invariant: only a small fraction
 * of the log is rewritten. Segments that are mostly pending stay, because moving them frees no
 * space. Messages with a delay level count too; `DelaySchedule` carries them forward.
 */

import { assert } from '@ringledger/base'
import type { MessageView } from '@ringledger/protocol'
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import { PENDING, type ReadWait } from '@ringledger/store'
import { timerMark } from '@ringledger/store/state'
import { addToCount, countIn } from '../../../shared/counts.ts'
import type { PerTerm, TermScope, TermService } from '../../common/context/term.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import { type Missing, prefetchQueued } from '../../common/messages/read-or-repair.ts'
import { isDiscarded } from '../../common/messages/real-queue.ts'
import type { BlockedSegments } from '../../storage/api.ts'
import type { Needs } from '../context.ts'
import type { DelaySchedule } from './schedule.ts'
import { readTimer, timerTombstoneMessage, timerTombstoneOf } from './timer-copy.ts'

/** Pending messages are moved if they take at most 1/SHARE of the space that becomes deletable. */
const SHARE = 4
/** The same when the disk is about to be full. */
const URGENT_SHARE = 2
/** A message that is due sooner is not moved, unless a full disk prevents its delivery. */
const SOON_MS = 30_000
const UNITS_PER_DUTY = 8_192
const MOVED_PER_DUTY = 64
/** After a fruitless search, the next one waits this many times the search's duration. */
const PAUSE_FACTOR = 20

/** Sums the pending messages in the segments that retention wants to delete. */
interface Search {
  readonly blocked: BlockedSegments
  readonly startedMs: number
  at: number
  /** The delay level that is being counted, before the timers, and the next offset in it. */
  level: number
  levelAt: number
  /** For each segment. */
  readonly sizesBytes: number[]
  totalBytes: number
}

interface Move {
  /** Messages below this position are moved. */
  readonly endPosition: number
  at: number
  /** Copies take space before any is freed, so a round of retention moves about one segment. */
  leftBytes: number
}

type TimerMoverContext = Needs<
  | 'clock'
  | 'diskFull'
  | 'log'
  | 'port'
  | 'recalls'
  | 'retention'
  | 'settings'
  | 'store'
  | 'storeHost'
  | 'stuck'
  | 'topics'
>

export class TimerMover implements TermService {
  /** Retention's request is polled; the next round is soon enough. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: TimerMoverContext
  readonly #schedule: PerTerm<DelaySchedule>
  /** The request of the last round of retention. */
  #seen: BlockedSegments | undefined
  #search: Search | undefined
  #searchAtMs = 0
  #moving: Move | undefined
  /** Queue offsets that were chosen and are not read yet. */
  #chosen: number[] = []
  readonly #wait: ReadWait
  #inFlight = 0
  readonly #scope: TermScope

  constructor(context: TimerMoverContext, schedule: PerTerm<DelaySchedule>, scope: TermScope) {
    this.#scope = scope
    this.#schedule = schedule
    this.#context = context
    this.#wait = context.store.reads.newWait()
  }

  duty(nowMs: number): boolean {
    if (this.#wait.isWaiting) return false
    if (this.#chosen.length > 0) return this.#moveChosen()
    if (this.#inFlight > 0) return false
    const { reads } = this.#context.store
    const moving = this.#moving
    if (moving !== undefined) {
      reads.attempt(this.#wait, () => this.#moveOn(moving))
      return this.#moveChosen()
    }
    const search = (this.#search ??= this.#beginSearch(nowMs))
    if (search !== undefined) reads.attempt(this.#wait, () => this.#searchOn(search, nowMs))
    return search !== undefined
  }

  checkInvariants(): void {
    assert(this.#search === undefined || this.#moving === undefined, 'a move follows its search')
    const count = this.#inFlight + this.#chosen.length
    assert(this.#inFlight >= 0 && count <= MOVED_PER_DUTY, 'one batch of timers moves at a time')
  }

  #beginSearch(nowMs: number): Search | undefined {
    const { retention, store } = this.#context
    const { blocked } = retention
    if (blocked === this.#seen) return undefined
    this.#seen = blocked
    if (blocked === undefined || nowMs < this.#searchAtMs) return undefined
    const { endPositions } = blocked
    const oldestPosition = store.reads.blocking('retention', () =>
      Math.min(store.timers.oldestPosition, store.oldestDelayedPosition),
    )
    if (oldestPosition >= (endPositions[0] as number)) return undefined
    const sizesBytes = endPositions.map(() => 0)
    const at = store.timers.floor
    return { blocked, startedMs: nowMs, at, level: 1, levelAt: 0, sizesBytes, totalBytes: 0 }
  }

  #countDelayed(search: Search): void {
    const { queues, state } = this.#context.store
    const { endPositions } = search.blocked
    const lastEnd = endPositions.at(-1) as number
    const queue = queues.find(SystemTopic.SCHEDULE, search.level - 1)
    const from = Math.max(search.levelAt, state.delayOffset(search.level), queue?.minOffset ?? 0)
    const found: [position: number, sizeBytes: number][] = []
    const end = queue?.read(from, UNITS_PER_DUTY, (_offset, position, sizeBytes) => {
      return position < lastEnd && found.push([position, sizeBytes]) > 0
    })
    // Only after the last read, so that an aborted attempt has counted nothing.
    let index = 0
    for (const [position, sizeBytes] of found) {
      while (position >= (endPositions[index] as number)) index += 1
      search.sizesBytes[index] = (search.sizesBytes[index] as number) + sizeBytes
      search.totalBytes += sizeBytes
    }
    search.levelAt = found.length > 0 ? (end ?? 0) : 0
    if (found.length === 0) search.level += 1
  }

  #searchOn(search: Search, nowMs: number): void {
    const { settings, store } = this.#context
    if (search.level <= store.storedDelayLevels) {
      this.#countDelayed(search)
      return
    }
    const { timers } = store
    const { fromPosition, endPositions, isUrgent } = search.blocked
    const lastEnd = endPositions.at(-1) as number
    let isWhole = false
    let index = 0
    search.at = timers.read(search.at, UNITS_PER_DUTY, (_offset, _dueMs, position, sizeBytes) => {
      if (position >= lastEnd) {
        isWhole = true
        return
      }
      if (position < (endPositions[index - 1] ?? 0)) index = 0
      while (position >= (endPositions[index] as number)) index += 1
      search.sizesBytes[index] = (search.sizesBytes[index] as number) + sizeBytes
      search.totalBytes += sizeBytes
    })
    const share = isUrgent ? URGENT_SHARE : SHARE
    // What has not been counted yet cannot change the result then.
    const isTooMuch = search.totalBytes * share > lastEnd - fromPosition
    if (!isWhole && !isTooMuch && search.at < timers.maxOffset) return
    this.#search = undefined
    const endPosition = worthMovingTo(search, share)
    if (endPosition > fromPosition) {
      this.#moving = { endPosition, at: timers.floor, leftBytes: settings.mappedFileSizeCommitLog }
    } else this.#searchAtMs = nowMs + (nowMs - search.startedMs) * PAUSE_FACTOR
  }

  #moveOn(move: Move): void {
    const { timers } = this.#context.store
    const found: number[] = []
    let isWhole = false
    move.at = timers.read(move.at, MOVED_PER_DUTY, (queueOffset, _dueMs, position, sizeBytes) => {
      if (position >= move.endPosition) isWhole = true
      else if (move.leftBytes > 0) {
        move.leftBytes -= sizeBytes
        found.push(queueOffset)
      }
    })
    if (isWhole || move.leftBytes <= 0 || move.at >= timers.maxOffset) {
      this.#moving = undefined
      this.#schedule.leading?.carryBelow(move.endPosition, move.leftBytes)
    }
    this.#chosen = found
    for (const queueOffset of found)
      prefetchQueued(this.#context, SystemTopic.TIMER, 0, queueOffset)
  }

  #moveChosen(): true {
    for (; this.#chosen.length > 0; this.#chosen.shift()) {
      const read = (): MessageView | Missing => readTimer(this.#context, this.#chosen[0] as number)
      const waiting = this.#context.store.reads.attempt(this.#wait, read)
      if (waiting === PENDING) break
      if (typeof waiting !== 'string') this.#move(waiting)
    }
    return true
  }

  #move(waiting: MessageView): void {
    const { queueOffset } = waiting
    const { store, recalls, stuck } = this.#context
    if (store.timers.isDone(queueOffset) || recalls.isInFlight(queueOffset)) return
    if (stuck.isInBackoff('timerMove', waiting)) return
    let bytes: Buffer | undefined
    try {
      bytes = this.#copyOf(waiting)
    } catch (error) {
      // It keeps its segment, so a later round of retention asks for it again.
      stuck.onFailure(error, 'timerMove', waiting, {
        isPending: () => !store.timers.isDone(queueOffset),
        giveUp: () =>
          this.#inFlight + this.#chosen.length < MOVED_PER_DUTY &&
          !recalls.isInFlight(queueOffset) &&
          this.#append(queueOffset, timerTombstoneMessage(this.#context, queueOffset, '')),
      })
      return
    }
    stuck.onSuccess('timerMove', waiting)
    if (bytes !== undefined) this.#append(queueOffset, bytes)
  }

  /** Undefined: its delivery will free its segment. */
  #copyOf(waiting: MessageView): Buffer | undefined {
    const { clock, stuck } = this.#context
    const copy = waiting.copyTo(SystemTopic.TIMER, 0)
    const { properties } = copy
    const isSoon = Number(properties.get(PropertyName.TIMER_OUT_MS)) < clock.wallMs() + SOON_MS
    if (isSoon && !this.#context.diskFull('copy') && !stuck.mayBeStuck('timer', waiting))
      return undefined
    const times = countIn(properties.get(PropertyName.TIMER_ROLL_TIMES))
    properties.set(PropertyName.TIMER_ROLL_TIMES, String(addToCount(times, 1)))
    copy.preparedTransactionOffset = timerMark(true, waiting.queueOffset)
    // A copy would follow the deletion in the log, and so belong to a new topic of that name.
    if (isDiscarded(waiting, this.#context)) return timerTombstoneOf(this.#context, waiting).bytes
    return encodeCopy(this.#context, copy)
  }

  #append(queueOffset: number, bytes: Buffer): boolean {
    const { store, recalls, port, topics } = this.#context
    const slot = topics.slotOf(SystemTopic.TIMER, 0)
    const isAccepted = port.appendForRetention(slot, bytes, ({ ok }) => {
      if (this.#scope.isOver) return
      this.#inFlight -= 1
      if (ok) store.timers.add(queueOffset)
      recalls.release(queueOffset)
    })
    if (!isAccepted) return false
    this.#inFlight += 1
    recalls.hold(queueOffset)
    return true
  }
}

/**
 * The end of the segments that are worth emptying. A segment with many pending messages is judged
 * together with the following ones, because it blocks their deletion too.
 */
function worthMovingTo({ blocked, sizesBytes }: Search, share: number): number {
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
