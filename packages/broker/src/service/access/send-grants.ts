/**
 * Authorizes fast-path sends. For each send that the access gate admits, the core and network
 * threads get a grant for that user, topic and address. Invariant: the number of grants is bounded.
 */
import { MAX_GRANTS } from '@ringledger/hot-path'
import type { AccessSettings } from '@ringledger/settings'
import type { UserRow } from '@ringledger/store/state'
import { type CorePort, grantKey, hostDigits } from '../../shared/core-port-api.ts'
import { isSend } from '../../shared/leader-requests.ts'
import type { Connections } from '../common/port/connections.ts'
import type { Meter } from '../common/quotas/meter.ts'

export type Signer = Pick<UserRow, 'username' | 'password'>

export interface SendGrantsDependencies {
  readonly settings: AccessSettings
  readonly port: Pick<CorePort, 'grantSend' | 'withdrawGrants'>
  readonly connections: Pick<Connections, 'hostOf'>
}

export class SendGrants {
  readonly #dependencies: SendGrantsDependencies
  /** The grants that those threads already have. */
  readonly #known = new Set<string>()
  /** An allowlist may exempt only some send codes, but a grant covers all of them. */
  readonly #isOff: boolean

  constructor(dependencies: SendGrantsDependencies) {
    this.#dependencies = dependencies
    const { authenticationEnabled, authenticationWhitelist, authorizationWhitelist } =
      dependencies.settings
    const areFreed = [...authenticationWhitelist, ...authorizationWhitelist].some(isSend)
    this.#isOff = !authenticationEnabled || areFreed
  }

  grant(
    { username, password: secretKey }: Signer,
    topic: string,
    connectionId: number,
    meter?: Meter,
  ): void {
    if (this.#isOff || meter?.needsSlowPath) return
    const { port, connections } = this.#dependencies
    const host = hostDigits(connections.hostOf(connectionId))
    const key = grantKey({ host, username, topic })
    if (this.#known.has(key)) return
    // Grants that are still in use are recreated.
    if (this.#known.size >= MAX_GRANTS) this.withdraw()
    this.#known.add(key)
    port.grantSend({
      username,
      secretKey,
      topic,
      host,
      ...(meter?.address && { meter: meter.address }),
    })
  }

  withdraw(): void {
    this.#known.clear()
    this.#dependencies.port.withdrawGrants()
  }
}
