/**
 * A replica during a live migration, on the main thread: it responds to `mqadmin
 * migrate`, copies the legacy log, runs the relay and, as the leader, the switch. Invariant: until
 * the sealed tables are applied, the replica neither registers nor serves.
 */
import type { Worker } from 'node:worker_threads'
import {
  type EventLog,
  eventLogOf,
  formatHostPort,
  LedgerError,
  parseReportedAddress,
} from '@ringledger/base'
import type { GroupRouting, RequestInit } from '@ringledger/network'
import type { LegacyLog } from '@ringledger/plain-log'
import {
  ACCESS_KEY_FIELD,
  asJsonObject,
  booleanMember,
  isSignedWith,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { RequestRelay } from '@ringledger/relay'
import { Doorbell, LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import { type KeptSettings, safeSettings } from '../safe-settings.ts'
import type { MigrationBroker, MigrationSettings } from '../settings.ts'
import type { Confirmation, MigrationPhase, MigrationPlan, MigrationStatus } from './control.ts'
import { DirectSenders } from './direct-senders.ts'
import { Follower } from './follower.ts'
import { inspect } from './inspection.ts'
import { type JournalNote, MigrationWords } from './journal-messages.ts'
import { JournalPort } from './journal-port.ts'
import { hasRun, MigratingStore } from './migrating-store.ts'
import { type Master, OldBrokers } from './old-brokers.ts'
import { verifyQueues } from './old-tables.ts'
import {
  type Attempt,
  type MigrationFile,
  readAttempt,
  readConfirmation,
  readEnd,
  readMigrationFile,
  readPrepare,
  readSwitchOptions,
  type Seal,
  writeMigrationFile,
} from './records.ts'
import { bodyOf, messageOf, RemoteServers, systemTimers, tableIn } from './remote.ts'
import { remoteReplicas } from './replicas.ts'
import { Retirement } from './retirement.ts'
import { Routes } from './routes.ts'
import { Switchover } from './switchover.ts'

const VERIFY_LIMIT_MS = 120_000
/** A copy that is further behind would lengthen the pause. */
const CATCH_UP_LIMIT_MS = 3_000
/** Writing the padding files would slow down the first requests. */
const SYNC_SEAL_AFTER_MS = 2_000
/** For a stopping leader to lift its fence. */
const CLOSE_LIMIT_MS = 3_000
const ALL_KEPT: KeptSettings = { keepFlush: true, keepRetention: true }

interface BrokerMemory {
  readonly arena: LogArenaShared
  readonly brokerBell: SharedArrayBuffer
}

/** What runs between the plan and the seal. */
interface Running {
  readonly store: MigratingStore
  readonly follower: Follower
  readonly journal: JournalPort
  readonly switchover: Switchover
  readonly arena: LogArena
  readonly words: MigrationWords
  readonly whenEnded: Promise<void>
  publish(position: number): void
  fail(reason: string): void
}

export class MigratingReplica {
  readonly #settings: MigrationSettings
  readonly #broker: MigrationBroker
  readonly #log: EventLog
  readonly #address: string
  readonly #toBrokers: RemoteServers
  readonly #toNameServers: RemoteServers
  readonly #old: OldBrokers
  readonly #routes: Routes
  readonly #relay: RequestRelay
  readonly #senders = new DirectSenders()
  readonly #planned = Promise.withResolvers<MigrationFile>()
  #file: MigrationFile | undefined
  #store: MigratingStore | undefined
  #words: MigrationWords | undefined
  #running: Running | undefined
  #retirement: Retirement | undefined
  /** The old master, as last seen. */
  #master: string | undefined
  #routing: GroupRouting | undefined
  /** Where the relay forwards to after the seal. */
  #movedTo = ''
  #isApplied: boolean
  #pauseMs: number | undefined

  /** Undefined if the store is past the migration. @throws LedgerError BAD_CONFIG, PORT_BUSY */
  static async open(
    settings: MigrationSettings,
    broker: MigrationBroker,
  ): Promise<MigratingReplica | undefined> {
    const file = readMigrationFile(settings.storePathRootDir)
    if (settings.migrationPort === 0 && file?.sealed === undefined) {
      throw new LedgerError(
        'BAD_CONFIG',
        `${settings.storePathRootDir} holds an unfinished live migration: set migrationPort again, ` +
          'or empty the store to give the migration up',
      )
    }
    if (settings.migrationPort === 0 || (file === undefined && hasRun(settings))) return undefined
    const liveMigration = new MigratingReplica(settings, broker, file)
    await liveMigration.#relay.listen()
    return liveMigration
  }

  private constructor(
    settings: MigrationSettings,
    broker: MigrationBroker,
    file: MigrationFile | undefined,
  ) {
    const { log } = broker
    this.#settings = settings
    this.#broker = broker
    this.#log = eventLogOf(log)
    this.#file = file
    this.#isApplied = file?.sealed !== undefined
    const { brokerName, migrationPort: port, nameServers, zoneName } = settings
    const credentials = settings.access?.innerCredentials
    this.#address = formatHostPort({ host: settings.brokerIP1, port })
    this.#toBrokers = new RemoteServers(credentials)
    this.#toNameServers = new RemoteServers(credentials, settings.tls?.client)
    this.#old = new OldBrokers(this.#toBrokers, brokerName)
    this.#routes = new Routes({
      ...{ nameServers, brokerName, zoneName, clusterName: settings.brokerClusterName },
      ...{ toBrokers: this.#toBrokers, toNameServers: this.#toNameServers },
      address: this.#address,
      timers: systemTimers,
    })
    this.#relay = new RequestRelay({
      ...{ host: settings.bindAddress, port, vipPort: settings.migrationVipPort },
      log,
      credentials,
      intercept: (request) =>
        request.code === RequestCode.LIVE_MIGRATION ? this.#respond(request) : undefined,
      consumersOf: (group) => this.#consumersOf(group),
      onResponse: (_request, { ext }) => this.#senders.onRelayed(ext.msgId),
    })
  }

  get isWaiting(): boolean {
    return !this.#isApplied
  }

  /** For the broker thread; undefined after the seal. */
  get shared(): SharedArrayBuffer | undefined {
    return this.#words?.memory
  }

  /** Returns the copy so far; undefined if the store is sealed and opens like any other. */
  async awaitPlan(onWaits: () => void): Promise<LegacyLog | undefined> {
    if (this.#file?.sealed !== undefined) return undefined
    if (this.#file === undefined) {
      this.#log(`waiting on ${this.#address} for mqadmin migrate`)
      onWaits()
    }
    const store = new MigratingStore(this.#settings, this.#file ?? (await this.#planned.promise))
    store.copy.onMessage = (bytes, offset) => this.#senders.onCopied(bytes, offset)
    this.#store = store
    this.#words = new MigrationWords()
    this.#words.copiedPosition = store.copy.syncedPosition
    this.#useMaster(store.plan.master)
    return store.legacyLog
  }

  /** Once the broker thread has opened the store. `fail` stops the broker. */
  start(shared: BrokerMemory, broker: Worker, fail: (reason: string) => void): void {
    const [store, words, sealed] = [this.#store, this.#words, this.#file?.sealed]
    if (sealed?.seal !== undefined) this.#retire(sealed, sealed.seal)
    if (store === undefined || words === undefined) return
    const bell = new Doorbell(shared.brokerBell)
    const arena = new LogArena(shared.arena)
    const publish = (position: number): void => {
      if (position === words.copiedPosition) return
      words.copiedPosition = position
      bell.ring()
    }
    const journal = new JournalPort(words, store.plan.firstPosition > 0, (command) => {
      broker.postMessage(command)
      bell.ring()
    })
    const common = { old: this.#old, timers: systemTimers, log: this.#log }
    const follower = new Follower({
      ...{ ...common, copy: store.copy, publish },
      findMaster: () => this.#findMaster(),
      bytesPerSecond: () => store.bytesPerSecond,
      dispatchedPosition: () => arena.dispatched,
    })
    const switchover = new Switchover({
      ...{ ...common, journal, routes: this.#routes, relay: this.#relay },
      firstMaster: store.plan.master,
      replicas: remoteReplicas(this.#toBrokers, store.plan.replicas),
      queues: { ends: () => this.#dispatchAll(follower).then(() => journal.queueEnds()) },
      senders: {
        watch: () => this.#senders.watch(() => this.#masterEnd()),
        findDirect: () => this.#senders.findDirect(),
      },
    })
    void follower.work()
    const whenEnded = switchover.work()
    this.#running = { store, follower, journal, switchover, arena, words, whenEnded, publish, fail }
  }

  onRole(leads: boolean, term: number): void {
    this.#running?.switchover.onRole(leads, term)
  }

  onRouting(routing: GroupRouting): void {
    this.#routing = routing
    this.#moveRelay()
  }

  onNote(note: JournalNote): void {
    const running = this.#running
    if (running === undefined) return
    try {
      if (note.event === 'reply') running.journal.onReply(note)
      else if (note.event === 'journal') this.#onJournal(running, note.term, note.entry)
      else this.#onApplied(running)
    } catch (error) {
      running.fail(`the live migration failed: ${messageOf(error)}`)
    }
  }

  async close(): Promise<void> {
    const running = this.#running
    running?.switchover.close()
    running?.follower.close()
    this.#retirement?.close()
    await Promise.race([running?.whenEnded, systemTimers.after(CLOSE_LIMIT_MS)])
    running?.journal.close()
    this.#store?.copy.close()
    this.#relay.close()
    this.#toBrokers.close()
    this.#toNameServers.close()
  }

  #onJournal(running: Running, term: number, entry: unknown): void {
    const { store, follower, switchover } = running
    const attempt = entry === undefined ? undefined : readAttempt(entry)
    switchover.onJournal(term, attempt)
    if (attempt === undefined) return
    if (attempt.phase === 'moving') this.#useMaster(attempt.master)
    if (attempt.seal === undefined) {
      store.thaw(attempt)
      return
    }
    void this.#relay.hold()
    follower.close()
    store.seal(attempt.seal)
    running.words.sealedPosition = attempt.seal.endPosition
    running.publish(store.plan.raftFirstPosition)
    this.#log(`live migration: sealed at position ${attempt.seal.endPosition}`)
  }

  #onApplied({ store, journal, switchover, fail }: Running): void {
    const { attempt } = switchover
    if (attempt?.seal === undefined) return
    const { seal } = attempt
    this.#isApplied = true
    journal.close()
    this.#moveRelay()
    this.#retire(attempt, seal)
    systemTimers
      .after(SYNC_SEAL_AFTER_MS)
      .then(() => store.makeDurable(attempt, seal))
      .catch((error) => fail(`the live migration failed: ${messageOf(error)}`))
  }

  #retire(attempt: Attempt, seal: Seal): void {
    this.#retirement = new Retirement(this.#old, attempt, seal, systemTimers, this.#log)
    void this.#retirement.work()
  }

  /** After the seal the relay follows the leader, as the group address does. */
  #moveRelay(): void {
    if (!this.#isApplied || this.#routing === undefined) return
    const { action, leads } = this.#routing
    if (action === 'hold' || action === 'reject') return
    const { brokerIP1, bindAddress, listenPort: port, forwardingKey } = this.#settings
    const host = ['0.0.0.0', '::', ''].includes(bindAddress) ? brokerIP1 : bindAddress
    const target =
      action === 'serve' ? { host, port, key: leads ? forwardingKey : undefined } : action
    if (JSON.stringify(target) === this.#movedTo) return
    this.#movedTo = JSON.stringify(target)
    void this.#relay.moveTo(target).then(() => {
      const heldSinceMs = this.#running?.switchover.heldSinceMs
      if (heldSinceMs === undefined || this.#pauseMs !== undefined) return
      this.#pauseMs = Math.round(systemTimers.nowMs() - heldSinceMs)
      this.#log(`live migration: released the requests after ${this.#pauseMs} ms`)
    })
  }

  #useMaster(address: string): void {
    const target = parseReportedAddress(address)
    const isSealed = this.#isApplied || this.#running?.switchover.attempt?.phase === 'sealed'
    if (typeof target === 'string' || isSealed) return
    this.#master = address
    this.#relay.forwardTo({ ...target, key: undefined })
  }

  async #findMaster(): Promise<Master> {
    const listed = (await this.#routes.knownMembers()).flatMap((members) => Object.values(members))
    const relays = Object.values(this.#store?.plan.replicas ?? {})
    const candidates = [this.#master ?? '', ...listed].filter((one) => !relays.includes(one))
    const master = await this.#old.findMaster(candidates)
    this.#useMaster(master.address)
    return master
  }

  async #masterEnd(): Promise<number> {
    return (await this.#old.rangeOf(this.#master ?? '')).maxPosition
  }

  async #dispatchAll(follower: Follower): Promise<void> {
    const position = await this.#masterEnd()
    if (await follower.catchUp(position, VERIFY_LIMIT_MS)) return
    const cause = follower.problem || 'too slow'
    throw new LedgerError('TIMEOUT', `the leader's copy does not reach ${position}: ${cause}`)
  }

  async #consumersOf(consumerGroup: string): Promise<string[]> {
    const request = { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext: { consumerGroup } }
    const { consumerIdList } = tableIn(await bodyOf(this.#toBrokers, this.#master ?? '', request))
    return Array.isArray(consumerIdList) ? consumerIdList.map(String) : []
  }

  async #respond(request: RemotingCommand): Promise<RequestInit> {
    const { access } = this.#settings
    const user = access?.firstUsers.find((one) => one.accessKey === request.ext[ACCESS_KEY_FIELD])
    if (access?.authenticationEnabled && !(user && isSignedWith(user.secretKey, request))) {
      const remark = "the request is not signed by a super user of this replica's settings"
      return { code: ResponseCode.NO_PERMISSION, remark }
    }
    try {
      const result = await this.#act(request.ext.action, parseJsonBody(request.body))
      return { code: ResponseCode.SUCCESS, body: Buffer.from(JSON.stringify(result ?? {})) }
    } catch (error) {
      if (!(error instanceof LedgerError)) this.#relay.guard.contain(error, 'a migration request')
      return { code: ResponseCode.SYSTEM_ERROR, remark: messageOf(error) }
    }
  }

  async #act(action: string | undefined, argument: unknown): Promise<unknown> {
    if (action === 'status') return this.#status()
    if (action === 'prepare') return this.#prepare(readPrepare(argument), keptIn(argument))
    if (action === 'inspect') {
      const dependencies = { settings: this.#settings, old: this.#old, routes: this.#routes }
      const copiedPosition = this.#store?.copy.endPosition
      const found = await inspect({ ...dependencies, timers: systemTimers, copiedPosition })
      // Once the copy has begun, the log is open with the settings that were chosen then.
      const kept = this.#file === undefined ? keptIn(argument) : ALL_KEPT
      const { notes } = safeSettings(this.#settings.configuration, kept)
      const problems = [...found.problems, ...(await this.#queueProblems())]
      return { ...found, problems, notes: [...notes, ...found.notes] }
    }
    const running = this.#running
    if (running === undefined || running.switchover.attempt?.phase === 'sealed') {
      throw new LedgerError('BAD_REQUEST', 'this replica is not copying a commit log')
    }
    if (action === 'abort') return running.switchover.abort()
    if (action === 'catchUp') return await this.#catchUp(running, readEnd(argument).endPosition)
    if (action === 'confirm') return await this.#confirm(running, readConfirmation(argument))
    if (action !== 'switch') throw new LedgerError('BAD_REQUEST', `unknown action ${action}`)
    return { attempt: await running.switchover.begin(readSwitchOptions(argument)) }
  }

  /** What the phase `verifying` would find. Only a complete copy can be compared. */
  async #queueProblems(): Promise<string[]> {
    const [running, master] = [this.#running, this.#master]
    if (running === undefined || master === undefined) return []
    const { follower, journal, switchover } = running
    const isIdle = ['copying', 'reverted'].includes(this.#phase())
    if (!isIdle || !switchover.leads || !follower.isCaughtUp) return []
    const copied = { ends: () => this.#dispatchAll(follower).then(() => journal.queueEnds()) }
    return await verifyQueues(this.#toBrokers, master, copied, systemTimers).then(
      () => [],
      (error) => [messageOf(error)],
    )
  }

  #prepare({ plan, bytesPerSecond }: MigrationFile, kept: KeptSettings): MigrationPlan {
    if (this.#file !== undefined) {
      if (!this.#isApplied) this.#store?.throttle(bytesPerSecond)
      return this.#file.plan
    }
    const { peers, mappedFileSizeCommitLog: fileBytes, storePathRootDir } = this.#settings
    const { firstPosition, raftFirstPosition, replicas } = plan
    const isAligned = firstPosition % fileBytes === 0 && raftFirstPosition % fileBytes === 0
    const hasAll =
      Object.keys(replicas).length === peers.length && peers.every(({ id }) => id in replicas)
    if (!isAligned || !hasAll || raftFirstPosition <= firstPosition) {
      throw new LedgerError(
        'BAD_REQUEST',
        'the plan does not fit dLegerPeers or mappedFileSizeCommitLog',
      )
    }
    const { values } = safeSettings(this.#settings.configuration, kept)
    if (values.size > 0) this.#broker.changeSettings(values)
    writeMigrationFile(storePathRootDir, { plan, bytesPerSecond })
    this.#file = { plan, bytesPerSecond }
    this.#log(
      `live migration: copying from ${plan.master}; the Raft log begins at ${raftFirstPosition}`,
    )
    this.#planned.resolve(this.#file)
    return plan
  }

  async #catchUp({ follower }: Running, position: number): Promise<{ isCaughtUp: boolean }> {
    const isCaughtUp = await follower.catchUp(position, CATCH_UP_LIMIT_MS)
    if (follower.mustStartOver) throw new LedgerError('CORRUPT', follower.problem)
    return { isCaughtUp }
  }

  async #confirm({ switchover, store, follower }: Running, end: Confirmation): Promise<void> {
    const known = switchover.attempt
    if (known !== undefined && end.attempt < known.number + Number(known.phase !== 'moving')) {
      throw new LedgerError('BUSY', `attempt ${end.attempt} is reverted`)
    }
    switchover.promise(end.term)
    store.freeze(end.attempt, end.endPosition)
    await follower.confirm(end)
  }

  #phase(): MigrationPhase {
    const isDurable = this.#store?.isSealed ?? true
    if (this.#retirement?.remainingMs === 0 && isDurable) return 'finished'
    if (this.#file?.sealed !== undefined) return 'sealed'
    const { attempt, step } = this.#running?.switchover ?? {}
    if (attempt?.phase === 'sealed') return 'sealed'
    return step ?? attempt?.phase ?? (this.#file === undefined ? 'empty' : 'copying')
  }

  #status(): MigrationStatus {
    const { dLegerSelfId: id, peers, brokerName } = this.#settings
    const { follower, switchover, store, arena } = this.#running ?? {}
    const warning = switchover?.warning ? [switchover.warning] : []
    return {
      ...{ id, brokerName, memberIds: peers.map((peer) => peer.id), address: this.#address },
      phase: this.#phase(),
      leads: switchover?.leads ?? false,
      plan: this.#file?.plan,
      attempt: switchover?.attempt?.number ?? 0,
      sourcePosition: follower?.sourcePosition ?? 0,
      copiedPosition: store?.copy.syncedPosition ?? 0,
      dispatchedPosition: arena?.dispatched ?? 0,
      isCaughtUp: follower?.isCaughtUp ?? false,
      problem: (switchover?.leads && switchover.problem) || (follower?.problem ?? ''),
      mustStartOver: follower?.mustStartOver ?? false,
      reason: switchover?.attempt?.reason ?? '',
      isRestored: switchover?.isRestored ?? false,
      remainingMs: Math.round(this.#retirement?.remainingMs ?? switchover?.remainingMs ?? 0),
      relayedClients: this.#relay.clientCount,
      pauseMs: this.#pauseMs,
      oldBrokers: this.#retirement?.addresses ?? [],
      warnings: this.#retirement?.warnings ?? warning,
    }
  }
}

function keptIn(argument: unknown): KeptSettings {
  const options = asJsonObject(argument, 'the options')
  return {
    keepFlush: booleanMember(options, 'keepFlush', false),
    keepRetention: booleanMember(options, 'keepRetention', false),
  }
}
