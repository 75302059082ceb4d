/**
 * Delivers suspects (`suspects.ts`) alone, by shortening what a scan has found. It serves unordered
 * pops, both order levels and lite topics, and has state only for consumer groups with suspects.
 * Invariants: a response with a suspect has no other message; a push consumer, which prefetches,
 * holds no other message beside one; a pop that was turned away is woken.
 */

import { msgTotalSize } from '@ringledger/protocol'
import type { Needs } from '../context.ts'
import type { Checkpoint } from './checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import { HeldDeliveries } from './held-deliveries.ts'
import type { OrderWindow } from './order/window.ts'
import type { Windows } from './order/windows.ts'
import type { PopRequest } from './pop-request.ts'
import type { ScannedQueue } from './scanned-messages.ts'
import { firstSuspectIn } from './suspects.ts'

const SWEEP_MS = 1_000
/** A consumer that has finished its messages asks for the suspect again within this time. */
const RESERVED_MS = 2_000
/** A watch ends this long after its last suspect. */
const WATCH_MS = 300_000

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
  /** Undefined while the consumer holds messages. */
  endMs: number | undefined
}

/** Long polls to wake, by topic or by lite client. */
type Polls = Map<string, { readonly isLite: boolean }>

/** What the leader tracks of a consumer group since it has met a suspect. */
interface Watch {
  readonly group: string
  endMs: number
  /** By push consumer, like the next. */
  readonly held: Map<string, HeldDeliveries>
  readonly reservations: Map<string, Reservation>
  /** From before the watch, or from an earlier leader. Any consumer may hold them. */
  earlier: HeldDeliveries | 'unknown' | 'requested' | 'ended'
  /** The topics whose last pop has left a suspect behind other messages. */
  readonly passedTopics: Set<string>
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

  /** Only the first message of a scan can be delivered alone, so a backlog would starve it. */
  readsRetriesFirst(pop: IsolatedPop): boolean {
    const watch = this.#watchOf(pop)
    if (watch === undefined) return false
    if (pop.pushConsumer !== undefined && watch.reservations.has(pop.pushConsumer)) return true
    return watch.passedTopics.has(pop.topic.topicName)
  }

  /** What a pop that is not paused may deliver: `found` itself, or parts that share its buffers. */
  select(pop: IsolatedPop, found: ScannedQueue[]): ScannedQueue[] {
    let selected = found
    for (let at = 0; at < found.length; at++) {
      const queue = found[at] as ScannedQueue
      const index = firstSuspectIn(this.#context, pop, queue, this.#windowOf(pop, queue))
      if (index === 0 && at === 0) return this.#selectAlone(pop, queue)
      if (index >= 0 && selected === found) selected = found.slice(0, at)
      if (index !== 0 && selected !== found) selected.push(index < 0 ? queue : cut(queue, index))
    }
    const watch = selected === found ? this.#watchOf(pop) : this.#watch(pop)
    if (watch === undefined) return found
    if (selected === found) watch.passedTopics.delete(pop.topic.topicName)
    else watch.passedTopics.add(pop.topic.topicName)
    const { pushConsumer } = pop
    if (pushConsumer === undefined || !watch.reservations.has(pushConsumer)) return selected
    if (this.#isIdle(watch, pushConsumer)) {
      this.#endReservation(watch, pushConsumer)
      return selected
    }
    this.#turnAway(watch, pop)
    return []
  }

  /** Call it for each checkpoint of a pop, before the next pop scans. */
  onDelivered(pop: Pick<IsolatedPop, 'group' | 'pushConsumer'>, delivery: Checkpoint): void {
    const watch = this.#watchOf(pop)
    if (watch === undefined || pop.pushConsumer === undefined) return
    const held = watch.held.get(pop.pushConsumer) ?? new HeldDeliveries(this.#log.table)
    watch.held.set(pop.pushConsumer, held)
    held.add(delivery, this.#context.clock.monotonicMs())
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
      for (const [consumer, held] of watch.held) {
        held.dropEnded(nowMs)
        if (held.isEmpty(nowMs)) watch.held.delete(consumer)
      }
      if (nowMs >= watch.endMs && !this.#active.has(watch)) this.#watches.delete(watch.group)
    }
  }

  #selectAlone(pop: IsolatedPop, queue: ScannedQueue): ScannedQueue[] {
    const { pushConsumer, topic, queueId, attemptId } = pop
    const watch = this.#watch(pop)
    const alone = [{ ...cut(queue, 1), isAlone: true }]
    watch.passedTopics.delete(topic.topicName)
    // Other consumers ask for messages when they are done with the last ones.
    if (pushConsumer === undefined) return alone
    this.#active.add(watch)
    const wasMissed = this.#windowOf(pop, queue)?.deliveryOfAttempt(attemptId)?.order?.isAlone
    if (!wasMissed && watch.earlier !== 'ended') {
      if (watch.earlier === 'unknown') this.#findEarlier(watch)
      addPoll(watch.waiting, pop)
      return []
    }
    watch.reservations.set(pushConsumer, { topic: topic.topicName, queueId, endMs: undefined })
    if (wasMissed || this.#isIdle(watch, pushConsumer)) return alone
    this.#turnAway(watch, pop)
    return []
  }

  /** It waits for a round, because the table lacks the checkpoints that are in flight. */
  #findEarlier(watch: Watch): void {
    const { clock } = this.#context
    const { table } = this.#log
    watch.earlier = 'requested'
    this.#log.confirmLeadership(() => {
      const open = table.matching(({ group }) => group === watch.group)
      for (const window of this.#windows.all()) {
        if (window.queue.group === watch.group) open.push(...window.deliveries())
      }
      watch.earlier = new HeldDeliveries(table)
      const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()]
      for (const delivery of open) {
        const ageMs = wallMs - (delivery.former ?? delivery).popTimeMs
        watch.earlier.add(delivery, nowMs - Math.max(0, ageMs))
      }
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
      if (reserved.endMs === undefined && this.#isIdle(watch, consumer)) {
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
      held: new Map(),
      reservations: new Map(),
      earlier: 'unknown',
      passedTopics: new Set(),
      waiting: new Map(),
      turnedAway: new Map(),
    }
    watch.endMs = this.#context.clock.monotonicMs() + WATCH_MS
    this.#watches.set(group, watch)
    return watch
  }
}

function addPoll(polls: Polls, { liteClientId, topic }: IsolatedPop): void {
  polls.set(liteClientId ?? topic.topicName, { isLite: liteClientId !== undefined })
}

/** The first `count` messages. The next pop continues with the others. */
function cut(queue: ScannedQueue, count: number): ScannedQueue {
  const { offsets, bytes } = queue
  let sizeBytes = 0
  for (let at = 0; at < count; at++) sizeBytes += msgTotalSize(bytes, sizeBytes)
  return {
    ...queue,
    offsets: offsets.slice(0, count),
    bytes: bytes.subarray(0, sizeBytes),
    nextOffset: offsets[count] ?? queue.nextOffset,
  }
}
