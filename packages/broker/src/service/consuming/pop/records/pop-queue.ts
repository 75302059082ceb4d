/**
 * What the leader knows of a consumer group's unordered pops in one queue: its position and its
 * open checkpoints. Invariants: the position never passes a message whose checkpoint is not in the
 * log; pops never move the offset in the log past an unfinished message that only a `pops` record
 * covers, because Apache's broker skips that record.
 */

import type { TermScope } from '../../../common/context/term.ts'
import type { Needs } from '../../context.ts'
import type { PopPosition } from '../../groups/offsets/offsets.ts'
import type { Checkpoint, PoppedQueue } from '../model/checkpoint.ts'

/** The first offsets of a queue's ranges in flight. A reset makes the whole list void. */
export type Reservations = number[]

export interface PoppedRange {
  readonly fromOffset: number
  readonly nextOffset: number
}

export interface PopQueueOwner {
  readonly context: Needs<'clock' | 'offsets' | 'popLongPolls' | 'settings' | 'store'>
  /** Once it is over, no offset may change. */
  readonly scope: TermScope
  /** Grows whenever the result of a `next` may have become smaller. */
  rewindCount: number
  saveLater(queue: PopQueue): void
  /** The offset in the log is about to pass checkpoints that only `pops` records cover. */
  onOverruled(): void
}

export class PopQueue implements PopPosition {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  offset = -1
  /** The open checkpoints that have no committed `ck`, and those on their way into `pops`. */
  popsOnlyCount = 0
  /** The unfinished messages of the table's checkpoints. */
  inflightCount = 0
  /** The offset was reset, and no checkpoint has recorded that yet. */
  hasUnrecordedReset = false
  /** It waits in the owner's list of positions to save. */
  isUnsaved = false
  /** Since the owner last looked for idle queues. */
  wasUsed = true
  /** The owner has forgotten this idle queue. Whoever has kept it must ask for a new one. */
  isDropped = false
  /** Grows when anyone else sets or deletes the offset. */
  detachCount = 0
  readonly #owner: PopQueueOwner
  /** The table's checkpoints. `Checkpoint.next` chains those with the same start offset. */
  #firstChain: Checkpoint | undefined
  /** By start offset. A consumer that keeps up needs none. */
  #otherChains: Map<number, Checkpoint> | undefined
  #reservations: Reservations = []
  #reservedTo = 0
  /** The queue's first offset at the last read. */
  #storedFrom = 0
  #hasStoredStart = false

  constructor(owner: PopQueueOwner, { topic, group, queueId }: PoppedQueue) {
    this.#owner = owner
    this.topic = topic
    this.group = group
    this.queueId = queueId
  }

  get isIdle(): boolean {
    if (this.isUnsaved || this.hasUnrecordedReset || this.hasCheckpoints) return false
    return this.popsOnlyCount + this.#reservations.length === 0
  }

  /** The offset after the committed checkpoints; -1 when the consumer group has none. */
  get position(): number {
    if (this.offset >= 0) return this.offset
    return this.#owner.context.offsets.query(this.topic, this.group, this.queueId)
  }

  /** RocketMQ's limit of messages in flight. Those whose checkpoints are on their way count too. */
  get exceedsThreshold(): boolean {
    const { enablePopMessageThreshold, popInflightMessageThreshold } = this.#owner.context.settings
    if (!enablePopMessageThreshold) return false
    return this.inflightCount + this.peek() - this.position > popInflightMessageThreshold
  }

  get hasCheckpoints(): boolean {
    return this.#firstChain !== undefined || this.#otherChains !== undefined
  }

  chainAt(startOffset: number): Checkpoint | undefined {
    const first = this.#firstChain
    return first?.startOffset === startOffset ? first : this.#otherChains?.get(startOffset)
  }

  setChain(startOffset: number, chain: Checkpoint | undefined): void {
    const others = this.#otherChains
    const isFirst = this.#firstChain?.startOffset === startOffset
    if (isFirst || !this.hasCheckpoints) this.#firstChain = chain
    else if (chain !== undefined) this.#otherChains = (others ?? new Map()).set(startOffset, chain)
    else if (others?.delete(startOffset) && others.size === 0) this.#otherChains = undefined
  }

  find(startOffset: number, popTimeMs: number): Checkpoint | undefined {
    let found = this.chainAt(startOffset)
    while (found !== undefined && found.popTimeMs !== popTimeMs) found = found.next
    return found
  }

  forEach(visit: (checkpoint: Checkpoint) => void): void {
    for (let one = this.#firstChain; one !== undefined; one = one.next) visit(one)
    for (const first of this.#otherChains?.values() ?? []) {
      for (let one: Checkpoint | undefined = first; one !== undefined; one = one.next) visit(one)
    }
  }

  /** The next offset to pop; -1 when the consumer group has none. It takes a pending reset. */
  next(): number {
    this.wasUsed = true
    if (this.offset < 0) {
      const { offsets } = this.#owner.context
      if (offsets.takeReset(this.topic, this.group, this.queueId) !== undefined) {
        this.voidReservations()
        this.hasUnrecordedReset = true
      }
      this.#attach()
    }
    return this.peek()
  }

  /** Like `next`, but changes nothing. */
  peek(): number {
    const { position, topic, group, queueId } = this
    if (this.#reservations.length === 0) return position
    const { offsets } = this.#owner.context
    const isReset = this.offset < 0 && offsets.hasPendingReset(topic, group, queueId)
    return isReset ? position : Math.max(position, this.#reservedTo)
  }

  /** Skips the messages before `nextOffset`. */
  skipTo(nextOffset: number): void {
    this.#noteRead()
    if (this.#reservations.length > 0) this.#reservedTo = Math.max(this.#reservedTo, nextOffset)
    else this.#moveTo(nextOffset)
  }

  /** Reserves a range until `endRange`. */
  reserve({ fromOffset, nextOffset }: PoppedRange): Reservations {
    this.wasUsed = true
    this.#noteRead()
    this.#reservedTo = nextOffset
    this.#reservations.push(fromOffset)
    return this.#reservations
  }

  /** False after a reset. */
  holds(reservations: Reservations): boolean {
    return reservations === this.#reservations
  }

  /** Ends them without a change of the offset. */
  abandon(reservations: Reservations): void {
    if (reservations === this.#reservations) this.voidReservations()
  }

  /** After a failure, the messages from `fromOffset` on are popped again. */
  endRange(reservations: Reservations, fromOffset: number, isCommitted: boolean): void {
    if (reservations !== this.#reservations) return
    reservations[reservations.indexOf(fromOffset)] = reservations.at(-1) as number
    reservations.pop()
    if (!isCommitted) {
      this.#reservedTo = Math.min(this.#reservedTo, fromOffset)
      this.#owner.rewindCount += 1
    }
    // Ranges with lower offsets may still be in flight, or in flight again.
    let offset = this.#reservedTo
    for (const other of reservations) offset = Math.min(offset, other)
    this.#moveTo(offset)
  }

  /** The ranges in flight will not move the position. */
  voidReservations(): void {
    this.#reservations = []
    this.#owner.rewindCount += 1
  }

  /** Passes messages that an earlier leader delivered. They never count as missed. */
  restore({ fromOffset, nextOffset }: PoppedRange): void {
    this.#noteRead()
    if (fromOffset > this.position) this.#moveTo(fromOffset)
    if (!this.#attach() || nextOffset <= this.offset) return
    this.offset = nextOffset
    this.#owner.saveLater(this)
  }

  /** Whether a leader that knows only the offset in the log would pop from `fromOffset` again. */
  isFoundByOffset(fromOffset: number): boolean {
    if (!this.#hasStoredStart && this.#attach()) {
      const stored = this.#owner.context.store.state.offset(this.topic, this.group, this.queueId)
      this.#hasStoredStart = stored >= 0 && stored <= fromOffset
    }
    return this.#hasStoredStart
  }

  save(nowMs: number): boolean {
    if (this.offset < 0) return true
    const offset = this.popsOnlyCount === 0 ? this.offset : this.#firstUncovered()
    const isSaved = this.#owner.context.offsets.savePosition(this, offset, nowMs)
    if (!isSaved || offset < this.offset) this.#owner.saveLater(this)
    return isSaved
  }

  onDetached(): void {
    this.detachCount += 1
    this.#hasStoredStart = false
    this.#owner.rewindCount += 1
    if (this.popsOnlyCount > 0) this.#owner.onOverruled()
  }

  /** The first stored, unfinished message without a `ck`, or else the position. */
  #firstUncovered(): number {
    let first = this.offset
    this.forEach((checkpoint) => {
      if (checkpoint.storage === 'own record' || checkpoint.startOffset >= first) return
      first = Math.min(first, checkpoint.firstOutstanding ?? first)
    })
    const { queues } = this.#owner.context.store
    return Math.min(this.offset, Math.max(first, queues.keptMinOffset(this.topic, this.queueId)))
  }

  /** A message that retention deletes before its checkpoint has committed was still popped. */
  #noteRead(): void {
    const { missed } = this.#owner.context.offsets
    this.#storedFrom = missed.firstKept(this.topic, this.group, this.queueId)
  }

  #attach(): boolean {
    return (
      this.offset >= 0 || (!this.#owner.scope.isOver && this.#owner.context.offsets.attach(this))
    )
  }

  #moveTo(offset: number): void {
    if (this.#owner.scope.isOver) return
    const { clock, offsets } = this.#owner.context
    if (!this.#attach() || offset < this.offset) {
      offsets.update(this.topic, this.group, this.queueId, offset, clock.monotonicMs())
      return
    }
    offsets.advance(this, offset, this.#storedFrom)
    if (this.popsOnlyCount > 0) this.#owner.saveLater(this)
    else this.save(clock.monotonicMs())
  }
}
