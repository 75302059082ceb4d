/**
 * All services of the broker thread, in the order of a round: first grants that changes have
 * ended, then answers to these changes, last notifications that the other services may have caused.
 * A new service needs one line here.
 */
import { isPlain } from '../settings/node-settings.ts'
import { AclFileGate } from './access/files/acl-file-gate.ts'
import { FirstUsers } from './access/first-users.ts'
import { GroupRequests } from './admin/group-requests.ts'
import { ClientExpiry } from './client-expiry.ts'
import type { BrokerService } from './context/broker-service.ts'
import type { BrokerContext } from './context/context.ts'
import type { BrokerReport } from './context/report.ts'
import { Beginnings } from './groups/beginnings.ts'
import { RetryTopics } from './groups/retry-topics.ts'
import { GrpcService } from './grpc/grpc-service.ts'
import { GroupMembers } from './leadership/group-members.ts'
import { LeaderTransfer } from './leadership/leader-transfer.ts'
import { RelayTarget } from './leadership/relay-target.ts'
import { RouteChange } from './leadership/route-change.ts'
import { LiteExpiry } from './lite/lite-expiry.ts'
import { LiteService } from './lite/lite-service.ts'
import { LockService } from './locks/lock-service.ts'
import { PopService } from './pop/pop-service.ts'
import type { AnsweringServices } from './registry.ts'
import { SnapshotWriter } from './retention/snapshot-writer.ts'
import { TopicRetention } from './retention/topic-retention.ts'
import { StatsSampler } from './stats/stats-sampler.ts'
import { DelaySchedule } from './timers/schedule.ts'
import { TimerDelivery } from './timers/timer-delivery.ts'
import { TimerMover } from './timers/timer-mover.ts'
import { TimerTakeOver } from './timers/timer-takeover.ts'
import { SystemTopicWriter } from './topics/system-topic-writer.ts'
import { FollowerCheckBack } from './transactions/follower-check-back.ts'
import { Transactions } from './transactions/transactions.ts'

export interface BrokerServices extends AnsweringServices {
  readonly all: readonly BrokerService[]
}

export function brokerServices(context: BrokerContext, report: BrokerReport): BrokerServices {
  const pop = new PopService(context)
  const lite = new LiteService(context, pop)
  const locks = new LockService(context)
  const transactions = new Transactions(context)
  const leaderTransfer = new LeaderTransfer(context)
  const groupRequests = new GroupRequests(context, report)
  const groupMembers = new GroupMembers(context)
  const relayTarget = new RelayTarget(context, report)
  const routeChange = new RouteChange(context, relayTarget)
  const grpc = new GrpcService(context, { pop, lite, transactions })
  const all = [
    ...(context.access === undefined ? [] : [context.access.grants]),
    context.changes,
    new FirstUsers(context),
    ...(context.access?.gate instanceof AclFileGate ? [context.access.gate] : []),
    new SystemTopicWriter(context, report),
    context.held,
    context.heldPops,
    context.liteClients,
    context.calls,
    leaderTransfer,
    groupRequests,
    groupMembers,
    grpc,
    relayTarget,
    routeChange,
    context.consumerWaker,
    new Beginnings(context, report),
    context.offsets,
    new RetryTopics(context),
    pop,
    lite,
    new LiteExpiry(context),
    context.lightQueues,
    context.sentOnce,
    new DelaySchedule(context),
    transactions,
    new FollowerCheckBack(context, grpc.producers),
    context.recalls,
    new TimerTakeOver(context),
    new TimerDelivery(context),
    new TimerMover(context),
    ...snapshotWriter(context),
    context.retention,
    new TopicRetention(context),
    context.locks,
    locks,
    new StatsSampler(context),
    new ClientExpiry(context),
    context.memberNotifier,
    context.orderTopics,
    context.clusterRoutes,
    context.topics,
  ]
  const answering = { pop, lite, transactions, leaderTransfer, groupRequests, groupMembers, grpc }
  return { all, ...answering, routeChange, locks }
}

/** A plain log has no state records, so no snapshots of them either. */
function snapshotWriter(context: BrokerContext): BrokerService[] {
  const { store, changes, role, clock, settings } = context
  if (isPlain(settings)) return []
  const segmentBytes = settings.mappedFileSizeCommitLog
  return [new SnapshotWriter({ store, changes, role, clock, segmentBytes })]
}
