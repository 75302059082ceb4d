/**
 * What the pops of one prepared request share, so that each costs little more than its ticket. Any
 * other pop has its own. Invariant: it is not used after a change that could fail its check,
 * because such a change ends the prepared request.
 */
import type { Caller, Ticket } from '../../../common/context/request.ts'
import { checkPoll, type PopParameters } from '../model/pop-request.ts'
import type { OnDelivered, Pop } from './pop-delivery.ts'

/** A check also notes that the consumer is present, so it is repeated this often. */
const CHECKED_MS = 5_000

export interface PopServer {
  readonly context: Parameters<typeof checkPoll>[1]
  serve(pop: Pop, ticket: Ticket, nowMs: number): void
}

export class RepeatedPop {
  readonly #server: PopServer
  readonly #wanted: PopParameters
  readonly #caller: Caller | undefined
  readonly #onPopped: OnDelivered
  #last: Pop | undefined
  #checkedUntilMs = 0

  /** Messages go to `onPopped`; an empty poll and failures go to the ticket. */
  constructor(
    server: PopServer,
    wanted: PopParameters,
    caller: Caller | undefined,
    onPopped: OnDelivered,
  ) {
    this.#server = server
    this.#wanted = wanted
    this.#caller = caller
    this.#onPopped = onPopped
  }

  /** @throws RequestError */
  run(ticket: Ticket, waitMs: number, clientAheadMs?: number): void {
    const nowMs = this.#server.context.clock.monotonicMs()
    if (this.#last === undefined || nowMs >= this.#checkedUntilMs) {
      this.#last = this.#check()
      this.#checkedUntilMs = nowMs + CHECKED_MS
    }
    const last = this.#last
    const pop = { ...last, deadlineMs: nowMs + waitMs, clientAheadMs }
    this.#server.serve(pop, ticket, nowMs)
    if (last.cursor !== pop.cursor) last.cursor = pop.cursor
  }

  #check(): Pop {
    const wanted = this.#wanted
    const { context } = this.#server
    const { group, topic, queueId, subscription, deadlineMs, isOfQueue } = checkPoll(
      wanted,
      context,
    )
    // Each reader of a broadcasting consumer group has offsets of its own.
    if (wanted.reader === undefined) {
      context.consumers.notePopFilter(
        wanted.client,
        group,
        subscription,
        context.clock.monotonicMs(),
      )
    }
    return {
      group,
      topic,
      queueId,
      subscription,
      deadlineMs,
      isOfQueue,
      maxMessages: wanted.maxMessages,
      invisibleMs: wanted.invisibleMs,
      clientAheadMs: wanted.clientAheadMs,
      fromFirst: wanted.fromFirst,
      isOrdered: wanted.isOrdered,
      attemptId: wanted.attemptId,
      pushConsumer: wanted.pushConsumer,
      startsAll: wanted.startsAll,
      needsDistinctKeys: wanted.needsDistinctKeys,
      needsPlainBodies: wanted.needsPlainBodies,
      acksMayWait: wanted.acksMayWait,
      caller: this.#caller,
      onPopped: this.#onPopped,
      cursor: this.#last?.cursor,
    }
  }
}
