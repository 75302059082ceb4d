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
  STEER_BROKER,
  SystemTopic,
} from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { applied, requireServing } from '../../common/context/change-responses.ts'
import {
  type BrokerRequest,
  invalid,
  RequestError,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import { callback, type Steps } from '../../common/context/sliced-requests.ts'
import { queuesOf } from '../../common/context/store-view.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { type ConsumerSteering, provideTopic, type Unfinished } from '../../consuming/api.ts'
import { type ProducingServices, pendingMessages } from '../../producing/api.ts'
import type { AdminContext, AnyHandler } from '../context.ts'
import { messageList } from './message-list.ts'

/** No event tells that a remoting consumer has finished a message, so the calls look again. */
const PAUSE_MS = 5
/** A pause is longer than the last look by this factor, which leaves the thread to the clients. */
const PAUSE_PER_LOOK = 2
const SETTLE_LIMIT_MS = 30_000
const DISCARDED_AT_ONCE = 4_096

export interface SteeredServices extends ProducingServices {
  readonly consumers: ConsumerSteering
}

export class Steering implements BrokerService {
  readonly runsOn = 'every node'
  readonly handlers: ReadonlyMap<number, AnyHandler> = new Map([
    [STEER_BROKER, this.#handle.bind(this)],
  ])
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: AdminContext
  readonly #services: SteeredServices
  readonly #paused: (() => void)[] = []
  #lookMs = 0
  #isChanging = false

  constructor(context: AdminContext, services: SteeredServices) {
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
    const { pop, transactions } = context.openWork()
    const isReplayed = (): boolean => !!pop.checkpoints && transactions.isOpen(0) !== undefined
    yield* this.#until('the start of the broker', isReplayed)
    switch (requireExt(ext, 'call')) {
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
        throw invalid(`unknown call ${ext.call}`)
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
    const expired = this.#services.consumers.shortenTimeouts(durationMs)
    yield* this.#flush()
    const isDelivered = (): boolean =>
      !transactions.isChecking &&
      expired.every(({ isDone }) => isDone) &&
      pendingMessages(context).every(({ dueMs }) => dueMs > wallMs)
    yield* this.#until('the delivery of the due messages', isDelivered)
  }

  *#awaitConsumers({ ext, ticket }: BrokerRequest): Steps<Response> {
    const context = this.#context
    const { clock, connections } = context
    const [group, timeoutMs] = [requireExt(ext, 'group'), extLong(ext, 'timeoutMs')]
    const deadlineMs = clock.monotonicMs() + timeoutMs
    const count = (): Unfinished =>
      this.#services.consumers.unfinished(group, pendingMessages(context))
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
      yield* context.producing.discardAbandoned({ ...request, ext })
      yield* this.#purgeTopics()
      this.#services.consumers.dropDeliveries()
    }
    this.#services.consumers.forgetStopped()
    // Deduplication and recalls find messages by their id, which a fixture may repeat.
    store.keysFromPosition = store.dispatchedPosition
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
    const { producing, skipped } = this.#context
    const old = pendingMessages(this.#context)
      .map(({ message }) => message)
      .filter(({ physicalOffset }) => physicalOffset < skipped.resetPosition)
      .filter(({ topic }) => topic === SystemTopic.TIMER || topic === SystemTopic.TRANS_HALF)
    let isDone = true
    for (const { topic, queueOffset } of old.take(DISCARDED_AT_ONCE)) {
      isDone = false
      if (topic === SystemTopic.TRANS_HALF) this.#services.transactions.discard(queueOffset)
      else if (!producing.discardTimer(queueOffset)) break
    }
    return isDone
  }

  *#purgeTopics(): Steps {
    const context = this.#context
    const names = new Set<string>()
    context.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
      if (maxOffset > 0 && (!isSystemTopic(topic) || topic === SystemTopic.TRACE)) names.add(topic)
    })
    for (const topic of names) {
      if (context.topics.get(topic) === undefined) continue
      yield* this.#services.consumers.purge(topic, queuesOf(context.store.queues, topic))
    }
    const light = names.values().filter((name) => isLightTopic(name) && !context.topics.get(name))
    yield* this.#services.consumers.deleteLightQueues([...light])
  }

  /** Continues when all that this thread has written so far is committed and dispatched. */
  *#flush(): Steps {
    requireServing(this.#context)
    const { consumers } = this.#services
    const result = yield* callback<AppendResult>((done) => consumers.confirmLeadership(done))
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
