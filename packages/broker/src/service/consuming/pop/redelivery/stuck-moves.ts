/**
 * The messages that `RetryMover` has passed because their conversion throws. Each keeps a
 * reservation in its queue. Invariant: the consumer offset stays before such a message, so the next
 * leader or a returning consumer finds it, and repeats those behind it.
 */
import { MessageView } from '@ringledger/protocol'
import { RequestError } from '../../../common/context/request.ts'
import { readKept } from '../../../common/messages/queue-reader.ts'
import type { Missing } from '../../../common/messages/read-or-repair.ts'
import type { PendingWork } from '../../../common/messages/stuck-messages.ts'
import { appendRetries, prepareTarget } from '../../../common/retries/retry-writer.ts'
import { countGivenUp } from '../../backlog/message-accounting.ts'
import type { ConsumingContext } from '../../context.ts'
import { queueKeyOf } from '../model/checkpoint.ts'
import type { PopPositions } from '../records/pop-positions.ts'
import type { Reservations } from '../records/pop-queue.ts'
import { type Convert, convertedCopy, type Move, type MovedRetry } from './moves.ts'

/** At the limit, a move waits at its next stuck message. */
const MAX_HELD = 256
/** How soon a message is released to consumers that have returned. */
const CHECK_MS = 1_000

interface Held {
  readonly move: Move
  readonly offset: number
  readonly reservations: Reservations
  readonly detachCount: number
  /** Infinity while it is being repeated. */
  retryAtMs: number
  isGivenUp?: boolean
}

export class StuckMoves {
  readonly #context: ConsumingContext
  readonly #positions: PopPositions
  readonly #converterOf: (move: Move) => Convert | undefined
  readonly #held = new Set<Held>()
  #checkAtMs = 0

  constructor(
    context: ConsumingContext,
    positions: PopPositions,
    converterOf: (move: Move) => Convert | undefined,
  ) {
    this.#context = context
    this.#positions = positions
    this.#converterOf = converterOf
  }

  get nextMs(): number {
    return this.#held.size === 0 ? Number.POSITIVE_INFINITY : this.#checkAtMs
  }

  hasAnyOf(move: Move): boolean {
    return this.#held.values().some((held) => queueKeyOf(held.move) === queueKeyOf(move))
  }

  /** For the first message of a scan. False: the move cannot pass it. */
  hold(move: Move, message: MessageView, offset: number, error: unknown): boolean {
    if (this.#held.size >= MAX_HELD) {
      const { topic, queueId } = move
      const fields = { topic, queueId, queueOffset: offset }
      this.#context.guard.contain(
        error,
        `the move of a message of ${topic}`,
        fields,
        'message.stuck',
      )
      return false
    }
    const range = { fromOffset: offset, nextOffset: offset + 1 }
    const position = this.#positions.obtain(move)
    // They attach the position to an offset, so that a change by others shows.
    position.skipTo(offset)
    position.next()
    const reservations = position.reserve(range)
    const held = { move, offset, reservations, detachCount: position.detachCount, retryAtMs: 0 }
    this.#held.add(held)
    this.#onFailure(held, message, error)
    return true
  }

  duty(nowMs: number): void {
    if (nowMs < this.nextMs) return
    this.#checkAtMs = nowMs + CHECK_MS
    for (const held of this.#held) {
      if (!this.#isReserved(held) || this.#converterOf(held.move) === undefined) this.#drop(held)
      else if (nowMs >= held.retryAtMs) this.#repeat(held)
    }
  }

  /** False once anyone else has set or deleted the consumer offset. */
  #isReserved(held: Held): boolean {
    const position = this.#positions.find(held.move)
    const isOwn = position?.detachCount === held.detachCount && position.holds(held.reservations)
    return isOwn && this.#held.has(held)
  }

  /** The queue is read again from its consumer offset. */
  #drop(held: Held): void {
    this.#held.delete(held)
    this.#positions.find(held.move)?.abandon(held.reservations)
  }

  #repeat(held: Held): void {
    const context = this.#context
    const { move, offset } = held
    const read = (): Buffer | Missing => {
      const queue = context.store.queues.find(move.topic, move.queueId)
      return queue === undefined ? 'gone' : readKept(context, queue, offset, false)
    }
    const use = (bytes: Buffer | Missing): void => {
      held.retryAtMs = 0
      if (this.#positions.scope.isOver || !this.#isReserved(held)) return
      if (bytes === 'gone') this.#release(held)
      else if (bytes !== 'unreadable') this.#convert(held, new MessageView(bytes))
    }
    const fail = (error: unknown): void => {
      // The bucket is unavailable.
      if (!(error instanceof RequestError)) throw error
      held.retryAtMs = 0
    }
    held.retryAtMs = Number.POSITIVE_INFINITY
    try {
      context.store.reads.load({ read, use, fail })
    } catch (error) {
      fail(error)
    }
  }

  #convert(held: Held, message: MessageView): void {
    const context = this.#context
    const convert = this.#converterOf(held.move)
    let copy: MovedRetry | 'skip' | 'wait'
    try {
      copy = convert === undefined ? 'wait' : convertedCopy(context, message, convert)
    } catch (error) {
      this.#onFailure(held, message, error)
      return
    }
    context.stuck.onSuccess('move', message, held.move.group)
    if (copy === 'skip') this.#release(held)
    if (typeof copy === 'string' || !prepareTarget(context, copy.target, () => {})) return
    held.retryAtMs = Number.POSITIVE_INFINITY
    appendRetries(context, copy.target, copy.bytes, ({ ok }) => {
      held.retryAtMs = 0
      if (ok) this.#release(held)
    })
  }

  /** The consumer offset may pass the message. */
  #release(held: Held): void {
    if (!this.#isReserved(held)) return
    this.#held.delete(held)
    this.#positions.obtain(held.move).endRange(held.reservations, held.offset, true)
  }

  #onFailure(held: Held, message: MessageView, error: unknown): void {
    const { stuck } = this.#context
    held.retryAtMs = stuck.onFailure(error, 'move', message, this.#workOf(held), held.move.group)
  }

  #workOf(held: Held): PendingWork {
    const context = this.#context
    const { topic, group, queueId } = held.move
    const isUnsaved = (): boolean =>
      context.store.state.offset(topic, group, queueId) <= held.offset
    return {
      isPending: () => (held.isGivenUp ? isUnsaved() : this.#isReserved(held)),
      giveUp: () => {
        // Only the consumer offset can record it, and that waits for earlier messages.
        if (held.reservations.some((offset) => offset < held.offset)) return false
        held.isGivenUp = true
        this.#release(held)
        context.offsets.sync(() => {}, context.clock.monotonicMs())
        return true
      },
      onGivenUp: () => countGivenUp(context, held.move),
    }
  }
}
