/**
 * The calls by which a test steers a development broker (docs/develop/testing.md). Invariants: only
 * `ringledger dev` has this service; a call responds when its effect is visible to clients; skips
 * of time and resets run one at a time.
 */
import {
  extLong,
  isSystemTopic,
  jsonBody,
  ResponseCode,
  requireExt,
  SystemTopic,
} from '@ringledger/protocol'
import { STEER_BROKER } from '@ringledger/protocol/internal'
import type { OffsetRange } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { RENEWED_MS } from '../../../shared/grpc/call-header.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { applied, requireServing } from '../../common/context/change-responses.ts'
import type { BrokerContext } from '../../common/context/context.ts'
import {
  type BrokerRequest,
  RequestError,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import { type AnyHandler, callback, type Steps } from '../../common/context/sliced-requests.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { PerTerm } from '../../common/context/term.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { remove } from '../../consuming/admin/message-removal.ts'
import { provideTopic } from '../../consuming/groups/on-demand.ts'
import type { Checkpoint } from '../../consuming/pop/checkpoint.ts'
import type { PopService } from '../../consuming/pop/pop-service.ts'
import type { DelaySchedule } from '../../producing/timers/schedule.ts'
import { timerTombstoneMessage } from '../../producing/timers/timer-copy.ts'
import type { TimerDelivery } from '../../producing/timers/timer-delivery.ts'
import { discardAbandoned } from '../../producing/transactions/abandoned.ts'
import type { Transactions } from '../../producing/transactions/transactions.ts'
import { messageList, queuesOf } from './message-list.ts'
import { Unfinished } from './unfinished.ts'
import { openDeliveries, orderedCheckpoints, pendingMessages } from './waits.ts'

/** No event tells that a remoting consumer has finished a message, so the calls look again. */
const PAUSE_MS = 5
/** A pause is longer than the last look by this factor, which leaves the thread to the clients. */
const PAUSE_PER_LOOK = 2
const SETTLE_LIMIT_MS = 30_000
const DISCARDED_AT_ONCE = 4_096
/** Like a renewal, a shorter timeout says nothing about the outcome of the delivery. */
const AS_RENEWAL = { invisibleMs: 0, isSuspended: false, renewedMs: RENEWED_MS }

export interface SteeredServices {
  readonly pop: PopService
  readonly schedule: PerTerm<DelaySchedule>
  readonly timers: PerTerm<TimerDelivery>
  readonly transactions: Transactions
}

export class Steering implements BrokerService {
  readonly runsOn = 'every node'
  readonly handlers: ReadonlyMap<number, AnyHandler> = new Map([
    [STEER_BROKER, this.#handle.bind(this)],
  ])
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: BrokerContext
  readonly #services: SteeredServices
  readonly #paused: (() => void)[] = []
  #lookMs = 0
  #isChanging = false

  constructor(context: BrokerContext, services: SteeredServices) {
    this.#context = context
    this.#services = services
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.nextMs = Number.POSITIVE_INFINITY
    for (const resume of this.#paused.splice(0)) resume()
    return true
  }

  *#handle(request: BrokerRequest): Steps<Response> {
    const context = this.#context
    const { ext } = request
    const { pop, transactions } = this.#services
    const isReplayed = (): boolean => !!pop.checkpoints && transactions.isOpen(0) !== undefined
    yield* this.#until('the start of the broker', isReplayed)
    switch (ext.call) {
      case 'advance-time':
        yield* this.#alone(this.#advance(Math.max(0, extLong(ext, 'ms'))))
        return SUCCESS
      case 'wait-until-consumed':
        return yield* this.#awaitConsumers(request)
      case 'messages': {
        const list = (): Buffer => messageList(context, requireExt(ext, 'topic'), ext.state)
        yield* this.#flush()
        return { ...SUCCESS, body: yield* this.#look(list) }
      }
      case 'reset':
        yield* this.#alone(this.#reset(request))
        return SUCCESS
      case 'provide': {
        const topic = requireExt(ext, 'topic')
        yield* callback<void>((done) => provideTopic(context, topic, done))
        return { ...SUCCESS, body: jsonBody({ exists: context.topics.get(topic) !== undefined }) }
      }
      default:
        throw new RequestError(ResponseCode.INVALID_PARAMETER, `unknown call ${ext.call}`)
    }
  }

  *#advance(durationMs: number): Steps {
    const context = this.#context
    const { clock, skipped, store } = context
    const { timers, transactions } = this.#services
    yield* this.#flush()
    yield* this.#until('a round of check-backs', () => !transactions.isChecking)
    const wallMs = clock.wallMs()
    skipped.add(durationMs, store.dispatchedPosition, wallMs)
    timers.leading?.reschedule()
    transactions.skipTime(durationMs)
    const expired = this.#shortenTimeouts(durationMs)
    yield* this.#flush()
    const isDelivered = (): boolean =>
      !transactions.isChecking &&
      expired.every(({ isDone }) => isDone) &&
      pendingMessages(context).every(({ dueMs }) => dueMs > wallMs)
    yield* this.#until('the delivery of the due messages', isDelivered)
  }

  /** Returns the unordered checkpoints that have timed out. */
  #shortenTimeouts(byMs: number): Checkpoint[] {
    const { pop } = this.#services
    const nowMs = this.#context.clock.monotonicMs()
    const expired: Checkpoint[] = []
    for (const { checkpoint, offset, state, visibleAtMs } of openDeliveries(this.#context, pop)) {
      if (state === 'processing' || checkpoint.id < 0 || checkpoint.openBit(offset) === 0) continue
      const untilMs = Math.max(nowMs, visibleAtMs - byMs)
      if (checkpoint.order !== undefined) {
        if (visibleAtMs <= nowMs) continue
        pop.orderedQueues.changeTime(checkpoint, offset, untilMs, AS_RENEWAL, () => {})
      } else if (checkpoint.heapIndex >= 0) {
        pop.checkpointLog.table.retryAt(checkpoint, untilMs)
        if (untilMs === nowMs) expired.push(checkpoint)
      }
    }
    return expired
  }

  *#awaitConsumers({ ext, ticket }: BrokerRequest): Steps<Response> {
    const context = this.#context
    const { clock, connections } = context
    const [group, timeoutMs] = [requireExt(ext, 'group'), extLong(ext, 'timeoutMs')]
    const deadlineMs = clock.monotonicMs() + timeoutMs
    const count = (): Unfinished => new Unfinished(context, this.#services.pop, group)
    // A test that has given up must not go on to advance the time of the next one.
    while (connections.has(ticket.connectionId)) {
      if (context.consumers.of(group).keepsOwnOffsets) {
        const remark = `${group} is broadcasting, so only its consumers know their progress`
        return { code: ResponseCode.INVALID_PARAMETER, remark }
      }
      let left = yield* this.#look(count)
      if (!left.hasWork && (ext.retries !== 'wait' || !Number.isFinite(left.nextRetryMs))) {
        // A message whose record is in flight may have been in none of the tables.
        yield* this.#flush()
        left = yield* this.#look(count)
      }
      const awaitsRetry = Number.isFinite(left.nextRetryMs) && ext.retries !== 'ignore'
      if (!left.hasWork && !awaitsRetry) break
      if (clock.monotonicMs() >= deadlineMs) {
        const reasons = yield* this.#look(() => left.describe())
        const remark = `the consumer group ${group} has not finished after ${timeoutMs} ms`
        return { code: ResponseCode.CONSUME_MSG_TIMEOUT, remark: `${remark}: ${reasons}` }
      }
      left.promptConsumers()
      if (left.hasWork || ext.retries !== 'advance' || this.#isChanging) yield* this.#pause()
      else yield* this.#alone(this.#advance(Math.ceil(left.nextRetryMs)))
    }
    return SUCCESS
  }

  /** Topics are purged and not deleted, because running clients keep their routes and offsets. */
  *#reset(request: BrokerRequest): Steps {
    const context = this.#context
    const { skipped, store } = context
    // The second pass removes the retries and deliveries that were in flight during the first.
    for (let pass = 0; pass < 2; pass++) {
      skipped.resetPosition = store.appendedPosition
      yield* this.#flush()
      yield* this.#discardDelayed()
      yield* this.#until('the removal of the pending messages', () => this.#discardPending())
      const ext = { endOffset: String(Number.MAX_SAFE_INTEGER) }
      yield* discardAbandoned({ ...request, ext }, context)
      yield* this.#purgeTopics()
      const { pop } = this.#services
      pop.checkpointLog.abandon(() => true)
      for (const one of orderedCheckpoints(pop)) {
        if (one.id >= 0 && !one.isDone) pop.checkpointLog.done(one, one.openMask, () => {})
      }
    }
    yield* this.#flush()
  }

  /** The schedule restarts behind the last message of each delay level. */
  *#discardDelayed(): Steps {
    const { queues, state, storedDelayLevels } = this.#context.store
    const ends = Array.from({ length: storedDelayLevels }, (_, id): [number, number] => [
      id + 1,
      queues.maxOffset(SystemTopic.SCHEDULE, id),
    ]).filter(([level, end]) => state.delayOffset(level) < end)
    if (ends.length === 0) return
    this.#services.schedule.stop()
    try {
      yield* applied([ends], (entries) => ({ kind: 'delay', entries }), this.#context)
    } finally {
      if (this.#context.role.serving) this.#services.schedule.start()
    }
  }

  /** Ends some timer messages and transactions from before the reset. True: none is left. */
  #discardPending(): boolean {
    const { port, recalls, skipped, store, topics } = this.#context
    const old = pendingMessages(this.#context)
      .map(({ message }) => message)
      .filter(({ physicalOffset }) => physicalOffset < skipped.resetPosition)
      .filter(({ topic }) => topic === SystemTopic.TIMER || topic === SystemTopic.TRANS_HALF)
    let isDone = true
    for (const { topic, queueOffset } of old.take(DISCARDED_AT_ONCE)) {
      isDone = false
      if (topic === SystemTopic.TRANS_HALF) this.#services.transactions.discard(queueOffset)
      else if (!recalls.isInFlight(queueOffset)) {
        const onWritten = ({ ok }: AppendResult): void => {
          if (ok) store.timers.add(queueOffset)
          recalls.release(queueOffset)
        }
        const bytes = timerTombstoneMessage(this.#context, queueOffset, '')
        if (!port.append(topics.slotOf(topic, 0), bytes, onWritten, 'record')) break
        recalls.hold(queueOffset)
      }
    }
    return isDone
  }

  *#purgeTopics(): Steps {
    const context = this.#context
    const names = new Set<string>()
    context.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
      if (maxOffset > 0 && !isSystemTopic(topic)) names.add(topic)
    })
    for (const topic of names) {
      if (context.topics.get(topic) === undefined) continue
      const removal = new Map<QueueView, OffsetRange[]>()
      for (const queue of queuesOf(context, topic)) {
        if (queue.maxOffset > queue.removedOffset) removal.set(queue, [[0, queue.maxOffset]])
      }
      yield* remove(topic, removal, context)
    }
    const light = names.values().filter((name) => isLightTopic(name) && !context.topics.get(name))
    yield* this.#deleteLightQueues([...light])
  }

  /** They have no configuration that could record a purge. A deletion ends their subscriptions. */
  *#deleteLightQueues(names: readonly string[]): Steps {
    const { liteClients } = this.#context
    const subscribers = new Map(names.map((name) => [name, [...liteClients.subscribersOf(name)]]))
    yield* applied(names, (topic) => ({ kind: 'deleteTopic', topic }), this.#context)
    for (const [name, clients] of subscribers) {
      for (const one of clients) {
        if (!one.isWholeGroup && liteClients.get(one.id) === one) liteClients.subscribe(one, name)
      }
    }
  }

  /** Continues when all that this thread has written so far is committed and dispatched. */
  *#flush(): Steps {
    requireServing(this.#context)
    const { checkpointLog } = this.#services.pop
    const result = yield* callback<AppendResult>((done) => checkpointLog.confirmLeadership(done))
    if (!result.ok) throw appendFailure(result.code)
    yield* this.#look(() => {})
  }

  /** Until its dispatch, a committed copy is in no queue, although its original has ended. */
  *#look<Result>(read: () => Result): Steps<Result> {
    const { clock, store } = this.#context
    while (store.undispatchedBytes > 0) yield* this.#pause(1)
    requireServing(this.#context)
    const startMs = clock.monotonicMs()
    const result = store.reads.blocking('administration', read)
    this.#lookMs = clock.monotonicMs() - startMs
    return result
  }

  *#until(subject: string, isDone: () => boolean): Steps {
    const { clock } = this.#context
    const deadlineMs = clock.monotonicMs() + SETTLE_LIMIT_MS
    while (!(yield* this.#look(isDone))) {
      if (clock.monotonicMs() >= deadlineMs) {
        const remark = `${subject} takes more than ${SETTLE_LIMIT_MS} ms; see the broker's log`
        throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
      }
      yield* this.#pause()
    }
  }

  *#alone(steps: Steps): Steps {
    while (this.#isChanging) yield* this.#pause()
    this.#isChanging = true
    try {
      yield* steps
    } finally {
      this.#isChanging = false
    }
  }

  *#pause(durationMs: number = Math.max(PAUSE_MS, this.#lookMs * PAUSE_PER_LOOK)): Steps {
    this.nextMs = Math.min(this.nextMs, this.#context.clock.monotonicMs() + durationMs)
    yield* callback<void>((resume) => this.#paused.push(resume))
  }
}
