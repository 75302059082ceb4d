/** What the other areas may use of consumer groups, offsets, pulls and pops. */

import type { LimitUsage } from '@ringledger/base'
import type { RejectedClient, StatusValues } from '@ringledger/protocol'
import type { OffsetRange } from '@ringledger/store/state'
import type { MetricSamples } from '../../metrics/samples.ts'
import type { RequestOrigin } from '../common/context/authorize.ts'
import type { Response, Ticket } from '../common/context/request.ts'
import type { Steps } from '../common/context/sliced-requests.ts'
import { consumerLimitUsages, consumerStatus } from './admin/consumer-status.ts'
import { lastingRejections } from './admin/rejection-report.ts'
import { backlogSamples } from './backlog/backlog-samples.ts'
import { releaseCommandOf } from './backlog/kept.ts'
import type { StoreTimes } from './backlog/lag-samples.ts'
import { addOtherMissed } from './backlog/message-accounting.ts'
import { accountedTopicOf, readersOf } from './backlog/sources.ts'
import { type Backlog, forEachBacklog, waitingFor } from './backlog/unconsumed.ts'
import type { ConsumingContext } from './context.ts'
import type { BroadcastReaders } from './derived/readers.ts'
import type { QueueLocks } from './groups/locks.ts'
import type { Consumers } from './groups/members/consumers.ts'
import { type ClientRegistration, joinConsumerGroups } from './groups/members/heartbeat.ts'
import type { PopClient } from './groups/members/pop-consumers.ts'
import type { RebalanceNotifier } from './groups/members/rebalance-notifier.ts'
import { tagSubscription } from './groups/members/subscription.ts'
import type { ConsumerOffsets } from './groups/offsets/offsets.ts'
import type { SqsQueues } from './groups/sqs-queues.ts'
import type { LiteClients } from './lite/lite-clients.ts'
import type { LiteService } from './lite/lite-service.ts'
import type { PopService } from './pop/pop-service.ts'
import { type SendBack, sendBack } from './pull/send-back.ts'
import type { LongPolls } from './scan/long-polls.ts'

export { retentionPeriodMs } from './backlog/expiry.ts'
export { StoreTimes } from './backlog/lag-samples.ts'
export type { Backlog } from './backlog/unconsumed.ts'
export { readerOf } from './derived/readers.ts'
export type { ConsumerGroupHeartbeat } from './groups/members/consumer-groups.ts'
export { subscriptionOf } from './groups/members/heartbeat.ts'
export { provideTopic } from './groups/on-demand.ts'
export { ACTIONS, liteQueuesOf, type OffsetOption } from './lite/lite-subscriptions.ts'
export { VOID_RECEIPT } from './pop/acknowledgements.ts'
export type { OnDelivered } from './pop/delivery/pop-delivery.ts'
export type { RepeatedPop } from './pop/delivery/repeated-pop.ts'
export { checkPopped, inLiteTopic, type PoppedMessage } from './pop/model/ack-request.ts'
export { MAX_MESSAGES_PER_POP } from './pop/model/checkpoint.ts'
export { checkId, MAX_INVISIBLE_MS } from './pop/model/pop-request.ts'
export { markedTopic, type Receipt, receiptText } from './pop/model/receipt.ts'
export type { LeasedMessage } from './pop/records/leases.ts'
export type { ConsumerSteering } from './steering/consumer-steering.ts'
export type { Unfinished } from './steering/unfinished.ts'

export interface ConsumingApi {
  readonly consuming: Consuming
  readonly consumers: Pick<Consumers, 'allRegistered' | 'of'>
  readonly offsets: Pick<
    ConsumerOffsets,
    'duty' | 'flushSoon' | 'flushWithPositions' | 'pinnedGroup' | 'query' | 'sync' | 'update'
  > & { readonly stale: { readonly isRecent: boolean } }
  readonly locks: Pick<QueueLocks, 'anyHeld'>
  readonly longPolls: Pick<LongPolls, 'cancel'>
  readonly liteClients: Pick<LiteClients, 'onSend'>
  readonly rebalanceNotifier: Pick<RebalanceNotifier, 'suspendRebalancing'>
}

/** Pops for a protocol other than remoting. */
export interface PopOperations {
  readonly pop: Pick<
    PopService,
    | 'prepare'
    | 'acknowledge'
    | 'changeInvisibleTime'
    | 'grantAcks'
    | 'popped'
    | 'release'
    | 'whenReplayed'
  >
  readonly lite: Pick<LiteService, 'pop' | 'changeSubscriptions'>
  readonly sqsQueues: { readonly leading: Pick<SqsQueues, 'hasTopic'> | undefined }
  readonly readers: {
    /** Undefined on a follower. */
    readonly leading: Pick<BroadcastReaders, 'attend' | 'end' | 'touch'> | undefined
  }
}

/** The operations that need the area's tables. */
export class Consuming {
  readonly #context: ConsumingContext

  constructor(context: ConsumingContext) {
    this.#context = context
  }

  get waitingPulls(): number {
    return this.#context.pullLongPolls.size
  }

  get waitingPops(): number {
    return this.#context.popLongPolls.size + this.#context.liteClients.polls.size
  }

  join(client: ClientRegistration, origin: RequestOrigin): Response | undefined {
    return joinConsumerGroups(client, origin, this.#context)
  }

  leave(connectionId: number, group: string, clientId: string): void {
    this.endPops(connectionId, group, clientId)
    const hasLeft = this.#context.consumers.registration.unregister(connectionId, group, clientId)
    if (hasLeft) this.#context.rebalanceNotifier.onMembersChanged(group)
  }

  /** Also for a client that this replica knows only by its pops. */
  endPops(connectionId: number, group: string, clientId: string): void {
    this.#context.consumers.dropPopClient(connectionId, group, clientId)
  }

  /** A gRPC consumer has asked for the topic's route. Its filter is known after its first pop. */
  noteRouted(client: PopClient, group: string, topic: string): void {
    const { clock, consumers } = this.#context
    const all = tagSubscription(topic, '*', 0)
    if (all === undefined || consumers.of(group).subscriptions.has(topic)) return
    consumers.notePopClient(client, group, all, clock.monotonicMs())
  }

  sendBack(back: SendBack, ticket: Ticket): Response | undefined {
    return sendBack(back, ticket, this.#context)
  }

  readersOf(topic: string): Iterable<string> {
    return readersOf(this.#context, topic)
  }

  waitingFor(topic: string, queueId: number, range: OffsetRange): ReturnType<typeof waitingFor> {
    return waitingFor(this.#context, topic, queueId, range)
  }

  forEachBacklog(
    isWanted: (topic: string) => boolean,
    visit: (backlog: Backlog) => void,
    options?: { skipsUnread: boolean },
  ): Steps {
    return forEachBacklog(this.#context, isWanted, visit, options)
  }

  /** For a POP retry topic or a lite topic, the one that the application knows. */
  accountedTopicOf(name: string, group: string): string {
    return accountedTopicOf(this.#context, name, group)
  }

  releaseCommandOf(topic: string, group: string): string {
    return releaseCommandOf(this.#context, topic, group)
  }

  /** For messages that were lost before the consumer group reached them. */
  countExpired(topic: string, group: string, expired: number): void {
    const accounted = accountedTopicOf(this.#context, topic, group)
    addOtherMissed(this.#context, accounted, group, { expired, skipped: 0 })
  }

  /** For a message that a broadcasting consumer has given up. */
  countSkipped(topic: string, group: string): void {
    addOtherMissed(this.#context, topic, group, { expired: 0, skipped: 1 })
  }

  status(withKeyedTopics: boolean): Steps<StatusValues> {
    return consumerStatus(this.#context, withKeyedTopics)
  }

  lastingRejections(): RejectedClient[] {
    return lastingRejections(this.#context)
  }

  limitUsages(): LimitUsage[] {
    return consumerLimitUsages(this.#context)
  }

  backlogSamples(times: StoreTimes, samples: MetricSamples): Generator<void> {
    return backlogSamples(this.#context, times, samples)
  }
}
