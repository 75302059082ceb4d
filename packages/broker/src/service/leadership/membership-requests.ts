/**
 * Shows the members of the group, and has the leader take one step of a change: add a learner, give
 * it a vote, remove a member. The tool that asks decides on the steps (`MembershipGoal`).
 * Invariant: each request is answered when the core thread has answered it, which it always does.
 */
import type { MembershipChange } from '@ringledger/consensus'
import type { RaftGroupView } from '@ringledger/engine/internal'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { checkNodeId } from '../../settings/value-checks.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext, Handler } from '../context/context.ts'
import { type BrokerRequest, RequestError, type Ticket } from '../context/request.ts'

/** Far more than tools ask at a time. */
const MAX_WAITING = 1_000

export class MembershipRequests implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: BrokerContext
  readonly #waiting = new Map<number, Ticket>()
  #lastQuestion = 0

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.GET_MEMBERS, (request: BrokerRequest) => this.#ask(request, undefined)],
    [RequestCode.CHANGE_MEMBERS, (request: BrokerRequest) => this.#ask(request, changeIn(request))],
  ])

  constructor(context: BrokerContext) {
    this.#context = context
  }

  duty(): boolean {
    return false
  }

  onMembers(question: number, rejection: string, view: RaftGroupView): void {
    const ticket = this.#waiting.get(question)
    this.#waiting.delete(question)
    if (ticket === undefined) return
    const { store, settings } = this.#context
    const { leaderAddress } = store.state
    const body = Buffer.from(
      JSON.stringify({ ...view, group: settings.dLegerGroup, leaderAddress }),
    )
    const code = rejection === '' ? ResponseCode.SUCCESS : ResponseCode.SYSTEM_ERROR
    this.#context.answer(ticket, { code, ...(rejection === '' ? {} : { remark: rejection }), body })
  }

  #ask({ ticket }: BrokerRequest, change: MembershipChange | undefined): undefined {
    if (this.#waiting.size >= MAX_WAITING) {
      throw new RequestError(ResponseCode.SYSTEM_BUSY, 'too many questions about members wait')
    }
    const question = ++this.#lastQuestion
    this.#waiting.set(question, ticket)
    this.#context.port.askMembers(question, change)
  }
}

/** @throws RequestError */
function changeIn({ ext }: BrokerRequest): MembershipChange {
  const { change: kind, id = '', address = '' } = ext
  const problem = checkNodeId(id)
  if (problem !== undefined) throw new RequestError(ResponseCode.INVALID_PARAMETER, problem)
  if (kind === 'promote' || kind === 'remove') return { kind, id }
  if (kind === 'add' && /^\S+:\d{1,5}$/.test(address)) return { kind, id, address }
  const text = 'change must be add (with address=host:port), promote or remove'
  throw new RequestError(ResponseCode.INVALID_PARAMETER, text)
}
