/**
 * Moves retries when a consumer group changes between pull and POP. Pull consumers read only
 * `%RETRY%group`, and POP consumers only the POP retry topic of their topic. The mover consumes the
 * retry queue that was left, and writes each retry where the present consumers read. Delayed
 * retries and open pops follow when they are due. A closed lane's messages take the same path.
 * Invariant: a consumer offset passes a message only after its copy has committed, so a failover
 * can duplicate it, but not lose it.
 */

import { rethrowIfBroken } from '@ringledger/base'
import {
  isReadable,
  isRetryTopic,
  MessageView,
  msgTotalSize,
  PropertyName,
  retryTopicOf,
} from '@ringledger/protocol'
import { isBatchTopic } from '@ringledger/store/state'
import { Join } from '../../../common/context/join.ts'
import { RequestError } from '../../../common/context/request.ts'
import {
  appendRetries,
  deadLetterTarget,
  popTarget,
  prepareTarget,
  pullTarget,
} from '../../../common/retries/retry-writer.ts'
import { StatName } from '../../../common/stats/stats.ts'
import type { ConsumingContext } from '../../context.ts'
import { hasOtherUser, isForeignRetryTopic, popRetryTarget } from '../../groups/retry-owners.ts'
import { PopScan, type PopScanResult } from '../delivery/pop-scan.ts'
import { queueKeyOf } from '../model/checkpoint.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../model/receipt.ts'
import type { ScannedQueue } from '../model/scanned-messages.ts'
import type { PopPositions } from '../records/pop-positions.ts'
import { type Convert, convertedCopy, type Move, type MovedRetry } from './moves.ts'
import { StuckMoves } from './stuck-moves.ts'

/** Also the pause after a failure. */
const SWEEP_MS = 1_000
const CHECKS_PER_DUTY = 256
/** Between the duties of one sweep, which bounds its CPU time with many consumer groups. */
const PAUSE_MS = 50
/** Retry queues that are moved at once, each with the messages of one pop in flight. */
const MAX_MOVES = 8

export class RetryMover {
  readonly #context: ConsumingContext
  readonly #positions: PopPositions
  readonly #scan: PopScan
  readonly #stuck: StuckMoves
  readonly #moving = new Set<string>()
  /** Moves that continue with their next messages. */
  readonly #ready: Move[] = []
  /** By queue, oldest first. */
  readonly #offered = new Map<string, Move>()
  #sweep: Generator<Move | undefined> | undefined
  #sweepAtMs = 0

  constructor(context: ConsumingContext, positions: PopPositions) {
    this.#context = context
    this.#positions = positions
    this.#scan = new PopScan(context, positions)
    this.#stuck = new StuckMoves(context, positions, (move) => this.#converterOf(move))
  }

  /** It starts when there is capacity, unless the queue is being moved. */
  offer(move: Move): void {
    if (!this.#moving.has(queueKeyOf(move))) this.#offered.set(queueKeyOf(move), move)
  }

  get nextMs(): number {
    return Math.min(this.#stuck.nextMs, this.#movesMs)
  }

  get #movesMs(): number {
    if (this.#ready.length > 0) return 0
    if (this.#moving.size >= MAX_MOVES) return Number.POSITIVE_INFINITY
    if (this.#offered.size > 0) return 0
    const hasChecks = this.#sweep !== undefined || this.#context.consumers.readModes.hasActive
    return hasChecks ? this.#sweepAtMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    this.#stuck.duty(nowMs)
    if (nowMs < this.#movesMs) return false
    const [offered] = this.#offered.values()
    const ready = this.#ready.shift()
    if (ready !== undefined) this.#step(ready)
    else if (offered === undefined) this.#continueSweep(nowMs)
    else this.#begin(offered)
    return this.#movesMs === 0
  }

  #begin(move: Move): void {
    const key = queueKeyOf(move)
    this.#offered.delete(key)
    if (this.#moving.has(key)) return
    this.#moving.add(key)
    this.#ready.push(move)
  }

  #continueSweep(nowMs: number): void {
    this.#sweep ??= this.#backlogs(nowMs)
    this.#sweepAtMs = nowMs + PAUSE_MS
    for (let count = 0; count < CHECKS_PER_DUTY && this.#moving.size < MAX_MOVES; count++) {
      const { done, value: move } = this.#sweep.next()
      if (done) {
        this.#sweep = undefined
        this.#sweepAtMs = nowMs + SWEEP_MS
        return
      }
      if (move !== undefined) this.#begin(move)
    }
  }

  /** The retry queues that were left with messages. Yields undefined after each other check. */
  *#backlogs(nowMs: number): Generator<Move | undefined> {
    const { topics } = this.#context
    const { readModes } = this.#context.consumers
    const ifDue = (move: Move): Move | undefined =>
      this.#hasBacklog(move) && this.#converterOf(move) ? move : undefined
    for (const group of readModes.active(nowMs)) {
      const topic = retryTopicOf(group)
      const queueCount = topics.get(topic)?.readQueueNums ?? 0
      for (let queueId = 0; queueId < queueCount; queueId++) yield ifDue({ group, topic, queueId })
      for (const source of readModes.topicsOf(group)) {
        // Most consumer groups never pull, and building the names costs more than this.
        if (readModes.retryQueuesAfterPop(group, source).length === 0) {
          yield
          continue
        }
        for (const name of popRetryTopicsOf(source, group)) {
          yield ifDue({ group, topic: name, queueId: 0, source })
        }
      }
      yield
    }
  }

  #hasBacklog({ group, topic, queueId }: Move): boolean {
    const { offsets, store, topics } = this.#context
    const queue = topics.get(topic) && store.queues.find(topic, queueId)
    if (queue === undefined) return false
    // Expired retries are reported until the offset has passed them, and no consumer does that.
    return queue.maxOffset > Math.max(offsets.query(topic, group, queueId), 0)
  }

  /** Undefined if the retries must stay where they are. */
  #converterOf({ group, topic, queueId, source, converter }: Move): Convert | undefined {
    if (converter !== undefined) return converter()
    const context = this.#context
    const { readModes } = context.consumers
    const pulled = context.topics.get(retryTopicOf(group))
    // An administrator may have closed it to hold the retries back.
    if (pulled === undefined || !isReadable(pulled.perm)) return undefined
    if (source === undefined) {
      if (!readModes.hasLeftRetryQueue(group, queueId)) return undefined
      return (retry) => forPop(retry, group, context)
    }
    const to = readModes.retryQueuesAfterPop(group, source).find((id) => id < pulled.readQueueNums)
    if (to === undefined) return undefined
    // Once all its retries have expired, nothing in the topic shows whose they were.
    const { queues } = context.store
    const isEmpty = queues.minOffset(topic, queueId) === queues.maxOffset(topic, queueId)
    const isOwn = isEmpty && !hasOtherUser(context, topic, group)
    if (!isOwn && isForeignRetryTopic(context, topic, group)) return undefined
    return () => [pullTarget(group, source, to), { reason: 'moved', failedTopic: source }]
  }

  #step(move: Move): void {
    const { store, topics } = this.#context
    const read = (): { found: PopScanResult; convert: Convert } | undefined => {
      const config = this.#positions.scope.isOver ? undefined : topics.get(move.topic)
      const convert = config && this.#converterOf(move)
      if (config === undefined || convert === undefined) return undefined
      return { found: this.#scan.runQueue(move.group, config, move.queueId), convert }
    }
    const fail = (error: unknown): void => {
      // The bucket is unavailable.
      if (!(error instanceof RequestError)) throw error
      this.#end(move, false)
    }
    const use = (result: ReturnType<typeof read>): void => {
      const [queue] = result?.found.queues ?? []
      if (result !== undefined && queue !== undefined) this.#copy(move, queue, result.convert)
      else this.#end(move, result?.found.hasUnread === true)
    }
    try {
      store.reads.load({ read, use, fail })
    } catch (error) {
      fail(error)
    }
  }

  #copy(move: Move, queue: ScannedQueue, convert: Convert): void {
    const context = this.#context
    const copies: MovedRetry[] = []
    let { nextOffset } = queue
    for (let at = 0, start = 0; start < queue.bytes.length; at++) {
      const message = new MessageView(queue.bytes.subarray(start))
      const offset = queue.offsets[at] as number
      start += msgTotalSize(queue.bytes, start)
      let copy: ReturnType<typeof convertedCopy> = 'wait'
      try {
        copy = convertedCopy(context, message, convert)
      } catch (error) {
        rethrowIfBroken(error)
        // Otherwise the earlier ones are written first, and the next scan begins with it.
        if (copies.length === 0) {
          const isPassed = this.#stuck.hold(move, message, offset, error)
          this.#scan.release([queue])
          this.#end(move, isPassed)
          return
        }
      }
      if (copy === 'skip') continue
      if (copy === 'wait') {
        nextOffset = offset
        break
      }
      copies.push(copy)
    }
    this.#scan.release([queue])
    if (copies.length === 0) {
      if (nextOffset > queue.fromOffset) this.#positions.obtain(move).skipTo(nextOffset)
      this.#end(move, nextOffset === queue.nextOffset)
      return
    }
    // The messages are read again afterwards, because anything may have changed by then.
    const onPrepared = (failure: unknown): void => this.#end(move, failure === undefined)
    const isReady = copies.every(({ target }) => prepareTarget(context, target, onPrepared))
    if (isReady) this.#append(move, { ...queue, nextOffset }, copies)
  }

  #append(move: Move, queue: ScannedQueue, copies: readonly MovedRetry[]): void {
    const { offsets, stats } = this.#context
    const byTopic = Map.groupBy(copies, ({ target }) => target.topic)
    const position = this.#positions.obtain(move)
    const reservations = position.reserve(queue)
    const writes = new Join<string>(byTopic.size, (failure) => {
      position.endRange(reservations, queue.fromOffset, failure === undefined)
      // The offset table may have rejected the update, and the copies must not pile up.
      const hasAdvanced = offsets.query(move.topic, move.group, move.queueId) > queue.fromOffset
      this.#end(move, hasAdvanced || (failure === undefined && this.#stuck.hasAnyOf(move)))
    })
    for (const ofTopic of byTopic.values()) {
      const { target } = ofTopic[0] as MovedRetry
      const bytes = Buffer.concat(ofTopic.map((copy) => copy.bytes))
      appendRetries(this.#context, target, bytes, (result) => {
        if (result.ok && target.source === undefined) {
          stats.add(StatName.DLQ_PUT_NUMS, `${move.topic}@${move.group}`, ofTopic.length)
        }
        writes.done(result.ok ? undefined : result.code)
      })
    }
  }

  #end(move: Move, continues: boolean): void {
    if (continues) this.#ready.push(move)
    else this.#moving.delete(queueKeyOf(move))
  }
}

/** A pop asks for one topic, so a retry of a topic that cannot be popped becomes a dead letter. */
function forPop(retry: MessageView, group: string, context: ConsumingContext): ReturnType<Convert> {
  const failedTopic = retry.properties.get(PropertyName.RETRY_TOPIC) ?? retry.topic
  const source = poppedTopicOf(failedTopic, group)
  const config = context.topics.get(source)
  if (config === undefined || isRetryTopic(source) || isBatchTopic(config)) {
    return [deadLetterTarget(group), { reason: 'movedDead', failedTopic }]
  }
  const target = popTarget(group, source, popRetryTarget(context, source, group))
  return [target, { reason: 'moved', popTime: String(context.clock.wallMs()) }]
}
