/** One broker group of `ringledger relay`: its port, its leader, and what operators learn of them. */
import {
  formatHostPort,
  isLoopbackHost,
  type LogSink,
  logEvent,
  releaseText,
} from '@ringledger/base'
import { type ForwardTarget, OUTAGE_MS, type RequestInit } from '@ringledger/network'
import type { RelayStatus, RemotingCommand } from '@ringledger/protocol'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { RequestRelay } from '../connections/request-relay.ts'
import { type Binding, GroupBinding, type Listings } from './group-binding.ts'
import { LeaderWatch } from './leader-watch.ts'
import type { NameServers } from './name-servers.ts'
import type { PortFiles } from './port-files.ts'

type PortOptions = Omit<ConstructorParameters<typeof RequestRelay>[0], 'intercept' | 'vipPort'>

export interface SharedByGroups extends Omit<PortOptions, 'host' | 'port'> {
  readonly nameServers: NameServers
  /** Absent: a binding ends with the process. */
  readonly files: PortFiles | undefined
  onLeader(): void
}

export interface RelayedGroupOptions extends SharedByGroups, Pick<PortOptions, 'host' | 'port'> {
  readonly brokerName: string
  /** The name server port, in a local relay. */
  readonly chosenBy?: number
}

/** Java clients up to 4.4.0 send to this much below the port of the route. */
export const VIP_PORT_DISTANCE = 2
const MAX_REPLICAS = 64

export class RelayedGroup {
  readonly brokerName: string
  readonly relay: RequestRelay
  leaderChanges = 0
  /** It has had no leader for longer than an election takes, or none yet. */
  isDown = true
  readonly #options: RelayedGroupOptions
  readonly #log: LogSink
  readonly #watch: LeaderWatch
  readonly #binding: GroupBinding
  readonly #firstLeader = Promise.withResolvers<void>()
  readonly #waiting = new Set<() => void>()
  #listedMs = performance.now()
  #leader: ForwardTarget | undefined
  #outage: NodeJS.Timeout | undefined

  /** @throws LedgerError CORRUPT if the port's file cannot be read */
  constructor(options: RelayedGroupOptions) {
    const { brokerName, nameServers, files, log } = options
    this.#binding = new GroupBinding({
      ...{ brokerName, nameServers: nameServers.addresses },
      saved: files?.read(options),
      onChange: (...change) => this.#onBinding(...change),
    })
    this.brokerName = brokerName
    this.#options = options
    this.#log = log
    this.relay = new RequestRelay({
      ...options,
      vipPort: Math.max(0, options.port - VIP_PORT_DISTANCE),
      service: {
        ...{ name: brokerName, nameServers: nameServers.addresses, log },
        readiness: {
          problem: () => (this.isDown ? this.problem : ''),
          reached: this.#firstLeader.promise,
        },
      },
      intercept: (request) =>
        request.code === RequestCode.GET_RELAY_STATUS ? this.#statusFor(request) : undefined,
    })
    this.#watch = new LeaderWatch(
      {
        onLeader: (target, wasReleased) => {
          this.relay.follow(target, wasReleased)
          this.#onLeader(target)
        },
        onLeaderless: (hasSteppedDown) => {
          this.relay.loseLeader(hasSteppedDown)
          const cause = hasSteppedDown ? 'has stepped down' : 'is unreachable'
          this.#log('info', `the leader of ${this.brokerName} ${cause}`)
          this.#expectLeader()
        },
      },
      this.#binding,
    )
    this.#expectLeader()
    nameServers.add(this)
  }

  get address(): string {
    return formatHostPort(this.#options)
  }

  get replicas(): RelayStatus['replicas'] {
    return this.#watch.replicas
  }

  get hasForeignReplica(): boolean {
    return this.replicas.some(({ state }) => state === 'foreign')
  }

  get isSearching(): boolean {
    return !this.hasLeader && !this.#isUnsupported
  }

  /** For how long it has been down, and missing at name servers that respond. */
  get unlistedMs(): number {
    return this.isDown ? performance.now() - this.#listedMs : 0
  }

  get hasLeader(): boolean {
    return this.#watch.leader !== ''
  }

  get status(): RelayStatus {
    const { leader, replicas, isTrusted } = this.#watch
    const connections = this.relay.clientCount
    return {
      release: releaseText(),
      brokerName: this.brokerName,
      groupId: this.#binding.groupId,
      leader,
      replicas,
      isTrusted,
      connections,
      nameServerProblem: this.#options.nameServers.problem,
    }
  }

  /** Why there is no leader. */
  get problem(): string {
    const { replicas } = this.#watch
    const states = replicas.map(({ address, state }) => `${address}: ${state}`).join(', ')
    const hint = replicas.some(({ state }) => state === 'unsupported')
      ? '; a relay needs replicas of RingLedger 0.7.0 or later'
      : ''
    const unlisted = replicas.length === 0 ? 'no name server lists it' : ''
    const causes = [states + hint, this.#foreignHint, this.#options.nameServers.problem || unlisted]
    return `no leader of ${this.brokerName} is reachable: ${causes.filter(Boolean).join('; ')}`
  }

  followerIdOf(address: string): number | undefined {
    return this.#watch.followerIdOf(address)
  }

  setListings(listings: Listings): void {
    const listed = [...listings.values()].flatMap((listing) => Object.values(listing))
    const addresses = [...new Set(listed)].filter((address) => typeof address === 'string')
    this.#binding.listings = listings
    if (addresses.length > 0 || listings.size === 0) this.#listedMs = performance.now()
    if (addresses.length > 0) this.#watch.setReplicas(addresses.slice(0, MAX_REPLICAS))
  }

  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async listen(): Promise<void> {
    await this.relay.listen()
    this.#log('info', `relaying ${this.brokerName} at ${this.address}`)
  }

  /** Resolves when it is not down, or after `limitMs`. */
  async awaitLeader(limitMs: number): Promise<void> {
    if (!this.isDown || this.#isUnsupported) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, limitMs)
    this.#waiting.add(resolve)
    await promise
    this.#waiting.delete(resolve)
    clearTimeout(timer)
  }

  async drain(): Promise<void> {
    await this.relay.drain(() => this.#watch.announceStop())
  }

  close(): void {
    clearTimeout(this.#outage)
    this.#options.nameServers.remove(this)
    this.#watch.close()
    this.relay.close()
  }

  /** Closes the port, and frees it for other broker groups. */
  forget(): void {
    this.close()
    this.#log('info', `closed ${this.address}, because no name server lists ${this.brokerName}`)
    this.#save((files) => files.remove(this.#options))
  }

  /**
   * By a rejection's fields `doctor` recognizes a relay without name servers, and that of another
   * cluster. Every replica tells its group id too.
   */
  async #statusFor(request: RemotingCommand): Promise<RequestInit> {
    const { nameServers } = this.#options
    const rejection = await nameServers.rejectionOf(request)
    if (rejection === undefined) return { code: ResponseCode.SUCCESS, body: jsonBody(this.status) }
    const ext = { groupId: this.#binding.groupId, nameServerProblem: nameServers.problem }
    return { ...rejection, ext }
  }

  get #isUnsupported(): boolean {
    const { replicas } = this
    return replicas.length > 0 && replicas.every(({ state }) => state === 'unsupported')
  }

  get #foreignHint(): string {
    if (!this.hasForeignReplica) return ''
    const path = this.#options.files?.pathOf(this.#options)
    const remedy = `${path === undefined ? '' : `delete ${path} and `}restart the relay`
    return `${this.address} is bound to the group id ${this.#binding.groupId || '(none yet)'}. Check -n, or ${remedy} if its clients are to use the other broker group`
  }

  #onBinding(binding: Binding, formerId: string): void {
    const { brokerName, chosenBy } = this.#options
    const { groupId } = binding
    if (formerId !== '' && formerId !== groupId) {
      const line = `the name servers route ${brokerName} to the group id ${groupId} instead of ${formerId}: following them`
      logEvent(this.#log, line, 'relay.rebound', { brokerName, groupId })
    }
    this.#save((files) => files.write(this.#options, { brokerName, ...binding, chosenBy }))
  }

  /** A full disk must not stop the clients. */
  #save(change: (files: PortFiles) => void): void {
    const { files, brokerName } = this.#options
    try {
      if (files !== undefined) change(files)
    } catch (error) {
      const line = `cannot save the binding of ${this.address}: ${(error as Error).message}`
      logEvent(this.#log, line, 'relay.not_saved', { brokerName })
    }
  }

  #onLeader(target: ForwardTarget): void {
    const { brokerName, host } = this.#options
    const { leader, isTrusted } = this.#watch
    clearTimeout(this.#outage)
    this.isDown = false
    this.#log('info', `the leader of ${brokerName} is ${leader}`)
    this.#options.onLeader()
    this.#firstLeader.resolve()
    for (const resolve of this.#waiting) resolve()
    if (target === this.#leader) return
    if (this.#leader !== undefined) this.leaderChanges++
    this.#leader = target
    // Clients on this host have the relay's address anyway.
    if (isTrusted || isLoopbackHost(host)) return
    const line = `${leader} takes all clients of this relay for the relay, also in ACLs: add this host's address to its proxyProtocolFrom`
    logEvent(this.#log, line, 'relay.untrusted', { brokerName, leader })
  }

  #expectLeader(): void {
    this.#outage = setTimeout(() => {
      this.isDown = true
      logEvent(this.#log, this.problem, 'relay.no_leader', { brokerName: this.brokerName })
    }, OUTAGE_MS)
  }
}
