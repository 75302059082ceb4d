/**
 * Maps request codes to handlers, with one list per subject. Invariant: each code has one handler.
 */

import { assert } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { ACCESS_HANDLERS } from './access/handlers.ts'
import type { BrokerContainerRequests } from './admin/broker-container-requests.ts'
import { ADMIN_HANDLERS } from './admin/handlers.ts'
import { readOnly } from './context/after-reads.ts'
import type { Handler } from './context/context.ts'
import type { AnyHandler, SlicedRequests } from './context/sliced-requests.ts'
import { CONSUMER_GROUP_HANDLERS } from './groups/handlers.ts'
import type { GrpcService } from './grpc/grpc-service.ts'
import type { LeaderTransfer } from './leadership/leader-transfer.ts'
import type { MembershipRequests } from './leadership/membership-requests.ts'
import type { RouteChange } from './leadership/route-change.ts'
import type { LiteService } from './lite/lite-service.ts'
import type { LockService } from './locks/lock-service.ts'
import type { PopService } from './pop/pop-service.ts'
import { PULL_HANDLERS } from './pull/handlers.ts'
import { SEND_HANDLERS } from './send/handlers.ts'
import type { TimelineService } from './timeline/timeline-service.ts'
import { RECALL_HANDLERS } from './timers/recall.ts'
import type { Transactions } from './transactions/transactions.ts'

/** Services whose handlers use the service's own state. */
export interface RespondingServices {
  readonly pop: PopService
  readonly lite: LiteService
  readonly locks: LockService
  readonly transactions: Transactions
  readonly leaderTransfer: LeaderTransfer
  readonly groupRequests: BrokerContainerRequests
  readonly groupMembers: MembershipRequests
  readonly routeChange: RouteChange
  readonly grpc: GrpcService
  readonly timeline: TimelineService
  readonly sliced: SlicedRequests
}

/** Their handlers read the store and change nothing, so they are repeated after a miss. */
const READ_ONLY: readonly number[] = [
  RequestCode.VIEW_MESSAGE_BY_ID,
  RequestCode.GET_MIN_OFFSET,
  RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
  RequestCode.GET_EARLIEST_MSG_STORETIME,
  RequestCode.QUERY_CONSUME_TIME_SPAN,
  RequestCode.GET_LITE_TOPIC_INFO,
  RequestCode.GET_LITE_GROUP_INFO,
]

/** Rare requests of administrators that read one message, and then act on it. */
const BLOCKING: readonly number[] = [
  RequestCode.CONSUME_MESSAGE_DIRECTLY,
  RequestCode.RESUME_CHECK_HALF_MESSAGE,
]

export function requestHandlers(services: RespondingServices): ReadonlyMap<number, Handler> {
  const { pop, lite, transactions, leaderTransfer, groupRequests, groupMembers, grpc } = services
  const subjects: ReadonlyMap<number, AnyHandler>[] = [
    SEND_HANDLERS,
    PULL_HANDLERS,
    pop.handlers,
    lite.handlers,
    CONSUMER_GROUP_HANDLERS,
    services.locks.handlers,
    transactions.handlers,
    RECALL_HANDLERS,
    leaderTransfer.handlers,
    groupRequests.handlers,
    groupMembers.handlers,
    services.routeChange.handlers,
    grpc.handlers,
    services.timeline.handlers,
    ACCESS_HANDLERS,
    ADMIN_HANDLERS,
  ]
  const listed = subjects.flatMap((handlers) => [...handlers])
  const all = new Map(listed.map(([code, handler]) => [code, services.sliced.adapt(handler)]))
  const codes = subjects.reduce((sum, { size }) => sum + size, 0)
  assert(all.size === codes, 'one handler answers each request code')
  for (const code of READ_ONLY) all.set(code, readOnly(all.get(code) as Handler))
  for (const code of BLOCKING) {
    const handler = all.get(code) as Handler
    all.set(code, (request, context) =>
      context.store.reads.blocking('administration', () => handler(request, context)),
    )
  }
  return all
}
