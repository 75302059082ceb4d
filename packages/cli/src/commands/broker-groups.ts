/**
 * Supervises the broker groups of a process. Invariants: a failed broker group does not stop the
 * others, and is restarted unless its disk failed; a process without any broker group exits.
 */
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { LedgerError, logEvent, maxOf, sinkOf } from '@ringledger/base'
import type { BrokerGroupChange, BrokerGroupChanged, RunningBroker } from '@ringledger/broker'
import type { BrokerConfig } from '@ringledger/config'
import { loadBrokerGroupConfigs, rejectConflicts, withPreferredLeader } from '@ringledger/config'
import { systemEnvironment } from '@ringledger/config/environment'
import { ResponseCode } from '@ringledger/protocol'
import type { Logger } from '../log.ts'
import { BrokerGroup, type StartBroker } from './broker-group.ts'
import type { Closeable } from './lifecycle.ts'

/** Exit code when a thread failed; the reason is in the log. */
const FAILED = 1
/** Exit code after a failed write or sync (EX_IOERR). A new start would not repair the disk. */
const DISK_FAILED = 74
/** As long as systemd waits before it starts a failed broker again; longer each time. */
const FIRST_PAUSE_MS = 2_000
const LONGEST_PAUSE_MS = 60_000
/** RocketMQ's tools wait for five seconds. */
const RESPONSE_LIMIT_MS = 3_000
const LAST_RESPONSE_MS = 200

type Promotion = BrokerGroupChange & { kind: 'promote' }

export interface BrokerGroupsOptions {
  readonly log: Logger
  readonly startBroker: StartBroker
  /** New broker groups wait for their replicas; clients get an error that explains the wait. */
  readonly onWaits: () => void
  /** Clients can connect to the first broker group. */
  readonly onFirst: () => void
  /** No broker group is left. */
  readonly onEnd: (exitCode: number) => void
}

export class BrokerGroups implements Closeable {
  readonly #options: BrokerGroupsOptions
  /** Those that run, or are starting. */
  readonly #running = new Set<BrokerGroup>()
  readonly #pauses = new Map<BrokerGroup, NodeJS.Timeout>()
  /** Those that are stopping for a promotion, until their stores have been changed. */
  readonly #promotions = new Map<BrokerGroup, Promise<void>>()
  #hasBegun = false
  #isClosing = false

  constructor(options: BrokerGroupsOptions) {
    this.#options = options
  }

  /**
   * Resolves when clients can connect to all broker groups that start.
   * @throws the error of the first one if none does
   */
  async start(configs: readonly BrokerConfig[]): Promise<RunningBroker[]> {
    const { log, startBroker } = this.#options
    const groups = configs.map((config) => {
      const { brokerName: group } = config.settings
      return new BrokerGroup(config, configs.length === 1 ? log : log.child({ group }), startBroker)
    })
    for (const group of groups) this.#running.add(group)
    const starts = await Promise.allSettled(groups.map((group) => this.#startOne(group)))
    const started = starts.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    const failures = starts.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    if (started.length === 0) throw failures[0]
    for (const [at, start] of starts.entries()) {
      if (start.status === 'rejected') this.#startLater(groups[at]!, start.reason, FIRST_PAUSE_MS)
    }
    return started
  }

  /** How much longer than others the slowest of them may take to close. */
  get graceMs(): number {
    return Math.max(0, maxOf([...this.#running].map(({ config }) => config.settings.stopGraceMs)))
  }

  logStatus(): void {
    for (const group of this.#running) group.logStatus()
  }

  async close(): Promise<void> {
    this.#isClosing = true
    for (const pause of this.#pauses.values()) clearTimeout(pause)
    await Promise.allSettled([...this.#promotions.values()])
    await Promise.all([...this.#running].map((group) => group.close()))
  }

  async #startOne(group: BrokerGroup): Promise<RunningBroker> {
    const broker = await group.start(this.#options.onWaits, (change) => this.#change(change, group))
    if (!this.#running.has(group)) {
      await group.close()
      throw new LedgerError('CLOSED', `${group.name} was removed while it started`)
    }
    broker.whenFailed.catch((error) => this.#onFailed(group, error))
    if (!this.#hasBegun) this.#options.onFirst()
    this.#hasBegun = true
    return broker
  }

  /** `asked`: the broker group that received the request. */
  async #change(change: BrokerGroupChange, asked: BrokerGroup): Promise<BrokerGroupChanged> {
    try {
      if (change.kind === 'promote') return this.#promote(change, asked)
      return change.kind === 'add' ? await this.#add(change) : await this.#remove(change, asked)
    } catch (error) {
      const remark = error instanceof Error ? error.message : String(error)
      return { code: ResponseCode.SYSTEM_ERROR, remark }
    }
  }

  async #add({ configPath }: BrokerGroupChange & { kind: 'add' }): Promise<BrokerGroupChanged> {
    const { log, startBroker } = this.#options
    const config = withPreferredLeader(readConfig(resolve(configPath), this.#running.size + 1, log))
    rejectConflicts(
      [config],
      [...this.#running].map((group) => group.config),
    )
    const { brokerName } = config.settings
    const group = new BrokerGroup(config, log.child({ group: brokerName }), startBroker)
    this.#running.add(group)
    log.info({}, `adding broker group ${brokerName} (${configPath}) at an administrator's request`)
    for (const line of config.warnings)
      logEvent(sinkOf(log), line, 'config.warning', { group: brokerName })
    const start = this.#startOne(group).catch((error: unknown) => {
      this.#running.delete(group)
      logEvent(
        sinkOf(log),
        `broker group failed to start: ${String(error)}`,
        'process.broker_group_failed',
        { group: brokerName },
      )
      throw error
    })
    await soon(start)
    for (const other of this.#running) other.shareProcess()
    return { code: ResponseCode.SUCCESS }
  }

  async #remove(
    { clusterName, brokerName, brokerId }: BrokerGroupChange & { kind: 'remove' },
    asked: BrokerGroup,
  ): Promise<BrokerGroupChanged> {
    const group = [...this.#running].find(({ config: { settings } }) => {
      const isNamed =
        settings.brokerClusterName === clusterName && settings.brokerName === brokerName
      // A tool may use the replica's index, or its id at the name server: 0 while it leads.
      const place = Number(settings.dLegerSelfId.slice(1))
      return isNamed && [0, place, place + 1].includes(brokerId)
    })
    if (group === undefined) {
      return { code: ResponseCode.BROKER_NOT_EXIST, remark: 'Broker not exist' }
    }
    this.#options.log.info({}, `removing broker group ${brokerName} at an administrator's request`)
    this.#running.delete(group)
    clearTimeout(this.#pauses.get(group))
    // It can respond only while it runs.
    if (group === asked) setTimeout(() => void this.#end(group), LAST_RESPONSE_MS)
    else await soon(this.#end(group))
    return { code: ResponseCode.SUCCESS }
  }

  #promote(promotion: Promotion, group: BrokerGroup): BrokerGroupChanged {
    if (this.#isClosing || this.#promotions.has(group)) {
      return { code: ResponseCode.SYSTEM_BUSY, remark: 'this replica is stopping' }
    }
    const promoted = this.#stopAndPromote(promotion, group)
    this.#promotions.set(group, promoted)
    promoted
      .finally(() => this.#promotions.delete(group))
      .then(() => (this.#isClosing ? undefined : this.#startOne(group)))
      .catch((error: unknown) => this.#startLater(group, error, FIRST_PAUSE_MS))
    return { code: ResponseCode.SUCCESS }
  }

  async #stopAndPromote(promotion: Promotion, group: BrokerGroup): Promise<void> {
    const voters = promotion.voters.map(({ id }) => id).join(', ')
    const line = `promoting this replica of ${group.name} at an administrator's request`
    this.#options.log.info({ voters }, line)
    // It can respond only while it runs.
    const [{ promoteStore }] = await Promise.all([
      import('@ringledger/broker/offline'),
      delay(LAST_RESPONSE_MS),
    ])
    await group.close()
    promoteStore(group.config.settings, promotion)
  }

  async #end(group: BrokerGroup): Promise<void> {
    await group.close()
    if (this.#running.size > 0 || this.#isClosing) return
    this.#options.log.info({}, 'no broker group is left: exiting')
    this.#options.onEnd(0)
  }

  #onFailed(group: BrokerGroup, error: { readonly code?: unknown }): void {
    const diskFailed = error.code === 'DISK_FAILED'
    if (this.#running.size === 1) {
      this.#options.onEnd(diskFailed ? DISK_FAILED : FAILED)
      return
    }
    if (diskFailed) this.#running.delete(group)
    void group.close().then(() => {
      if (!diskFailed) this.#startLater(group, error, FIRST_PAUSE_MS)
    })
  }

  #startLater(group: BrokerGroup, error: unknown, pauseMs: number): void {
    if (this.#isClosing || !this.#running.has(group)) return
    const reason = error instanceof Error ? error.message : String(error)
    const { log } = this.#options
    logEvent(
      sinkOf(log),
      `${reason}; restarting in ${pauseMs / 1_000} s`,
      'process.broker_group_failed',
      { group: group.name },
    )
    const pause = setTimeout(() => {
      this.#pauses.delete(group)
      this.#startOne(group).catch((next: unknown) => {
        this.#startLater(group, next, Math.min(2 * pauseMs, LONGEST_PAUSE_MS))
      })
    }, pauseMs)
    this.#pauses.set(group, pause)
  }
}

/** Errors in the file go only to the log, so that the response cannot disclose other files. */
function readConfig(path: string, brokerGroups: number, log: Logger): BrokerConfig {
  try {
    const environment = { ...systemEnvironment(), brokerGroups }
    const [config, another] = loadBrokerGroupConfigs([path], {}, environment)
    if (config !== undefined && another === undefined) return config
  } catch (error) {
    logEvent(
      sinkOf(log),
      `adding a broker group failed: ${error instanceof Error ? error.message : String(error)}`,
      'process.broker_group_failed',
      { path },
    )
    throw new LedgerError(
      'BAD_CONFIG',
      `${path} is not a valid broker configuration; see the broker's log`,
    )
  }
  throw new LedgerError(
    'BAD_CONFIG',
    `${path} lists several configuration files; add them one at a time`,
  )
}

/**
 * A new broker group may wait long for its replicas.
 * @throws the error of `work` if it fails soon
 */
async function soon(work: Promise<unknown>): Promise<void> {
  const limit = Promise.withResolvers<void>()
  const timer = setTimeout(limit.resolve, RESPONSE_LIMIT_MS)
  work.catch(() => {})
  await Promise.race([work, limit.promise])
  clearTimeout(timer)
}
