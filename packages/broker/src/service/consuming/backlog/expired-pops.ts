/**
 * Counts the messages that retention deletes between a pop and its acknowledgement. The consumer
 * offset has passed them, so only their checkpoints show them, and a failover loses those that were
 * deleted too. Invariant: such a message is counted once, before its checkpoint ends.
 */
import type { Count, CountKind } from '@ringledger/store/state'
import type { GroupQueue } from '../../common/context/open-work.ts'
import type { TermService } from '../../common/context/term.ts'
import type { Needs } from '../context.ts'
import { openPopsIn } from './consumer-lag.ts'

type Context = Needs<'clock' | 'offsets' | 'openWork' | 'store'>

const SLICE_MS = 1
const QUEUES_PER_DUTY = 250

/** The stored count plus the messages that it does not cover yet. */
export function expiredPopsOf(context: Context, queue: GroupQueue): number {
  const keptFrom = context.store.queues.keptMinOffset(queue.topic, queue.queueId)
  // The gap above the consumer offset has the others.
  const to = Math.min(keptFrom, context.offsets.query(queue.topic, queue.group, queue.queueId))
  const uncounted = openPopsIn(context, queue, rowOf(context, queue, 'popsCountedTo'), to)
  return rowOf(context, queue, 'expiredPops') + uncounted
}

export function storeExpiredPops(context: Context, queue: GroupQueue): void {
  const { topic, group, queueId } = queue
  const count = expiredPopsOf(context, queue)
  if (count === rowOf(context, queue, 'expiredPops')) return
  const rows: Count[] = [
    ['expiredPops', queueId, count],
    ['popsCountedTo', queueId, context.store.queues.keptMinOffset(topic, queueId)],
  ]
  context.offsets.updateCounts(topic, group, rows, context.clock.monotonicMs())
}

function rowOf({ offsets }: Context, queue: GroupQueue, kind: CountKind): number {
  return offsets.count(queue.topic, queue.group, kind, queue.queueId)
}

/** Stores the counts after each deletion from the log. */
export class ExpiredPops implements TermService {
  readonly #context: Context
  #checkedPosition = 0
  #unchecked: Iterator<GroupQueue> | undefined

  constructor(context: Context) {
    this.#context = context
  }

  get nextMs(): number {
    return this.#unchecked === undefined ? Number.POSITIVE_INFINITY : 0
  }

  duty(nowMs: number): boolean {
    const { clock, openWork, store } = this.#context
    if (this.#unchecked === undefined) {
      if (store.logFirstPosition === this.#checkedPosition) return false
      this.#unchecked = openWork().pop.checkpoints?.queues()[Symbol.iterator]()
      if (this.#unchecked === undefined) return false
      this.#checkedPosition = store.logFirstPosition
      // The records from which the next leader would recover the positions may be gone too.
      this.#context.offsets.flushWithPositions(nowMs)
    }
    for (let count = 0; count < QUEUES_PER_DUTY; count++) {
      const next = this.#unchecked.next()
      if (next.done === true) {
        this.#unchecked = undefined
        break
      }
      storeExpiredPops(this.#context, next.value)
      if (clock.monotonicMs() - nowMs >= SLICE_MS) break
    }
    return true
  }
}
