/**
 * Remoting connections that are opened on demand. Invariants: requests to an address share one
 * connection, which is replaced once it has closed, and `close` leaves none open or connecting.
 */
import { LedgerError } from '@ringledger/base'
import type { RemotingCommand } from '@ringledger/protocol'
import { RemotingClient, type RemotingClientOptions, type RequestInit } from './client.ts'

interface Link {
  readonly client: RemotingClient
  readonly opened: Promise<RemotingClient>
  requestCount: number
}

export class ConnectionPool {
  readonly #options: RemotingClientOptions
  readonly #shared = new Map<string, Link>()
  /** Includes those that get no new requests. */
  readonly #clients = new Set<RemotingClient>()
  #closeReason: string | undefined

  constructor(options: RemotingClientOptions) {
    this.#options = options
  }

  /** Resolves with any response. After a failure, the next request gets a new connection. */
  async request(
    address: string,
    command: RequestInit,
    timeoutMs: number,
  ): Promise<RemotingCommand> {
    const link = this.#linkTo(address)
    link.requestCount += 1
    try {
      return await (await link.opened).request(command, timeoutMs)
    } catch (error) {
      // A new connection works as soon as the network does. Other requests keep their own timeouts.
      if (this.#shared.get(address) === link) this.#shared.delete(address)
      throw error
    } finally {
      if (--link.requestCount === 0 && this.#shared.get(address) !== link) void link.client.close()
    }
  }

  /** The shared connection, for a caller that decides itself when to `forget` it. */
  async connect(address: string, connectTimeoutMs?: number): Promise<RemotingClient> {
    return await this.#linkTo(address, connectTimeoutMs).opened
  }

  /** The shared connection, if there is one. */
  async find(address: string): Promise<RemotingClient | undefined> {
    return await this.#shared.get(address)?.opened.catch(() => undefined)
  }

  /** For probes and rare queries: the connection is not shared, and closes after `use`. */
  async once<Result>(
    address: string,
    use: (client: RemotingClient) => Promise<Result>,
  ): Promise<Result> {
    const client = await this.#dial(address).opened
    return await use(client).finally(() => client.close())
  }

  /** Closes the shared connection. Its requests fail with `reason`. */
  forget(address: string, reason?: string): void {
    void this.find(address).then((client) => client?.close(reason))
    this.#shared.delete(address)
  }

  /** Requests in flight and all later ones fail with CLOSED and `reason`. */
  async close(reason = 'closed by this client'): Promise<void> {
    this.#closeReason = reason
    this.#shared.clear()
    await Promise.all([...this.#clients].map((client) => client.close(reason)))
  }

  #linkTo(address: string, connectTimeoutMs?: number): Link {
    const link = this.#shared.get(address) ?? this.#dial(address, connectTimeoutMs)
    this.#shared.set(address, link)
    return link
  }

  #dial(address: string, connectTimeoutMs?: number): Link {
    if (this.#closeReason !== undefined) throw new LedgerError('CLOSED', this.#closeReason)
    const client = new RemotingClient({
      ...this.#options,
      ...(connectTimeoutMs !== undefined && { connectTimeoutMs }),
    })
    const link = { client, opened: client.connect(address).then(() => client), requestCount: 0 }
    client.onClose = () => {
      this.#clients.delete(client)
      if (this.#shared.get(address) === link) this.#shared.delete(address)
    }
    link.opened.catch(client.onClose)
    this.#clients.add(client)
    return link
  }
}
