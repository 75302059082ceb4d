/**
 * The broker groups of the cluster and the settings that concern the gateway. Invariant: no request
 * is served before a broker has said whether requests must be signed.
 */
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { type EventLog, type Guard, LedgerError } from '@ringledger/base'
import {
  Admin,
  AdminError,
  type AdminRequest,
  type Broker,
  listedBrokers,
  type NameServers,
  promptlyKnownBrokers,
} from '@ringledger/mqadmin'
import { ConnectionPool, keptClientOptions, type TlsClientSettings } from '@ringledger/network'
import {
  asJsonObject,
  type JsonObject,
  NEW_GROUP_FIELD,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { isError, SqsError, unavailable } from '../wire/errors.ts'
import { BrokerGroup, type Connections, type User } from './broker-group.ts'

export interface ClusterOptions {
  readonly nameServers: NameServers
  /** Needed only if the name servers list several. */
  readonly clusterName?: string | undefined
  /** The brokers' `innerClientAuthenticationCredentials`. */
  readonly credentials?: User
  /** Absent: plaintext. */
  readonly clusterTls?: TlsClientSettings | undefined
}

/** Of a broker group. */
export interface BrokerSettings {
  readonly needsSignature: boolean
  /** False for 0.7.0, which has no retention period per queue, FIFO delay or FIFO batch. */
  readonly isCurrent: boolean
  /** The log's retention period. */
  readonly logSeconds: number
  /** A message stays beyond that period until it is consumed. */
  readonly keepsUnconsumed: boolean
}

/** SDKs give up after three attempts within a second, which is less than a failover may take. */
const HOLD_MS = 5_000
const RETRY_PAUSE_MS = 50
const REFRESH_MS = 2_000
const KEYS =
  "give the gateway the brokers' innerClientAuthenticationCredentials, in its file (-c) or as ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY"

export class Cluster {
  /** For the name servers. */
  readonly admin: Admin
  readonly credentials: User
  name: string | undefined
  /** Sorted by name. */
  groups: readonly BrokerGroup[] = []
  repeatedCount = 0
  /** Resolves when requests can be served. */
  readonly whenKnown: Promise<void>
  readonly #known = Promise.withResolvers<void>()
  readonly #connections: Connections
  readonly #guard: Guard
  readonly #settings = new WeakMap<BrokerGroup, BrokerSettings>()
  /** The broker groups that the name servers remember, but no longer list. */
  #missing: readonly string[] = []
  #needsSignature: boolean | undefined
  #problem = 'the gateway is starting'
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(options: ClusterOptions, log: EventLog, guard: Guard) {
    const { nameServers, credentials, clusterTls: tls } = options
    this.admin = new Admin(nameServers, { credentials, tls })
    this.credentials = credentials
    this.name = options.clusterName
    this.whenKnown = this.#known.promise
    this.#guard = guard
    const pool = new ConnectionPool({ tls })
    this.#connections = { pool, tls: tls && keptClientOptions(tls), credentials, log }
  }

  /** Resolves also if the cluster is down. @throws LedgerError BAD_CONFIG */
  async start(): Promise<void> {
    await this.#refresh()
    this.#schedule()
  }

  /** Why no request can be served. An election is no reason. */
  get problem(): string | undefined {
    if (this.#needsSignature === undefined || this.groups.length === 0) return this.#problem
    return this.groups.every(({ isLost }) => isLost) ? this.groups[0]?.problem : undefined
  }

  /** @throws SqsError */
  get needsSignature(): boolean {
    if (this.#needsSignature === undefined) throw unavailable(this.#problem)
    return this.#needsSignature
  }

  /** Undefined until the broker group has responded. */
  settingsOf(group: BrokerGroup): BrokerSettings | undefined {
    return this.#settings.get(group)
  }

  get states(): [brokerName: string, isUp: boolean][] {
    const listed = this.groups.map(({ name, isUp }): [string, boolean] => [name, isUp])
    return [...listed, ...this.#missing.map((name): [string, boolean] => [name, false])]
  }

  get isWhole(): boolean {
    return this.states.every(([, isUp]) => isUp)
  }

  /** For what needs an answer from every broker group. @throws SqsError */
  allGroups(): readonly BrokerGroup[] {
    if (this.groups.length === 0) throw unavailable(this.#problem)
    if (this.#missing.length === 0) return this.groups
    throw unavailable(
      `the broker group ${this.#missing[0]} is down. If it was removed permanently, run mqadmin forgetBroker`,
    )
  }

  /** Those that are up, or else all, beginning at a random one. @throws SqsError */
  rotated(
    groups: readonly BrokerGroup[],
    turn: number = randomInt(2 ** 30),
  ): readonly BrokerGroup[] {
    if (groups.length === 0) throw unavailable(this.#problem)
    if (groups.length === 1) return groups
    const up = groups.some(({ isUp }) => isUp) ? groups.filter(({ isUp }) => isUp) : groups
    const first = turn % up.length
    return [...up.slice(first), ...up.slice(0, first)]
  }

  /** @throws SqsError */
  anyOf(groups: readonly BrokerGroup[]): BrokerGroup {
    return this.rotated(groups)[0] as BrokerGroup
  }

  /** Repeats `attempt` while the brokers are unavailable, for at most 5 s. @throws SqsError */
  async hold<Result>(
    attempt: () => Promise<Result>,
    isWanted = (): boolean => true,
  ): Promise<Result> {
    let endMs: number | undefined
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (!isError(error, 'ServiceUnavailable') || this.#isClosed || !isWanted()) throw error
        const isFirst = endMs === undefined
        endMs ??= performance.now() + HOLD_MS
        if (performance.now() > endMs) throw error
        this.repeatedCount += 1
        if (!isFirst) await delay(RETRY_PAUSE_MS)
      }
    }
  }

  /** A request for settings or counts, signed as the gateway. @throws SqsError */
  async read(group: BrokerGroup, request: AdminRequest): Promise<RemotingCommand> {
    try {
      return await group.ask(request, this.credentials)
    } catch (error) {
      if (!isError(error, 'AccessDenied')) throw error
      throw unavailable(`${group.name} rejects the gateway's own keys: ${KEYS}`)
    }
  }

  /** The same for a JSON body. It is empty if the topic, consumer group or user is unknown. */
  async readJson(group: BrokerGroup, code: number, ext: AdminRequest['ext']): Promise<JsonObject> {
    const accept = [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, ResponseCode.TOPIC_NOT_EXIST]
    const response = await this.read(group, { code, ext, accept })
    if (response.body.length === 0 || response.ext[NEW_GROUP_FIELD]) return {}
    return asJsonObject(parseJsonBody(response.body), 'the response')
  }

  /** Undefined for an unknown or disabled user. @throws SqsError */
  async secretOf(group: BrokerGroup, username: string): Promise<string | undefined> {
    const { password, userStatus } = await this.readJson(group, RequestCode.AUTH_GET_USER, {
      username,
    })
    return userStatus === 'disable' || typeof password !== 'string' ? undefined : password
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    for (const group of this.groups) group.close()
    await Promise.all([this.admin.close(), this.#connections.pool.close()])
  }

  #schedule(): void {
    const refresh = async (): Promise<void> => {
      await this.#refresh().catch((error) => {
        if (error instanceof LedgerError) this.#report(error.message)
        else this.#guard.contain(error, 'reading the state of the cluster')
      })
      this.#schedule()
    }
    if (!this.#isClosed) this.#timer = setTimeout(refresh, REFRESH_MS).unref()
  }

  async #refresh(): Promise<void> {
    try {
      await this.list()
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      this.#report(error.message)
    }
    await Promise.all(this.groups.map((group) => this.#readSettings(group)))
  }

  /** Asks the name servers now. @throws AdminError, LedgerError BAD_CONFIG */
  async list(): Promise<void> {
    const listed = await listedBrokers(this.admin, this.name)
    if (this.#isClosed) return
    const names = [...new Set(listed.map(({ cluster }) => cluster))]
    if (names.length > 1) {
      const problem = `the name servers list ${names.join(' and ')}: choose one with --cluster`
      throw new LedgerError('BAD_CONFIG', problem)
    }
    this.name ??= names[0]
    this.#update(listed)
    if (listed.length === 0) throw new AdminError('no broker is registered at the name servers')
    const known = [...(await promptlyKnownBrokers(this.admin, this.name)).keys()]
    this.#missing = known.filter((name) => !this.groups.some((group) => group.name === name))
  }

  /** A restarted name server lists nothing, so only a silent broker group is dropped. */
  #update(listed: readonly Broker[]): void {
    const groups = new Map(this.groups.map((group) => [group.name, group]))
    for (const group of this.groups) {
      if (!group.isLost || listed.some(({ name }) => name === group.name)) continue
      group.close()
      groups.delete(group.name)
    }
    for (const broker of listed) {
      if (groups.has(broker.name)) groups.get(broker.name)?.update(broker)
      else groups.set(broker.name, new BrokerGroup(broker, this.#connections))
    }
    this.groups = [...groups.values()].sort((left, right) => (left.name < right.name ? -1 : 1))
  }

  /** @throws LedgerError BAD_CONFIG */
  async #readSettings(group: BrokerGroup): Promise<void> {
    const { credentials } = this
    const reject = (problem: string): LedgerError => new LedgerError('BAD_CONFIG', problem)
    try {
      const text = String(
        (await group.ask({ code: RequestCode.GET_BROKER_CONFIG }, credentials)).body,
      )
      if (/^aclEnable=true$/m.test(text)) {
        throw reject(
          `${group.name} has aclEnable=true, whose accounts cannot sign SQS requests: convert them to users with mqadmin importAcl`,
        )
      }
      const needsSignature = /^authenticationEnabled=true$/m.test(text)
      // Any other super user gets secret keys only in encrypted form.
      if (needsSignature && this.#settings.get(group)?.needsSignature !== true) {
        const secretKey = credentials && (await this.secretOf(group, credentials.accessKey))
        if (secretKey === undefined || secretKey !== credentials?.secretKey) throw reject(KEYS)
      }
      const isCurrent = /^deleteUnconsumedEnable=/m.test(text)
      const logSeconds = 3_600 * Number(/^fileReservedTime=(\d+)$/m.exec(text)?.[1])
      const keepsUnconsumed =
        /^deleteUnconsumedEnable=false$/m.test(text) &&
        /^cleanFileForciblyEnable=false$/m.test(text)
      this.#settings.set(group, { needsSignature, isCurrent, logSeconds, keepsUnconsumed })
      this.#needsSignature = this.groups.some((one) => this.#settings.get(one)?.needsSignature)
      this.#known.resolve()
    } catch (error) {
      if (!(error instanceof SqsError)) throw error
      if (error.type === 'AccessDenied')
        throw reject(`${group.name} has users: ${KEYS} (${error.message})`)
      this.#problem = error.message
    }
  }

  #report(problem: string): void {
    if (problem !== this.#problem && !this.#isClosed) {
      this.#connections.log(problem, 'sqs.cluster_unavailable')
    }
    this.#problem = problem
  }
}
