/**
 * Moves pending timer messages for `PendingMover`. The copy is itself pending, and marks the
 * original as done. `DelaySchedule` carries the messages with a delay level forward.
 */

import type { MessageView } from '@ringledger/protocol'
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import { isWaitingMark, timerMark } from '@ringledger/store/state'
import { addToCount, countIn } from '../../../shared/counts.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { PerTerm } from '../../common/context/term.ts'
import type { Movable, MovableQueue, MovedBatch } from '../../common/messages/moved-messages.ts'
import { MoveWrites } from '../../common/messages/moved-messages.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import { awaitsDeletion, isDiscarded } from '../../common/messages/real-queue.ts'
import type { ProducingContext } from '../context.ts'
import { discardTimer } from './recall.ts'
import type { DelaySchedule } from './schedule.ts'
import { timerTombstoneOf } from './timer-copy.ts'

/** A message that is due sooner is not moved, unless a full disk prevents its delivery. */
const SOON_MS = 30_000

export class TimerMoves implements Movable {
  readonly #context: ProducingContext
  readonly #schedule: PerTerm<DelaySchedule>

  constructor(context: ProducingContext, schedule: PerTerm<DelaySchedule>) {
    this.#context = context
    this.#schedule = schedule
  }

  *queues(): Generator<MovableQueue | undefined> {
    const { store } = this.#context
    const timers = store.queues.find(SystemTopic.TIMER, 0)
    yield timers && {
      queue: timers,
      read: (from, maxUnits, visit) =>
        store.timers.read(Math.max(from, store.timers.floor), maxUnits, (offset, _, ...unit) =>
          visit(offset, ...unit),
        ),
      move: (batch) => this.#move(batch),
    }
    for (let queueId = 0; queueId < store.storedDelayLevels; queueId++) {
      const level = store.queues.find(SystemTopic.SCHEDULE, queueId)
      yield level && this.#levelOf(level)
    }
  }

  #levelOf(queue: QueueView): MovableQueue {
    const { state } = this.#context.store
    const schedule = this.#schedule
    return {
      queue,
      read(from, maxUnits, visit) {
        const first = Math.max(from, state.delayOffset(queue.queueId + 1), queue.minOffset)
        return queue.read(first, maxUnits, (offset, position, sizeBytes) => {
          visit(offset, position, sizeBytes)
          return true
        })
      },
      *move({ belowPosition }) {
        schedule.leading?.carryBelow(belowPosition)
        yield
        return false
      },
    }
  }

  *#move({ messages }: MovedBatch): Steps<boolean> {
    const { recalls, role, store } = this.#context
    const { scope } = role
    const writes = new MoveWrites(this.#context)
    const offsets: number[] = []
    for (const waiting of messages) {
      const bytes = this.#tryToCopy(waiting)
      if (bytes === undefined) continue
      writes.add(SystemTopic.TIMER, 0, bytes)
      offsets.push(waiting.queueOffset)
    }
    for (const offset of offsets) recalls.hold(offset)
    try {
      yield* writes.append()
      if (!scope.isOver) for (const offset of offsets) store.timers.add(offset)
    } finally {
      if (!scope.isOver) for (const offset of offsets) recalls.release(offset)
    }
    return true
  }

  #tryToCopy(waiting: MessageView): Buffer | undefined {
    const { queueOffset, preparedTransactionOffset } = waiting
    const { store, recalls, stuck } = this.#context
    if (!isWaitingMark(preparedTransactionOffset)) return undefined
    if (store.timers.isDone(queueOffset) || recalls.isInFlight(queueOffset)) return undefined
    if (stuck.isInBackoff('timerMove', waiting)) return undefined
    try {
      const bytes = this.#copyOf(waiting)
      stuck.onSuccess('timerMove', waiting)
      return bytes
    } catch (error) {
      stuck.onFailure(error, 'timerMove', waiting, {
        isPending: () => !store.timers.isDone(queueOffset),
        giveUp: () => discardTimer(this.#context, queueOffset),
      })
      return undefined
    }
  }

  /** Undefined: its delivery, or a later round, will free its segment. */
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
    return awaitsDeletion(waiting, this.#context) ? undefined : encodeCopy(this.#context, copy)
  }
}
