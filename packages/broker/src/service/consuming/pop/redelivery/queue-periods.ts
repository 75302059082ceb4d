/**
 * Applies the retention periods of SQS queues and the delays of FIFO queues: it updates their
 * `QueueBounds`, moves their offsets past expired messages, and wakes pops for visible ones.
 * Invariant: it changes no offset of another consumer group.
 */
import { orderLevelOf, sqsDelayMsOf, sqsRetentionMsOf, sqsTopicOf } from '@ringledger/protocol'
import { PENDING, type ReadWait } from '@ringledger/store'
import type { ConsumerGroupConfig, StateRecord } from '@ringledger/store/state'
import { DeadlineHeap } from '../../../../shared/collections/deadline-heap.ts'
import { type QueueView, queuesOf } from '../../../common/context/store-view.ts'
import type { Needs } from '../../context.ts'
import { popRetryTopicsOf } from '../model/receipt.ts'
import type { Windows } from '../order/windows.ts'
import type { PopPositions } from '../records/pop-positions.ts'

const SWEEP_MS = 5_000
/** Under steady sends, a message becomes visible every millisecond. */
const LEAST_PAUSE_MS = 20
const QUEUES_PER_DUTY = 100

export interface TimedQueue {
  readonly group: string
  readonly topic: string
  readonly isFifo: boolean
  readonly retentionMs: number | undefined
  readonly delayMs: number
  deadlineMs: number
  heapIndex: number
}

type Context = Needs<'clock' | 'offsets' | 'popLongPolls' | 'store' | 'subscriptionGroups'>

export class QueuePeriods {
  readonly #context: Context
  readonly #positions: PopPositions
  readonly #windows: Windows
  readonly #wait: ReadWait
  readonly #byGroup = new Map<string, TimedQueue>()
  readonly #deadlines = new DeadlineHeap<TimedQueue>()
  /** The SQS queue that is being checked, with what is left of it. */
  #current: { readonly timed: TimedQueue; readonly queues: QueueView[] } | undefined

  constructor(context: Context, positions: PopPositions, windows: Windows) {
    this.#context = context
    this.#positions = positions
    this.#windows = windows
    this.#wait = context.store.reads.newWait()
    for (const config of context.subscriptionGroups.all()) this.#note(config.groupName, config)
  }

  get nextMs(): number {
    if (this.#current === undefined) return this.#deadlines.nextMs
    return this.#wait.isWaiting ? Number.POSITIVE_INFINITY : 0
  }

  all(): Iterable<TimedQueue> {
    return this.#byGroup.values()
  }

  /** False once the queue was deleted, or has other periods. */
  isCurrent(timed: TimedQueue): boolean {
    return this.#byGroup.get(timed.group) === timed && !this.#positions.scope.isOver
  }

  /** The queues of its topic, and then its retry queues. */
  queuesOf({ topic, group }: TimedQueue): QueueView[] {
    const { queues } = this.#context.store
    return [topic, ...popRetryTopicsOf(topic, group)].flatMap((name) => queuesOf(queues, name))
  }

  /** Takes a pending reset, as a pop would. False: the offset cannot move yet. */
  mayPass({ group, isFifo }: TimedQueue, { topic, queueId }: QueueView): boolean {
    const positions = isFifo ? this.#windows : this.#positions
    positions.applyReset(topic, group, queueId)
    return !isFifo || !this.#windows.awaitReset(topic, group, queueId)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'group') this.#note(record.config.groupName, record.config)
    else if (record.kind === 'deleteGroup') this.#note(record.group, undefined)
    else if (record.kind === 'deleteTopic') {
      this.#context.offsets.bounds.forget(({ topic }) => topic === record.topic)
    }
  }

  duty(nowMs: number): void {
    for (let count = 0; count < QUEUES_PER_DUTY; count++) {
      if (this.#current === undefined) {
        const timed = this.#deadlines.takeDue(nowMs)
        if (timed === undefined) return
        timed.deadlineMs = nowMs + Math.min(SWEEP_MS, timed.delayMs || SWEEP_MS)
        this.#current = { timed, queues: this.queuesOf(timed) }
      }
      const { timed, queues } = this.#current
      const queue = queues.at(-1)
      if (queue === undefined || !this.isCurrent(timed)) {
        if (this.isCurrent(timed)) this.#deadlines.add(timed)
        this.#current = undefined
      } else if (queue.deleted || this.#check(timed, queue, nowMs)) queues.pop()
      else if (this.#wait.isWaiting) return
    }
  }

  close(): void {
    this.#context.offsets.bounds.forget(() => true)
  }

  /** False: it must be repeated. */
  #check(timed: TimedQueue, queue: QueueView, nowMs: number): boolean {
    const context = this.#context
    const { offsets, popLongPolls, store } = context
    const { bounds } = offsets
    const { group, delayMs } = timed
    const found = store.reads.attempt(this.#wait, () => ({
      leftMs: bounds.reveal(context, queue, group),
      hasMore: bounds.expire(context, queue, group),
    }))
    if (found === PENDING) return false
    this.#passExpired(timed, queue)
    if (delayMs > 0 && queue.topic === timed.topic) {
      timed.deadlineMs = Math.min(timed.deadlineMs, nowMs + Math.max(found.leftMs, LEAST_PAUSE_MS))
      const place = { topic: queue.topic, group, queueId: queue.queueId }
      const next = this.#windows.keyedOf(place)?.cursor ?? this.#offsetOf(group, queue)
      const hasUnread = bounds.visibleTo(context, queue, group) > next
      if (hasUnread) popLongPolls.wakeOne(queue.topic, group, queue.queueId)
    }
    return !found.hasMore
  }

  #passExpired(timed: TimedQueue, queue: QueueView): void {
    const { topic, queueId } = queue
    const { group, isFifo } = timed
    const to = this.#context.offsets.bounds.expiredTo(topic, group, queueId)
    if (to <= this.#offsetOf(group, queue) || !this.mayPass(timed, queue)) return
    if (!isFifo) this.#positions.skipTo(topic, group, queueId, to)
    // A window gives up its expired messages itself, and then ends.
    else if (this.#windows.get(topic, group, queueId) === undefined)
      this.#windows.commit({ topic, group, queueId }, to)
  }

  #offsetOf(group: string, { topic, queueId }: QueueView): number {
    return Math.max(0, this.#context.offsets.query(topic, group, queueId))
  }

  #note(group: string, config: ConsumerGroupConfig | undefined): void {
    const topic = sqsTopicOf(config)
    const [retentionMs, delayMs] = [sqsRetentionMsOf(config), sqsDelayMsOf(config)]
    const isFifo = orderLevelOf(config) !== undefined
    const known = this.#byGroup.get(group)
    if (known !== undefined) {
      const hasSamePeriods = known.retentionMs === retentionMs && known.delayMs === delayMs
      if (hasSamePeriods && known.topic === topic && known.isFifo === isFifo) return
      this.#byGroup.delete(group)
      this.#deadlines.remove(known)
      this.#context.offsets.bounds.forget((queue) => queue.group === group)
      if (known.delayMs > delayMs) this.#context.popLongPolls.wakeGroup(known.topic, group)
    }
    if (topic === undefined || (retentionMs === undefined && delayMs === 0)) return
    const timed = { group, topic, isFifo, retentionMs, delayMs, deadlineMs: 0, heapIndex: -1 }
    this.#byGroup.set(group, timed)
    this.#deadlines.add(timed)
  }
}
