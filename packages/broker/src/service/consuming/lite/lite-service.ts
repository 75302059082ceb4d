/**
 * Serves POP_LITE_MESSAGE (200070) and LITE_SUBSCRIPTION_CTL (200071) on the leader. A subscription
 * change is confirmed after its record commits, so that it survives a failover.
 */

import type { ErrorCode } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { RequestOrigin } from '../../common/context/authorize.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { requireServing } from '../../common/context/change-responses.ts'
import { changeError, failureResponse } from '../../common/context/failures.ts'
import { Join } from '../../common/context/join.ts'
import { type BrokerRequest, SUCCESS, type Ticket } from '../../common/context/request.ts'
import { TermOwner } from '../../common/context/term.ts'
import { DeferredRequests } from '../../common/messages/deferred-requests.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { AnyHandler, ConsumingContext } from '../context.ts'
import { EVERYTHING } from '../groups/members/subscription.ts'
import { PopDelivery } from '../pop/delivery/pop-delivery.ts'
import type { OnPopped } from '../pop/model/pop-responses.ts'
import type { PopService } from '../pop/pop-service.ts'
import { LITE_ADMIN_HANDLERS } from './lite-admin.ts'
import {
  authorizeClientId,
  checkLitePop,
  type LitePop,
  type LitePopParameters,
  readLitePop,
} from './lite-requests.ts'
import { LiteSource, litePopResponse } from './lite-source.ts'
import { LiteSubscriptionLog } from './lite-subscription-log.ts'
import { applyChange, readChanges, type SubscriptionChange } from './lite-subscriptions.ts'

interface LeaderState {
  readonly delivery: PopDelivery<LitePop>
  readonly log: LiteSubscriptionLog
  readonly waiting: DeferredRequests
}

export class LiteService extends TermOwner<LeaderState> implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: ConsumingContext
  readonly #pop: PopService
  readonly handlers: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
    ...LITE_ADMIN_HANDLERS,
    [RequestCode.POP_LITE_MESSAGE, (request) => this.#onPop(request)],
    [RequestCode.LITE_SUBSCRIPTION_CTL, (request) => this.#onRequest(request)],
  ])

  /** `pop` starts first. */
  constructor(context: ConsumingContext, pop: PopService) {
    super()
    this.#context = context
    this.#pop = pop
  }

  protected begin(): LeaderState {
    const context = this.#context
    return {
      delivery: new PopDelivery(context, this.#pop.state, new LiteSource(context, this.#pop.state)),
      log: new LiteSubscriptionLog(context),
      waiting: new DeferredRequests(context),
    }
  }

  protected override end({ waiting }: LeaderState): void {
    waiting.proceed()
  }

  get nextMs(): number {
    return this.leading?.log.nextMs ?? Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const { log, waiting } = this.state
    const hasRead = log.duty(nowMs)
    if (log.isRead) waiting.proceed()
    return hasRead
  }

  /**
   * Messages go to `onPopped`; an empty poll and failures go to the ticket. Here and below, the
   * caller has authorized the consumer group and the topic. @throws RequestError
   */
  pop(wanted: LitePopParameters, origin: RequestOrigin, onPopped: OnPopped): void {
    checkLitePop(wanted, origin, this.#context)
    const { ticket, caller } = origin
    const { clock, topics } = this.#context
    const pop = {
      ...wanted,
      topic: topics.get(wanted.parent)!,
      queueId: 0,
      subscription: EVERYTHING,
      fromFirst: false,
      isOrdered: true,
      liteClientId: undefined,
      caller,
      deadlineMs: clock.monotonicMs() + wanted.waitMs,
      onPopped,
    }
    this.#pop.whenReplayed(ticket, () =>
      this.leading?.delivery.pop(pop, ticket, clock.monotonicMs()),
    )
  }

  #onPop(request: BrokerRequest): undefined {
    const { ticket } = request
    const wanted = readLitePop(request, this.#context)
    this.pop(wanted, request, (popped) =>
      this.#context.respond(ticket, litePopResponse(wanted, popped)),
    )
  }

  #onRequest(request: BrokerRequest): undefined {
    requireServing(this.#context)
    this.changeSubscriptions(readChanges(request), request)
  }

  /** @throws RequestError */
  changeSubscriptions(changes: readonly SubscriptionChange[], origin: RequestOrigin): void {
    const { code, ticket, caller } = origin
    const proceed = (): void => {
      if (this.leading === undefined) throw appendFailure('NOT_LEADER')
      for (const { clientId } of changes) {
        authorizeClientId({ code, ticket, caller }, clientId, this.#context)
      }
      this.#apply(changes, ticket, this.leading.log)
    }
    const leading = this.leading
    if (leading === undefined || leading.log.isRead) proceed()
    else leading.waiting.add(ticket, proceed)
  }

  #apply(changes: readonly SubscriptionChange[], ticket: Ticket, log: LiteSubscriptionLog): void {
    const { respond, liteClients, offsets } = this.#context
    const moves = changes.flatMap((change) =>
      applyChange(change, ticket.connectionId, this.#context),
    )
    const writes = new Join<Error>(1, (failure) => {
      respond(ticket, failure === undefined ? SUCCESS : failureResponse(this.#context, failure))
    })
    for (const { queueName, group, offset } of moves) {
      writes.add()
      const rejection = offsets.reset(queueName, group, [[0, offset]], (outcome) =>
        writes.done(outcome && changeError(outcome)),
      )
      if (rejection !== undefined) writes.done(changeError(rejection))
    }
    const changed = new Set(liteClients.takeChanged())
    for (const { clientId } of changes) {
      const client = liteClients.get(clientId)
      if (client !== undefined && client.queues.size > 0) changed.add(client)
    }
    for (const client of changed) {
      writes.add()
      log.write(client, (failed?: ErrorCode) => writes.done(failed && appendFailure(failed)))
    }
    writes.done()
  }
}
