/**
 * Decides when this replica registers with the name servers, and with which broker id. Invariant:
 * it takes broker id 0 only while it serves as the leader.
 */

import type { LogSink } from '@ringledger/base'
import { formatHostPort, type Succession } from '@ringledger/base'
import type { ReplicaView } from '@ringledger/engine/internal'
import { SUCCESSOR_FIRST_MS } from '@ringledger/network'
import { followerBrokerId, isPlain, type NodeSettings } from '@ringledger/settings'
import type { Registration } from '@ringledger/store/state'
import type { BrokerCommand, BrokerNote } from '../shared/wiring.ts'
import type { NodeState } from './node-state.ts'
import { type RegisteredAddresses, Registrar } from './registrar.ts'
import { StoreHostChoice } from './store-host-choice.ts'

export interface RegistrationDependencies {
  readonly settings: NodeSettings
  readonly log: LogSink
  state(): Pick<NodeState, 'role' | 'term' | 'leaderId' | 'serving'>
  /** False while the replica stops, migrates, or is not in the membership configuration. */
  mayRegister(): boolean
  tellBroker(command: BrokerCommand): void
  onOtherLeader(address: string): void
  onSuperseded(succession: Succession): void
  /** Whether the registration fails at every name server. */
  onUnregistered(isUnregistered: boolean): void
}

export class BrokerRegistration {
  /** For changes that do not depend on the role. */
  readonly registrar: Registrar
  readonly #dependencies: RegistrationDependencies
  readonly #followerId: number
  readonly #storeHost: StoreHostChoice
  #registeredAsLeader = false
  #isLeaderUnregistered = false
  /** Set on a deposed leader: registers it as a follower when it fires. */
  #succession: NodeJS.Timeout | undefined
  #topicsVersion: { counter: number; timestampMs: number } | undefined
  /** The TopicConfig of each name, as JSON. */
  readonly #topics = new Map<string, string>()

  constructor(dependencies: RegistrationDependencies) {
    const { settings, log, tellBroker, onOtherLeader } = dependencies
    this.#dependencies = dependencies
    this.#followerId = followerBrokerId(settings.dLegerSelfId)
    this.#storeHost = new StoreHostChoice(settings, log)
    this.registrar = new Registrar({
      nameServers: settings.nameServers,
      clusterName: settings.brokerClusterName,
      brokerName: settings.brokerName,
      selfId: isPlain(settings) ? undefined : settings.dLegerSelfId,
      ...addressesAt(settings, settings.brokerIP1),
      groupAddress: settings.groupAddress,
      followerId: this.#followerId,
      onOtherLeader,
      onRegistered: (isRouted) => void this.#storeHost.onRegistered(isRouted),
      onReachability: () => dependencies.onUnregistered(this.registrar.isUnregistered),
      zoneName: settings.zoneName,
      siteName: settings.siteName,
      onSuperseded: dependencies.onSuperseded,
      credentials: settings.access?.innerCredentials,
      tls: settings.tls?.client,
      periodMs: settings.registerNameServerPeriod,
      ...(settings.enableSplitRegistration
        ? { maxTopicsPerRequest: settings.splitRegistrationSize }
        : {}),
      onOrderTopics: (topics) => tellBroker({ kind: 'orderTopics', topics }),
      log,
    })
  }

  /**
   * A replica that waits for the others of its new broker group has no topics yet. It registers
   * anyway, so that an operator can find it and query which replicas are missing.
   */
  announce(): void {
    const version = { stateVersion: 0, counter: 0, timestampMs: Date.now() }
    this.registrar.register({ brokerId: this.#followerId, ...version, topics: new Map() })
  }

  /**
   * A leader registers when it serves, and a follower when it knows its leader, as with Apache. A
   * deposed leader registers even if it knows none: a name server in the same partition would keep
   * routing clients here. It waits briefly first, so that the next leader takes broker id 0 from it
   * and no client sees a route without a leader.
   */
  update(): void {
    const { role, leaderId, serving } = this.#dependencies.state()
    if (role === 'leader') {
      if (serving) this.#registerAs(0)
    } else if (this.#registeredAsLeader) {
      this.#succession ??= setTimeout(() => {
        this.#succession = undefined
        if (this.#dependencies.state().role !== 'leader') this.#registerAs(this.#followerId)
      }, SUCCESSOR_FIRST_MS)
    } else if (this.registrar.isStandby && this.#topicsVersion === undefined) {
      // Tools must know its site while it replicates the log for the first time.
      if (this.#dependencies.mayRegister()) this.announce()
    } else if (leaderId !== '' || this.registrar.isStandby) this.#registerAs(this.#followerId)
  }

  identify(groupId: string, supersedes: readonly Succession[]): void {
    if (this.registrar.identify(groupId, supersedes)) this.registrar.repeat()
  }

  /** A replica of a standby site registers even without a leader, so that it can be promoted. */
  setStandby(isStandby: boolean): void {
    if (this.registrar.isStandby === isStandby) return
    this.registrar.isStandby = isStandby
    this.update()
  }

  onRole(): void {
    const { role, leaderId } = this.#dependencies.state()
    const follows = role === 'follower' && leaderId !== ''
    // The broker thread may report that it serves before the core thread reports the leader role.
    if (follows || role === 'leader' || this.#registeredAsLeader) this.update()
  }

  /** Before it takes over from a leader without name servers, a follower tries them itself. */
  onMembers(members: readonly ReplicaView[]): void {
    const { leaderId } = this.#dependencies.state()
    const isUnregistered = members.find(({ id }) => id === leaderId)?.degraded === 'no_name_server'
    if (isUnregistered && !this.#isLeaderUnregistered) this.registrar.repeat()
    this.#isLeaderUnregistered = isUnregistered
  }

  onTopics(note: Extract<BrokerNote, { kind: 'topics' }>): void {
    this.#topicsVersion = note
    for (const [topic, config] of note.changed) {
      if (config === '') this.#topics.delete(topic)
      else this.#topics.set(topic, config)
    }
    const topics = [...note.changed.keys()]
    const { role, leaderId, serving } = this.#dependencies.state()
    const registration = this.#registrationAs(this.#registeredAsLeader ? 0 : this.#followerId)
    const isSameRole = this.#registeredAsLeader === (role === 'leader')
    const hasAll = topics.every((topic) => this.#topics.has(topic))
    const isReady = leaderId !== '' && (role !== 'leader' || serving)
    if (registration === undefined || !isSameRole || !hasAll || !isReady) this.update()
    else this.registrar.registerTopics(registration, topics)
  }

  /** The replica was removed from its broker group. It may register again. */
  withdraw(): void {
    this.registrar.withdraw(this.#followerId)
  }

  moveTo(address: string): void {
    this.#storeHost.update()
    this.registrar.moveTo(addressesAt(this.#dependencies.settings, address))
  }

  close(as: 'leader' | 'follower'): Promise<void> {
    clearTimeout(this.#succession)
    return this.registrar.close(as === 'leader' ? 0 : this.#followerId)
  }

  #registerAs(brokerId: number): void {
    const registration = this.#registrationAs(brokerId)
    if (registration === undefined) return
    clearTimeout(this.#succession)
    this.#succession = undefined
    this.#registeredAsLeader = brokerId === 0
    this.registrar.register(registration)
  }

  /** Undefined: there is nothing to register yet, or nothing more. */
  #registrationAs(brokerId: number): Registration | undefined {
    if (this.#topicsVersion === undefined || !this.#dependencies.mayRegister()) return undefined
    const { counter, timestampMs } = this.#topicsVersion
    const { term } = this.#dependencies.state()
    return { brokerId, stateVersion: term, counter, timestampMs, topics: this.#topics }
  }
}

/** Where clients and, in RocketMQ, Slaves connect. */
function addressesAt({ listenPort }: NodeSettings, host: string): RegisteredAddresses {
  return {
    brokerAddress: formatHostPort({ host, port: listenPort }),
    haServerAddress: formatHostPort({ host, port: listenPort + 1 }),
  }
}
