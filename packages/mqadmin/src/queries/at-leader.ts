/** Sends requests that are safe to repeat to a broker group's leader, across a failover. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { RemotingCommand } from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'
import { AdminError, isTemporary, isUnsupported } from '../client/errors.ts'
import { listedBrokers } from './queries.ts'

/** Longer than an election and the registration of its winner. */
const PATIENCE_MS = 20_000
const PAUSE_MS = 250

export class Leaders {
  readonly #admin: Admin
  /** By broker name. */
  readonly #addresses = new Map<string, string | undefined>()

  constructor(admin: Admin) {
    this.#admin = admin
  }

  /** @throws NoLeaderError, UnsupportedError, RejectedError */
  async invoke(brokerName: string, request: AdminRequest): Promise<RemotingCommand> {
    const endMs = performance.now() + PATIENCE_MS
    for (;;) {
      try {
        return await this.#admin.invokeBroker(await this.#addressOf(brokerName), request)
      } catch (error) {
        if (isUnsupported(error)) {
          throw new UnsupportedError(`${brokerName} does not run RingLedger`)
        }
        if (!(error instanceof AdminError && isTemporary(error))) throw error
        // A follower's rejection has the code of a missing permission.
        if (performance.now() >= endMs) throw new NoLeaderError(error.message)
        this.#addresses.delete(brokerName)
        await sleep(PAUSE_MS)
      }
    }
  }

  async #addressOf(brokerName: string): Promise<string> {
    if (this.#addresses.get(brokerName) === undefined) {
      for (const { name, addresses } of await listedBrokers(this.#admin)) {
        this.#addresses.set(name, addresses.get(0))
      }
    }
    const address = this.#addresses.get(brokerName)
    if (address === undefined) throw new AdminError(`the broker group ${brokerName} has no leader`)
    return address
  }
}

/** No leader of the broker group responded in time. */
export class NoLeaderError extends AdminError {}

/** The broker is Apache's. */
export class UnsupportedError extends AdminError {}
