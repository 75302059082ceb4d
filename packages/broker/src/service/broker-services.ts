/**
 * Lists the broker thread's services in the order in which they run: first the revocation of grants
 * after state changes, then the responses to those changes, and last the notifications that other
 * services may have caused. A new service needs one line here.
 */

import { isPlain } from '@ringledger/settings'
import { AclFileGate } from './access/files/acl-file-gate.ts'
import { FirstUsers } from './access/first-users.ts'
import { PreparedRequests } from './access/prepared-requests.ts'
import { ForwardingTarget } from './admin/leadership/forwarding-target.ts'
import { LeaderTransfer } from './admin/leadership/leader-transfer.ts'
import { MembershipRequests } from './admin/leadership/membership-requests.ts'
import { RouteChange } from './admin/leadership/route-change.ts'
import { BrokerContainerRequests } from './admin/requests/broker-container-requests.ts'
import { Steering } from './admin/steering/steering.ts'
import { ClientExpiry } from './client-expiry.ts'
import type { BrokerService } from './common/context/broker-service.ts'
import type { OpenWork } from './common/context/open-work.ts'
import type { BrokerReport } from './common/context/report.ts'
import { type AnyHandlerOf, SlicedRequests } from './common/context/sliced-requests.ts'
import { PerTerm, type TermScope } from './common/context/term.ts'
import { QuotaUsages } from './common/quotas/quota-usage.ts'
import { StatsSampler } from './common/stats/stats-sampler.ts'
import { OrderTopics } from './common/topics/order-topics.ts'
import { RemovedMessages } from './common/topics/removed-messages.ts'
import { RetryHistoryKeeper } from './common/topics/retry-history-keeper.ts'
import { SystemTopicWriter } from './common/topics/system-topic-writer.ts'
import { BlockedKeyRequests } from './consuming/admin/blocked-key-requests.ts'
import { DeadLetterMoves } from './consuming/admin/dead-letter-moves.ts'
import { DelayedRetries } from './consuming/backlog/delayed-retries.ts'
import { ExpiredPops } from './consuming/backlog/expired-pops.ts'
import { LaneKeeper } from './consuming/derived/lane-keeper.ts'
import { BroadcastReaders } from './consuming/derived/readers.ts'
import { GroupExpiry } from './consuming/groups/group-expiry.ts'
import { AbandonedQueues } from './consuming/groups/members/abandoned-queues.ts'
import { RetryTopics } from './consuming/groups/members/retry-topics.ts'
import { RosterLog } from './consuming/groups/members/roster-log.ts'
import { InitialOffsets } from './consuming/groups/offsets/initial-offsets.ts'
import { SqsQueues } from './consuming/groups/sqs-queues.ts'
import { LiteExpiry } from './consuming/lite/lite-expiry.ts'
import { LiteService } from './consuming/lite/lite-service.ts'
import { LockService } from './consuming/locks/lock-service.ts'
import { PopService } from './consuming/pop/pop-service.ts'
import { PopMigration } from './consuming/pop/records/pop-migration.ts'
import { DrainedPolls } from './consuming/scan/drained-polls.ts'
import { PauseWatch } from './consuming/scan/pause-watch.ts'
import { ConsumerSteering } from './consuming/steering/consumer-steering.ts'
import { TimelineService } from './consuming/timeline/timeline-service.ts'
import type { WholeContext } from './create-context.ts'
import { DeletedNames } from './deleted-names.ts'
import { GrpcService } from './grpc/grpc-service.ts'
import { PendingMessages } from './producing/pending/pending-messages.ts'
import { PendingMover } from './producing/pending/pending-mover.ts'
import { DelaySchedule } from './producing/timers/schedule.ts'
import { TimerDelivery } from './producing/timers/timer-delivery.ts'
import { TimerMigration } from './producing/timers/timer-migration.ts'
import { TimerMoves } from './producing/timers/timer-moves.ts'
import { FollowerCheckBack } from './producing/transactions/follower-check-back.ts'
import { TransactionMoves } from './producing/transactions/transaction-moves.ts'
import { Transactions } from './producing/transactions/transactions.ts'
import { EntryRepair } from './storage/repair/entry-repair.ts'
import { HoldSearch } from './storage/retention/hold-search.ts'
import { SnapshotWriter } from './storage/retention/snapshot-writer.ts'
import { TopicRetention } from './storage/retention/topic-retention.ts'
import { ContinuousBackup } from './storage/tier/continuous-backup.ts'
import { HistoryKeeper } from './storage/tier/history-keeper.ts'

/** A service may bring handlers that use its own state. */
type ListedService = BrokerService & {
  readonly handlers?: ReadonlyMap<number, AnyHandlerOf<WholeContext>>
}

export interface BrokerServices extends OpenWork {
  readonly all: readonly ListedService[]
  readonly drainedPolls: DrainedPolls
  readonly pop: PopService
  readonly grpc: GrpcService
  readonly preparedRequests: PreparedRequests
  readonly sliced: SlicedRequests
  readonly orderTopics: OrderTopics
  readonly backup: ContinuousBackup
  readonly history: HistoryKeeper
  readonly repair: EntryRepair
}

export function brokerServices(context: WholeContext, report: BrokerReport): BrokerServices {
  const pop = new PopService(context)
  const lite = new LiteService(context, pop)
  const transactions = new Transactions(context)
  const forwardingTarget = new ForwardingTarget(context, report)
  const initialOffsets = new InitialOffsets(context, report)
  const readers = new PerTerm(() => new BroadcastReaders(context, initialOffsets))
  const sqsQueues = new PerTerm(() => new SqsQueues(context))
  const grpc = new GrpcService(context, { pop, lite, readers, sqsQueues, transactions })
  const sliced = new SlicedRequests(context)
  const schedule = new PerTerm(() => new DelaySchedule(context), context.settings)
  const delayedRetries = new DelayedRetries(context)
  const orderTopics = new OrderTopics(context)
  const bucket = bucketServices(context, report, sliced)
  const prepared = new PreparedRequests(context)
  const drainedPolls = new DrainedPolls(context)
  const all = [
    ...(context.access === undefined ? [prepared] : [context.access.grants, prepared]),
    context.changes,
    context.store.history.lookups,
    context.store.history,
    new TimelineService(context),
    sliced,
    new FirstUsers(context),
    ...(context.access?.gate instanceof AclFileGate ? [context.access.gate] : []),
    new PerTerm(() => new SystemTopicWriter(context, report)),
    ...pullPolls(context, drainedPolls),
    context.quotas,
    context.popLongPolls,
    context.liteClients,
    context.calls,
    new LeaderTransfer(context),
    new BrokerContainerRequests(context, report),
    new MembershipRequests(context),
    grpc,
    forwardingTarget,
    new RouteChange(context, forwardingTarget),
    initialOffsets,
    readers,
    sqsQueues,
    ...[context.offsets.filterMarks, context.offsets, context.offsets.stale],
    ...popServices(context, pop, lite),
    context.lightQueues,
    context.deduplicator,
    schedule,
    transactions,
    new FollowerCheckBack(context, grpc.producers),
    context.recalls,
    ...timerServices(context, sliced, { pop, schedule, transactions }),
    ...logRetention(context, sliced),
    context.bucketProbe,
    ...Object.values(bucket),
    ...topicLifetimes(context),
    context.locks,
    new LockService(context),
    ...statistics(context, delayedRetries),
    new ClientExpiry(context),
    new DeletedNames(context),
    new AbandonedQueues(context),
    new RosterLog(context),
    context.rebalanceNotifier,
    orderTopics,
    context.clusterRoutes,
    context.topics,
  ]
  const openWork = { ...bucket, grpc, pop, readers, transactions, delayedRetries }
  return { ...openWork, all, drainedPolls, preparedRequests: prepared, sliced, orderTopics }
}

/** The first two wake the long polls of pops as well. */
function pullPolls(context: WholeContext, drained: DrainedPolls): ListedService[] {
  return [drained, new PauseWatch(context), context.pullRedirects, context.pullLongPolls]
}

function popServices(context: WholeContext, pop: PopService, lite: LiteService): ListedService[] {
  return [
    new PerTerm(() => new RetryTopics(context)),
    new PerTerm(() => new LaneKeeper(context, pop)),
    pop,
    new BlockedKeyRequests(context, pop),
    lite,
    new PerTerm(() => new LiteExpiry(context), context.settings),
  ]
}

function bucketServices(
  context: WholeContext,
  report: BrokerReport,
  sliced: SlicedRequests,
): Pick<BrokerServices, 'backup' | 'history' | 'repair'> {
  const backup = new ContinuousBackup(context, report)
  return {
    backup,
    history: new HistoryKeeper(context, report, backup, sliced),
    repair: new EntryRepair(context, report, sliced),
  }
}

/** How long the messages of single topics stay readable, and unused retry topics exist. */
function topicLifetimes(context: WholeContext): BrokerService[] {
  return [
    new PerTerm(() => new RetryHistoryKeeper(context)),
    new TopicRetention(context),
    new RemovedMessages(context),
    new GroupExpiry(context),
  ]
}

function statistics(context: WholeContext, delayedRetries: DelayedRetries): ListedService[] {
  return [
    new StatsSampler(context),
    delayedRetries,
    new PendingMessages(context),
    new PerTerm(() => new ExpiredPops(context)),
    new QuotaUsages(context),
  ]
}

function timerServices(
  context: WholeContext,
  sliced: SlicedRequests,
  others: { pop: PopService; schedule: PerTerm<DelaySchedule>; transactions: Transactions },
): ListedService[] {
  const timers = new PerTerm((scope) => new TimerDelivery(context, scope), context.settings)
  const steered = { ...others, timers, consumers: new ConsumerSteering(context, others.pop) }
  return [
    new PerTerm((scope) => timerMigration(context, others.pop, scope), context.settings),
    timers,
    new PendingMover(context, sliced, [
      new TimerMoves(context, others.schedule),
      new TransactionMoves(context, others.transactions),
      new DeadLetterMoves(context),
      { queues: () => others.pop.movableQueues() },
    ]),
    context.stuck,
    ...(context.settings.development ? [new Steering(context, steered)] : []),
  ]
}

function timerMigration(context: WholeContext, pop: PopService, scope: TermScope): TimerMigration {
  return new TimerMigration(
    context,
    scope,
    () => new PopMigration(context, pop.checkpointLog, pop.earlyReceipts),
    () => pop.earlyReceipts.end(),
  )
}

function logRetention(context: WholeContext, sliced: SlicedRequests): BrokerService[] {
  const holds = new PerTerm((scope) => new HoldSearch(context, sliced, scope))
  return [...snapshotWriter(context), holds, context.retention]
}

/** A plain log has no state records, so no snapshots of them either. */
function snapshotWriter({ store, changes, role, clock, settings }: WholeContext): BrokerService[] {
  if (isPlain(settings)) return []
  const segmentBytes = settings.mappedFileSizeCommitLog
  return [new SnapshotWriter({ store, changes, role, clock, settings, segmentBytes })]
}
