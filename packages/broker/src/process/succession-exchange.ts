/** Exchanges claims of succession with the name servers, for a replica that does not register. */
import { formatHostPort, parseSuccessions } from '@ringledger/base/internal'
import { RemotingClient, type RequestInit } from '@ringledger/network'
import {
  asJsonObject,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  signed,
} from '@ringledger/protocol'
import { SUPERSEDED_NAMESPACE } from '@ringledger/protocol/internal'
import type { NodeSettings } from '../settings/node-settings.ts'
import type { Fence } from './succession.ts'

const TIMEOUT_MS = 3_000

export class SuccessionExchange {
  readonly #settings: NodeSettings
  readonly #fence: Fence
  readonly #clients = new Set<RemotingClient>()
  /** The name servers that list this replica as fenced, for as long as the connection lasts. */
  readonly #announced = new Map<string, RemotingClient>()

  constructor(settings: NodeSettings, fence: Fence) {
    this.#settings = settings
    this.#fence = fence
  }

  /** Resolves when each name server has responded or failed. */
  async query(): Promise<void> {
    const ext = { namespace: SUPERSEDED_NAMESPACE }
    const asked = this.#settings.nameServers.map(async (address) => {
      const client = this.#newClient()
      try {
        const { body } = await request(client, address, {
          code: RequestCode.GET_KVLIST_BY_NAMESPACE,
          ext,
        })
        if (body.length === 0) return
        const { table } = asJsonObject(parseJsonBody(body), 'the response')
        const claims = asJsonObject(table, 'the superseded ids')[this.#fence.groupId]
        for (const claim of parseSuccessions(String(claims))) this.#fence.onClaim(claim)
      } finally {
        void this.#release(client)
      }
    })
    await Promise.allSettled(asked)
  }

  /** Shows a fenced replica to tools, and its claim to name servers that the successor cannot reach. */
  announce(): void {
    const { succession } = this.#fence
    if (succession === undefined) return
    const settings = this.#settings
    const { brokerName, dLegerSelfId, siteName, brokerIP1: host, listenPort: port } = settings
    const witness = settings.peers.find(({ id, witness }) => witness && id === dLegerSelfId)
    const ext = {
      clusterName: settings.brokerClusterName,
      brokerName,
      brokerAddr: formatHostPort(witness ?? { host, port }),
      dLegerSelfId,
      ...(siteName && { siteName }),
      groupId: succession.groupId,
      superseded: JSON.stringify([succession]),
    }
    // Not a registration, which other name servers would put into their routes.
    const heartbeat = signed(
      { code: RequestCode.BROKER_HEARTBEAT, ext },
      settings.access?.innerCredentials,
    )
    for (const address of settings.nameServers) {
      const known = this.#announced.get(address)
      if (known?.connected === false) void this.#release(known)
      const client = known?.connected ? known : this.#newClient()
      this.#announced.set(address, client)
      request(client, address, heartbeat).catch(() => this.#release(client))
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => this.#release(client)))
  }

  #newClient(): RemotingClient {
    const tls = this.#settings.tls?.client
    const client = new RemotingClient({ connectTimeoutMs: TIMEOUT_MS, tls })
    this.#clients.add(client)
    return client
  }

  async #release(client: RemotingClient): Promise<void> {
    if (this.#clients.delete(client)) await client.close()
  }
}

async function request(
  client: RemotingClient,
  address: string,
  command: RequestInit,
): Promise<RemotingCommand> {
  if (!client.connected) await client.connect(address)
  return await client.request(command, TIMEOUT_MS)
}
