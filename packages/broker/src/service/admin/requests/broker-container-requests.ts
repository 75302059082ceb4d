/**
 * ADD_BROKER (902) and REMOVE_BROKER (903): start or stop a broker group's replica in this process,
 * like RocketMQ's broker container. PROMOTE_REPLICA restarts this one. Invariant: each request gets
 * exactly one response, within `LIMIT_MS`.
 */
import { extInt, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import type { BrokerGroupChange, BrokerGroupChanged } from '../../../shared/broker-group-changes.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { BrokerReport } from '../../common/context/report.ts'
import { type BrokerRequest, RequestError, type Ticket } from '../../common/context/request.ts'
import { promotionIn } from '../../common/context/site.ts'
import type { Handler, Needs } from '../context.ts'

/** RocketMQ's tools wait for five seconds. */
const LIMIT_MS = 4_500
const MAX_WAITING = 64

type Context = Needs<'respond' | 'clock' | 'role' | 'settings'>

interface Waiting {
  readonly ticket: Ticket
  readonly deadlineMs: number
}

export class BrokerContainerRequests implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Context
  readonly #ask: BrokerReport['ask']
  /** The oldest first. */
  readonly #waiting = new Set<Waiting>()

  constructor(context: Context, { ask }: Pick<BrokerReport, 'ask'>) {
    this.#context = context
    this.#ask = ask
  }

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.ADD_BROKER, (request: BrokerRequest) => this.#add(request)],
    [RequestCode.REMOVE_BROKER, (request: BrokerRequest) => this.#remove(request)],
    [RequestCode.PROMOTE_REPLICA, (request: BrokerRequest) => this.#promote(request)],
  ])

  get nextMs(): number {
    const [oldest] = this.#waiting
    return oldest?.deadlineMs ?? Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    for (const waiting of this.#waiting) {
      if (nowMs < waiting.deadlineMs) break
      const remark = 'the change is still in progress; see the broker log'
      this.#respond(waiting, { code: ResponseCode.SYSTEM_ERROR, remark })
    }
    return false
  }

  #respond(waiting: Waiting, response: BrokerGroupChanged): void {
    if (this.#waiting.delete(waiting)) this.#context.respond(waiting.ticket, response)
  }

  #add({ ext, ticket }: BrokerRequest): undefined {
    const configPath = (ext.configPath ?? '').trim()
    if (configPath === '') {
      throw new RequestError(ResponseCode.SYSTEM_ERROR, 'addBroker config path is empty')
    }
    this.#change(ticket, { kind: 'add', configPath })
  }

  #remove({ ext, ticket }: BrokerRequest): undefined {
    const clusterName = requireExt(ext, 'brokerClusterName')
    const brokerName = requireExt(ext, 'brokerName')
    const brokerId = extInt(ext, 'brokerId')
    this.#change(ticket, { kind: 'remove', clusterName, brokerName, brokerId })
  }

  #promote(request: BrokerRequest): undefined {
    this.#change(request.ticket, promotionIn(request, this.#context))
  }

  #change(ticket: Ticket, change: BrokerGroupChange): void {
    if (this.#waiting.size >= MAX_WAITING) {
      throw new RequestError(
        ResponseCode.SYSTEM_BUSY,
        'too many broker group changes are in progress',
      )
    }
    const waiting = { ticket, deadlineMs: this.#context.clock.monotonicMs() + LIMIT_MS }
    this.#waiting.add(waiting)
    this.#ask('changeGroups', change, (response) => this.#respond(waiting, response))
  }
}
