/** The tables of this area. Invariant: other areas see only what `api.ts` offers of them. */

import type { PullRequest } from '../../shared/pull-header.ts'
import type { AccessApi } from '../access/api.ts'
import type { BrokerService } from '../common/context/broker-service.ts'
import type { BrokerContext, HandlerOf } from '../common/context/context.ts'
import type { BrokerRequest } from '../common/context/request.ts'
import type { AnyHandlerOf, SlicedHandlerOf } from '../common/context/sliced-requests.ts'
import type { QueueLocks } from './groups/locks.ts'
import type { Consumers } from './groups/members/consumers.ts'
import type { RebalanceNotifier } from './groups/members/rebalance-notifier.ts'
import type { ConsumerOffsets } from './groups/offsets/offsets.ts'
import type { LiteClients } from './lite/lite-clients.ts'
import type { PopLongPolls } from './pop/delivery/long-polling.ts'
import type { PriorityOrder } from './pull/priority-order.ts'
import type { PullLongPolls } from './pull/pull-long-polls.ts'
import type { LongPolls } from './scan/long-polls.ts'

export interface PullCall extends Pick<BrokerRequest, 'ticket' | 'language' | 'caller'> {
  readonly pull: PullRequest
}

export interface ConsumingContext extends BrokerContext, AccessApi {
  readonly consumers: Consumers
  readonly offsets: ConsumerOffsets
  readonly locks: QueueLocks
  readonly longPolls: LongPolls
  readonly pullLongPolls: PullLongPolls
  readonly priorityOrder: PriorityOrder
  readonly pullRedirects: BrokerService & { takes(call: PullCall): boolean }
  readonly popLongPolls: PopLongPolls
  readonly liteClients: LiteClients
  readonly rebalanceNotifier: RebalanceNotifier
}

type Name = keyof ConsumingContext
export type Needs<Part extends Name> = Pick<ConsumingContext, Part>
export type Handler<Part extends Name = Name> = HandlerOf<Needs<Part>>
export type SlicedHandler<Part extends Name = Name> = SlicedHandlerOf<Needs<Part>>
export type AnyHandler = AnyHandlerOf<ConsumingContext>
