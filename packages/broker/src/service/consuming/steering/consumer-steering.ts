/** What the calls of a development broker do to consumers and their deliveries. */
import { sqsTopicOf } from '@ringledger/protocol'
import type { OffsetRange } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { RENEWED_MS } from '../../../shared/grpc/call-header.ts'
import { applied } from '../../common/context/change-responses.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { remove } from '../admin/message-removal.ts'
import type { ConsumingContext } from '../context.ts'
import type { Checkpoint } from '../pop/model/checkpoint.ts'
import type { PopService } from '../pop/pop-service.ts'
import { openDeliveries, orderedCheckpoints } from './open-deliveries.ts'
import { type Pending, Unfinished } from './unfinished.ts'

/** Like a renewal, a shorter timeout says nothing about the outcome of the delivery. */
const AS_RENEWAL = { invisibleMs: 0, isSuspended: false, renewedMs: RENEWED_MS }

export class ConsumerSteering {
  readonly #context: ConsumingContext
  readonly #pop: PopService
  /** The consumer groups whose registered consumers had all stopped at a reset. */
  readonly #stopped = new Set<string>()

  constructor(context: ConsumingContext, pop: PopService) {
    this.#context = context
    this.#pop = pop
  }

  unfinished(group: string, pending: Pending): Unfinished {
    const { consumers } = this.#context
    const isBack = consumers.history.has(group) || consumers.of(group).popping().length > 0
    if (isBack) this.#stopped.delete(group)
    return new Unfinished(this.#context, this.#pop, group, pending, this.#stopped.has(group))
  }

  confirmLeadership(onDone: (result: AppendResult) => void): void {
    this.#pop.checkpointLog.confirmLeadership(onDone)
  }

  /** Returns the unordered checkpoints that have timed out. */
  shortenTimeouts(byMs: number): Checkpoint[] {
    const pop = this.#pop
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
        // That of an SQS queue stays open until the next receive.
        const isKept = sqsTopicOf(this.#context.subscriptionGroups.get(checkpoint.queue.group))
        if (untilMs === nowMs && !isKept) expired.push(checkpoint)
      }
    }
    return expired
  }

  dropDeliveries(): void {
    const pop = this.#pop
    pop.checkpointLog.abandon(() => true)
    for (const one of orderedCheckpoints(pop)) {
      if (one.id >= 0 && !one.isDone) pop.checkpointLog.done(one, one.openMask, () => {})
    }
  }

  /** The consumers of an earlier test must not keep their locks, or speak for the next ones. */
  forgetStopped(): void {
    const { connections, consumers, locks, store } = this.#context
    locks.releaseWhere(({ connectionId }) => !connections.has(connectionId))
    for (const group of store.state.groups.keys()) {
      if (consumers.registered(group) !== undefined || !consumers.history.has(group)) continue
      consumers.history.forgetGroup(group)
      this.#stopped.add(group)
    }
  }

  *purge(topic: string, queues: Iterable<QueueView>): Steps {
    const removal = new Map<QueueView, OffsetRange[]>()
    for (const queue of queues) {
      if (queue.maxOffset > queue.removedOffset) removal.set(queue, [[0, queue.maxOffset]])
    }
    yield* remove(topic, removal, this.#context)
  }

  /** They have no configuration that could record a purge. A deletion ends their subscriptions. */
  *deleteLightQueues(names: readonly string[]): Steps {
    const { liteClients } = this.#context
    const subscribers = new Map(names.map((name) => [name, [...liteClients.subscribersOf(name)]]))
    yield* applied(names, (topic) => ({ kind: 'deleteTopic', topic }), this.#context)
    for (const [name, clients] of subscribers) {
      for (const one of clients) {
        if (!one.isWholeGroup && liteClients.get(one.id) === one) liteClients.subscribe(one, name)
      }
    }
  }
}
