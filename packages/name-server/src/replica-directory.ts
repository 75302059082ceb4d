/**
 * The origins of all connected replicas. Unlike the route tables, it keeps a replica that has lost
 * its broker id to another one, so that it shows both sides of a split brain. Invariant: an entry
 * ends with its connection or its timeout, and their number is bounded.
 */
import type { ReplicaOrigin } from '@ringledger/protocol'

export interface ListedReplica {
  readonly brokerName: string
  readonly brokerAddr: string
  readonly connectionId: number
  /** In monotonic time. */
  readonly expiresMs: number
  readonly origin: ReplicaOrigin
}

interface Limits {
  readonly maxBrokerNames: number
  readonly maxReplicas: number
}

export class ReplicaDirectory {
  readonly #limits: Limits
  /** By broker name, then by address. */
  readonly #replicas = new Map<string, Map<string, ListedReplica>>()

  constructor(limits: Limits) {
    this.#limits = limits
  }

  /** A replica that does not fit is left out. */
  put(replica: ListedReplica): void {
    const { brokerName, brokerAddr } = replica
    const named = this.#replicas.get(brokerName) ?? new Map<string, ListedReplica>()
    if (named.size === 0 && this.#replicas.size >= this.#limits.maxBrokerNames) return
    if (!named.has(brokerAddr) && named.size >= this.#limits.maxReplicas) return
    this.#replicas.set(brokerName, named.set(brokerAddr, replica))
  }

  remove({ brokerName, brokerAddr }: Pick<ListedReplica, 'brokerName' | 'brokerAddr'>): void {
    const named = this.#replicas.get(brokerName)
    if (named?.delete(brokerAddr) && named.size === 0) this.#replicas.delete(brokerName)
  }

  /** Returns the removed ones. */
  removeIf(isGone: (replica: ListedReplica) => boolean): ListedReplica[] {
    const gone = [...this.#replicas.values().flatMap((named) => named.values().filter(isGone))]
    for (const replica of gone) this.remove(replica)
    return gone
  }

  /** Whether replicas of several Raft groups use the broker name, and are not fenced. */
  isSplit(brokerName: string): boolean {
    const all = [...(this.#replicas.get(brokerName)?.values() ?? [])]
    const ids = all.flatMap(({ origin }) => (origin.fenced ? [] : origin.groupId || []))
    return new Set(ids).size > 1
  }

  /** By address. Undefined for a broker group with one group id, and without sites. */
  originsOf(brokerName: string): Record<string, ReplicaOrigin> | undefined {
    const all = [...(this.#replicas.get(brokerName)?.values() ?? [])]
    const isPlain = all.every(({ origin }) => !origin.siteName && !origin.fenced)
    if (isPlain && !this.isSplit(brokerName)) return undefined
    return Object.fromEntries(all.map(({ brokerAddr, origin }) => [brokerAddr, origin]))
  }
}
