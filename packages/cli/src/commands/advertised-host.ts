/**
 * Resolves a host name in `brokerIP1` to the address that clients and message ids need, and again
 * periodically, because it can change. Runs on the main thread. Invariant: the first address
 * decides the IP version, because it sets the size of message ids and the listening sockets.
 */

import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { logEvent, sinkOf } from '@ringledger/base'
import type { Logger } from '../log.ts'

export type LookUp = (name: string) => Promise<string[]>

const PERIOD_MS = 10_000

export async function lookUpAll(name: string): Promise<string[]> {
  const found = await lookup(name, { all: true, order: 'ipv4first' })
  // Clients cannot use a link-local IPv6 address without naming their own interface.
  return found.map(({ address }) => address).filter((address) => !address.startsWith('fe80:'))
}

export class AdvertisedHost {
  readonly #name: string
  readonly #log: Logger
  readonly #lookUp: LookUp
  #address: string
  #problem = ''
  #isInUse = false

  /** `fallback` is used until the name is known, which can take a while in a container. */
  constructor(name: string, fallback: string, log: Logger, lookUp: LookUp = lookUpAll) {
    this.#name = name
    this.#address = isIP(name) === 0 ? fallback : name
    this.#log = log
    this.#lookUp = lookUp
  }

  /** Returns the address. If the name has several, the one in use stays as long as it is valid. */
  async find(): Promise<string> {
    if (isIP(this.#name) !== 0) return this.#address
    const found = await this.#lookUp(this.#name).catch((error: NodeJS.ErrnoException): string[] => {
      this.#report(`cannot be resolved (${error.code ?? error.message})`)
      return []
    })
    const version = isIP(this.#isInUse ? this.#address : (found[0] ?? ''))
    this.#isInUse = true
    const addresses = found.filter((address) => isIP(address) === version)
    const [first] = addresses
    if (first === undefined) {
      if (found.length > 0) this.#report(`has no IPv${version} address; a restart uses ${found[0]}`)
      return this.#address
    }
    if (!addresses.includes(this.#address)) this.#address = first
    const isHere = /^(127\.|::1$)/.test(this.#address) && this.#name !== 'localhost'
    this.#report(isHere ? 'is a loopback address, unreachable from other hosts' : '')
    return this.#address
  }

  /** Calls `onMoved` with each new address, until the function that it returns is called. */
  follow(onMoved: (address: string) => void): () => void {
    if (isIP(this.#name) !== 0) return () => {}
    let known = this.#address
    const timer = setInterval(async () => {
      const address = await this.find()
      if (address === known) return
      this.#log.info({}, `brokerIP1=${this.#name} changed from ${known} to ${address}`)
      known = address
      onMoved(address)
    }, PERIOD_MS)
    timer.unref()
    return () => clearInterval(timer)
  }

  #report(problem: string): void {
    if (problem === this.#problem) return
    this.#problem = problem
    const line = `brokerIP1=${this.#name} ${problem || 'resolves again'}; advertising ${this.#address}`
    if (problem === '') this.#log.info({}, line)
    else logEvent(sinkOf(this.#log), line, 'process.host_lookup_failed', { host: this.#name })
  }
}
