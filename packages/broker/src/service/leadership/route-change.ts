/**
 * A group of brokers comes to the cluster, or leaves it. Clients ask for routes every 30 s, so for
 * that time they know different queues. Meanwhile consumers keep the queues that they have, and a
 * new group hands its sends on to an old one; then all switch at once. So no message waits in a
 * queue of which no consumer knows yet. `mqadmin spread` and `drain` tell every node of each group,
 * because any of them may lead next. A node that starts meanwhile does not know; messages may then
 * wait for a while, and that is all.
 */
import { LedgerError } from '@ringledger/base'
import { extLong, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import type { Handler, Needs } from '../context/context.ts'
import type { BrokerRequest, Response } from '../context/request.ts'
import type { ForwardingTarget } from './forwarding-target.ts'

const MAX_MS = 600_000

export class RouteChange implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Needs<'clock' | 'rebalanceNotifier'>
  readonly #relayTarget: Pick<ForwardingTarget, 'setHelper'>
  /** An old group, while this one is new to clients. */
  #helper = ''
  #sendsUntilMs = Number.POSITIVE_INFINITY
  #membersUntilMs = Number.POSITIVE_INFINITY

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.SETTLE_ROUTES, (request: BrokerRequest) => this.#begin(request)],
  ])

  constructor(
    context: Needs<'clock' | 'rebalanceNotifier'>,
    relayTarget: Pick<ForwardingTarget, 'setHelper'>,
  ) {
    this.#context = context
    this.#relayTarget = relayTarget
  }

  get nextMs(): number {
    return Math.min(this.#sendsUntilMs, this.#membersUntilMs)
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#sendsUntilMs) {
      this.#sendsUntilMs = Number.POSITIVE_INFINITY
      this.#relayTarget.setHelper(this.#helper, 'members')
    }
    if (nowMs >= this.#membersUntilMs) {
      this.#membersUntilMs = Number.POSITIVE_INFINITY
      this.#relayTarget.setHelper('', 'members')
    }
    return false
  }

  /** `forMs`: until all clients know. `helper`: the address of an old group's leader. */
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
    this.#context.rebalanceNotifier.keepShares(nowMs + forMs)
    if (helper !== '') {
      this.#helper = helper
      this.#sendsUntilMs = nowMs + forMs
      // Heartbeats, which tell this group of its consumers, come as seldom as questions for routes.
      this.#membersUntilMs = nowMs + 2 * forMs
      this.#relayTarget.setHelper(helper, 'sends and members')
    }
    return { code: ResponseCode.SUCCESS }
  }
}
