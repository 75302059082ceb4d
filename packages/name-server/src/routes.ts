/**
 * The route tables: topic → broker name → queues; broker name → id → address; cluster → broker
 * names; and the live brokers. Invariants: an address has at most one id under its broker name; the
 * address of every live broker is in the tables; there are no broker names without addresses,
 * topics without queues or clusters without broker names.
 */

import { type Clock, LedgerError, LIMITS, type LimitUsage, minOf } from '@ringledger/base'
import type { ReplicaOrigin } from '@ringledger/protocol'
import { type DataVersion, isRetryTopic, isWriteable, TopicPerm } from '@ringledger/protocol'
import type { NameServerSettings } from './config.ts'
import { sameDataVersion } from './data-version.ts'
import { DepartedBrokers } from './departed-brokers.ts'
import type { Registration, ReplicaRouting, TopicQueues } from './registration.ts'
import { ReplicaDirectory } from './replica-directory.ts'

export const MASTER_ID = 0
/** Several rounds of split votes on a busy host fit into this. */
const LONGEST_ELECTION_MS = 10_000

export interface BrokerEntry {
  cluster: string
  readonly brokerName: string
  readonly addresses: Map<number, string>
  zoneName: string | undefined
  enableActingMaster: boolean
  /** Monotonic time at which the broker group lost its leader. */
  leaderLostMs: number
}

interface LiveBroker {
  readonly brokerName: string
  readonly brokerAddr: string
  lastUpdateMs: number
  timeoutMs: number
  dataVersion: DataVersion
  haServerAddr: string
  replica: ReplicaRouting | undefined
  origin: ReplicaOrigin | undefined
  connectionId: number
}

export interface BrokerIdentity {
  brokerName: string
  brokerAddr: string
}

/** The result of a registration. */
export type RegisterOutcome =
  | { kind: 'registered'; masterAddr?: string; haServerAddr?: string }
  /** Ignored, because another address holds the id with a newer state version (Raft term). */
  | { kind: 'outdated' }
  /** Rejected: an unknown broker must first register all of its topics, not a single one. */
  | { kind: 'incremental-first' }

export interface RouteLimits {
  maxBrokerNames: number
  /** Addresses under one broker name. */
  maxReplicas: number
  maxTopics: number
}

export const DEFAULT_ROUTE_LIMITS: RouteLimits = {
  maxBrokerNames: LIMITS.nameServerBrokerGroups.capacity,
  maxReplicas: 64,
  maxTopics: LIMITS.nameServerTopics.capacity,
}

export class Routes {
  readonly departed: DepartedBrokers
  readonly directory: ReplicaDirectory
  readonly #clock: Clock
  readonly #settings: NameServerSettings
  readonly #limits: RouteLimits
  readonly #topics = new Map<string, Map<string, TopicQueues>>()
  /** Entries of `#topics` that were writable until `wipeWritePerm`. */
  readonly #wiped = new WeakSet<TopicQueues>()
  readonly #brokers = new Map<string, BrokerEntry>()
  /** Those whose leader has registered. A follower's tables may lack topics after a restart. */
  readonly #complete = new WeakSet<BrokerEntry>()
  readonly #clusters = new Map<string, Set<string>>()
  readonly #live = new Map<string, LiveBroker>()
  readonly #liveByConnection = new Map<number, Set<string>>()
  readonly #liveByGroupAddress = new Map<string, Set<LiveBroker>>()

  constructor(
    clock: Clock,
    settings: NameServerSettings,
    limits: RouteLimits = DEFAULT_ROUTE_LIMITS,
  ) {
    this.#clock = clock
    this.#settings = settings
    this.#limits = limits
    this.directory = new ReplicaDirectory(limits)
    this.departed = new DepartedBrokers(limits.maxTopics)
  }

  /**
   * Enters a registration that came on `connectionId`; docs/reference/remoting.md has the rules.
   * @throws LedgerError BUSY when a table is full; then no route is changed.
   */
  register(registration: Registration, connectionId: number): RegisterOutcome {
    const { brokerName, brokerAddr, brokerId, origin } = registration
    const expiresMs = this.#clock.monotonicMs() + registration.timeoutMs
    if (origin === undefined) this.directory.remove(registration)
    else this.directory.put({ brokerName, brokerAddr, connectionId, expiresMs, origin })
    const known = this.#brokers.get(brokerName)
    const holder = known?.addresses.get(brokerId)
    if (known !== undefined && holder !== undefined && holder !== brokerAddr) {
      const holderLive = this.#live.get(liveKey(brokerName, holder))
      const holderState = holderLive?.dataVersion.stateVersion ?? 0
      if (holderState > registration.dataVersion.stateVersion) return { kind: 'outdated' }
    }
    if (holder === undefined && registration.topics.size === 1) return { kind: 'incremental-first' }
    this.#checkLimits(registration, known)

    const broker = this.#placeBroker(registration, known)
    const live = this.#live.get(liveKey(brokerName, brokerAddr))
    const versionChanged =
      live === undefined || !sameDataVersion(live.dataVersion, registration.dataVersion)
    // Without a master, the first slave's topics count, so that consumers find a route.
    const speaksForGroup =
      registration.enableActingMaster !== undefined && brokerId === smallestId(broker)
    if (brokerId === MASTER_ID || speaksForGroup) {
      const isReadOnly = brokerId !== MASTER_ID && broker.enableActingMaster
      // The data version also changes with topics that were registered individually.
      const keepsWiped = holder === brokerAddr && registration.topics.size > 1
      const isChanged = versionChanged || holder === undefined
      this.#enterTopics(registration, isChanged, isReadOnly, keepsWiped)
    }
    if (brokerId === MASTER_ID) this.#complete.add(broker)
    this.#putLive(registration, connectionId)
    return this.#registeredOutcome(broker, brokerId)
  }

  limitUsages(): LimitUsage[] {
    const { maxBrokerNames, maxTopics } = this.#limits
    return [
      { name: 'nameServerTopics', used: this.#topics.size, capacity: maxTopics },
      { name: 'nameServerBrokerGroups', used: this.#brokers.size, capacity: maxBrokerNames },
    ]
  }

  #checkLimits(registration: Registration, known: BrokerEntry | undefined): void {
    const { maxBrokerNames, maxReplicas, maxTopics } = this.#limits
    if (known === undefined && this.#brokers.size >= maxBrokerNames) {
      throw new LedgerError(
        'BUSY',
        `the name server has its maximum of ${maxBrokerNames} broker names`,
      )
    }
    if (known !== undefined && known.addresses.size >= maxReplicas) {
      const present = [...known.addresses.values()].includes(registration.brokerAddr)
      if (!present && !known.addresses.has(registration.brokerId)) {
        throw new LedgerError(
          'BUSY',
          `${registration.brokerName} has its maximum of ${maxReplicas} addresses`,
        )
      }
    }
    let added = 0
    for (const topic of registration.topics.keys()) if (!this.#topics.has(topic)) added++
    if (added > 0 && this.#topics.size + added > maxTopics) {
      throw new LedgerError('BUSY', `the name server has its maximum of ${maxTopics} topics`)
    }
  }

  /** Assigns the id to the address, and removes any other id of the address. */
  #placeBroker(registration: Registration, known: BrokerEntry | undefined): BrokerEntry {
    const { brokerName, brokerAddr, brokerId, clusterName } = registration
    const broker: BrokerEntry = known ?? {
      cluster: clusterName,
      brokerName,
      addresses: new Map(),
      zoneName: undefined,
      enableActingMaster: false,
      leaderLostMs: Number.NEGATIVE_INFINITY,
    }
    if (known === undefined) this.#brokers.set(brokerName, broker)
    if (broker.cluster !== clusterName && brokerId === MASTER_ID) {
      this.#leaveCluster(broker)
      broker.cluster = clusterName
    }
    this.#clusterSet(broker.cluster).add(brokerName)
    if (!registration.origin?.standby) broker.zoneName = registration.zoneName
    broker.enableActingMaster = registration.enableActingMaster ?? false
    for (const [id, address] of broker.addresses) {
      if (address === brokerAddr && id !== brokerId) this.#removeAddress(broker, id)
    }
    const replaced = broker.addresses.get(brokerId)
    broker.addresses.set(brokerId, brokerAddr)
    if (replaced !== undefined && replaced !== brokerAddr) {
      this.#dropLive(liveKey(brokerName, replaced))
    }
    return broker
  }

  #removeAddress(broker: BrokerEntry, id: number): void {
    broker.addresses.delete(id)
    if (id === MASTER_ID) broker.leaderLostMs = this.#clock.monotonicMs()
  }

  /**
   * Whether a broker group of the topic lost its leader less than `withinMs` ago, and has none yet.
   */
  awaitsLeader(topic: string, withinMs: number): boolean {
    const lostSinceMs = this.#clock.monotonicMs() - withinMs
    for (const brokerName of this.#topics.get(topic)?.keys() ?? []) {
      const broker = this.#brokers.get(brokerName)
      if (broker === undefined || broker.addresses.has(MASTER_ID)) continue
      if (broker.leaderLostMs > lostSinceMs) return true
    }
    return false
  }

  /** Whether the topic's route lacks the broker group, although that may have queues of it. */
  mayLack(topic: string, brokerName: string): boolean {
    const broker = this.#brokers.get(brokerName)
    if (broker === undefined) return true
    if (this.servingAddresses(broker).size === 0) return true
    return !this.#complete.has(broker) && !this.#topics.get(topic)?.has(brokerName)
  }

  /** Of a broker group that the topic's route lacks; undefined if their number is unknown. */
  absentWriteQueues(topic: string, brokerName: string): number | undefined {
    const queues = this.#topics.get(topic)?.get(brokerName)
    if (queues !== undefined) return isWriteable(queues.perm) ? queues.writeQueueNums : 0
    const broker = this.#brokers.get(brokerName)
    return broker && this.#complete.has(broker) ? 0 : this.departed.queuesOf(brokerName, topic)
  }

  #clusterSet(clusterName: string): Set<string> {
    let names = this.#clusters.get(clusterName)
    if (names === undefined) this.#clusters.set(clusterName, (names = new Set()))
    return names
  }

  #leaveCluster(broker: BrokerEntry): void {
    const names = this.#clusters.get(broker.cluster)
    names?.delete(broker.brokerName)
    if (names?.size === 0) this.#clusters.delete(broker.cluster)
  }

  #enterTopics(
    registration: Registration,
    changed: boolean,
    readOnly: boolean,
    keepsWiped: boolean,
  ): void {
    const { brokerName, topics } = registration
    for (const [topic, queues] of topics) {
      const known = this.#topics.get(topic)?.get(brokerName)
      if (!changed && known !== undefined) continue
      const isWiped = keepsWiped && known !== undefined && this.#wiped.has(known)
      const perm = readOnly || isWiped ? queues.perm & ~TopicPerm.WRITE : queues.perm
      const entry = { ...queues, perm }
      if (isWiped) this.#wiped.add(entry)
      this.#setQueues(topic, brokerName, entry)
    }
    if (this.#settings.deleteTopicWithBrokerRegistration && topics.size > 1) {
      for (const topic of [...this.#topics.keys()]) {
        if (!topics.has(topic)) this.#deleteQueues(topic, brokerName)
      }
    } else if (changed && registration.hasAllTopics && registration.brokerId === MASTER_ID) {
      // Brokers delete retry topics themselves, so no tool removes their routes.
      for (const topic of this.#topics.keys()) {
        if (isRetryTopic(topic) && !topics.has(topic)) this.#deleteQueues(topic, brokerName)
      }
    }
  }

  #setQueues(topic: string, brokerName: string, queues: TopicQueues): void {
    const byBroker = this.#topics.get(topic)
    if (byBroker === undefined) this.#topics.set(topic, new Map([[brokerName, queues]]))
    else byBroker.set(brokerName, queues)
  }

  #deleteQueues(topic: string, brokerName: string): void {
    const byBroker = this.#topics.get(topic)
    byBroker?.delete(brokerName)
    if (byBroker?.size === 0) this.#topics.delete(topic)
  }

  #putLive(registration: Registration, connectionId: number): void {
    const key = liveKey(registration.brokerName, registration.brokerAddr)
    this.#dropLive(key)
    const live: LiveBroker = {
      brokerName: registration.brokerName,
      brokerAddr: registration.brokerAddr,
      lastUpdateMs: this.#clock.monotonicMs(),
      timeoutMs: registration.timeoutMs,
      dataVersion: registration.dataVersion,
      haServerAddr: registration.haServerAddr,
      replica: registration.replica,
      origin: registration.origin,
      connectionId,
    }
    this.#live.set(key, live)
    const groupAddress = live.replica?.groupAddress ?? ''
    if (groupAddress !== '') {
      const others = this.#liveByGroupAddress.get(groupAddress) ?? new Set()
      this.#liveByGroupAddress.set(groupAddress, others.add(live))
    }
    const keys = this.#liveByConnection.get(connectionId)
    if (keys === undefined) this.#liveByConnection.set(connectionId, new Set([key]))
    else keys.add(key)
  }

  #dropLive(key: string): void {
    const live = this.#live.get(key)
    if (live === undefined) return
    this.#live.delete(key)
    const groupAddress = live.replica?.groupAddress ?? ''
    const sharers = this.#liveByGroupAddress.get(groupAddress)
    if (sharers?.delete(live) && sharers.size === 0) this.#liveByGroupAddress.delete(groupAddress)
    const keys = this.#liveByConnection.get(live.connectionId)
    keys?.delete(key)
    if (keys?.size === 0) this.#liveByConnection.delete(live.connectionId)
  }

  #registeredOutcome(broker: BrokerEntry, brokerId: number): RegisterOutcome {
    const masterAddr = broker.addresses.get(MASTER_ID)
    if (brokerId === MASTER_ID || masterAddr === undefined) return { kind: 'registered' }
    const master = this.#live.get(liveKey(broker.brokerName, masterAddr))
    if (master === undefined) return { kind: 'registered' }
    return { kind: 'registered', masterAddr, haServerAddr: master.haServerAddr }
  }

  /**
   * Removes an address: after request 104, a closed connection or silence. Does nothing when it is
   * unknown.
   */
  unregister(identity: BrokerIdentity): void {
    const { brokerName, brokerAddr } = identity
    this.directory.remove(identity)
    this.#dropLive(liveKey(brokerName, brokerAddr))
    const broker = this.#brokers.get(brokerName)
    if (broker === undefined) return
    for (const [id, address] of broker.addresses) {
      if (address === brokerAddr) this.#removeAddress(broker, id)
    }
    if (broker.addresses.size === 0) {
      this.#brokers.delete(brokerName)
      this.#leaveCluster(broker)
      const writable = new Map<string, number>()
      for (const [topic, byBroker] of [...this.#topics]) {
        const queues = byBroker.get(brokerName)
        if (queues && isWriteable(queues.perm)) writable.set(topic, queues.writeQueueNums)
        this.#deleteQueues(topic, brokerName)
      }
      if (this.#complete.has(broker)) this.departed.add(brokerName, writable)
    } else if (broker.enableActingMaster && !broker.addresses.has(MASTER_ID)) {
      this.changeWritePermission(brokerName, false)
    }
  }

  /** Unregisters the brokers whose latest registration came on this connection; returns them. */
  connectionClosed(connectionId: number): BrokerIdentity[] {
    this.directory.removeIf((replica) => replica.connectionId === connectionId)
    const keys = this.#liveByConnection.get(connectionId)
    if (keys === undefined) return []
    const gone: BrokerIdentity[] = []
    for (const key of [...keys]) {
      const live = this.#live.get(key)
      if (live === undefined) continue
      gone.push(live)
      this.unregister(live)
    }
    return gone
  }

  /** Unregisters brokers that have been silent for longer than their timeout; returns them. */
  expire(): (BrokerIdentity & { connectionId: number })[] {
    const nowMs = this.#clock.monotonicMs()
    this.directory.removeIf(({ expiresMs }) => expiresMs < nowMs)
    const silent = [...this.#live.values()].filter(
      (live) => live.lastUpdateMs + live.timeoutMs < nowMs,
    )
    for (const live of silent) this.unregister(live)
    return silent
  }

  /** Notes that the broker is alive, after request 904 or a 322 without changes. */
  refresh(brokerName: string, brokerAddr: string): void {
    const live = this.#live.get(liveKey(brokerName, brokerAddr))
    if (live !== undefined) live.lastUpdateMs = this.#clock.monotonicMs()
  }

  /** The addresses by id, without those of a standby site, or of a site that has no log yet. */
  servingAddresses({ brokerName, addresses }: Readonly<BrokerEntry>): Map<number, string> {
    const isStandby = (address: string): boolean => {
      const { origin, dataVersion } = this.#live.get(liveKey(brokerName, address)) ?? {}
      return origin?.standby === true || (origin?.groupId === '' && dataVersion?.stateVersion === 0)
    }
    return new Map(
      [...addresses].filter(([id, address]) => id === MASTER_ID || !isStandby(address)),
    )
  }

  /** The addresses by id for topic routes. A replica that is partitioned from the leader is left out. */
  clientAddresses(broker: Readonly<BrokerEntry>): Map<number, string> {
    const leader = broker.addresses.get(MASTER_ID)
    const named = this.servingAddresses(broker)
    for (const [id, address] of leader === undefined ? [] : broker.addresses) {
      if (id !== MASTER_ID && this.#replicaAt(broker, address)?.isLeaderless) named.delete(id)
    }
    const groupAddress = this.groupAddressOf(broker)
    if (groupAddress === undefined) return named
    // Consumers send heartbeats to every address, so any future leader knows their subscriptions.
    const leaderId = this.#replicaAt(broker, leader)?.followerId
    if (leader !== undefined && leaderId !== undefined) named.set(leaderId, leader)
    return named.set(MASTER_ID, groupAddress)
  }

  /**
   * The group address, if all replicas at the leader's site, and no other broker group, have
   * registered it: otherwise it may lead to a replica that does not listen, or to another log.
   */
  groupAddressOf(broker: Readonly<BrokerEntry>): string | undefined {
    const { brokerName } = broker
    const serving = [...this.servingAddresses(broker)]
      .sort(([left], [right]) => left - right)
      .map(([, address]) => this.#live.get(liveKey(brokerName, address)))
    const [first] = serving
    const groupAddress = first?.replica?.groupAddress ?? ''
    const isShared = serving
      .filter((live) => live?.origin?.siteName === first?.origin?.siteName)
      .every((live) => live?.replica?.groupAddress === groupAddress)
    const sharers = [...(this.#liveByGroupAddress.get(groupAddress) ?? [])]
    const isOwn = sharers.every((live) => live.brokerName === brokerName)
    return isOwn && isShared && groupAddress !== '' ? groupAddress : undefined
  }

  /**
   * Whether the broker group has had no leader for much longer than an election takes. A replica
   * must confirm that, because the leader may only have lost its connection to this name server.
   */
  isWithoutLeader(broker: Readonly<BrokerEntry>): boolean {
    if (broker.addresses.has(MASTER_ID)) return false
    if (this.#clock.monotonicMs() - broker.leaderLostMs < LONGEST_ELECTION_MS) return false
    return this.servingAddresses(broker)
      .values()
      .some((one) => this.#replicaAt(broker, one)?.isLeaderless)
  }

  #replicaAt(
    { brokerName }: Readonly<BrokerEntry>,
    address: string | undefined,
  ): ReplicaRouting | undefined {
    return address === undefined ? undefined : this.#live.get(liveKey(brokerName, address))?.replica
  }

  dataVersionOf(brokerName: string, brokerAddr: string): DataVersion | undefined {
    return this.#live.get(liveKey(brokerName, brokerAddr))?.dataVersion
  }

  /**
   * Sets or clears the write bit of every topic on a broker name; returns how many topics it has.
   */
  changeWritePermission(brokerName: string, writable: boolean): number {
    const hasMaster = this.#brokers.get(brokerName)?.addresses.has(MASTER_ID)
    let topicCount = 0
    for (const byBroker of this.#topics.values()) {
      const queues = byBroker.get(brokerName)
      if (queues === undefined) continue
      topicCount++
      const perm = writable ? queues.perm | TopicPerm.WRITE : queues.perm & ~TopicPerm.WRITE
      if (perm === queues.perm) continue
      const entry = { ...queues, perm }
      if (!writable && hasMaster) this.#wiped.add(entry)
      byBroker.set(brokerName, entry)
    }
    return topicCount
  }

  /** Removes a topic from all brokers, or only from those of one cluster. */
  deleteTopic(topic: string, clusterName?: string): void {
    this.departed.deleteTopic(topic)
    if (clusterName === undefined) {
      this.#topics.delete(topic)
      return
    }
    for (const brokerName of this.#clusters.get(clusterName) ?? []) {
      this.#deleteQueues(topic, brokerName)
    }
  }

  /**
   * Adds a topic on known brokers (request 217). Ignored when one of the brokers is unknown.
   * @throws LedgerError BUSY when the topic table is full.
   */
  registerTopic(topic: string, queuesByBroker: ReadonlyMap<string, TopicQueues>): void {
    for (const brokerName of queuesByBroker.keys()) if (!this.#brokers.has(brokerName)) return
    if (!this.#topics.has(topic) && this.#topics.size >= this.#limits.maxTopics) {
      throw new LedgerError(
        'BUSY',
        `the name server has its maximum of ${this.#limits.maxTopics} topics`,
      )
    }
    for (const [brokerName, queues] of queuesByBroker) this.#setQueues(topic, brokerName, queues)
  }

  get topics(): ReadonlyMap<string, ReadonlyMap<string, TopicQueues>> {
    return this.#topics
  }

  get brokers(): ReadonlyMap<string, Readonly<BrokerEntry>> {
    return this.#brokers
  }

  get clusters(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#clusters
  }
}

/** The smallest id that a broker name has an address for. */
export function smallestId(broker: Readonly<BrokerEntry>): number {
  return minOf(broker.addresses.keys())
}

function liveKey(brokerName: string, brokerAddr: string): string {
  return `${brokerName}\n${brokerAddr}`
}
