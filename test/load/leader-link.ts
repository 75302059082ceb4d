/**
 * A connection to the leader, found as clients find it: broker id 0 at a name server (`host:port`,
 * or several separated by `;`, asked in turn). After a failure the caller always gets a new search,
 * never the same socket.
 */
import { RemotingClient } from '@ringledger/network'
import { type ClusterInfo, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { type Access, newClient } from '../harness/queue-reads.ts'

const CONNECT_TIMEOUT_MS = 500
const ASK_TIMEOUT_MS = 1000
/** Pause between two requests to the name server while nobody leads. */
const RETRY_MS = 20

export interface LinkOptions extends Access {
  readonly nameServer: string
  /** Connect only here, as a client that keeps its route does. */
  readonly address?: string
}

export class LeaderLink {
  #options: LinkOptions
  #nameServers: string
  #client: Promise<RemotingClient | undefined> | undefined
  /** Connections that were given up. Several senders may report the same one. */
  readonly #doubted: WeakSet<RemotingClient> = new WeakSet()
  #searches = true

  constructor(options: LinkOptions) {
    this.#options = options
    this.#nameServers = options.nameServer
  }

  /** Resolves once a leader accepts a connection, or with undefined after `stopSearching`. */
  client(): Promise<RemotingClient | undefined> {
    this.#client ??= this.#search()
    return this.#client
  }

  async speakTls(): Promise<void> {
    this.#options = { ...this.#options, isSecure: true }
    const client = await this.#client
    if (client !== undefined) await this.doubt(client)
  }

  /**
   * Reports that the connection failed or that its broker no longer leads. Everybody who uses it
   * searches again.
   */
  async doubt(client: RemotingClient): Promise<void> {
    if (!this.#doubted.has(client)) {
      this.#doubted.add(client)
      this.#client = undefined
      this.#nameServers = rotated(this.#nameServers)
      await client.close()
    }
    await retryPause()
  }

  stopSearching(): void {
    this.#searches = false
  }

  async close(): Promise<void> {
    this.stopSearching()
    await (await this.#client)?.close()
  }

  async #search(): Promise<RemotingClient | undefined> {
    while (this.#searches) {
      // A TLS handshake takes longer.
      const timeoutMs = (this.#options.isSecure ? 4 : 1) * CONNECT_TIMEOUT_MS
      const client = newClient(this.#options, timeoutMs)
      try {
        await client.connect(this.#options.address ?? (await leaderAddress(this.#nameServers)))
        return client
      } catch {
        // A name server that was cut off together with a broker may continue naming that broker.
        this.#nameServers = rotated(this.#nameServers)
        await retryPause()
      }
    }
    return undefined
  }
}

/** @throws Error when no name server knows a leader. */
export async function leaderAddress(nameServers: string): Promise<string> {
  let problem: unknown
  for (const nameServer of nameServers.split(';')) {
    try {
      return await leaderKnownTo(nameServer)
    } catch (error) {
      problem = error
    }
  }
  throw problem
}

async function leaderKnownTo(nameServer: string): Promise<string> {
  const client = new RemotingClient({ connectTimeoutMs: CONNECT_TIMEOUT_MS })
  await client.connect(nameServer)
  try {
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, language: 'OTHER' } as const
    const { body } = await client.request(request, ASK_TIMEOUT_MS)
    const { brokerAddrTable } = parseJsonBody(body) as ClusterInfo
    for (const { brokerAddrs } of Object.values(brokerAddrTable)) {
      const address = brokerAddrs['0']
      if (address !== undefined) return address
    }
  } finally {
    await client.close()
  }
  throw new Error(`${nameServer} knows no leader`)
}

function rotated(list: string): string {
  const [first, ...others] = list.split(';')
  return [...others, first].join(';')
}

/**
 * The pause that a client makes between attempts: no event says that a broker would take the next
 * one.
 */
function retryPause(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(() => resolve(), RETRY_MS)
  })
}
