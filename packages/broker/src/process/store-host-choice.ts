/**
 * Chooses the store host of new messages: the address that routes name as the master. Apache's
 * tools show a message as consumed only if the two are equal, and clients look up an offset id at
 * its store host. Invariant: it keeps the IP version of `brokerIP1`, which sets its size.
 */
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import type { LogSink } from '@ringledger/base'
import { parseHostPort } from '@ringledger/base'
import { encodeHost, hostText } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { ownHost } from '../shared/addresses/own-host.ts'
import { updateStoreHost } from '../shared/addresses/store-host.ts'

type LookUp = (name: string) => Promise<readonly { readonly address: string }[]>

export class StoreHostChoice {
  readonly #settings: NodeSettings
  readonly #log: LogSink
  readonly #lookUp: LookUp
  /** The group address as last resolved. */
  #groupHost: Buffer | undefined
  /** Assumed until a name server denies it, so that the first messages need not wait for one. */
  #isRouted = true
  #lookingUp: Promise<void> | undefined
  #problem = ''

  constructor(
    settings: NodeSettings,
    log: LogSink,
    lookUp: LookUp = (name) => lookup(name, { all: true }),
  ) {
    this.#settings = settings
    this.#log = log
    this.#lookUp = lookUp
    void this.#resolve()
  }

  /** Call after each registration. They are periodic, so a host name is followed too. */
  onRegistered(isGroupAddressRouted: boolean): Promise<void> {
    this.#isRouted = isGroupAddressRouted
    this.update()
    return this.#resolve()
  }

  /** Call when the replica's own address has changed. */
  update(): void {
    const groupHost = this.#isRouted ? this.#groupHost : undefined
    updateStoreHost(this.#settings, groupHost ?? ownHost(this.#settings))
  }

  /** One lookup at a time, because a slow one occupies a thread of Node's pool. */
  #resolve(): Promise<void> {
    this.#lookingUp ??= this.#findGroupHost().finally(() => {
      this.#lookingUp = undefined
    })
    return this.#lookingUp
  }

  async #findGroupHost(): Promise<void> {
    const group = parseHostPort(this.#settings.groupAddress)
    if (typeof group === 'string') return
    try {
      const found = isIP(group.host) ? [{ address: group.host }] : await this.#lookUp(group.host)
      this.#choose(found.map(({ address }) => encodeHost(address, group.port)))
    } catch (error) {
      this.#report(`cannot be resolved (${(error as NodeJS.ErrnoException).code ?? error})`)
    }
  }

  /** Of several addresses, the one in use stays as long as it is valid. */
  #choose(hosts: readonly Buffer[]): void {
    const usable = hosts.filter(({ length }) => length === ownHost(this.#settings).length)
    this.#groupHost = usable.find((host) => this.#groupHost?.equals(host)) ?? usable[0]
    this.update()
    this.#report(usable.length === 0 ? 'has another IP version than brokerIP1' : '')
  }

  #report(problem: string): void {
    if (problem === this.#problem) return
    this.#problem = problem
    const state = `groupAddress=${this.#settings.groupAddress} ${problem || 'resolves again'}`
    const host = hostText(this.#groupHost ?? ownHost(this.#settings))
    this.#log('info', `${state}; offset message ids use ${host} for it`)
  }
}
