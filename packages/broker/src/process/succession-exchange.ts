/** Exchanges claims of succession with the name servers, for a replica that does not register. */
import { formatHostPort, parseSuccessions } from '@ringledger/base'
import { ConnectionPool } from '@ringledger/network'
import { RequestCode, SUPERSEDED_NAMESPACE, signed } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import type { Fence } from './succession.ts'

const TIMEOUT_MS = 3_000

export class SuccessionExchange {
  readonly #settings: NodeSettings
  readonly #fence: Fence
  readonly #pool: ConnectionPool

  constructor(settings: NodeSettings, fence: Fence) {
    this.#settings = settings
    this.#fence = fence
    this.#pool = new ConnectionPool({ connectTimeoutMs: TIMEOUT_MS, tls: settings.tls?.client })
  }

  /** Resolves when each name server has responded or failed. */
  async query(): Promise<void> {
    const key = this.#fence.groupId
    if (key === '') return
    const query = { code: RequestCode.GET_KV_CONFIG, ext: { namespace: SUPERSEDED_NAMESPACE, key } }
    const asked = this.#settings.nameServers.map(async (address) => {
      const { ext } = await this.#pool.once(address, (client) => client.request(query, TIMEOUT_MS))
      for (const claim of parseSuccessions(ext.value)) this.#fence.onClaim(claim)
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
      // The name server lists this replica as fenced for as long as the connection lasts.
      this.#pool.request(address, heartbeat, TIMEOUT_MS).catch(() => {})
    }
  }

  close(): Promise<void> {
    return this.#pool.close()
  }
}
