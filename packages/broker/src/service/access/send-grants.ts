/**
 * Authorizes fast-path sends. For each send that the access gate admits, the threads with client
 * sockets get a grant for that user, topic and address. Invariants: any change to users or ACLs
 * revokes all grants before its response is sent, and the number of grants is bounded.
 */
import { MAX_GRANTS } from '@ringledger/hot-path'
import { RequestCode } from '@ringledger/protocol'
import type { AccessTables, DataVersion, UserRow } from '@ringledger/store/state'
import type { AccessSettings } from '../../settings/access-keys.ts'
import { type CorePort, grantKey, hostDigits } from '../../shared/core-port-api.ts'
import { isSend } from '../../shared/leader-requests.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerRequest } from '../context/request.ts'
import type { Connections } from '../port/connections.ts'

export interface SendGrantsDependencies {
  readonly settings: AccessSettings
  readonly tables: Pick<AccessTables, 'version'>
  readonly port: Pick<CorePort, 'grantSend' | 'withdrawGrants'>
  readonly connections: Pick<Connections, 'hostOf'>
}

export class SendGrants implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #dependencies: SendGrantsDependencies
  /** The grants that the other threads already have. */
  readonly #known = new Set<string>()
  /** An allowlist may exempt only some send codes, but a grant covers all of them. */
  readonly #isOff: boolean
  #version: DataVersion

  constructor(dependencies: SendGrantsDependencies) {
    this.#dependencies = dependencies
    this.#version = dependencies.tables.version
    const { authenticationEnabled, authenticationWhitelist, authorizationWhitelist } =
      dependencies.settings
    const areFreed = [...authenticationWhitelist, ...authorizationWhitelist].some(isSend)
    this.#isOff = !authenticationEnabled || areFreed
  }

  /** `request` was admitted: `user` signed it and has the permission. */
  onAdmitted(
    user: Pick<UserRow, 'username' | 'password'>,
    { code, ext, ticket }: BrokerRequest,
  ): void {
    if (this.#isOff || !isSend(code)) return
    const topic = ext[code === RequestCode.SEND_MESSAGE ? 'topic' : 'b'] ?? ''
    const { port, connections } = this.#dependencies
    const { username, password: secretKey } = user
    const host = hostDigits(connections.hostOf(ticket.connectionId))
    const key = grantKey({ host, username, topic })
    this.#followTables()
    if (this.#known.has(key)) return
    // Grants that are still in use are recreated.
    if (this.#known.size >= MAX_GRANTS) this.withdraw()
    this.#known.add(key)
    port.grantSend({ username, secretKey, topic, host })
  }

  /** Runs before the response to a change is sent. */
  duty(): boolean {
    this.#followTables()
    return false
  }

  onRecord(): void {
    this.#followTables()
  }

  onReplaced(): void {
    this.withdraw()
  }

  #followTables(): void {
    const { version } = this.#dependencies.tables
    if (version === this.#version) return
    this.#version = version
    this.withdraw()
  }

  /** Revokes all grants. */
  withdraw(): void {
    this.#known.clear()
    this.#dependencies.port.withdrawGrants()
  }
}
