/** Counts rejected requests, and logs client, user and reason with a rate limit. */
import { type Clock, type EventLog, LogRateLimiter } from '@ringledger/base'

import { requestName } from '@ringledger/protocol'
import type { RequestOrigin } from '../common/context/authorize.ts'
import type { Connections } from '../common/port/connections.ts'

interface Dependencies {
  readonly clock: Clock
  readonly connections: Pick<Connections, 'addressOf'>
  log: EventLog
}

const MAX_SHOWN_CHARACTERS = 64

export class Rejections {
  readonly #dependencies: Dependencies
  readonly #lines: LogRateLimiter
  #count = 0

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
    this.#lines = new LogRateLimiter(dependencies.log, { clock: dependencies.clock })
  }

  /** Since the start. */
  get count(): number {
    return this.#count
  }

  note({ code, ticket }: RequestOrigin, username: string, reason: string): void {
    const { connections } = this.#dependencies
    this.#count += 1
    const user = username.slice(0, MAX_SHOWN_CHARACTERS)
    const client = connections.addressOf(ticket.connectionId)

    const shown = JSON.stringify(reason.slice(0, 4 * MAX_SHOWN_CHARACTERS))
    const request = requestName(code)
    const key = `${client.replace(/:\d+$/, '')} ${user} ${shown}`
    const line = `${client}: ${request} of user ${JSON.stringify(user)} was rejected: ${shown}`
    this.#lines.logOncePerMinute(key, line, 'access.denied', { client, user, request })
  }
}
