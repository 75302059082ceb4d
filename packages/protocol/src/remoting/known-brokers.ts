/**
 * The name server's record of the broker groups that have registered, kept even when all their
 * replicas are down: a namespace of its KV configuration, with one value per broker name.
 */
import { parseLenientJson } from './json.ts'

export const KNOWN_BROKERS_NAMESPACE = 'RINGLEDGER_KNOWN_BROKERS'

export interface KnownBroker {
  readonly cluster: string
  /** By address for clients: `dLegerSelfId`, or the broker id of a broker that does not tell it. */
  readonly members: Readonly<Record<string, string>>
  /**
   * Since when none of them is registered; undefined: one is, or the name server did not see it.
   */
  readonly goneAtMs?: number | undefined
}

export function formatKnownBroker({ cluster, members, goneAtMs }: KnownBroker): string {
  return JSON.stringify({ cluster, members, goneAtMs })
}

/** Undefined: anybody can write the KV configuration, and this is none of ours. */
export function parseKnownBroker(text: string): KnownBroker | undefined {
  try {
    const value = parseLenientJson(text) as Partial<KnownBroker> | null
    const { cluster, members, goneAtMs } = value ?? {}
    if (typeof cluster !== 'string' || typeof members !== 'object' || members === null) {
      return undefined
    }
    const named = Object.entries(members).map(([address, name]) => [address, String(name)])
    const gone = typeof goneAtMs === 'number' ? { goneAtMs } : {}
    return { cluster, members: Object.fromEntries(named), ...gone }
  } catch {
    return undefined
  }
}
