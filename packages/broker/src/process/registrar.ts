/**
 * Registers this broker with every name server: at once when its role or topics change, and every
 * `registerNameServerPeriod`. Runs on the main thread. Invariants: the state version is the Raft
 * term, so that a deposed leader never gets broker id 0 back; an unresponsive name server never
 * delays another one.
 */
import { type LogSink, logEvent, parseSuccessions, type Succession } from '@ringledger/base'
import { RemotingClient, type RequestInit, type TlsClientSettings } from '@ringledger/network'
import { type Credentials, parseLenientJson, RequestCode, signed } from '@ringledger/protocol'
import { mappingIn, type Registration, RegistrationBodies } from '@ringledger/store/state'

export interface RegisteredAddresses {
  /** For clients. */
  brokerAddress: string
  /** For Slaves, which only RocketMQ's own brokers have. */
  haServerAddress: string
}

export interface RegistrarOptions extends RegisteredAddresses {
  nameServers: readonly string[]
  clusterName: string
  brokerName: string
  /** `dLegerSelfId`; undefined in plain mode. */
  selfId?: string | undefined
  /** The broker id of this replica while it follows. Absent: nothing below is registered. */
  followerId?: number
  /** Empty or absent: none. */
  groupAddress?: string
  /** The replica has been without a leader for longer than an election takes. */
  isLeaderless?: boolean
  /** A name server knows a leader, at this address, while this replica is leaderless. */
  onOtherLeader?(address: string): void
  /** A name server has accepted a registration. */
  onRegistered?(isGroupAddressRouted: boolean): void
  /** A name server has begun or ceased to accept registrations: see `isUnregistered`. */
  onReachability?(): void
  zoneName?: string | undefined
  siteName?: string
  /** The replica belongs to a standby site, and must be in no topic route. */
  isStandby?: boolean
  /** Empty or absent until the Raft group has a committed id. */
  groupId?: string
  supersedes?: readonly Succession[]
  /** A name server has rejected the group id with this claim, whose proof is not verified. */
  onSuperseded?(succession: Succession): void
  /** A name server with authentication accepts only signed registrations. */
  credentials?: Credentials | undefined
  periodMs: number
  /** Send more topics than this in several requests. Default: all in one. */
  maxTopicsPerRequest?: number
  /** Timeout of connecting, and of each response. A large request gets more time. */
  requestTimeoutMs?: number
  /** Absent: plaintext. */
  tls?: TlsClientSettings | undefined
  /** A name server lists these topics as ordered. */
  onOrderTopics?(topics: readonly string[]): void
  log: LogSink
}

const DEFAULT_REQUEST_TIMEOUT_MS = 3_000
const RETRY_MS = 500
/** Marks an ordered topic in its JSON. A single-topic registration has no flags or mapping. */
const ORDERED = /"order":true|"message\.type":"(FIFO|LITE)"/
/** Maximum number of single-topic registrations in flight. */
const TOPICS_AT_ONCE = 100
/** The assumed minimum throughput of a name server: 10,000 topics in 8 s. */
const SLOWEST_BYTES_PER_MS = 256

class NameServerLink {
  readonly #address: string
  readonly #options: RegistrarOptions
  readonly #bodies: RegistrationBodies
  #client: RemotingClient | undefined
  #wanted: Registration | undefined
  #last: Registration | undefined
  /** What the name server has; undefined while that is not certain. */
  #registered: Registration | undefined
  /** Topics that it does not have yet, or not as they are now. */
  #changed = new Set<string>()
  #takesSingleTopics = true
  /** Topics that it lists as ordered, also those that do not exist yet. */
  #ordered: readonly string[] = []
  /** The name server ignores `groupAddress` and `leaderless`, as Apache's does. */
  #isPlainServer = false
  /**
   * Registers the group address at such a name server as if it were the master. It has a connection
   * of its own, because the name server removes one broker for each connection that closes.
   */
  #groupLink: NameServerLink | undefined
  /** The name server has another group id under this broker name too. */
  #isSplit = false
  #running = false
  #closed = false
  #reachable: boolean | undefined
  #retry: NodeJS.Timeout | undefined

  constructor(address: string, options: RegistrarOptions, bodies: RegistrationBodies) {
    this.#address = address
    this.#options = options
    this.#bodies = bodies
  }

  get isSplit(): boolean {
    return this.#isSplit && !this.isFailing
  }

  get isFailing(): boolean {
    return this.#reachable === false
  }

  register(registration: Registration): void {
    if (this.#closed) return
    this.#wanted = registration
    this.#last = registration
    void this.#run()
  }

  /**
   * Registers only the created or changed topics, so that the cost does not depend on the number of
   * topics. Followers leave this to their leader.
   */
  registerTopics(registration: Registration, topics: readonly string[]): void {
    const { brokerId, stateVersion } = registration
    const has = this.#registered
    const isSame = has?.brokerId === brokerId && has.stateVersion === stateVersion
    const needsAll = topics.some((topic) => {
      const config = registration.topics.get(topic) ?? '{}'
      return ORDERED.test(config) || mappingIn(config, this.#options.brokerName) !== undefined
    })
    if (!isSame || !this.#takesSingleTopics || this.#wanted !== undefined || needsAll) {
      this.register(registration)
      return
    }
    this.#last = registration
    if (topics.some((topic) => this.#ordered.includes(topic))) {
      this.#options.onOrderTopics?.(this.#ordered)
    }
    if (brokerId !== 0) return
    for (const topic of topics) this.#changed.add(topic)
    void this.#run()
  }

  /** Leaves the routes. It may register again. */
  async withdraw(brokerId: number): Promise<void> {
    this.#forget()
    await this.#leave(brokerId === 0 ? this.#ownId(0) : brokerId)
  }

  /** Stops registering. The name server keeps what it has. */
  #forget(): void {
    clearTimeout(this.#retry)
    this.#wanted = undefined
    this.#last = undefined
    this.#registered = undefined
    this.#changed.clear()
    // The group address is never unregistered: by now it may be the next leader's registration.
    if (this.#groupLink !== undefined) this.#groupLink.#forget()
  }

  /** The id under which the replica's own address is registered. */
  #ownId(brokerId: number): number {
    const { groupAddress, followerId = brokerId } = this.#options
    return this.#isPlainServer && groupAddress ? followerId : brokerId
  }

  async #leave(brokerId: number): Promise<void> {
    const { brokerName, brokerAddress, clusterName } = this.#options
    if (this.#client === undefined) return
    const ext = { brokerName, brokerAddr: brokerAddress, clusterName, brokerId: String(brokerId) }
    await this.#client
      .request(this.#signed({ code: RequestCode.UNREGISTER_BROKER, ext }), this.#timeoutMs)
      .catch(() => undefined)
  }

  async unregister(brokerId: number): Promise<void> {
    this.#closed = true
    await this.withdraw(brokerId)
    await this.#client?.close()
    const groupLink = this.#groupLink
    if (groupLink === undefined) return
    groupLink.#closed = true
    await groupLink.#client?.close()
  }

  async #run(): Promise<void> {
    if (this.#running || this.#closed) return
    this.#running = true
    clearTimeout(this.#retry)
    try {
      while ((this.#wanted !== undefined || this.#changed.size > 0) && !this.#closed) {
        const registration = this.#wanted
        this.#wanted = undefined
        try {
          if (registration === undefined) await this.#sendChanged()
          else await this.#send(registration)
          this.#report(true, '')
        } catch (error) {
          this.#wanted ??= registration ?? this.#last
          this.#disconnect()
          this.#report(false, error instanceof Error ? error.message : String(error))
          this.#retry = setTimeout(() => void this.#run(), RETRY_MS)
          return
        }
      }
    } finally {
      this.#running = false
    }
  }

  async #send(registration: Registration): Promise<void> {
    this.#registered = undefined
    this.#changed.clear()
    const client = (this.#client ??= await this.#connect())
    const ownId = this.#ownId(registration.brokerId)
    let master: string | undefined
    const bodies = this.#bodies.get(registration)
    for (const body of bodies) {
      // It would come back after it was removed.
      if (this.#closed) return
      const command = registerCommand(ownId, body, bodies.length === 1, this.#options)
      const timeoutMs = this.#timeoutMs + body.length / SLOWEST_BYTES_PER_MS
      const response = await client.request(this.#signed(command), timeoutMs)
      for (const claim of parseSuccessions(response.ext.superseded))
        this.#options.onSuperseded?.(claim)
      if (response.code !== 0) throw new Error(`code ${response.code} ${response.remark ?? ''}`)
      this.#reportSplit(response.ext.splitBrain === 'true')
      this.#isPlainServer = response.ext.replicaRouting !== 'true'
      const isUnused = !this.#options.groupAddress || response.ext.groupAddressUnused === 'true'
      this.#options.onRegistered?.(!isUnused)
      master = response.ext.masterAddr
      this.#ordered = orderTopicsIn(response.body)
      if (this.#ordered.length > 0) this.#options.onOrderTopics?.(this.#ordered)
    }
    if (this.#client === client) this.#registered = registration
    this.#registerGroupAddress()
    if (ownId !== this.#ownId(registration.brokerId)) this.#wanted ??= this.#last
    const { isLeaderless, groupAddress } = this.#options
    // The group address may be what this replica registered when it led.
    if (!isLeaderless || master === undefined || master === groupAddress) return
    this.#options.onOtherLeader?.(master)
    if (this.#isPlainServer) await this.#leave(ownId)
  }

  #registerGroupAddress(): void {
    const last = this.#last
    const { groupAddress, followerId: _, onRegistered: __, ...options } = this.#options
    if (this.#isPlainServer && groupAddress && last?.brokerId === 0) {
      const asMaster = { ...options, brokerAddress: groupAddress, isLeaderless: false }
      this.#groupLink ??= new NameServerLink(this.#address, asMaster, this.#bodies)
      this.#groupLink.register(last)
    } else if (this.#groupLink !== undefined) this.#groupLink.#forget()
  }

  async #sendChanged(): Promise<void> {
    const client = this.#client
    const registration = this.#last
    if (client === undefined || registration === undefined) throw new Error('not connected')
    const topics = [...this.#changed].slice(0, TOPICS_AT_ONCE)
    for (const topic of topics) this.#changed.delete(topic)
    // A topic that was deleted meanwhile is covered by a full registration.
    const left = topics.filter((topic) => registration.topics.has(topic))
    const responses = await Promise.all(
      left.map((topic) => {
        const command = topicCommand(topic, registration, this.#options.brokerName)
        return client.request(this.#signed(command), this.#timeoutMs)
      }),
    )
    if (responses.every(({ code }) => code === 0)) return
    // An old name server: it gets a full registration each time.
    this.#takesSingleTopics = false
    this.#wanted ??= registration
  }

  #signed(command: RequestInit): RequestInit {
    return signed(command, this.#options.credentials)
  }

  get #timeoutMs(): number {
    return this.#options.requestTimeoutMs ?? DEFAULT_REQUEST_TIMEOUT_MS
  }

  /**
   * TCP retries on a dead connection ever more rarely; a new connection works as soon as the
   * network does.
   */
  #disconnect(): void {
    const client = this.#client
    this.#client = undefined
    this.#registered = undefined
    void client?.close()
  }

  async #connect(): Promise<RemotingClient> {
    const { tls } = this.#options
    this.#takesSingleTopics = true
    const client = new RemotingClient({ connectTimeoutMs: this.#timeoutMs, tls })
    await client.connect(this.#address)
    client.onClose = () => {
      if (this.#client !== client) return
      this.#client = undefined
      this.#registered = undefined
      // A restarted name server has lost the registration.
      if (this.#last !== undefined) this.register(this.#last)
    }
    return client
  }

  #reportSplit(isSplit: boolean): void {
    if (isSplit && !this.#isSplit) {
      const { log, brokerName } = this.#options
      const line = `split brain: name server ${this.#address} has two group ids for ${brokerName}`
      logEvent(log, line, 'raft.split_brain', { nameServer: this.#address })
    }
    this.#isSplit = isSplit
  }

  #report(reachable: boolean, problem: string): void {
    if (this.#reachable === reachable) return
    this.#reachable = reachable
    this.#options.onReachability?.()
    const { log } = this.#options
    if (reachable) log('info', `registered with name server ${this.#address}`)
    else
      logEvent(
        log,
        `registration with name server ${this.#address} failed: ${problem}; retrying`,
        'broker.registration_failed',
        { nameServer: this.#address },
      )
  }
}

export class Registrar {
  readonly #options: RegistrarOptions
  readonly #links: NameServerLink[]
  readonly #timer: NodeJS.Timeout
  #last: Registration | undefined

  constructor(given: RegistrarOptions) {
    const options = { ...given }
    this.#options = options
    const bodies = new RegistrationBodies(
      options.maxTopicsPerRequest ?? Number.MAX_SAFE_INTEGER,
      options.brokerName,
    )
    this.#links = options.nameServers.map((address) => new NameServerLink(address, options, bodies))
    this.#timer = setInterval(() => this.repeat(), options.periodMs)
  }

  /** Whether the last attempt has failed at every name server. */
  get isUnregistered(): boolean {
    return this.#links.length > 0 && this.#links.every((link) => link.isFailing)
  }

  get isRegistering(): boolean {
    return this.#last !== undefined
  }

  /** Whether a name server has reported another group id under this broker name. */
  get isSplit(): boolean {
    return this.#links.some((link) => link.isSplit)
  }

  /** Applies from the next registration on. Returns whether the group id has changed. */
  identify(groupId: string, supersedes: readonly Succession[]): boolean {
    const hasChanged = (this.#options.groupId ?? '') !== groupId
    Object.assign(this.#options, { groupId, supersedes })
    return hasChanged
  }

  get isStandby(): boolean {
    return this.#options.isStandby === true
  }

  /** Applies from the next registration on. */
  set isStandby(isStandby: boolean) {
    this.#options.isStandby = isStandby
  }

  /** Repeats the last registration, if there is one. */
  repeat(): void {
    if (this.#last !== undefined) this.register(this.#last)
  }

  /** Registers at every name server, without waiting for any. */
  register(registration: Registration): void {
    this.#last = registration
    for (const link of this.#links) link.register(registration)
  }

  /** Like `register`, when nothing but these topics is new; none of them was deleted. */
  registerTopics(registration: Registration, topics: readonly string[]): void {
    this.#last = registration
    for (const link of this.#links) link.registerTopics(registration, topics)
  }

  /** Empty: routes are to name the leader's own address. */
  useGroupAddress(groupAddress: string): void {
    this.#options.groupAddress = groupAddress
    this.repeat()
  }

  setLeaderless(isLeaderless: boolean): void {
    this.#options.isLeaderless = isLeaderless
    this.repeat()
  }

  /** The replica was removed from its broker group. It may register again. */
  withdraw(brokerId: number): void {
    this.#last = undefined
    for (const link of this.#links) void link.withdraw(brokerId)
  }

  /** Changes the advertised addresses. */
  moveTo(addresses: RegisteredAddresses): void {
    Object.assign(this.#options, addresses)
    this.repeat()
  }

  /**
   * Unregisters from every reachable name server. `brokerId` must be the registered one: some name
   * servers remove whichever broker has that id.
   */
  async close(brokerId: number): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#links.map((link) => link.unregister(brokerId)))
  }
}

/**
 * The ordered topics in a registration response. A malformed body is ignored, because the
 * registration has succeeded.
 */
function orderTopicsIn(body: Buffer): string[] {
  if (body.length === 0) return []
  try {
    const response = parseLenientJson(body.toString('utf8')) as { table?: unknown } | null
    const table = response?.table
    return typeof table === 'object' && table !== null ? Object.keys(table) : []
  } catch {
    return []
  }
}

function replicaFields(options: RegistrarOptions): Record<string, string> {
  const { followerId, groupAddress, isLeaderless } = options
  if (followerId === undefined) return {}
  return {
    followerId: String(followerId),
    ...(groupAddress ? { groupAddress } : {}),
    ...(isLeaderless ? { leaderless: 'true' } : {}),
  }
}

function originFields(options: RegistrarOptions): Record<string, string> {
  const { groupId, supersedes = [], siteName, isStandby } = options
  return {
    ...(groupId && { groupId }),
    ...(groupId && supersedes.length > 0 && { supersedes: JSON.stringify(supersedes) }),
    ...(siteName && { siteName }),
    ...(isStandby && { standby: 'true' }),
  }
}

function registerCommand(
  brokerId: number,
  body: Buffer,
  hasAllTopics: boolean,
  options: RegistrarOptions,
): RequestInit {
  return {
    code: RequestCode.REGISTER_BROKER,
    ext: {
      brokerName: options.brokerName,
      brokerAddr: options.brokerAddress,
      clusterName: options.clusterName,
      haServerAddr: options.haServerAddress,
      brokerId: String(brokerId),
      // Without this field a name server ignores the topics of followers, and has no route for
      // consumers if it starts while the broker group has no leader.
      enableActingMaster: 'false',
      ...(options.zoneName === undefined ? {} : { __ZONE_NAME: options.zoneName }),
      // RocketMQ's name servers ignore it; ours identify the replica by it.
      ...(options.selfId === undefined ? {} : { dLegerSelfId: options.selfId }),
      ...replicaFields(options),
      ...originFields(options),
      ...(hasAllTopics && { hasAllTopics: 'true' }),
      compressed: 'false',
      bodyCrc32: '0',
    },
    body,
  }
}

/** The request that registers a single topic of the registration. */
function topicCommand(topic: string, { topics }: Registration, brokerName: string): RequestInit {
  const config = JSON.parse(topics.get(topic) ?? '{}')
  const { perm, readQueueNums, writeQueueNums, topicSysFlag } = config
  const queues = { brokerName, perm, readQueueNums, writeQueueNums, topicSysFlag }
  const body = { brokerDatas: [], filterServerTable: {}, queueDatas: [queues] }
  const code = RequestCode.REGISTER_TOPIC_IN_NAMESRV
  return { code, ext: { topic }, body: Buffer.from(JSON.stringify(body)) }
}
