/**
 * A relay's name servers: asks them which replicas the broker groups have, and passes a local
 * relay's queries on. Invariants: a name server that is down or slow delays no other for long;
 * while none lists a broker group, its last list stays.
 */
import type { RequestInit, TlsClientSettings } from '@ringledger/network'
import { ConnectionPool, NEXT_NAME_SERVER_MS, SEND_TIMEOUT_MS } from '@ringledger/network'
import {
  type ClusterInfo,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Listings } from './group-binding.ts'

export interface ListedGroup {
  readonly brokerName: string
  /** A leader may appear at any moment. */
  readonly isSearching: boolean
  setListings(listings: Listings): void
}

const REFRESH_MS = 2_000
/** While a broker group has no leader, because that may be a replica that is new. */
const SEARCH_MS = 250

export class NameServers {
  readonly addresses: readonly string[]
  readonly #groups = new Set<ListedGroup>()
  readonly #pool: ConnectionPool
  /** By name server, for those whose last response has arrived. */
  readonly #tables = new Map<string, ClusterInfo['brokerAddrTable']>()
  readonly #asking = new Set<string>()
  readonly #timer: NodeJS.Timeout
  readonly #reached = Promise.withResolvers<void>()
  #askedMs = Number.NEGATIVE_INFINITY
  #lastError = 'no response yet'
  #isClosed = false

  constructor(addresses: readonly string[], tls: TlsClientSettings | undefined) {
    this.addresses = addresses
    this.#pool = new ConnectionPool({ tls })
    this.#timer = setInterval(() => this.#refresh(), SEARCH_MS)
    this.#refresh()
  }

  /** Why no list can be expected; empty if a name server responds. */
  get problem(): string {
    return this.#tables.size > 0 ? '' : `no name server responds (${this.#lastError})`
  }

  /** Resolves when the first one has responded. */
  get reached(): Promise<void> {
    return this.#reached.promise
  }

  add(group: ListedGroup): void {
    this.#groups.add(group)
    this.#publish(group)
  }

  remove(group: ListedGroup): void {
    this.#groups.delete(group)
  }

  /** Resolves with the first response. The next name server is asked when one fails or hesitates. */
  query(request: RequestInit): Promise<RemotingCommand> {
    // One that has just started lists no broker, and would deny every topic.
    const rankOf = (address: string): number => {
      const table = this.#tables.get(address)
      return table === undefined ? -1 : Object.keys(table).length
    }
    const waiting = this.addresses.toSorted((a, b) => rankOf(b) - rankOf(a))
    const { promise, resolve, reject } = Promise.withResolvers<RemotingCommand>()
    let timer: NodeJS.Timeout | undefined
    let failures = 0
    const askNext = (): void => {
      clearTimeout(timer)
      const address = waiting.shift()
      if (address === undefined) return
      timer = setTimeout(askNext, NEXT_NAME_SERVER_MS)
      this.#pool.request(address, request, SEND_TIMEOUT_MS).then(resolve, (error: Error) => {
        if (++failures < this.addresses.length) askNext()
        else reject(new Error(`no name server responds (${error.message})`))
      })
    }
    askNext()
    return promise.finally(() => {
      waiting.length = 0
      clearTimeout(timer)
    })
  }

  /**
   * Has a name server check the signature of a request without a body: it does not cover the code.
   * Undefined only if one has accepted it.
   */
  async rejectionOf({ ext, version }: RemotingCommand): Promise<RequestInit | undefined> {
    const unchecked = (problem: string): RequestInit => {
      const remark = `the relay cannot check who may read its status: ${problem}`
      return { code: ResponseCode.SYSTEM_ERROR, remark }
    }
    // The caller would not wait for the query's timeouts.
    if (this.problem !== '') return unchecked(this.problem)
    const query = { code: RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_NS, ext, version }
    return await this.query(query).then(
      ({ code, remark }) => (code === ResponseCode.SUCCESS ? undefined : { code, remark }),
      (error: Error) => unchecked(error.message),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    await this.#pool.close()
  }

  #refresh(): void {
    const nowMs = performance.now()
    const isCalm = this.#tables.size > 0 && !this.#groups.values().some((one) => one.isSearching)
    if (isCalm && nowMs - this.#askedMs < REFRESH_MS) return
    this.#askedMs = nowMs
    for (const address of this.addresses) if (!this.#asking.has(address)) void this.#ask(address)
  }

  async #ask(address: string): Promise<void> {
    this.#asking.add(address)
    try {
      // For Java, the group address would stand in place of the leader's own.
      const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, language: 'OTHER' } as const
      const { code, remark, body } = await this.#pool.request(address, request, SEND_TIMEOUT_MS)
      if (code !== ResponseCode.SUCCESS) throw new Error(`${address}: ${remark ?? `code ${code}`}`)
      this.#tables.set(address, (parseJsonBody(body) as ClusterInfo).brokerAddrTable ?? {})
      this.#reached.resolve()
    } catch (error) {
      this.#tables.delete(address)
      this.#lastError = (error as Error).message
    }
    this.#asking.delete(address)
    if (!this.#isClosed) for (const group of this.#groups) this.#publish(group)
  }

  #publish(group: ListedGroup): void {
    const listings = Array.from(this.#tables, ([address, table]) => {
      return [address, table[group.brokerName]?.brokerAddrs ?? {}] as const
    })
    group.setListings(new Map(listings))
  }
}
