/**
 * The window of a queue in key order: a cursor, and the unfinished messages below it, listed by key
 * and without their bodies. Invariants: a message below the cursor is finished unless it has an
 * entry; keys are read in ascending order; only the first entry of a key is ever ready, and only
 * while none is blocked. An SQS queue delivers its successors with it.
 */

import { assert } from '@ringledger/base'
import { msgPhysicalOffset, msgTotalSize } from '@ringledger/protocol'
import type { DeliveryState, OpenWindow } from '../../../common/context/open-work.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import type { Checkpoint, OrderState, PoppedQueue } from '../model/checkpoint.ts'
import { deliveryStateOf, failedMaskOf, visibleAtMsOf } from '../model/order-state.ts'
import type { WindowSection } from '../records/revive-records.ts'
import { ConsumerShares } from './consumer-shares.ts'
import { keyOfMessage } from './message-key.ts'
import type { Head, OrderWindow, SharedTables } from './window.ts'

interface Key {
  readonly hash: number
  first: WindowEntry
  last: WindowEntry
  size: number
}

/** An unfinished message. It acts as a head once it is the first of its key. */
export class WindowEntry implements Head {
  readonly window: KeyWindow
  readonly offset: number
  /** Undefined until the message is read, as are its place and size, and once it is gone. */
  key: Key | undefined
  physicalOffset = 0
  sizeBytes = 0
  /** Its message was deleted. The entry stays for the accounting until the offset passes it. */
  isGone = false
  delivery: Checkpoint | undefined
  deadlineMs = 0
  heapIndex = -1
  previous: WindowEntry | undefined
  next: WindowEntry | undefined
  nextOfKey: WindowEntry | undefined

  constructor(window: KeyWindow, offset: number) {
    this.window = window
    this.offset = offset
  }

  maskIn(delivery: Checkpoint): number {
    return delivery.bitOf(this.offset)
  }

  /** The record of its pop, its acknowledgement or its new invisible time is in flight. */
  get isChanging(): boolean {
    const { delivery, offset } = this
    if (delivery === undefined) return false
    const bit = delivery.openBit(offset)
    const { id, order, writtenOrder } = delivery
    return id < 0 || bit === 0 || visibleAtMsOf(order, bit) !== visibleAtMsOf(writtenOrder, bit)
  }

  /** A consumer is processing it. */
  isHeld(nowMs: number): boolean {
    return this.isChanging || this.stateAt(nowMs) === 'inflight'
  }

  /** The next unfinished message of its key. */
  get successor(): WindowEntry | undefined {
    let next = this.nextOfKey
    while (next !== undefined && next.key === undefined) next = next.nextOfKey
    return next
  }

  /** It waits for an earlier message of its key. */
  get isSuccessor(): boolean {
    return this.key !== undefined && this.key.first !== this
  }

  /** Undefined before its first delivery. */
  stateAt(nowMs: number): DeliveryState | undefined {
    return this.delivery && deliveryStateOf(this.delivery, this.maskIn(this.delivery), nowMs)
  }
}

/** The entries with a delivery are the first of their key. */
function isBlocked({ first }: Key): boolean {
  for (let entry: WindowEntry | undefined = first; entry; entry = entry.successor) {
    if (entry.heapIndex >= 0) return true
    if (entry.delivery === undefined) break
  }
  return false
}

export class KeyWindow implements OrderWindow, OpenWindow {
  readonly queue: PoppedQueue
  /** Tells its records from those of the queue's earlier windows. */
  readonly id: number
  readonly shares: ConsumerShares = new ConsumerShares()
  /** The first messages of the keys that are not blocked, in the order in which they became so. */
  readonly ready: Set<WindowEntry> = new Set()
  /** The first offset that it has not looked at. */
  cursor: number
  /** The consumer offset when the window last saw it. */
  passedTo: number
  /** Committed records describe the window below this offset. */
  recordedTo: number
  /** A new leader needs the records from this offset of the revive topic on. */
  firstRecord = 0
  /** Monotonic time of the last pop. */
  poppedAtMs = 0
  /** Its consumer group has returned to queue order, so it takes no further messages. */
  isDraining = false
  readonly #tables: SharedTables
  readonly #entries = new Map<number, WindowEntry>()
  readonly #keys = new Map<number, Key>()
  /** With the number of messages that count towards their consumer's share. */
  readonly #deliveries = new Map<Checkpoint, number>()
  readonly #byAttempt = new Map<string, Checkpoint>()
  // A list, because a map finds its first element only after skipping all deleted ones.
  #first: WindowEntry | undefined
  #last: WindowEntry | undefined
  /** The keys of this entry and all later ones are unknown, as after a failover. */
  #unread: WindowEntry | undefined
  #minOffset = 0

  constructor(queue: PoppedQueue, id: number, offset: number, tables: SharedTables) {
    this.queue = queue
    this.id = id
    this.cursor = this.passedTo = this.recordedTo = offset
    this.#tables = tables
  }

  get size(): number {
    return this.#entries.size
  }

  get capacity(): number {
    return this.#tables.budget.capacityOf(this.queue.group, this.size)
  }

  get firstUnfinished(): number {
    let entry = this.#first
    while (entry?.isGone) entry = entry.next
    return entry?.offset ?? this.cursor
  }

  /** Where the look-ahead continues. */
  get readOffset(): number {
    return this.#unread?.offset ?? this.cursor
  }

  /** How many messages from `readOffset` on the look-ahead may read now, up to `most`. */
  readableCount(most: number): number {
    const from = this.readOffset
    // A consumer still holds a deleted message, which the consumer offset has to pass first.
    if (from < this.#minOffset) return 0
    if (this.#unread === undefined) {
      return this.isDraining ? 0 : Math.max(0, Math.min(most, this.capacity - this.size))
    }
    let count = 1
    while (count < most && this.#entries.has(from + count)) count += 1
    return count
  }

  /** The messages that a pop may find in a queue that ends at this offset. */
  availableBelow(maxOffset: number): number {
    const unread = this.readableCount(1) > 0 ? Math.max(0, maxOffset - this.readOffset) : 0
    return unread + (this.isDraining ? [...this.deliverable()].length : this.ready.size)
  }

  deliverable(): Iterable<WindowEntry> {
    if (!this.isDraining) return this.ready
    const first = this.#entries.get(this.firstUnfinished)
    return first !== undefined && this.ready.has(first) ? [first] : []
  }

  /** Takes the messages that the look-ahead has found from `readOffset` up to `nextOffset`. */
  add(offsets: readonly number[], bytes: Buffer, nextOffset: number): void {
    const isRereading = this.#unread !== undefined
    let start = 0
    for (const offset of offsets) {
      const entry = isRereading ? this.#entries.get(offset) : this.#append(offset)
      if (entry?.isGone === false) this.#file(entry, bytes, start)
      start += msgTotalSize(bytes, start)
    }
    if (!isRereading) this.cursor = Math.max(this.cursor, nextOffset)
    for (let entry = this.#unread; entry && entry.offset < nextOffset; entry = this.#unread) {
      this.#readAfter(entry)
      if (entry.key === undefined) this.lose(entry)
    }
  }

  /** For a new window, from the records of earlier leaders. */
  restore(unfinished: Iterable<number>, cursor: number): void {
    for (const offset of unfinished) this.#append(offset)
    this.#unread = this.#first
    this.cursor = this.recordedTo = cursor
  }

  /** Frees what can be read again: the keys, and the entries after the last delivery. */
  shrink(): void {
    for (let last = this.#last; last?.offset === this.cursor - 1; last = this.#last) {
      if (last.delivery !== undefined) break
      this.finish(last)
      this.cursor -= 1
    }
    this.recordedTo = Math.min(this.recordedTo, this.cursor)
    if (this.#keys.size === 0) return
    for (const entry of this.#entries.values()) entry.key = entry.nextOfKey = undefined
    this.#keys.clear()
    this.ready.clear()
    this.#unread = this.#entries.get(this.firstUnfinished)
  }

  /** Describes the window from this offset on, for a record. */
  sectionFrom(fromOffset: number): WindowSection {
    const unfinished: number[] = []
    for (let entry = this.#last; entry && entry.offset >= fromOffset; entry = entry.previous) {
      unfinished.push(entry.offset)
    }
    const { passedTo, cursor } = this
    return { passedTo, fromOffset, cursor, unfinished: unfinished.reverse() }
  }

  headAt(offset: number): WindowEntry | undefined {
    return this.#entries.get(offset)
  }

  headsOf(offsets: readonly number[]): WindowEntry[] {
    const heads: WindowEntry[] = []
    for (const offset of offsets) {
      const entry = this.#entries.get(offset)
      if (entry !== undefined) heads.push(entry)
    }
    return heads
  }

  headOfKey(hash: number): WindowEntry | undefined {
    return this.#keys.get(hash)?.first
  }

  /** The head of the key with the most messages. */
  hottestHead(): WindowEntry | undefined {
    let hottest: Key | undefined
    for (const key of this.#keys.values()) if (key.size > (hottest?.size ?? 0)) hottest = key
    return hottest?.first
  }

  deliveries(): Iterable<Checkpoint> {
    return this.#deliveries.keys()
  }

  deliveryOfAttempt(attemptId: string | undefined): Checkpoint | undefined {
    return attemptId === undefined ? undefined : this.#byAttempt.get(attemptId)
  }

  track(delivery: Checkpoint): void {
    const { outstandingMask } = delivery
    const { attemptId, pushConsumer } = delivery.order as OrderState
    const before = this.#deliveries.get(delivery)
    const heldCount = bitCount(outstandingMask & ~failedMaskOf(delivery))
    if (pushConsumer !== undefined) this.shares.add(pushConsumer, heldCount - (before ?? 0))
    if (outstandingMask !== 0) {
      this.#deliveries.set(delivery, heldCount)
      if (before !== undefined) return
      this.#tables.limit.add(this.queue.group)
      if (attemptId !== undefined) this.#byAttempt.set(attemptId, delivery)
    } else if (this.#deliveries.delete(delivery)) {
      this.#tables.limit.remove(this.queue.group)
      if (this.deliveryOfAttempt(attemptId) === delivery)
        this.#byAttempt.delete(attemptId as string)
    }
  }

  setBlocked({ key }: WindowEntry, blocks: boolean): void {
    if (key === undefined) return
    if (blocks || isBlocked(key)) this.ready.delete(key.first)
    else this.ready.add(key.first)
  }

  /** After a failover, a message of its last pop may have its key, and may still be in flight. */
  hasUnreadAfter({ delivery }: WindowEntry): boolean {
    if (this.#unread === undefined || delivery === undefined) return false
    return delivery.openOffsets().some((offset) => offset >= this.readOffset)
  }

  /** Lets other keys pass a ready one whose message cannot be read now. */
  postpone(entry: WindowEntry, untilMs: number): void {
    if (!this.ready.delete(entry)) return
    entry.deadlineMs = untilMs
    this.#tables.blocked.add(entry)
  }

  finish(entry: WindowEntry): void {
    this.#release(entry)
    const { previous, next } = entry
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    entry.previous = entry.next = undefined
    this.#entries.delete(entry.offset)
    this.#tables.budget.add(this.queue.group, -1)
  }

  /** Its message no longer exists, so its key continues. */
  lose(entry: WindowEntry): void {
    this.#release(entry)
    entry.isGone = true
  }

  /** Gives up the deleted messages, except those that a consumer is processing. */
  expireBelow(minOffset: number, nowMs: number): void {
    this.#minOffset = minOffset
    for (let entry = this.#first; entry && entry.offset < minOffset; entry = entry.next) {
      if (!entry.isGone && !entry.isHeld(nowMs)) this.lose(entry)
    }
  }

  /** Follows the consumer offset, which pull consumers and operators move too. */
  passTo(offset: number): void {
    while (this.#first !== undefined && this.#first.offset < offset) this.finish(this.#first)
    this.passedTo = Math.max(this.passedTo, offset)
    this.cursor = Math.max(this.cursor, offset)
  }

  close(): void {
    for (const delivery of this.deliveries()) {
      delivery.finish()
      this.track(delivery)
    }
    while (this.#last !== undefined) this.finish(this.#last)
  }

  isFinished(offset: number): boolean {
    return offset < this.cursor && !this.#entries.has(offset)
  }

  finishedIn(fromOffset: number, toOffset: number): number {
    const from = Math.max(fromOffset, this.passedTo)
    const to = Math.min(toOffset, this.cursor)
    return from >= to ? 0 : to - from - (this.#countBelow(to) - this.#countBelow(from))
  }

  *delivered(): Generator<WindowEntry> {
    for (const delivery of this.deliveries()) {
      for (const entry of this.headsOf(delivery.offsets))
        if (entry.delivery === delivery) yield entry
    }
  }

  checkInvariants(): void {
    const sizes = new Map<Key, number>()
    let [count, readyCount, lastOffset] = [0, 0, this.passedTo - 1]
    for (let entry = this.#first; entry !== undefined; entry = entry.next, count++) {
      const { offset, key, delivery, isGone } = entry
      assert(offset > lastOffset && offset < this.cursor, 'entries ascend up to the cursor')
      assert(!delivery || this.#deliveries.has(delivery), 'a window counts its deliveries')
      assert(!key === (isGone || offset >= this.readOffset), 'keys are read in ascending order')
      lastOffset = offset
      if (key === undefined) continue
      assert(sizes.has(key) !== (key.first === entry), 'a key starts at its lowest offset')
      sizes.set(key, (sizes.get(key) ?? 0) + 1)
      if (key.first !== entry || isBlocked(key)) continue
      assert(this.ready.has(entry), 'a key is blocked or ready')
      readyCount += 1
    }
    assert(count === this.size && readyCount === this.ready.size, 'only listed entries are known')
    for (const key of this.#keys.values()) assert(key.size === sizes.get(key), 'a key has its size')
  }

  #countBelow(offset: number): number {
    if (offset >= this.cursor) return this.size
    let count = 0
    for (let entry = this.#first; entry && entry.offset < offset; entry = entry.next) count += 1
    return count
  }

  #append(offset: number): WindowEntry {
    const entry = new WindowEntry(this, offset)
    entry.previous = this.#last
    if (this.#last === undefined) this.#first = entry
    else this.#last.next = entry
    this.#last = entry
    this.#entries.set(offset, entry)
    this.#tables.budget.add(this.queue.group, 1)
    return entry
  }

  #file(entry: WindowEntry, bytes: Buffer, start: number): void {
    entry.physicalOffset = msgPhysicalOffset(bytes, start)
    entry.sizeBytes = msgTotalSize(bytes, start)
    const hash = keyOfMessage(bytes, start)
    const key = this.#keys.get(hash)
    entry.key = key ?? { hash, first: entry, last: entry, size: 1 }
    if (key === undefined) {
      this.#keys.set(hash, entry.key)
      this.setBlocked(entry, false)
    } else {
      key.last.nextOfKey = entry
      key.last = entry
      key.size += 1
      if (entry.heapIndex >= 0) this.setBlocked(entry, true)
    }
  }

  #readAfter(entry: WindowEntry): void {
    this.#unread = entry.next
    while (this.#unread?.isGone) this.#unread = this.#unread.next
  }

  /** Takes the entry out of its delivery and its key, whose next message becomes ready. */
  #release(entry: WindowEntry): void {
    const { key, delivery } = entry
    entry.key = entry.delivery = undefined
    this.#tables.blocked.remove(entry)
    this.ready.delete(entry)
    if (entry === this.#unread) this.#readAfter(entry)
    if (delivery?.isOutstanding(entry.offset)) {
      delivery.finish(entry.maskIn(delivery))
      this.track(delivery)
    }
    if (key === undefined) return
    key.size -= 1
    if (key.size === 0) this.#keys.delete(key.hash)
    else {
      while (key.first.key === undefined) key.first = key.first.nextOfKey as WindowEntry
      this.setBlocked(key.first, false)
    }
  }
}
