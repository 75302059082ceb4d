/**
 * Tries the group address as a client would, for the metrics. A TCP connection proves nothing,
 * because a load balancer accepts it without a backend. Invariant: scrapes cause at most one
 * attempt per `KEPT_MS`.
 */
import type { TlsClientSettings } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network'
import { type Credentials, RequestCode, signed } from '@ringledger/protocol'

export interface GroupAddressCheckOptions {
  readonly address: string
  readonly brokerName: string
  readonly credentials: Credentials | undefined
  readonly tls: TlsClientSettings | undefined
  /** For tests. */
  readonly timeoutMs?: number
}

/** For connecting, and for the response. A scrape waits for both. */
const TIMEOUT_MS = 1_500
const KEPT_MS = 5_000

export class GroupAddressCheck {
  readonly #options: GroupAddressCheckOptions
  #last: { readonly atMs: number; readonly isUp: Promise<boolean> } | undefined

  constructor(options: GroupAddressCheckOptions) {
    this.#options = options
  }

  /** Whether a broker responds there, even with a rejection. */
  isUp(nowMs: number): Promise<boolean> {
    if (this.#last === undefined || nowMs - this.#last.atMs >= KEPT_MS) {
      this.#last = { atMs: nowMs, isUp: this.#try() }
    }
    return this.#last.isUp
  }

  async #try(): Promise<boolean> {
    const { address, brokerName, credentials, tls, timeoutMs = TIMEOUT_MS } = this.#options
    const pool = new ConnectionPool({ connectTimeoutMs: timeoutMs, tls })
    const request = { code: RequestCode.GET_MAX_OFFSET, ext: { topic: brokerName, queueId: 0 } }
    try {
      await pool.once(address, (client) => client.request(signed(request, credentials), timeoutMs))
      return true
    } catch {
      return false
    }
  }
}
