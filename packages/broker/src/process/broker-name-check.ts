/**
 * Asks the name servers whether a replica with an empty log may bootstrap its broker group
 * (docs/design/identity.md). Invariant: it may not while the last response of any name server shows
 * a broker group of that name. A silent one is awaited for `foundingWaitMs`, like a missing peer.
 */
import { shellWord } from '@ringledger/base'
import { ConnectionPool, type RequestInit } from '@ringledger/network'
import {
  asJsonObject,
  KNOWN_BROKERS_NAMESPACE,
  parseJsonBody,
  parseKnownBroker,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { isPlain, type NodeSettings } from '@ringledger/settings'

const TIMEOUT_MS = 3_000
const ASK_EVERY_MS = 500
const GUIDE = 'docs/operate/disaster-recovery.md#empty-replicas-under-a-known-name'

type Verdict = 'pending' | 'silent' | 'free' | 'taken'
type Ask = (query: RequestInit) => Promise<RemotingCommand>

export class BrokerNameCheck {
  readonly #settings: NodeSettings
  readonly #onChange: (veto: string) => void
  /** By name server. */
  readonly #verdicts = new Map<string, Verdict>()
  readonly #pool: ConnectionPool
  readonly #timers = new Set<NodeJS.Timeout>()
  #awaitsSilent = true
  #isClosed = false

  constructor(settings: NodeSettings, onChange: (veto: string) => void) {
    this.#settings = settings
    this.#onChange = onChange
    this.#pool = new ConnectionPool({ connectTimeoutMs: TIMEOUT_MS, tls: settings.tls?.client })
  }

  /** Does nothing for a restored or migrated log, which is meant to continue a known broker group. */
  start(logEndPosition: number): void {
    const { nameServers, joinsGroup, migrationPort, foundingWaitMs } = this.#settings
    if (logEndPosition > 0 || migrationPort !== 0 || joinsGroup || isPlain(this.#settings)) return
    for (const address of nameServers) this.#verdicts.set(address, 'pending')
    for (const address of this.#verdicts.keys()) void this.#ask(address)
    if (foundingWaitMs < 0) return
    this.#after(foundingWaitMs, () => {
      this.#awaitsSilent = false
      this.#onChange(this.veto)
    })
  }

  /** Why the replica must not bootstrap a broker group, with the remedy; empty if it may. */
  get veto(): string {
    const { brokerName } = this.#settings
    const [knowing] = this.#having('taken')
    if (knowing !== undefined) {
      return (
        `this store is empty, and the name server ${knowing} already knows the broker group ` +
        `${brokerName}, so no second one is started. If it runs elsewhere, add this replica with ` +
        '"mqadmin site add" or "mqadmin addMember". If it is lost, promote its standby site or ' +
        `restore a backup (${GUIDE}). To start it again without its messages: ` +
        `mqadmin forgetBroker -b ${shellWord(brokerName)}`
      )
    }
    const awaited = this.#awaitsSilent ? this.#having('pending', 'silent') : this.#having('pending')
    if (awaited.length === 0) return ''
    return (
      `this store is empty: waiting for the name servers ${awaited.join(', ')} to confirm that ` +
      `the broker group ${brokerName} is new. Start them, or correct namesrvAddr or ` +
      `innerClientAuthenticationCredentials (${GUIDE})`
    )
  }

  /** For a replica that stops, or has found a leader. */
  close(): void {
    this.#isClosed = true
    for (const timer of this.#timers) clearTimeout(timer)
    void this.#pool.close()
  }

  #having(...verdicts: Verdict[]): string[] {
    return [...this.#verdicts].flatMap(([address, one]) => (verdicts.includes(one) ? address : []))
  }

  async #ask(address: string): Promise<void> {
    const { brokerName, access } = this.#settings
    const before = this.#verdicts.get(address)
    try {
      await this.#pool.once(address, async (client) => {
        const ask: Ask = (query) =>
          client.request(signed(query, access?.innerCredentials), TIMEOUT_MS)
        this.#verdicts.set(address, (await knows(ask, brokerName)) ? 'taken' : 'free')
      })
    } catch {
      if (before === 'pending') this.#verdicts.set(address, 'silent')
    }
    if (this.#isClosed) return
    if (this.#verdicts.get(address) !== before) this.#onChange(this.veto)
    this.#after(ASK_EVERY_MS, () => void this.#ask(address))
  }

  #after(delayMs: number, run: () => void): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer)
      run()
    }, delayMs)
    this.#timers.add(timer)
  }
}

/** A mere record does not count: replicas register while they wait for each other. */
async function knows(ask: Ask, brokerName: string): Promise<boolean> {
  const ext = { namespace: KNOWN_BROKERS_NAMESPACE, key: brokerName }
  const record = await ask({ code: RequestCode.GET_KV_CONFIG, ext })
  if (record.code !== ResponseCode.SUCCESS && record.code !== ResponseCode.QUERY_NOT_FOUND) {
    throw new Error(`code ${record.code}`)
  }
  if (parseKnownBroker(record.ext.value ?? '')?.isFounded) return true
  // Apache's name servers show only a broker group that runs.
  const table = { code: RequestCode.GET_BROKER_CLUSTER_INFO, language: 'OTHER' } as const
  const { body } = await ask(table)
  const { brokerAddrTable } = asJsonObject(parseJsonBody(body), 'the cluster table')
  const brokers = asJsonObject(brokerAddrTable, 'brokerAddrTable')
  if (!Object.hasOwn(brokers, brokerName)) return false
  const { brokerAddrs, replicas = {} } = asJsonObject(brokers[brokerName], brokerName)
  if ('0' in asJsonObject(brokerAddrs, 'brokerAddrs')) return true
  const origins = Object.values(asJsonObject(replicas, 'replicas'))
  return origins.some((origin) => asJsonObject(origin, 'a replica').groupId)
}
