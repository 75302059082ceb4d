/**
 * Returns the broker group's membership configuration, and has the leader apply one membership
 * change: add a learner, promote, demote or remove a replica. The calling tool plans the sequence
 * (`MembershipGoal`). Invariant: each request gets a response when the core thread replies, which
 * it always does.
 */
import type { MembershipChange } from '@ringledger/consensus'
import type { RaftGroupView } from '@ringledger/engine/internal'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { checkNodeId } from '@ringledger/settings'
import type { BrokerService } from '../../common/context/broker-service.ts'
import {
  type BrokerRequest,
  invalid,
  RequestError,
  type Ticket,
} from '../../common/context/request.ts'
import { siteReportOf } from '../../common/context/site.ts'
import type { Handler, Needs } from '../context.ts'

/** Far more than tools send concurrently. */
const MAX_WAITING = 1_000

type Context = Needs<'respond' | 'clock' | 'port' | 'role' | 'settings' | 'store'>

export class MembershipRequests implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  readonly #waiting = new Map<number, Ticket>()
  #lastRequestId = 0

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.GET_MEMBERS, (request: BrokerRequest) => this.#ask(request, undefined)],
    [RequestCode.CHANGE_MEMBERS, (request: BrokerRequest) => this.#ask(request, changeIn(request))],
  ])

  constructor(context: Context) {
    this.#context = context
  }

  duty(): boolean {
    return false
  }

  onMembers(question: number, rejection: string, view: RaftGroupView): void {
    const ticket = this.#waiting.get(question)
    this.#waiting.delete(question)
    if (ticket === undefined) return
    const { clock, store, settings } = this.#context
    const { leaderAddress } = store.state
    const site = siteReportOf(this.#context)
    const body = Buffer.from(
      JSON.stringify({ ...view, group: settings.dLegerGroup, leaderAddress, site }),
    )
    const code = rejection === '' ? ResponseCode.SUCCESS : ResponseCode.SYSTEM_ERROR
    this.#context.respond(ticket, {
      code,
      ...(rejection === '' ? {} : { remark: rejection }),
      // A tool derives the expiry of a transfer request from it, whatever the wall clocks say.
      ext: { monotonicMs: String(Math.floor(clock.monotonicMs())) },
      body,
    })
  }

  #ask({ ticket }: BrokerRequest, change: MembershipChange | undefined): undefined {
    if (this.#waiting.size >= MAX_WAITING) {
      throw new RequestError(ResponseCode.SYSTEM_BUSY, 'too many membership requests are pending')
    }
    const question = ++this.#lastRequestId
    this.#waiting.set(question, ticket)
    this.#context.port.askMembers(question, change)
  }
}

/** @throws RequestError */
function changeIn({ ext }: BrokerRequest): MembershipChange {
  const { change: kind, id = '', address = '' } = ext
  const problem = checkNodeId(id)
  if (problem !== undefined) throw invalid(problem)
  const distance = ext.distant === 'true' && ({ distant: true } as const)
  if (kind === 'promote' || kind === 'demote') return { kind, id, ...distance }
  if (kind === 'remove')
    return { kind, id, ...distance, ...(ext.force === 'true' && { force: true }) }
  if (kind === 'add' && /^\S+:\d{1,5}$/.test(address)) {
    return { kind, id, address, ...(ext.witness === 'true' && { witness: true }) }
  }
  const text = 'change must be add (with address=host:port), promote, demote or remove'
  throw invalid(text)
}
