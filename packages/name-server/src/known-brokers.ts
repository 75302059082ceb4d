/**
 * Records known broker groups in the KV configuration, so that an operator sees a broker group
 * whose replicas are all down, also after a name server restart. Invariants: the record is written
 * only when a replica is new, or a broker group appears, is founded or disappears; a registration
 * succeeds even if it cannot be recorded.
 */
import { type Clock, type EventLog, LedgerError } from '@ringledger/base'
import type { ReplicaOrigin } from '@ringledger/protocol'
import {
  formatKnownBroker,
  KNOWN_BROKERS_NAMESPACE,
  type KnownBroker,
  parseKnownBroker,
} from '@ringledger/protocol'
import { KvConfig } from './kv.ts'

/** More than any cluster has; the limit keeps invented names from filling the table. */
const MAX_GROUPS = 1_000
/** Only the newest replicas are kept; those in containers get new addresses. */
const MAX_MEMBERS = 9
const MASTER = '0'

export interface Registered {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerAddr: string
  readonly brokerId: number
  /** `dLegerSelfId`, from brokers that send it. */
  readonly selfId?: string | undefined
  readonly origin?: ReplicaOrigin
}

/** The addresses of the replicas that have registered, by the file of a stopped name server. */
export function knownBrokerAddresses(kvConfigPath: string): string[] {
  try {
    const records = KvConfig.open(kvConfigPath).list(KNOWN_BROKERS_NAMESPACE)?.values() ?? []
    return [...records].flatMap((text) => Object.keys(parseKnownBroker(text)?.members ?? {}))
  } catch {
    // The start of the name server reports a file that it cannot read.
    return []
  }
}

export class KnownBrokers {
  readonly #kv: KvConfig
  readonly #clock: Clock
  readonly #log: EventLog
  #hasFailed = false

  constructor(kv: KvConfig, clock: Clock, log: EventLog) {
    this.#kv = kv
    this.#clock = clock
    this.#log = log
  }

  registered({ clusterName, brokerName, brokerAddr, brokerId, selfId, origin }: Registered): void {
    const known = this.#find(brokerName)
    const members = withMember(known?.members ?? {}, brokerAddr, selfId ?? String(brokerId))
    const sites = Object.entries({ ...known?.sites, [brokerAddr]: origin?.siteName ?? '' }).filter(
      ([address, site]) => site !== '' && address in members,
    )
    const fenced = known?.fenced?.filter((address) => address !== brokerAddr && address in members)
    this.#write(brokerName, {
      cluster: clusterName,
      members,
      sites: sites.length > 0 ? Object.fromEntries(sites) : undefined,
      fenced: fenced?.length ? fenced : undefined,
      isFounded: origin?.groupId ? true : known?.isFounded,
    })
  }

  fenced(brokerName: string, address: string): void {
    const known = this.#find(brokerName)
    if (known?.members[address] === undefined) return
    this.#write(brokerName, { ...known, fenced: [...new Set(known.fenced).add(address)] })
  }

  /** No replica of the broker group is registered any more. */
  gone(brokerName: string): void {
    const known = this.#find(brokerName)
    if (known === undefined || known.goneAtMs !== undefined) return
    this.#write(brokerName, { ...known, goneAtMs: this.#clock.wallMs() })
  }

  notGone(): string[] {
    return this.#names().filter((name) => {
      const known = this.#find(name)
      return known !== undefined && known.goneAtMs === undefined
    })
  }

  /** Those in the cluster of `brokerName` for which `isAbsent` holds. */
  absentBeside(brokerName: string, isAbsent: (name: string) => boolean): string[] {
    const absent = this.#names().filter(isAbsent)
    const cluster = absent.length === 0 ? undefined : this.#find(brokerName)?.cluster
    return absent.filter((name) => cluster === undefined || this.#find(name)?.cluster === cluster)
  }

  #names(): string[] {
    return [...(this.#kv.list(KNOWN_BROKERS_NAMESPACE)?.keys() ?? [])]
  }

  #find(brokerName: string): KnownBroker | undefined {
    return parseKnownBroker(this.#kv.get(KNOWN_BROKERS_NAMESPACE, brokerName) ?? '')
  }

  #write(brokerName: string, broker: KnownBroker): void {
    const text = formatKnownBroker(broker)
    if (text === this.#kv.get(KNOWN_BROKERS_NAMESPACE, brokerName)) return
    try {
      this.#evictIfFull(brokerName)
      this.#kv.put(KNOWN_BROKERS_NAMESPACE, brokerName, text)
      this.#hasFailed = false
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      if (!this.#hasFailed) {
        this.#log('saving the list of known brokers failed', 'namesrv.save_failed', {
          brokerName,
          reason: error.message,
        })
      }
      this.#hasFailed = true
    }
  }

  /** Evicts the broker group that has been gone longest, or else the oldest one. */
  #evictIfFull(brokerName: string): void {
    const all = this.#kv.list(KNOWN_BROKERS_NAMESPACE)
    if (all === undefined || all.size < MAX_GROUPS || all.has(brokerName)) return
    const goneAtMs = (text: string): number =>
      parseKnownBroker(text)?.goneAtMs ?? Number.POSITIVE_INFINITY
    const [first] = [...all].sort(([, left], [, right]) => {
      return goneAtMs(left) < goneAtMs(right) ? -1 : 1
    })
    if (first !== undefined) this.#kv.delete(KNOWN_BROKERS_NAMESPACE, first[0])
  }
}

/**
 * The newest replica comes last, and replaces its own earlier address. A leader that sends no id
 * keeps the one that it had as a follower.
 */
function withMember(
  members: Readonly<Record<string, string>>,
  address: string,
  name: string,
): Record<string, string> {
  const known = members[address]
  if (known === name || (known !== undefined && name === MASTER)) return { ...members }
  const others = Object.entries(members).filter(([other, its]) => other !== address && its !== name)
  return Object.fromEntries([...others.slice(1 - MAX_MEMBERS), [address, name]])
}
