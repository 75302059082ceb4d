/**
 * The broker groups of a local relay. Each gets a port when a route first names it. Invariant: a
 * port is in its file before it is in a route.
 */
import { crc32 } from 'node:zlib'
import { LedgerError } from '@ringledger/base'
import { probePort, RELAY_FORGETS_GROUP_MS } from '@ringledger/network'
import { type Endpoint, LOCAL_PORT_RANGE } from '../endpoint.ts'
import type { PortFiles } from '../groups/port-files.ts'
import { RelayedGroup, type SharedByGroups, VIP_PORT_DISTANCE } from '../groups/relayed-group.ts'

/** So two relays whose name server ports are adjacent never want the same port or VIP port. */
const PORT_STEP = 2 * VIP_PORT_DISTANCE
const MAX_GROUPS = LOCAL_PORT_RANGE / PORT_STEP

export class LocalGroups {
  /** Those whose port is open. */
  readonly open: Set<RelayedGroup> = new Set()
  readonly #owner: Endpoint
  readonly #shared: SharedByGroups
  readonly #files: PortFiles
  readonly #byName = new Map<string, Promise<RelayedGroup>>()
  readonly #timer: NodeJS.Timeout
  #isStopping = false

  /** `owner`: the relay's name server port. */
  constructor(owner: Endpoint, shared: SharedByGroups, files: PortFiles) {
    this.#owner = owner
    this.#shared = shared
    this.#files = files
    this.#timer = setInterval(() => this.#forgetRemoved(), RELAY_FORGETS_GROUP_MS / 10).unref()
  }

  /** Opens the ports that routes from before a restart name. @throws LedgerError PORT_BUSY, CORRUPT */
  async reopen(): Promise<void> {
    await Promise.all(this.#files.chosenBy(this.#owner).keys().map(this.groupOf))
  }

  /** After a failure, the next call tries again. */
  readonly groupOf = (brokerName: string): Promise<RelayedGroup> => {
    const known = this.#byName.get(brokerName)
    if (known !== undefined) return known
    const opened = this.#open(brokerName)
    this.#byName.set(brokerName, opened)
    opened.catch(() => this.#byName.delete(brokerName))
    return opened
  }

  /** Opens no further port. */
  stop(): void {
    this.#isStopping = true
    clearInterval(this.#timer)
  }

  async #open(brokerName: string): Promise<RelayedGroup> {
    const port = await this.#portOf(brokerName)
    const endpoint = { host: this.#owner.host, port }
    const group = new RelayedGroup({
      ...{ ...this.#shared, ...endpoint, brokerName },
      chosenBy: this.#owner.port,
    })
    try {
      await group.listen()
      if (this.#isStopping) throw new LedgerError('CLOSED', 'the relay is stopping')
    } catch (error) {
      group.close()
      throw error
    }
    this.open.add(group)
    return group
  }

  async #portOf(brokerName: string): Promise<number> {
    const { host, port: chosenBy } = this.#owner
    const saved = this.#files.chosenBy(this.#owner).get(brokerName)
    if (saved !== undefined) return saved
    const nameServers = this.#shared.nameServers.addresses
    for (let count = 0; count < MAX_GROUPS; count++) {
      // By name, so that a relay that has lost its files most likely chooses the same port again.
      const port = chosenBy + PORT_STEP * (1 + ((crc32(brokerName) + count) % MAX_GROUPS))
      const endpoint = { host, port }
      if (await this.#isFree(endpoint)) {
        this.#files.claim(endpoint, { brokerName, groupId: '', nameServers, chosenBy })
      }
      // A successor may have claimed it for the same broker group just now.
      const record = this.#files.read(endpoint)
      if (record?.brokerName === brokerName && record.chosenBy === chosenBy) return port
    }
    const line = `no port up to ${chosenBy + LOCAL_PORT_RANGE} is free; choose another with --listen`
    throw new LedgerError('PORT_BUSY', line)
  }

  /** A port that has a file belongs to its relay, even while that is stopped. */
  async #isFree({ host, port }: Endpoint): Promise<boolean> {
    const vipPort = port - VIP_PORT_DISTANCE
    const near = [vipPort, port, port + VIP_PORT_DISTANCE]
    if (near.some((one) => this.#files.has({ host, port: one }))) return false
    const probes = await Promise.allSettled(
      [port, vipPort].map((at) => probePort({ host, port: at })),
    )
    return probes.every(({ status }) => status === 'fulfilled')
  }

  #forgetRemoved(): void {
    for (const group of this.open) {
      if (group.unlistedMs < RELAY_FORGETS_GROUP_MS) continue
      this.open.delete(group)
      this.#byName.delete(group.brokerName)
      group.forget()
    }
  }
}
