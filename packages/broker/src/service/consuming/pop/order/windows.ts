/**
 * The leader's windows of ordered queues, from their creation to their end. It keeps each in step
 * with its consumer offset, its consumer group's order level and retention. Invariants: a queue has
 * one window per consumer group; a window that was discarded does not return after a failover.
 */

import { assert } from '@ringledger/base'
import { isRetryTopic, type OrderLevel, orderLevelOf } from '@ringledger/protocol'
import { offsetsDeletedBy, type StateRecord } from '@ringledger/store/state'
import { DeadlineHeap } from '../../../../shared/collections/deadline-heap.ts'
import { QueueMap } from '../../../common/context/queue-map.ts'
import { RequestError } from '../../../common/context/request.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { awaitFetch } from '../../../common/messages/queue-reader.ts'
import { isLiteQueue } from '../../../common/topics/lite-names.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../../../common/topics/pop-retry-topics.ts'
import { hasOtherUser } from '../../../common/topics/retry-users.ts'
import type { Needs } from '../../context.ts'
import type { PoppedQueue } from '../model/checkpoint.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import type { RecoveredWindow } from '../records/order-recovery.ts'
import { KeyWindow, type WindowEntry } from './key-window.ts'
import { type Head, type OrderWindow, type SharedTables, SingleKey } from './window.ts'
import { WindowBudget } from './window-budget.ts'
import { WindowResets } from './window-resets.ts'

const SWEEP_MS = 1_000
const MAX_FETCHING = 64
const WINDOWS_PER_DUTY = 256
/** A window without a pop for this time shrinks. */
const IDLE_MS = 300_000

export type WindowsContext = Needs<
  'clock' | 'liteClients' | 'offsets' | 'popLongPolls' | 'settings' | 'store' | 'subscriptionGroups'
>

export class Windows {
  readonly tables: SharedTables
  /** Their messages are on their way to the dead-letter queue, so no pop gets them. */
  readonly withheld: Set<Head> = new Set()
  /** The FIFO queues whose messages are on their way to the end of the log. Their pops wait. */
  readonly moving: Set<string> = new Set()
  /** The windows of key order. */
  readonly keyed: Set<KeyWindow> = new Set()
  /** The queues whose reset a pop has taken, until their next checkpoint. */
  readonly afterReset: QueueMap<PoppedQueue> = new QueueMap()
  readonly #context: WindowsContext
  readonly #log: CheckpointLog
  readonly #resets: WindowResets
  readonly #byQueue = new QueueMap<OrderWindow>()
  /** Those that a pop has left with messages that they had no capacity for. */
  readonly #starved = new Set<KeyWindow>()
  /** Those whose `window` record is in flight. */
  readonly #recording = new Set<KeyWindow>()
  /** Postponed keys whose fetch from the bucket is yet to be awaited, and those for which it is. */
  readonly #unfetched = new Set<WindowEntry>()
  readonly #fetching = new Set<WindowEntry>()
  readonly #behindMoved = new Set<Head>()
  #unswept: Iterator<KeyWindow> | undefined
  #sweepAtMs = 0
  #sweptLogPosition = 0

  constructor(context: WindowsContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
    this.#resets = new WindowResets(context, log)
    const budget = new WindowBudget(context)
    this.tables = { blocked: new DeadlineHeap(), limit: log.limit, budget }
  }

  get(topic: string, group: string, queueId: number): OrderWindow | undefined {
    return this.#byQueue.get(topic, group, queueId)
  }

  keyedOf({ topic, group, queueId }: PoppedQueue): KeyWindow | undefined {
    const window = this.keyed.size === 0 ? undefined : this.get(topic, group, queueId)
    return window instanceof KeyWindow ? window : undefined
  }

  all(): Iterable<OrderWindow> {
    return this.#byQueue.values()
  }

  /** The window for a delivery. In key order, the scan has created it. */
  obtain(queue: PoppedQueue): OrderWindow {
    const known = this.get(queue.topic, queue.group, queue.queueId)
    return known ?? this.#add(new SingleKey(queue, this.tables))
  }

  /** For a pop that is not blocked. Undefined: it reads from its consumer offset, as one key. */
  forScan(group: string, queue: QueueView, offset: number): KeyWindow | undefined {
    const { topic, queueId } = queue
    if (isLiteQueue(topic)) return undefined
    const known = this.get(topic, group, queueId)
    const window = known instanceof KeyWindow ? known : this.#begin(group, queue, offset)
    if (window === undefined) return undefined
    const expiredTo = this.#context.offsets.bounds.expiredTo(topic, group, queueId)
    const minOffset = Math.max(queue.minOffset, expiredTo)
    window.poppedAtMs = this.#context.clock.monotonicMs()
    this.#unblockDue(window.poppedAtMs)
    window.expireBelow(minOffset, window.poppedAtMs)
    this.advance(window)
    if (window.size > 0) return window
    if ((window.isDraining && offset >= window.cursor) || offset > queue.maxOffset) {
      this.#drop(window)
      return undefined
    }
    if (window.cursor < minOffset) this.#pass(window, minOffset)
    return window
  }

  /** After a pop has looked ahead in the window. */
  afterScan(window: KeyWindow): void {
    this.advance(window)
    if (window.size >= window.capacity) this.#starved.add(window)
  }

  #begin(group: string, queue: QueueView, offset: number): KeyWindow | undefined {
    if (this.#levelOf(group) !== 'key') return undefined
    const place = { topic: queue.topic, group, queueId: queue.queueId }
    const known = this.get(queue.topic, group, queue.queueId)
    if (offset >= queue.maxOffset) return undefined
    // Its delivery in queue order has timed out.
    if (known !== undefined) this.#drop(known)
    const id = this.#log.orderRecovery.nextWindowId()
    const window = new KeyWindow(place, id, offset, this.tables)
    window.firstRecord = this.#log.end
    return this.#add(window)
  }

  /** Call `resume` once the window has its deliveries. */
  restore({ queue, id, fromOffset, cursor, unfinished }: RecoveredWindow): KeyWindow {
    const window = new KeyWindow(queue, id, fromOffset, this.tables)
    window.restore(unfinished.keys(), cursor)
    window.firstRecord = this.#log.replayedFrom
    window.poppedAtMs = this.#context.clock.monotonicMs()
    return this.#add(window)
  }

  resume(window: KeyWindow): void {
    const { topic, group, queueId } = window.queue
    // The last leader may have failed between a reset and its record in the revive topic.
    if (this.#context.offsets.hasPendingReset(topic, group, queueId)) this.#discard(window)
    else {
      this.#pass(window, window.firstUnfinished)
      this.#followLevel(window)
    }
  }

  /** Moves the consumer offset to the first unfinished message. True: a pop may find messages. */
  advance(window: OrderWindow): boolean {
    const { queue, firstUnfinished } = window
    if (this.get(queue.topic, queue.group, queue.queueId) !== window) return false
    if (window instanceof KeyWindow) {
      // An unchanged window must not undo a rewind that `followOffset` has yet to see.
      this.#pass(window, firstUnfinished > window.passedTo ? firstUnfinished : -1)
      return window.size === 0 || this.hasAvailable(window)
    }
    if (firstUnfinished > this.#offsetOf(queue)) this.commit(queue, firstUnfinished)
    const isOver = !window.headAt(firstUnfinished)?.delivery?.outstandingMask
    if (isOver) this.#drop(window)
    return isOver
  }

  /** The offset moves first, because the accounting asks the window which messages were missed. */
  #pass(window: KeyWindow, offset: number): void {
    if (offset > this.#offsetOf(window.queue)) this.commit(window.queue, offset)
    window.passTo(this.#offsetOf(window.queue))
  }

  commit({ topic, group, queueId }: PoppedQueue, offset: number): void {
    // A record's result may arrive after the loss of leadership.
    if (this.#log.scope.isOver) return
    const { offsets, clock } = this.#context
    offsets.update(topic, group, queueId, offset, clock.monotonicMs())
  }

  hasAvailable(window: KeyWindow): boolean {
    const { offsets, store } = this.#context
    const { topic, group, queueId } = window.queue
    const queue = store.queues.find(topic, queueId)
    return (
      window.availableBelow(queue ? offsets.bounds.visibleTo(this.#context, queue, group) : 0) > 0
    )
  }

  /**
   * The retry topic of a FIFO queue has its oldest messages. A message of its topic is postponed
   * while the retry topic may have one of the same key.
   */
  followsMoved(head: WindowEntry): boolean {
    const { clock, offsets, store } = this.#context
    const { topic, group } = head.window.queue
    return popRetryTopicsOf(topic, group).some((name) => {
      const queue = store.queues.find(name, 0)
      if (queue === undefined || hasOtherUser(this.#context, name, group)) return false
      const moved = this.keyedOf({ topic: name, group, queueId: 0 })
      const next = moved?.readOffset ?? Math.max(offsets.query(name, group, 0), queue.minOffset)
      if (next >= queue.maxOffset && !moved?.headOfKey(head.key?.hash ?? 0)) return false
      head.window.postpone(head, clock.monotonicMs() + SWEEP_MS)
      this.#behindMoved.add(head)
      return true
    })
  }

  /** After a change of a delivery, which may have freed a key in a retry topic. */
  releaseBehind({ topic, group }: PoppedQueue): void {
    if (this.#behindMoved.size === 0 || !isRetryTopic(topic)) return
    for (const head of this.#behindMoved) {
      if (head.window.queue.group === group) this.#unblock(head as WindowEntry)
    }
  }

  /** Ends a postponement, unless a pop has taken the message meanwhile. */
  #unblock(head: WindowEntry): void {
    this.#behindMoved.delete(head)
    if ((head.stateAt(this.#context.clock.monotonicMs()) ?? 'ready') !== 'ready') return
    this.tables.blocked.remove(head)
    head.window.setBlocked(head, false)
    this.wake(head.window)
  }

  /** `mayTake` selects the push consumers whose long polls may be woken. */
  wake({ queue }: OrderWindow, mayTake?: (pushConsumer: string) => boolean): void {
    const { popLongPolls, liteClients } = this.#context
    const { topic, group, queueId } = queue
    const popped = poppedTopicOf(topic, group)
    if (isLiteQueue(topic)) liteClients.wake(topic, group)
    // The pop of any queue also reads the retry topics.
    else popLongPolls.wakeOne(popped, group, popped === topic ? queueId : -1, mayTake)
  }

  applyReset(topic: string, group: string, queueId: number): void {
    if (this.#resets.blocks(topic, group, queueId)) return
    if (this.#context.offsets.takeReset(topic, group, queueId) === undefined) return
    this.afterReset.set(topic, group, queueId, { topic, group, queueId })
    const window = this.get(topic, group, queueId)
    if (window !== undefined) this.#drop(window)
  }

  /** After `applyReset`. True: the pop must wait for a reset or a move, and is then woken. */
  awaitReset(topic: string, group: string, queueId: number): boolean {
    if (this.#resets.blocks(topic, group, queueId) || this.moving.has(group)) return true
    if (this.#levelOf(group) !== 'key' || isLiteQueue(topic)) return false
    return this.#resets.awaitConfirmation(topic, group, queueId)
  }

  /** Pull consumers and operators move the consumer offset too. */
  followOffset(topic: string, group: string, queueId: number): void {
    const window = this.get(topic, group, queueId)
    if (window === undefined) return
    const offset = this.#offsetOf(window.queue)
    if (window instanceof KeyWindow) {
      const isResetting = this.#context.offsets.hasPendingReset(topic, group, queueId)
      if (offset === window.passedTo || isResetting) return
      if (offset < window.passedTo) this.#discard(window)
      else this.advance(window)
    } else {
      const [delivery] = window.deliveries()
      if (!delivery || delivery.id < 0 || offset <= (delivery.offsets.at(-1) as number)) return
      this.#drop(window)
    }
    this.wake(window)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'resetOffset') {
      this.#onReset(
        record.topic,
        record.group,
        record.entries.map(([queueId]) => queueId),
      )
    }
    const isDeleted = offsetsDeletedBy(record)
    if (isDeleted !== undefined) {
      for (const queue of this.afterReset.values())
        if (isDeleted(queue)) this.afterReset.delete(queue.topic, queue.group, queue.queueId)
    }
    if (this.#byQueue.size === 0) return
    if (record.kind === 'offsets') {
      for (const [topic, group, queueId] of record.entries) this.followOffset(topic, group, queueId)
    } else if (isDeleted !== undefined) {
      for (const one of this.all()) if (isDeleted(one.queue)) this.#discard(one)
    } else if (record.kind === 'deleteGroup') {
      for (const one of this.all()) {
        // Offsets that are kept for a later consumer group include what is finished above them.
        const isKept = one instanceof KeyWindow
        if (one.queue.group === record.group && !isKept) this.#discard(one)
      }
    } else if (record.kind === 'group') {
      const { groupName } = record.config
      for (const one of this.keyed) if (one.queue.group === groupName) this.#followLevel(one)
    }
  }

  /**
   * A window's next record would undo the reset, and so would the records of one that has ended.
   */
  #onReset(topic: string, group: string, queueIds: readonly number[]): void {
    const windows = queueIds.flatMap((queueId) => this.keyedOf({ topic, group, queueId }) ?? [])
    for (const window of windows) this.#drop(window)
    const reset = { topic, group, queueIds }
    // Only pops in key order wait for the record.
    if (windows.length > 0 || this.#levelOf(group) === 'key') this.#resets.write(reset)
    else this.#log.noteReset(reset)
  }

  #followLevel(window: KeyWindow): void {
    const config = this.#context.subscriptionGroups.get(window.queue.group)
    if (config === undefined) return
    const level = orderLevelOf(config)
    window.isDraining = level !== 'key'
    if (level === undefined) this.#discard(window)
    this.wake(window)
  }

  get nextMs(): number {
    if (this.#unfetched.size > 0) return 0
    const nextMs = Math.min(this.tables.blocked.nextMs, this.#resets.nextMs)
    return this.keyed.size === 0 ? nextMs : Math.min(nextMs, this.#sweepAtMs)
  }

  duty(nowMs: number): void {
    this.#unblockDue(nowMs)
    this.#resets.duty(nowMs)
    for (const head of this.#unfetched) this.#fetch(head)
    if (this.keyed.size === 0) return
    const { logFirstPosition } = this.#context.store
    if (nowMs < this.#sweepAtMs && logFirstPosition === this.#sweptLogPosition) return
    this.#sweptLogPosition = logFirstPosition
    this.#sweepAtMs = nowMs
    this.#unswept ??= this.keyed.values()
    for (let count = 0; count < WINDOWS_PER_DUTY; count++) {
      const { done, value } = this.#unswept.next()
      if (done) {
        this.#unswept = undefined
        this.#sweepAtMs = nowMs + SWEEP_MS
        return
      }
      this.#sweep(value, nowMs)
    }
  }

  /** Ends a key's postponement as soon as its message has arrived from the bucket. */
  awaitFetch(head: WindowEntry): void {
    const hasCapacity = this.#unfetched.size + this.#fetching.size < MAX_FETCHING
    if (hasCapacity && !this.#fetching.has(head)) this.#unfetched.add(head)
  }

  #fetch(head: WindowEntry): void {
    const { store } = this.#context
    const { window, offset } = head
    this.#unfetched.delete(head)
    this.#fetching.add(head)
    const read = (): boolean => {
      const queue = store.queues.find(window.queue.topic, window.queue.queueId)
      try {
        return queue !== undefined && awaitFetch(this.#context, queue, offset)
      } catch (error) {
        // The bucket is unavailable.
        if (error instanceof RequestError) return false
        throw error
      }
    }
    const use = (hasArrived: boolean): void => {
      this.#fetching.delete(head)
      if (hasArrived) this.#unblock(head)
    }
    store.reads.load({ read, use })
  }

  #unblockDue(nowMs: number): void {
    const { blocked } = this.tables
    for (let head = blocked.takeDue(nowMs); head !== undefined; head = blocked.takeDue(nowMs)) {
      this.#behindMoved.delete(head)
      head.window.setBlocked?.(head, false)
      this.wake(head.window)
    }
  }

  /** Handles what changes without an event of the window: retention, shares and the budget. */
  #sweep(window: KeyWindow, nowMs: number): void {
    const { offsets, store } = this.#context
    const { topic, group, queueId } = window.queue
    const [size, readyCount] = [window.size, window.ready.size]
    const read = (): number => offsets.missed.firstKept(topic, group, queueId)
    window.expireBelow(store.reads.blocking('first offset', read), nowMs)
    const hasMessages = this.advance(window)
    const hasExpired = window.size !== size || window.ready.size !== readyCount
    const hasGrown = window.size < window.capacity && this.#starved.delete(window)
    if ((window.shares.expire(nowMs) || hasExpired || hasGrown) && hasMessages) this.wake(window)
    if (nowMs - window.poppedAtMs >= IDLE_MS) window.shrink()
    if (window.passedTo === window.cursor) this.#drop(window)
    else if (window.firstRecord < this.#log.staleBelow()) this.#record(window)
  }

  /** Writes the whole window, so that a new leader no longer needs its earlier records. */
  #record(window: KeyWindow): void {
    if (this.#recording.has(window)) return
    // Acknowledgements refer to the checkpoints that are open now.
    let firstRecord = this.#log.end
    for (const { recordOffset } of window.deliveries()) {
      if (recordOffset >= 0) firstRecord = Math.min(firstRecord, recordOffset)
    }
    if (firstRecord <= window.firstRecord) return
    const section = window.sectionFrom(window.passedTo)
    const record = { queue: window.queue, windowId: window.id, section }
    const isAccepted = this.#log.writeWindow(record, ({ ok }) => {
      this.#recording.delete(window)
      if (ok) window.firstRecord = firstRecord
    })
    if (isAccepted) this.#recording.add(window)
  }

  checkInvariants(): void {
    this.tables.blocked.checkInvariants()
    let size = 0
    for (const window of this.keyed) {
      assert(this.keyedOf(window.queue) === window, 'a queue has one window')
      window.checkInvariants()
      size += window.size
    }
    assert(size === this.tables.budget.size, 'every entry counts against the budget')
    for (const window of this.#starved) assert(this.keyed.has(window), 'a dropped window is freed')
  }

  #levelOf(group: string): OrderLevel | undefined {
    return orderLevelOf(this.#context.subscriptionGroups.get(group))
  }

  #offsetOf({ topic, group, queueId }: PoppedQueue): number {
    return this.#context.offsets.query(topic, group, queueId)
  }

  #add<Added extends OrderWindow>(window: Added): Added {
    const { topic, group, queueId } = window.queue
    this.#byQueue.set(topic, group, queueId, window)
    if (window instanceof KeyWindow) this.keyed.add(window)
    return window
  }

  /** Drops a window whose records no longer apply. */
  #discard(window: OrderWindow): void {
    const { topic, group, queueId } = window.queue
    this.#drop(window)
    if (window instanceof KeyWindow) this.#resets.write({ group, topic, queueIds: [queueId] })
  }

  #drop(window: OrderWindow): void {
    const { topic, group, queueId } = window.queue
    this.#byQueue.delete(topic, group, queueId)
    window.close(this.tables)
    for (const head of this.#behindMoved) if (head.window === window) this.#behindMoved.delete(head)
    if (!(window instanceof KeyWindow)) return
    this.keyed.delete(window)
    this.#starved.delete(window)
  }
}
