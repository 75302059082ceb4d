/**
 * Some broker groups, as the name servers know them, and requests to their leaders. Invariants: one
 * query is in flight at a time, and a failed one keeps the last result.
 */
import type { RemotingCommand } from '@ringledger/protocol'
import { MessagingError } from './api.ts'
import type { Connection, Request } from './connection.ts'
import { asError, rejection } from './errors.ts'
import type { Servers } from './servers.ts'

export interface Led {
  readonly leader: string | undefined
}

/** Whether the caller handles this response, which is not a success. */
type Accepts = (response: RemotingCommand) => boolean

export abstract class Leaders<Group extends Led = Led> {
  readonly servers: Servers
  /** By name, in the order of the names. Every query replaces the map. */
  groups: ReadonlyMap<string, Group> = new Map()
  /** Of the last query. */
  failure: MessagingError | undefined
  #query: Promise<void> | undefined

  constructor(servers: Servers) {
    this.servers = servers
  }

  protected abstract ask(): Promise<Iterable<readonly [string, Group]>>

  /** Never rejects. */
  refresh(): Promise<void> {
    this.#query ??= this.#update().finally(() => {
      this.#query = undefined
    })
    return this.#query
  }

  /** Waits before the next attempt, for which it looks for a new leader. */
  async recover(failures: number, error?: MessagingError): Promise<void> {
    await this.servers.backOff(failures)
    if (error?.code !== 'BUSY') await this.refresh()
  }

  async leaderOf(brokerName: string): Promise<Connection> {
    const address = this.groups.get(brokerName)?.leader
    if (address !== undefined) return await this.servers.broker(address)
    throw new MessagingError('UNAVAILABLE', `the broker group ${brokerName} has no leader`)
  }

  /** For a request that may be repeated. */
  call(
    brokerName: string,
    request: Request,
    timeoutMs?: number,
    accepts?: Accepts,
  ): Promise<RemotingCommand> {
    const attempt = async (leftMs: number): Promise<RemotingCommand> => {
      const response = await (await this.leaderOf(brokerName)).request(request, leftMs)
      if (response.code === 0 || accepts?.(response)) return response
      throw rejection(brokerName, response)
    }
    return this.servers.retrying(attempt, timeoutMs, (...failed) => this.recover(...failed))
  }

  /** Of the broker groups as they are now, or as they were last if no name server responds. */
  names(): Promise<string[]> {
    return this.servers.retrying(async () => {
      await this.refresh()
      if (this.failure !== undefined && this.groups.size === 0) throw this.failure
      return [...this.groups.keys()]
    })
  }

  /** By broker group. Fails if one call fails, after all have ended. */
  async callEach(request: Request, accepts?: Accepts): Promise<Map<string, RemotingCommand>> {
    const calls = (await this.names()).map(
      async (name) => [name, await this.call(name, request, undefined, accepts)] as const,
    )
    await Promise.allSettled(calls)
    return new Map(await Promise.all(calls))
  }

  async #update(): Promise<void> {
    try {
      const groups = [...(await this.ask())]
      this.groups = new Map(groups.sort(([left], [right]) => (left < right ? -1 : 1)))
      this.failure = undefined
    } catch (error) {
      this.failure = asError(error)
    }
  }
}
