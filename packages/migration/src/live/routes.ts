/**
 * Puts the relay into the routes in the old master's place, and takes it out again. Invariant: the
 * routes always name a master, because a client that sees none fails until its next refresh. The
 * relay is therefore never unregistered; it is displaced by another registration.
 */
import { LedgerError } from '@ringledger/base'
import { RequestCode, stringifyJson, TopicPerm } from '@ringledger/protocol'
import { RegistrationBodies } from '@ringledger/store/state'
import type { Master } from './old-brokers.ts'
import { bodyOf, type Remote, type Table, type Timers, tableIn, tableOf } from './remote.ts'

const READ_WRITE = TopicPerm.READ | TopicPerm.WRITE

export interface RoutesDependencies {
  readonly nameServers: readonly string[]
  readonly clusterName: string
  readonly brokerName: string
  readonly zoneName: string | undefined
  /** Of this replica's relay. */
  readonly address: string
  readonly toNameServers: Remote
  readonly toBrokers: Remote
  readonly timers: Timers
}

/** Addresses by broker id. */
export type Members = Readonly<Record<string, string>>

export class Routes {
  readonly #dependencies: RoutesDependencies
  #counter = 0
  /** The newest topics of the master. */
  #last: { readonly topics: ReadonlyMap<string, string>; readonly haAddress: string } | undefined

  constructor(dependencies: RoutesDependencies) {
    this.#dependencies = dependencies
  }

  /** Of every name server. @throws LedgerError if one does not respond */
  members(): Promise<Members[]> {
    return Promise.all(this.#dependencies.nameServers.map((address) => this.#membersAt(address)))
  }

  /** Of the name servers that respond. */
  async knownMembers(): Promise<Members[]> {
    const all = await Promise.allSettled(
      this.#dependencies.nameServers.map((one) => this.#membersAt(one)),
    )
    return all.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  }

  /** The name servers of 4.9, which let the last registration win. Their brokers lack a field. */
  async oldNameServers(): Promise<string[]> {
    const { nameServers } = this.#dependencies
    const brokers = await Promise.all(nameServers.map((address) => this.#brokerAt(address)))
    const isOld = (broker: Table = {}): boolean =>
      'brokerAddrs' in broker && !('enableActingMaster' in broker)
    return nameServers.filter((_, at) => isOld(brokers[at]))
  }

  /** @throws LedgerError unless every name server names the relay */
  async expectRelay(): Promise<void> {
    const { nameServers, address } = this.#dependencies
    for (const [at, { 0: master = 'no master' }] of (await this.members()).entries()) {
      if (master === address) continue
      const text = `the name server ${nameServers[at]} lists ${master} instead of the relay ${address}`
      throw new LedgerError('BAD_REQUEST', text)
    }
  }

  /** Reads the topics that `register` sends. */
  async readTopics({ address, haAddress, settings }: Master): Promise<void> {
    const request = { code: RequestCode.GET_ALL_TOPIC_CONFIG }
    const body = await bodyOf(this.#dependencies.toBrokers, address, request)
    const permission = Number(settings.brokerPermission ?? READ_WRITE)
    const mask = (permission & READ_WRITE) === READ_WRITE ? -1 : permission
    const topics = new Map<string, string>()
    for (const [name, value] of Object.entries(tableOf(tableIn(body).topicConfigTable))) {
      const config = tableOf(value)
      topics.set(name, stringifyJson({ ...config, perm: Number(config.perm) & mask }))
    }
    this.#last = { topics, haAddress }
  }

  /**
   * A name server of 5.x keeps the registration with the higher `stateVersion`. Does nothing before
   * `readTopics`. Settles only when every request has.
   */
  async register(stateVersion: number): Promise<void> {
    if (this.#last === undefined) return
    const { nameServers, toNameServers, brokerName, clusterName, address, zoneName } =
      this.#dependencies
    const { topics, haAddress } = this.#last
    const version = {
      stateVersion,
      counter: ++this.#counter,
      timestampMs: this.#dependencies.timers.wallMs(),
    }
    const [body] = new RegistrationBodies(topics.size + 1).get({ brokerId: 0, ...version, topics })
    const ext = {
      ...{ brokerName, clusterName, brokerAddr: address, brokerId: 0, __ZONE_NAME: zoneName },
      // The old slaves take the address from which they replicate from this registration.
      haServerAddr: haAddress,
      ...{ enableActingMaster: false, compressed: false, bodyCrc32: 0 },
    }
    const request = { code: RequestCode.REGISTER_BROKER, ext, body }
    const sent = nameServers.map((nameServer) => bodyOf(toNameServers, nameServer, request))
    await Promise.allSettled(sent)
    await Promise.all(sent)
  }

  async #membersAt(nameServer: string): Promise<Members> {
    const addresses = tableOf((await this.#brokerAt(nameServer)).brokerAddrs)
    return Object.fromEntries(Object.entries(addresses).map(([id, one]) => [id, String(one)]))
  }

  async #brokerAt(nameServer: string): Promise<Table> {
    const { toNameServers, brokerName } = this.#dependencies
    // Java programs get the group address in place of the leader's own.
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, language: 'OTHER' } as const
    const { brokerAddrTable } = tableIn(await bodyOf(toNameServers, nameServer, request))
    return tableOf(tableOf(brokerAddrTable)[brokerName])
  }
}
