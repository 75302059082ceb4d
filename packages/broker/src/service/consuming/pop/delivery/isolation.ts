/**
 * Delivers suspects (`suspects.ts`) alone, by shortening what a scan has found, unless their
 * consumer group has *credit*, which acknowledged suspects earn. It serves unordered pops, both
 * order levels and lite topics, and has state only for consumer groups with suspects. Invariants: a
 * last attempt is always alone; a push consumer, which prefetches, holds no other message beside
 * one that is alone; a pop that was turned away is woken.
 */

import { pushAll } from '@ringledger/base'
import { publicNameOf } from '@ringledger/protocol'
import type { MetricSamples } from '../../../../metrics/samples.ts'
import type { SuspectCounts } from '../../../common/context/open-work.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import type { Needs } from '../../context.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import { lowestIndex } from '../model/order-state.ts'
import type { PopRequest } from '../model/pop-request.ts'
import { cut, type ScannedQueue } from '../model/scanned-messages.ts'
import type { OrderWindow } from '../order/window.ts'
import type { Windows } from '../order/windows.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import { HeldDeliveries } from './held-deliveries.ts'
import { type Suspects, suspectsIn } from './suspects.ts'

const SWEEP_MS = 1_000
/** A consumer that has finished its messages asks for the suspect again within this time. */
const RESERVED_MS = 2_000
/** A watch ends this long after its last suspect. */
const WATCH_MS = 300_000
/** Around a bad message, the suspects in flight double with each round trip while they succeed. */
const CREDIT_PER_SUCCESS = 2

export interface IsolatedPop
  extends Pick<PopRequest, 'group' | 'queueId' | 'isOrdered' | 'attemptId' | 'pushConsumer'> {
  readonly topic: { readonly topicName: string }
  /** The long polls for lite topics wait under this id. */
  readonly liteClientId?: string | undefined
}

/** A push consumer that is set aside for suspects. Only the pop that has met one may scan. */
interface Reservation {
  readonly topic: string
  readonly queueId: number
  /** A waiting suspect needs no reservation once there is credit, unless it is at its last attempt. */
  readonly state: 'waiting' | 'last attempt waiting' | 'delivered'
  /** Undefined while the consumer holds messages. */
  endMs: number | undefined
}

/** Long polls to wake, by topic or by lite client. */
type Polls = Map<string, { readonly isLite: boolean }>

/** What the leader tracks of a consumer group since it has met a suspect. */
interface Watch {
  readonly group: string
  endMs: number
  /** So many further suspects may be delivered beside other messages. */
  credit: number
  /** Suspects have timed out despite unlimited credit, so one of them is probably bad. */
  isWary: boolean
  /** Wall time of the last loss of the credit. Timeouts of earlier deliveries are no news. */
  creditLostMs: number
  readonly counts: { -readonly [Name in keyof SuspectCounts]: number }
  /** By push consumer, like the next. */
  readonly held: Map<string, HeldDeliveries>
  readonly reservations: Map<string, Reservation>
  /** From before the watch, or from an earlier leader. Their consumer is not known yet. */
  earlier: HeldDeliveries | 'unknown' | 'requested' | 'ended'
  /** By topic: whose turn it is, while suspects that must be alone alternate with new messages. */
  readonly turns: Map<string, 'suspects' | 'others'>
  readonly waiting: Polls
  /** The message that woke such a pop is still there for other consumers. */
  readonly turnedAway: Polls
}

type IsolationContext = Needs<'clock' | 'liteClients' | 'popLongPolls' | 'subscriptionGroups'>

export class Isolation {
  readonly #context: IsolationContext
  readonly #log: CheckpointLog
  readonly #windows: Windows
  readonly #watches = new Map<string, Watch>()
  /** The watches with a reservation or a waiting pop. */
  readonly #active = new Set<Watch>()
  #sweepAtMs = 0
  #hasTurnedAway = false

  constructor(context: IsolationContext, log: CheckpointLog, windows: Windows) {
    this.#context = context
    this.#log = log
    this.#windows = windows
    log.suspects = this
  }

  /** True: the pop gets nothing now, and its long poll is woken when that changes. */
  isPaused(pop: IsolatedPop): boolean {
    const watch = this.#watchOf(pop)
    if (watch === undefined || pop.pushConsumer === undefined) return false
    const reserved = watch.reservations.get(pop.pushConsumer)
    if (reserved === undefined) return false
    if (reserved.topic === pop.topic.topicName && reserved.queueId === pop.queueId) {
      if (this.#isIdle(watch, pop.pushConsumer)) return false
      if (watch.held.get(pop.pushConsumer)?.wasMissed(pop.attemptId)) return false
    }
    this.#turnAway(watch, pop)
    return true
  }

  /** Only the first message of a scan can be delivered alone. Undefined: it does not matter. */
  readsRetriesFirst(pop: IsolatedPop): boolean | undefined {
    const watch = this.#watchOf(pop)
    if (watch === undefined) return undefined
    const reserved = pop.pushConsumer && watch.reservations.get(pop.pushConsumer)
    if (reserved && reserved.state !== 'delivered') return true
    const turn = watch.turns.get(pop.topic.topicName)
    return turn && turn === 'suspects'
  }

  /** What a pop that is not paused may deliver: `found` itself, or parts that share its buffers. */
  select(pop: IsolatedPop, found: ScannedQueue[]): ScannedQueue[] {
    let selected = found
    let spent = 0
    let isCut = false
    for (let at = 0; at < found.length; at++) {
      const queue = found[at] as ScannedQueue
      const window = this.#windowOf(pop, queue)
      const suspects = suspectsIn(this.#context, pop, queue, window)
      if (suspects === undefined) {
        if (selected !== found) selected.push(queue)
        continue
      }
      const watch = this.#watch(pop)
      if (window !== undefined) this.#noteTimeouts(window, queue, suspects)
      const suspectMask = affordable(suspects, watch.credit - spent)
      const index = lowestIndex(suspects.mask & ~suspectMask)
      if (index === 0 && at === 0) {
        return this.#selectAlone(watch, pop, queue, (suspects.lastMask & 1) !== 0)
      }
      spent += bitCount(suspectMask)
      isCut ||= index >= 0
      if (selected === found) selected = found.slice(0, at)
      if (index !== 0) selected.push({ ...(index < 0 ? queue : cut(queue, index)), suspectMask })
    }
    const watch = this.#watchOf(pop)
    return watch === undefined ? found : this.#selectTogether(watch, pop, selected, isCut)
  }

  /** Call it for each checkpoint of a pop, before the next pop scans. */
  onDelivered(
    pop: Pick<IsolatedPop, 'group' | 'pushConsumer'>,
    delivery: Checkpoint,
    { suspectMask = 0, isAlone }: ScannedQueue,
  ): void {
    const watch = this.#watchOf(pop)
    if (watch === undefined) return
    const count = bitCount(suspectMask)
    delivery.suspectMask = suspectMask
    watch.counts[isAlone ? 'alone' : 'together'] += count
    if (!isAlone) watch.credit = Math.max(0, watch.credit - count)
    if (pop.pushConsumer === undefined) return
    this.#heldBy(watch, pop.pushConsumer).add(delivery, this.#context.clock.monotonicMs())
  }

  #heldBy(watch: Watch, consumer: string): HeldDeliveries {
    const held = watch.held.get(consumer) ?? new HeldDeliveries(this.#log.table)
    watch.held.set(consumer, held)
    return held
  }

  /** A delivery whose consumer is known delays no other consumer's last attempts. */
  #assignEarlier(watch: Watch, nowMs: number): void {
    if (typeof watch.earlier !== 'object') return
    watch.earlier.moveToHolders(nowMs, (consumer) => this.#heldBy(watch, consumer))
  }

  onAcknowledged({ queue, suspectMask }: Checkpoint, mask: number): void {
    const watch = this.#watchOf(queue)
    const count = bitCount(suspectMask & mask)
    if (watch === undefined || count === 0) return
    // Most suspects come from an outage, whose end one success proves.
    watch.credit += watch.isWary ? CREDIT_PER_SUCCESS * count : Number.POSITIVE_INFINITY
  }

  /** Its suspects may include a bad message, which doubling from one separates from the others. */
  onTimedOut(delivery: Checkpoint): void {
    const watch = this.#watchOf(delivery.queue)
    if (watch === undefined || (delivery.former ?? delivery).popTimeMs < watch.creditLostMs) return
    watch.isWary ||= watch.credit === Number.POSITIVE_INFINITY
    watch.credit = 0
    watch.creditLostMs = this.#context.clock.wallMs()
  }

  countsOf(group: string): SuspectCounts | undefined {
    return this.#watchOf({ group })?.counts
  }

  measure(samples: MetricSamples): void {
    const byGroup = Map.groupBy(this.#watches.values(), ({ group }) => publicNameOf(group))
    for (const [group, watches] of byGroup) {
      const sumOf = (kind: 'alone' | 'together'): number =>
        watches.reduce((sum, { counts }) => sum + counts[kind], 0)
      samples.add('ringledger_suspect_deliveries_total', sumOf('alone'), group, 'true')
      samples.add('ringledger_suspect_deliveries_total', sumOf('together'), group, 'false')
    }
  }

  /** The consumer group has had a suspect recently, so even a scan without messages matters. */
  watches(pop: Pick<IsolatedPop, 'group'>): boolean {
    return this.#watchOf(pop) !== undefined
  }

  get nextMs(): number {
    if (this.#watches.size === 0) return Number.POSITIVE_INFINITY
    return this.#hasTurnedAway ? 0 : this.#sweepAtMs
  }

  /** Call it before a round is written: the pops that its acknowledgements release then join it. */
  duty(nowMs: number): void {
    if (this.#watches.size === 0) return
    this.#hasTurnedAway = false
    let hasFreed = false
    for (const watch of this.#active) hasFreed = this.#advance(watch, nowMs) || hasFreed
    if (hasFreed) this.#context.popLongPolls.duty(nowMs)
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = nowMs + SWEEP_MS
    for (const watch of this.#watches.values()) {
      this.#assignEarlier(watch, nowMs)
      for (const [consumer, held] of watch.held) {
        held.dropEnded(nowMs)
        if (held.isEmpty(nowMs)) watch.held.delete(consumer)
      }
      if (nowMs >= watch.endMs && !this.#active.has(watch)) this.#watches.delete(watch.group)
    }
  }

  /** Only the next pop learns that an ordered delivery has timed out. */
  #noteTimeouts(window: OrderWindow, { offsets }: ScannedQueue, { mask }: Suspects): void {
    for (let left = mask; left !== 0; left &= left - 1) {
      const offset = offsets[lowestIndex(left)] as number
      const last = window.headAt(offset)?.delivery
      if (last !== undefined && (last.suspectMask & last.bitOf(offset)) !== 0) this.onTimedOut(last)
    }
  }

  /** `isCut`: the scan has left a suspect behind other messages. */
  #selectTogether(
    watch: Watch,
    pop: IsolatedPop,
    selected: ScannedQueue[],
    isCut: boolean,
  ): ScannedQueue[] {
    const { pushConsumer, topic } = pop
    const hadTurn = selected.length > 0 && watch.turns.get(topic.topicName) === 'others'
    if (isCut || hadTurn) watch.turns.set(topic.topicName, 'suspects')
    else watch.turns.delete(topic.topicName)
    if (pushConsumer === undefined || !watch.reservations.has(pushConsumer)) return selected
    if (this.#isIdle(watch, pushConsumer)) {
      this.#endReservation(watch, pushConsumer)
      return selected
    }
    this.#turnAway(watch, pop)
    return []
  }

  #selectAlone(
    watch: Watch,
    pop: IsolatedPop,
    queue: ScannedQueue,
    isLast: boolean,
  ): ScannedQueue[] {
    if (!this.#reserve(watch, pop, queue, isLast)) return []
    watch.turns.set(pop.topic.topicName, 'others')
    return [{ ...cut(queue, 1), suspectMask: 1, isAlone: true }]
  }

  /** True: the consumer holds no other message. */
  #reserve(watch: Watch, pop: IsolatedPop, queue: ScannedQueue, isLast: boolean): boolean {
    const { pushConsumer, topic, queueId, attemptId } = pop
    // Other consumers ask for messages when they are done with the last ones.
    if (pushConsumer === undefined) return true
    this.#active.add(watch)
    const wasMissed = this.#windowOf(pop, queue)?.deliveryOfAttempt(attemptId)?.order?.isAlone
    if (watch.earlier === 'unknown') this.#findEarlier(watch)
    // A suspect with attempts left risks little beside a delivery that the leader has not tracked.
    if (isLast && !wasMissed && watch.earlier !== 'ended') {
      addPoll(watch.waiting, pop)
      return false
    }
    const isFree = wasMissed || this.#isIdle(watch, pushConsumer)
    const state = isFree ? 'delivered' : isLast ? 'last attempt waiting' : 'waiting'
    watch.reservations.set(pushConsumer, {
      topic: topic.topicName,
      queueId,
      state,
      endMs: undefined,
    })
    if (!isFree) this.#turnAway(watch, pop)
    return isFree
  }

  /** It waits for a round, because the table lacks the checkpoints that are in flight. */
  #findEarlier(watch: Watch): void {
    const { clock } = this.#context
    const { table } = this.#log
    watch.earlier = 'requested'
    this.#log.confirmLeadership(() => {
      const open = table.matching(({ group }) => group === watch.group)
      for (const window of this.#windows.all()) {
        if (window.queue.group === watch.group) pushAll(open, window.deliveries())
      }
      watch.earlier = new HeldDeliveries(table)
      const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()]
      for (const delivery of open) {
        const ageMs = wallMs - (delivery.former ?? delivery).popTimeMs
        watch.earlier.add(delivery, nowMs - Math.max(0, ageMs))
      }
      this.#assignEarlier(watch, nowMs)
    })
  }

  /** True: a consumer has become free for its next suspect. */
  #advance(watch: Watch, nowMs: number): boolean {
    const { earlier, reservations, waiting, turnedAway } = watch
    let hasFreed = false
    if (typeof earlier === 'object' && earlier.isEmpty(nowMs)) {
      watch.earlier = 'ended'
      this.#wake(watch, waiting)
    }
    for (const [consumer, reserved] of reservations) {
      const { state } = reserved
      const isOver =
        state === 'delivered'
          ? this.#isIdle(watch, consumer)
          : state === 'waiting' && watch.credit > 0
      if (isOver) {
        this.#endReservation(watch, consumer)
        hasFreed = true
      } else if (reserved.endMs === undefined && this.#isIdle(watch, consumer)) {
        reserved.endMs = nowMs + RESERVED_MS
        this.#wake(watch, waiting)
        hasFreed = true
      }
      if (nowMs >= (reserved.endMs ?? Infinity)) this.#endReservation(watch, consumer)
    }
    if (turnedAway.size > 0) this.#wake(watch, turnedAway, (other) => !reservations.has(other))
    if (reservations.size === 0 && waiting.size === 0) this.#active.delete(watch)
    return hasFreed
  }

  #endReservation(watch: Watch, consumer: string): void {
    watch.reservations.delete(consumer)
    this.#wake(watch, watch.waiting)
  }

  #turnAway(watch: Watch, pop: IsolatedPop): void {
    addPoll(watch.waiting, pop)
    addPoll(watch.turnedAway, pop)
    this.#hasTurnedAway = true
  }

  #wake({ group }: Watch, polls: Polls, mayTake?: (pushConsumer: string) => boolean): void {
    const { liteClients, popLongPolls } = this.#context
    for (const [name, { isLite }] of polls) {
      if (isLite) liteClients.polls.wakeClient(name, mayTake)
      else if (mayTake === undefined) popLongPolls.wakeGroup(name, group)
      else popLongPolls.wakeOne(name, group, -1, mayTake)
    }
    polls.clear()
  }

  #isIdle({ held }: Watch, consumer: string): boolean {
    return held.get(consumer)?.isEmpty(this.#context.clock.monotonicMs()) ?? true
  }

  #windowOf(pop: IsolatedPop, { topic, queueId }: ScannedQueue): OrderWindow | undefined {
    return pop.isOrdered ? this.#windows.get(topic, pop.group, queueId) : undefined
  }

  #watchOf({ group }: Pick<IsolatedPop, 'group'>): Watch | undefined {
    return this.#watches.size === 0 ? undefined : this.#watches.get(group)
  }

  /** Starts or prolongs the consumer group's watch. */
  #watch({ group }: IsolatedPop): Watch {
    const watch: Watch = this.#watches.get(group) ?? {
      group,
      endMs: 0,
      credit: 0,
      isWary: false,
      creditLostMs: 0,
      counts: { sinceMs: this.#context.clock.wallMs(), alone: 0, together: 0 },
      held: new Map(),
      reservations: new Map(),
      earlier: 'unknown',
      turns: new Map(),
      waiting: new Map(),
      turnedAway: new Map(),
    }
    watch.endMs = this.#context.clock.monotonicMs() + WATCH_MS
    this.#watches.set(group, watch)
    return watch
  }
}

/** The suspects before the first one that must be alone. */
function affordable({ mask, lastMask }: Suspects, credit: number): number {
  let paid = 0
  for (let left = mask, count = 0; left !== 0 && count < credit; left &= left - 1, count++) {
    if ((lastMask & left & -left) !== 0) break
    paid |= left & -left
  }
  return paid
}

function addPoll(polls: Polls, { liteClientId, topic }: IsolatedPop): void {
  polls.set(liteClientId ?? topic.topicName, { isLite: liteClientId !== undefined })
}
