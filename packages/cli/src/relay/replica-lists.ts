/**
 * Asks the name servers which replicas the broker groups have. Invariants: a name server that is
 * down or slow delays no other; while none lists a broker group, its last list stays.
 */
import type { TlsClientSettings } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network/connection-pool'
import { type ClusterInfo, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'

export interface ListedGroup {
  readonly brokerName: string
  readonly hasLeader: boolean
  setReplicas(addresses: readonly string[]): void
}

const REFRESH_MS = 2_000
/** While a broker group has no leader, because that may be a replica that is new. */
const SEARCH_MS = 250
const TIMEOUT_MS = 3_000
const MAX_REPLICAS = 64

export class ReplicaLists {
  readonly #nameServers: readonly string[]
  readonly #groups: readonly ListedGroup[]
  readonly #pool: ConnectionPool
  /** By name server, for those whose last response has arrived. */
  readonly #tables = new Map<string, ClusterInfo['brokerAddrTable']>()
  readonly #asking = new Set<string>()
  readonly #timer: NodeJS.Timeout
  #askedMs = Number.NEGATIVE_INFINITY
  #lastError = 'no response yet'
  #isClosed = false

  constructor(
    nameServers: readonly string[],
    groups: readonly ListedGroup[],
    tls: TlsClientSettings | undefined,
  ) {
    this.#nameServers = nameServers
    this.#groups = groups
    this.#pool = new ConnectionPool({ tls })
    this.#timer = setInterval(() => this.#refresh(), SEARCH_MS)
    this.#refresh()
  }

  /** Why no list can be expected; empty if a name server responds. */
  get problem(): string {
    return this.#tables.size > 0 ? '' : `no name server responds (${this.#lastError})`
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    await this.#pool.close()
  }

  #refresh(): void {
    const nowMs = performance.now()
    const isCalm = this.#groups.every(({ hasLeader }) => hasLeader)
    if (isCalm && nowMs - this.#askedMs < REFRESH_MS) return
    this.#askedMs = nowMs
    for (const address of this.#nameServers) if (!this.#asking.has(address)) void this.#ask(address)
  }

  async #ask(address: string): Promise<void> {
    this.#asking.add(address)
    try {
      // For Java, the group address would stand in place of the leader's own.
      const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, language: 'OTHER' } as const
      const { code, remark, body } = await this.#pool.request(address, request, TIMEOUT_MS)
      if (code !== ResponseCode.SUCCESS) throw new Error(`${address}: ${remark ?? `code ${code}`}`)
      this.#tables.set(address, (parseJsonBody(body) as ClusterInfo).brokerAddrTable ?? {})
    } catch (error) {
      this.#tables.delete(address)
      this.#lastError = (error as Error).message
    }
    this.#asking.delete(address)
    if (!this.#isClosed) for (const group of this.#groups) this.#publish(group)
  }

  #publish(group: ListedGroup): void {
    const listed = [...this.#tables.values()].flatMap((table) =>
      Object.values(table[group.brokerName]?.brokerAddrs ?? {}),
    )
    const addresses = [...new Set(listed)].filter((address) => typeof address === 'string')
    if (addresses.length > 0) group.setReplicas(addresses.slice(0, MAX_REPLICAS))
  }
}
