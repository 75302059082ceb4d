/** Counts requests that were refused, and tells the operator who was refused, and why. */
import type { Clock } from '@ringledger/base'
import { otherRejections, RejectionPace } from '@ringledger/network/refusal-pace'
import { requestName } from '@ringledger/protocol'
import type { RequestOrigin } from '../context/authorize.ts'
import type { Connections } from '../port/connections.ts'

interface Parts {
  readonly clock: Clock
  readonly connections: Pick<Connections, 'addressOf'>
  log(line: string): void
}

const MAX_SHOWN_CHARACTERS = 64

export class Rejections {
  readonly #parts: Parts
  readonly #pace: RejectionPace
  #count = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.#pace = new RejectionPace(parts.clock)
  }

  /** Since the start. */
  get count(): number {
    return this.#count
  }

  note({ code, ticket }: RequestOrigin, username: string, reason: string): void {
    const { connections, log } = this.#parts
    this.#count += 1
    const user = JSON.stringify(username.slice(0, MAX_SHOWN_CHARACTERS))
    const client = connections.addressOf(ticket.connectionId)
    const due = this.#pace.due(`${client.replace(/:\d+$/, '')} ${user}`, reason)
    if (due === undefined) return
    const shown = JSON.stringify(reason.slice(0, 4 * MAX_SHOWN_CHARACTERS))
    const request = requestName(code)
    log(`${client}: ${request} of user ${user} was refused: ${shown}${otherRejections(due)}`)
  }
}
