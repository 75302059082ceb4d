/**
 * Smooths the route change when a broker group joins or leaves the cluster. Clients refresh routes
 * every 30 s, so for that time they see different queues. Meanwhile rebalancing is suspended and a
 * new broker group forwards its sends to an existing one; then all switch at once. So no message
 * waits in a queue that no consumer knows yet. `mqadmin spread` and `drain` notify every replica,
 * because any of them may be the next leader. A replica that starts meanwhile misses the notice,
 * which can only delay messages.
 */
import { LedgerError } from '@ringledger/base'
import { extLong, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { BrokerRequest, Response } from '../../common/context/request.ts'
import type { Handler, Needs } from '../context.ts'
import type { ForwardingTarget } from './forwarding-target.ts'

const MAX_MS = 600_000

export class RouteChange implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Needs<'clock' | 'rebalanceNotifier'>
  readonly #forwardingTarget: Pick<ForwardingTarget, 'setHelper'>
  /** An existing broker group's address, while this one is new to clients. */
  #helper = ''
  #sendsUntilMs = Number.POSITIVE_INFINITY
  #membersUntilMs = Number.POSITIVE_INFINITY

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.SETTLE_ROUTES, (request: BrokerRequest) => this.#begin(request)],
  ])

  constructor(
    context: Needs<'clock' | 'rebalanceNotifier'>,
    forwardingTarget: Pick<ForwardingTarget, 'setHelper'>,
  ) {
    this.#context = context
    this.#forwardingTarget = forwardingTarget
  }

  get nextMs(): number {
    return Math.min(this.#sendsUntilMs, this.#membersUntilMs)
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#sendsUntilMs) {
      this.#sendsUntilMs = Number.POSITIVE_INFINITY
      this.#forwardingTarget.setHelper(this.#helper, 'members')
    }
    if (nowMs >= this.#membersUntilMs) {
      this.#membersUntilMs = Number.POSITIVE_INFINITY
      this.#forwardingTarget.setHelper('', 'members')
    }
    return false
  }

  /** `forMs`: until all clients have the new route. `helper`: an existing broker group's leader. */
  #begin({ ext }: BrokerRequest): Response {
    const forMs = Number(extLong(ext, 'forMs', 0))
    const { helper = '' } = ext
    if (!(forMs >= 0 && forMs <= MAX_MS)) {
      throw new LedgerError('BAD_REQUEST', `forMs must be from 0 to ${MAX_MS}`)
    }
    if (helper !== '' && !/^\S+:\d{1,5}$/.test(helper)) {
      throw new LedgerError('BAD_REQUEST', 'helper must be host:port')
    }
    const nowMs = this.#context.clock.monotonicMs()
    this.#context.rebalanceNotifier.suspendRebalancing(nowMs + forMs)
    if (helper !== '') {
      this.#helper = helper
      this.#sendsUntilMs = nowMs + forMs
      // Heartbeats, which register consumers here, are as infrequent as route queries.
      this.#membersUntilMs = nowMs + 2 * forMs
      this.#forwardingTarget.setHelper(helper, 'sends and members')
    }
    return { code: ResponseCode.SUCCESS }
  }
}
