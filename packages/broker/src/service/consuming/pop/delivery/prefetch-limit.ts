/**
 * Limits the unacknowledged messages of each gRPC push consumer. Clients prefetch thousands, which
 * no other consumer can then take. Invariants: a message counts only until its consumer has
 * finished, failed or lost it; a pop at the limit is woken when there is room.
 */

import { assert } from '@ringledger/base'
import { isReaderName, orderLevelOf, type PrefetchState, publicNameOf } from '@ringledger/protocol'
import { prefetchLimitOf } from '@ringledger/store/state'
import type { MetricSamples } from '../../../../metrics/samples.ts'
import { LinkedList } from '../../../../shared/collections/linked-list.ts'
import type { PrefetchView } from '../../../common/context/open-work.ts'
import type { Ticket } from '../../../common/context/request.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import type { Needs } from '../../context.ts'
import { type LongPoll, LongPollKind } from '../../scan/long-polls.ts'
import { type Checkpoint, MAX_MESSAGES_PER_POP, type Prefetcher } from '../model/checkpoint.ts'
import { repeatsAttempt, visibleAtMsOf } from '../model/order-state.ts'
import type { PopRequest } from '../model/pop-request.ts'
import type { LeasedMessage } from '../records/leases.ts'
import { PrefetchEstimate, RECENT_MS } from './prefetch-estimate.ts'

/** Each sweep also lets a stalled consumer have one more message. */
const SWEEP_MS = 1_000
/** A consumer that has not popped for so long, and holds nothing, is gone. */
const KEPT_MS = 600_000
/** Clients poll for at most 20 s. */
const PRESENT_MS = 30_000
/** Of the official clients. */
const DEFAULT_THREADS = 20
/** Client ids change with every start, so only the consumers that hold most get series. */
const MAX_MEASURED = 200
/** Clients choose their ids. Further consumers have no limit. */
const MAX_CONSUMERS = 50_000
const UNLIMITED = Number.POSITIVE_INFINITY

type Popper = Pick<PopRequest, 'group' | 'pushConsumer' | 'isOrdered' | 'startsAll'>
type LimitedPop = Popper & Pick<PopRequest, 'attemptId'>
type PrefetchContext = Needs<'clock' | 'subscriptionGroups'>

/** What one push consumer holds, of all its topics. */
class Prefetch implements Prefetcher {
  readonly estimate: PrefetchEstimate
  readonly deliveries: Set<Checkpoint> = new Set()
  readonly polls: LinkedList<LongPoll<Prefetch, undefined>> = new LinkedList()
  heldCount = 0
  /** As of its last pop. Undefined: the estimate applies. */
  fixedLimit: number | undefined
  poppedMs = 0
  /** Hung jobs may fill the limit while threads are free. Only a further message can show that. */
  mayTrickle = false
  #addedCount = 0
  readonly #changed: Set<Prefetch>

  constructor(estimate: PrefetchEstimate, changed: Set<Prefetch>) {
    this.estimate = estimate
    this.#changed = changed
  }

  /** How many further messages it may take now. */
  get room(): number {
    if (this.fixedLimit !== undefined) return Math.max(0, this.fixedLimit - this.heldCount)
    const room = this.estimate.limit - this.heldCount
    if (room >= Math.min(this.estimate.step, MAX_MESSAGES_PER_POP)) return room
    return this.mayTrickle ? 1 : 0
  }

  get state(): PrefetchState {
    const limit = this.fixedLimit ?? this.estimate.limit
    const isWaiting = this.polls.first !== undefined
    return { unacknowledged: this.heldCount, ...(limit !== UNLIMITED && { limit }), isWaiting }
  }

  add(delivery: Checkpoint, mask: number, sequence: number = this.#addedCount): void {
    const count = bitCount(mask)
    this.#attach(delivery, mask, sequence)
    this.heldCount += count
    this.#addedCount += count
    this.mayTrickle = false
  }

  onMoved(from: Checkpoint, fromBit: number, to: Checkpoint, toBit: number): void {
    if ((from.heldMask & fromBit) === 0) return
    this.heldCount += 1
    this.#remove(from, fromBit)
    this.#attach(to, toBit, sequenceOf(from, fromBit) - (31 - Math.clz32(toBit)))
  }

  onReleased(delivery: Checkpoint, mask: number): void {
    const sequence = sequenceOf(delivery, delivery.heldMask & mask)
    const count = this.#remove(delivery, mask)
    // Clients start their messages in order. Even if all later ones are open, so many are earlier.
    const overtakenCount = this.heldCount - (this.#addedCount - 1 - sequence)
    this.estimate.addFinished(count, overtakenCount, (delivery.former ?? delivery).popTimeMs)
    if (this.polls.first !== undefined) this.#changed.add(this)
  }

  onWithdrawn(delivery: Checkpoint, mask: number): void {
    this.#remove(delivery, mask)
    if (this.polls.first !== undefined) this.#changed.add(this)
  }

  /** Only the next pop of its key ends an ordered delivery that has timed out. */
  dropTimedOut(nowMs: number): void {
    for (const delivery of this.deliveries) {
      const { order, heldMask } = delivery
      for (let left = order === undefined ? 0 : heldMask; left !== 0; left &= left - 1) {
        const bit = left & -left
        if (visibleAtMsOf(order, bit) <= nowMs) this.#remove(delivery, bit)
      }
    }
  }

  #attach(delivery: Checkpoint, mask: number, sequence: number): void {
    delivery.prefetcher = this
    delivery.heldMask |= mask
    delivery.heldSequence = sequence
    this.deliveries.add(delivery)
  }

  #remove(delivery: Checkpoint, mask: number): number {
    const count = bitCount(delivery.heldMask & mask)
    delivery.heldMask &= ~mask
    if (delivery.heldMask === 0) this.deliveries.delete(delivery)
    this.heldCount -= count
    return count
  }
}

/** Of the last message in `mask`. */
function sequenceOf(delivery: Checkpoint, mask: number): number {
  return delivery.heldSequence + 31 - Math.clz32(mask)
}

/** The pops of consumers at their limit. A new message wakes none of them. */
export class LimitedPolls extends LongPollKind<Prefetch, undefined> {
  /** Those with such a pop. */
  readonly consumers: Set<Prefetch> = new Set()

  wakeConsumer({ polls }: Prefetch): void {
    for (const poll of polls.items()) this.wake(poll)
  }

  checkInvariants(): void {
    this.checkLists(this.consumers.values().map(({ polls }) => polls))
  }

  protected enter(prefetch: Prefetch): Prefetch['polls'] {
    this.consumers.add(prefetch)
    return prefetch.polls
  }

  protected leave(prefetch: Prefetch): void {
    if (prefetch.polls.first === undefined) this.consumers.delete(prefetch)
  }
}

export class PrefetchLimit implements PrefetchView {
  readonly #context: PrefetchContext
  readonly #polls: LimitedPolls
  /** By the consumer group's public name and the client id. */
  readonly #byGroup = new Map<string, Map<string, Prefetch>>()
  /** Waiting consumers that have finished messages since the last duty. */
  readonly #changed = new Set<Prefetch>()
  #size = 0
  #sweepAtMs = 0
  #forgetAtMs = 0

  constructor(context: PrefetchContext, polls: LimitedPolls) {
    this.#context = context
    this.#polls = polls
  }

  /** How many messages the pop may take. If none, it must `suspend`. */
  roomFor(pop: LimitedPop, nowMs: number): number {
    const prefetch = this.#obtain(pop, nowMs)
    if (prefetch === undefined) return UNLIMITED
    prefetch.poppedMs = nowMs
    if (prefetch.fixedLimit === UNLIMITED) return UNLIMITED
    prefetch.estimate.update(nowMs, prefetch.heldCount)
    if (pop.isOrdered && prefetch.room < MAX_MESSAGES_PER_POP) {
      // The messages of a response that the client has missed count already.
      for (const one of prefetch.deliveries)
        if (repeatsAttempt(one, pop.attemptId)) return UNLIMITED
      prefetch.dropTimedOut(nowMs)
    }
    return prefetch.room
  }

  /** False at the limit of long polls. */
  suspend(pop: LimitedPop, ticket: Ticket, deadlineMs: number, resume: () => void): boolean {
    return this.#polls.suspend(this.#find(pop) as Prefetch, undefined, ticket, deadlineMs, resume)
  }

  /** The first `count` messages of the checkpoint go to the pop's consumer. */
  onDelivered(pop: LimitedPop, delivery: Checkpoint, count: number): void {
    // A checkpoint that could not be written has ended already.
    if (!delivery.isDone) this.#find(pop)?.add(delivery, -1 >>> (MAX_MESSAGES_PER_POP - count))
  }

  /**
   * Counts the messages that the consumer has from an earlier leader. Learning its threads anew
   * would leave them idle for the time of several jobs.
   */
  inherit(
    pushConsumer: string,
    leased: readonly LeasedMessage[],
    nowMs: number,
    wallMs: number,
  ): void {
    const longJobs = new Map<Prefetch, number>()
    for (const { group, checkpoint, offset, receipt } of leased) {
      const bit = checkpoint.bitOf(offset) & checkpoint.openMask & ~checkpoint.heldMask
      const pop = { group, pushConsumer, isOrdered: checkpoint.order !== undefined }
      const prefetch = bit === 0 ? undefined : (this.#find(pop) ?? this.#obtain(pop, nowMs))
      if (prefetch === undefined) continue
      prefetch.poppedMs = nowMs
      // Their order is unknown, so they overtake nothing.
      prefetch.add(checkpoint, bit, 0)
      if (wallMs - receipt.popTimeMs < RECENT_MS) continue
      longJobs.set(prefetch, (longJobs.get(prefetch) ?? 0) + 1)
    }
    for (const [{ estimate }, count] of longJobs) estimate.inherit(count)
  }

  stateOf(group: string, pushConsumer: string): PrefetchState | undefined {
    const prefetch = this.#byGroup.get(group)?.get(pushConsumer)
    return prefetch && this.#stateOf(prefetch)
  }

  hoarderIn(group: string, wallMs: number): ReturnType<PrefetchView['hoarderIn']> {
    for (const [clientId, { fixedLimit, deliveries, estimate }] of this.#byGroup.get(group) ?? []) {
      let heldCount = 0
      for (const one of fixedLimit === undefined ? deliveries : []) {
        if ((one.former ?? one).popTimeMs <= wallMs) heldCount += bitCount(one.heldMask)
      }
      const threads = Math.max(DEFAULT_THREADS, estimate.overtakenCount + 1)
      if (heldCount > threads) return { clientId, heldCount }
    }
    return undefined
  }

  measure(samples: MetricSamples): void {
    const sinceMs = this.#context.clock.monotonicMs() - PRESENT_MS
    const all: { group: string; id: string; prefetch: Prefetch }[] = []
    for (const [group, consumers] of this.#byGroup) {
      for (const [id, prefetch] of consumers) {
        if (prefetch.heldCount > 0 || prefetch.poppedMs >= sinceMs)
          all.push({ group, id, prefetch })
      }
    }
    all.sort((a, b) => b.prefetch.heldCount - a.prefetch.heldCount)
    for (const { group, id, prefetch } of all.slice(0, MAX_MEASURED)) {
      const { unacknowledged, limit, isWaiting } = this.#stateOf(prefetch)
      samples.add('ringledger_prefetch_unacknowledged_messages', unacknowledged, group, id)
      if (limit !== undefined) samples.add('ringledger_prefetch_limit_messages', limit, group, id)
      samples.add('ringledger_prefetch_limit_reached', Number(isWaiting), group, id)
    }
  }

  get nextMs(): number {
    if (this.#changed.size > 0) return 0
    return Math.min(this.#polls.nextMs, this.#polls.size > 0 ? this.#sweepAtMs : UNLIMITED)
  }

  /** Call it before a round is written: the pops that its acknowledgements release then join it. */
  duty(nowMs: number): void {
    if (this.#size === 0) return
    if (nowMs >= this.#sweepAtMs) this.#sweep(nowMs)
    if (this.#changed.size > 0) {
      for (const prefetch of this.#changed) {
        prefetch.estimate.update(nowMs, prefetch.heldCount)
        if (prefetch.room > 0) this.#polls.wakeConsumer(prefetch)
      }
      this.#changed.clear()
    }
    this.#polls.duty(nowMs)
  }

  /** The waiting pops learn that the term is over. */
  close(nowMs: number): void {
    this.#polls.wakeAll()
    this.#polls.duty(nowMs)
  }

  checkInvariants(): void {
    this.#polls.checkInvariants()
    for (const consumers of this.#byGroup.values()) {
      for (const { deliveries, heldCount } of consumers.values()) {
        let count = 0
        for (const { heldMask, openMask } of deliveries) {
          assert((heldMask & ~openMask) === 0, 'only an open message counts against a consumer')
          count += bitCount(heldMask)
        }
        assert(count === heldCount, 'a push consumer counts its messages')
      }
    }
  }

  #sweep(nowMs: number): void {
    this.#sweepAtMs = nowMs + SWEEP_MS
    for (const prefetch of this.#polls.consumers) {
      prefetch.dropTimedOut(nowMs)
      prefetch.estimate.update(nowMs, prefetch.heldCount)
      prefetch.mayTrickle = prefetch.estimate.isStalled(nowMs)
      this.#changed.add(prefetch)
    }
    if (nowMs < this.#forgetAtMs) return
    this.#forgetAtMs = nowMs + KEPT_MS / 10
    for (const [group, consumers] of this.#byGroup) {
      for (const [id, prefetch] of consumers) {
        if (nowMs - prefetch.poppedMs < KEPT_MS) continue
        prefetch.dropTimedOut(nowMs)
        if (prefetch.heldCount === 0 && consumers.delete(id)) this.#size -= 1
      }
      if (consumers.size === 0) this.#byGroup.delete(group)
    }
  }

  #stateOf(prefetch: Prefetch): PrefetchState {
    const nowMs = this.#context.clock.monotonicMs()
    prefetch.dropTimedOut(nowMs)
    prefetch.estimate.update(nowMs, prefetch.heldCount)
    return prefetch.state
  }

  #find({ group, pushConsumer }: Popper): Prefetch | undefined {
    if (pushConsumer === undefined) return undefined
    return this.#byGroup.get(publicNameOf(group))?.get(pushConsumer)
  }

  /** Undefined: it is no push consumer, or one too many. */
  #obtain(pop: Popper, nowMs: number): Prefetch | undefined {
    const { group, pushConsumer } = pop
    if (pushConsumer === undefined) return undefined
    const config = this.#context.subscriptionGroups.get(group)
    // One thread works through the batch of a queue or lite topic, so a limit would idle others.
    const isSequential = pop.isOrdered && orderLevelOf(config) !== 'key'
    let prefetch = this.#find(pop)
    if (prefetch === undefined) {
      if (this.#size >= MAX_CONSUMERS) return undefined
      prefetch = new Prefetch(new PrefetchEstimate(this.#context.clock, nowMs), this.#changed)
      const name = publicNameOf(group)
      this.#byGroup.set(name, (this.#byGroup.get(name) ?? new Map()).set(pushConsumer, prefetch))
      this.#size += 1
    }
    // What a broadcasting consumer leaves is of no use to another one.
    const needsNone = isSequential || pop.startsAll || isReaderName(group)
    prefetch.fixedLimit = prefetchLimitOf(config) ?? (needsNone ? UNLIMITED : undefined)
    return prefetch
  }
}
