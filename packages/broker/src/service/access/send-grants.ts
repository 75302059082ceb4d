/**
 * Tells the threads with clients' sockets which sends they may take by themselves: for each send
 * that the access gate admits, that its user may send to that topic from that address. Owns the
 * rules that every change of users or rights withdraws all grants before the change is answered,
 * and that there are never more than a bounded number.
 */
import { MAX_GRANTS } from '@ringledger/hot-path'
import { RequestCode } from '@ringledger/protocol'
import type { AccessSettings } from '../../settings/access-keys.ts'
import { type CorePort, grantKey, hostDigits } from '../../shared/core-port-api.ts'
import { isSend } from '../../shared/leader-requests.ts'
import type { UserRow } from '../../state/access-rows.ts'
import type { AccessTables } from '../../state/access-tables.ts'
import type { DataVersion } from '../../state/configs.ts'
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
  readonly #parts: SendGrantsDependencies
  /** What the other threads know already. */
  readonly #known = new Set<string>()
  /** A white list may free one code of sends and not the others; grants are for all of them. */
  readonly #isOff: boolean
  #version: DataVersion

  constructor(parts: SendGrantsDependencies) {
    this.#parts = parts
    this.#version = parts.tables.version
    const { authenticationEnabled, authenticationWhitelist, authorizationWhitelist } =
      parts.settings
    const areFreed = [...authenticationWhitelist, ...authorizationWhitelist].some(isSend)
    this.#isOff = !authenticationEnabled || areFreed
  }

  /** `request` was admitted: it is signed by `user`, who has the right to it. */
  onAdmitted(
    user: Pick<UserRow, 'username' | 'password'>,
    { code, ext, ticket }: BrokerRequest,
  ): void {
    if (this.#isOff || !isSend(code)) return
    const topic = ext[code === RequestCode.SEND_MESSAGE ? 'topic' : 'b'] ?? ''
    const { port, connections } = this.#parts
    const { username, password: secretKey } = user
    const host = hostDigits(connections.hostOf(ticket.connectionId))
    const key = grantKey({ host, username, topic })
    this.#followTables()
    if (this.#known.has(key)) return
    // Those that are still used are made again.
    if (this.#known.size >= MAX_GRANTS) this.withdraw()
    this.#known.add(key)
    port.grantSend({ username, secretKey, topic, host })
  }

  /** Runs before anybody hears that a change was made. */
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
    const { version } = this.#parts.tables
    if (version === this.#version) return
    this.#version = version
    this.withdraw()
  }

  /** Other rights count from now on. */
  withdraw(): void {
    this.#known.clear()
    this.#parts.port.withdrawGrants()
  }
}
