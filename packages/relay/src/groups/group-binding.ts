/**
 * Binds a relay's port to one broker group. Names and addresses do not identify it: clusters use
 * the same default names, and a replica's address may pass to another cluster. A restore or a
 * promotion changes the group id, so a binding cannot be final either. Invariant: the id changes
 * only when a name server of the bound broker group sends its own clients to the new one.
 */
import type { ReplicaStatus } from '@ringledger/network'
import type { GroupJudge, ReplicaReport } from './leader-watch.ts'

export interface Binding {
  /** Empty until a leader has reported one. */
  readonly groupId: string
  /** Those that may name a successor. */
  readonly nameServers: readonly string[]
}

/** By name server: the addresses that it lists, by broker id. */
export type Listings = ReadonlyMap<string, Readonly<Record<string, string>>>

export interface GroupBindingOptions {
  readonly brokerName: string
  readonly nameServers: readonly string[]
  /** From before a restart. */
  readonly saved?: Binding | undefined
  onChange(binding: Binding, formerId: string): void
}

export class GroupBinding implements GroupJudge {
  listings: Listings = new Map()
  readonly #options: GroupBindingOptions
  #binding: Binding
  /** The name servers that have listed a replica with the bound id. */
  readonly #confirmed = new Set<string>()

  constructor(options: GroupBindingOptions) {
    this.#options = options
    this.#binding = options.saved ?? { groupId: '', nameServers: options.nameServers }
  }

  get groupId(): string {
    return this.#binding.groupId
  }

  /** A replica that is still starting reports no identity, and is not foreign. */
  isForeign({ identity }: ReplicaStatus): boolean {
    if (identity === undefined) return false
    if (identity.brokerName !== this.#options.brokerName) return true
    return this.groupId !== '' && identity.groupId !== '' && identity.groupId !== this.groupId
  }

  review(reports: readonly ReplicaReport[]): void {
    const hasLeader = reports.some((one) => this.#isBound(one) && one.status?.leads)
    const trusted = new Set(this.#binding.nameServers)
    for (const [nameServer, listing] of this.listings) {
      const addresses = Object.values(listing)
      const listed = reports.filter(({ address }) => addresses.includes(address))
      const other = listed.find((one) => one.status?.leads && this.#isOther(one))
      if (listed.some((one) => this.#isBound(one))) {
        this.#confirmed.add(nameServer)
        trusted.add(nameServer)
      } else if (other && hasLeader && !this.#confirmed.has(nameServer)) trusted.delete(nameServer)
      if (other === undefined) continue
      const isMaster = listing[0] === other.address
      if (this.groupId === '' || (trusted.has(nameServer) && this.#hasLeft(listed, isMaster))) {
        this.#confirmed.clear()
        this.#confirmed.add(nameServer)
        this.#change(this.#idOf(other), this.#options.nameServers)
        return
      }
    }
    const nameServers = this.#options.nameServers.filter((one) => trusted.has(one))
    // Until the broker group is found, a wrong list of name servers must not erase the right one.
    if (hasLeader && `${nameServers}` !== `${this.#binding.nameServers}`) {
      this.#change(this.groupId, nameServers)
    }
  }

  /** Followers beside another master are left over from a restore. Otherwise they may be electing. */
  #hasLeft(listed: readonly ReplicaReport[], hasOtherMaster: boolean): boolean {
    return listed.every(
      (one) => one.wasTried && !(this.#isBound(one) && (one.status?.leads || !hasOtherMaster)),
    )
  }

  #idOf({ status }: ReplicaReport): string {
    const identity = status?.identity
    return identity?.brokerName === this.#options.brokerName ? identity.groupId : ''
  }

  #isBound(report: ReplicaReport): boolean {
    return this.groupId !== '' && this.#idOf(report) === this.groupId
  }

  #isOther(report: ReplicaReport): boolean {
    return this.#idOf(report) !== '' && !this.#isBound(report)
  }

  #change(groupId: string, nameServers: readonly string[]): void {
    const formerId = this.groupId
    this.#binding = { groupId, nameServers }
    this.#options.onChange(this.#binding, formerId)
  }
}
