/**
 * A live migration beside the simulated cluster, on its name servers: `ApacheFake`, and three
 * replicas with the shipped inspection, switch and retirement. Their copy of the log, their relay
 * and their Raft group are models, because the real ones need files and threads.
 */
import { LedgerError } from '@ringledger/base'
import { RemotingListener } from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  jsonBody,
  parseJsonBody,
  RESPONSE_FLAG,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { ApacheFake } from '../../../packages/migration/src/live/apache-fake.ts'
import type { MigrationStatus } from '../../../packages/migration/src/live/control.ts'
import { inspect } from '../../../packages/migration/src/live/inspection.ts'
import { OldBrokers } from '../../../packages/migration/src/live/old-brokers.ts'
import type { Attempt } from '../../../packages/migration/src/live/records.ts'
import {
  messageOf,
  RemoteServers,
  systemTimers as timers,
} from '../../../packages/migration/src/live/remote.ts'
import { remoteReplicas } from '../../../packages/migration/src/live/replicas.ts'
import { Retirement } from '../../../packages/migration/src/live/retirement.ts'
import { Routes } from '../../../packages/migration/src/live/routes.ts'
import { Switchover } from '../../../packages/migration/src/live/switchover.ts'
import { Host, Thread } from '../broker/event-loop.ts'
import { pick } from '../broker/settings.ts'
import { ensure } from '../failure.ts'
import type { Drill } from '../remedies/drill.ts'
import type { Fault } from './case.ts'

const NAMES = { clusterName: 'Old', brokerName: 'broker-old' }
const IDS = ['m0', 'm1', 'm2']
const [MASTER_PORT, HA_PORT, MIGRATION_PORT] = [10_911, 10_912, 10_921]
const FILE_BYTES = 2 ** 20
const ELECTION_MS = 500
const REGISTRATION_MS = 5_000
const CATCH_UP_LIMIT_MS = 3_000
const SEND = { code: RequestCode.SEND_MESSAGE_V2, ext: { b: 'TBW102', e: 0 } }

function listen(port: number, respond: (request) => unknown): Promise<void> {
  const onFrame = async (connection, buffer: Buffer, start: number, end: number) => {
    const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    const response = { ...(await respond(request)), opaque: request.opaque, flag: RESPONSE_FLAG }
    connection.outbox.write(encodeCommand(response))
  }
  return new RemotingListener({ onFrame }, { port }).listen()
}

export class Migration {
  readonly drill: Drill
  readonly master: ApacheFake
  readonly replicas: readonly Replica[] = IDS.map((id, at) => new Replica(this, id, at))
  leader: Replica | undefined
  term = 0
  /** The newest committed entry of the journal. */
  attempt: Attempt | undefined
  #acknowledgedEnd = 0

  constructor(drill: Drill) {
    this.drill = drill
    this.master = new ApacheFake(true, {
      ...{ brokerName: NAMES.brokerName, brokerIP1: '10.2.0.9', listenPort: `${MASTER_PORT}` },
      ...{ haListenPort: `${HA_PORT}`, mappedFileSizeCommitLog: `${FILE_BYTES}` },
    })
  }

  async start(): Promise<void> {
    await this.drill.cluster.loop.call(new Thread(new Host('10.2.0.9')), () => this.#runMaster())
    for (const replica of this.replicas) replica.start()
    setInterval(() => this.#elect(), ELECTION_MS)
    // A producer that ignores the routes finds any moment in which the master is writable.
    setInterval(() => {
      if (this.master.handle(SEND).code !== ResponseCode.SUCCESS) return
      ensure(this.attempt?.seal === undefined, 'the old master accepts a send after the seal')
      this.#acknowledgedEnd = this.master.maxPosition
    }, 100)
  }

  /** Whether a producer that follows the route gets its message acknowledged. */
  async serves(): Promise<boolean> {
    if (this.attempt?.seal !== undefined) return this.leader !== undefined
    const { admin, cluster } = this.drill
    const nameServer = cluster.nameServers.addresses.find(
      (one) => one !== cluster.avoidedNameServer,
    )
    const table = await admin.read(nameServer, { code: RequestCode.GET_BROKER_CLUSTER_INFO })
    const routed = table.brokerAddrTable[NAMES.brokerName]?.brokerAddrs[0]
    const forwards = ({ address, isUp, isHolding }) => address === routed && isUp && !isHolding
    const isReached = routed === this.master.address || this.replicas.some(forwards)
    return isReached && this.master.acceptsSends
  }

  /** Strikes one replica, or with `allRate` all of them. */
  strike(allRate: number, begin: (replica: Replica) => () => void): Fault {
    const { random } = this.drill.cluster
    const replicas = random() < allRate ? this.replicas : [pick(random, this.replicas)]
    const ends = replicas.map(begin)
    return {
      text: `${replicas.map(({ id }) => id)}`,
      names: replicas.flatMap(({ id, address }) => [id, address]),
      end() {
        for (const end of ends) end()
      },
    }
  }

  /** Resolves when a majority has synced the entry, and its leader has applied it. */
  async commit(writer: Replica, term: number, attempt?: Attempt): Promise<void> {
    const syncsMs = this.replicas.map(({ isUp, syncMs }) => (isUp ? syncMs : 60_000))
    await timers.after(syncsMs.sort((left, right) => left - right)[1])
    if (writer !== this.leader || term !== this.term)
      throw new LedgerError('LEADERSHIP_LOST', 'leadership lost')
    ensure(
      this.#acknowledgedEnd <= (attempt?.seal?.endPosition ?? Number.POSITIVE_INFINITY),
      'the seal loses an acknowledged message',
    )
    this.attempt = attempt ?? this.attempt
    writer.apply()
    for (const replica of this.replicas) replica.run(() => replica.apply())
  }

  #elect(): void {
    const voters = this.replicas.filter(({ isUp, plan }) => isUp && plan)
    if (this.leader !== undefined || voters.length < 2) return
    this.leader = pick(this.drill.cluster.random, voters)
    this.term++
    for (const replica of voters) replica.run(() => replica.apply())
  }

  async #runMaster(): Promise<void> {
    const { master } = this
    await listen(MASTER_PORT, (request) => master.handle(request))
    await listen(HA_PORT, () => ({ code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED }))
    const routes = this.routesOf(master.address, new RemoteServers(undefined))
    await routes.readTopics({ ...master, address: master.address, haAddress: '' })
    master.onRegister = () => {
      if (master.settings.brokerId === '0') routes.register(0).catch(() => {})
    }
    setInterval(master.onRegister, REGISTRATION_MS)
    await routes.register(0)
  }

  routesOf(address: string, remote: RemoteServers): Routes {
    const nameServers = this.drill.cluster.nameServers.addresses
    const remotes = { toNameServers: remote, toBrokers: remote }
    return new Routes({ ...NAMES, ...remotes, nameServers, address, timers, zoneName: undefined })
  }
}

class Replica {
  readonly id: string
  readonly address: string
  /** It is on disk. */
  plan: MigrationStatus['plan']
  syncMs = 0
  isFull = false
  isHolding = false
  readonly #world: Migration
  #thread: Thread
  #old: OldBrokers
  #routes: Routes
  #switchover: Switchover | undefined
  #retirement: Retirement | undefined

  constructor(world: Migration, id: string, at: number) {
    this.#world = world
    this.id = id
    this.#thread = new Thread(new Host(`10.2.0.${at + 1}`))
    this.address = `${this.#thread.host.address}:${MIGRATION_PORT}`
  }

  get isUp(): boolean {
    return !this.#thread.isDead
  }

  get isFinished(): boolean {
    return this.#retirement?.remainingMs === 0
  }

  run(work: () => unknown): void {
    this.#world.drill.cluster.loop.spawn(this.#thread, async () => work())
  }

  start(): void {
    this.#thread = new Thread(this.#thread.host)
    this.#old = new OldBrokers(new RemoteServers(undefined), NAMES.brokerName)
    this.#routes = this.#world.routesOf(this.address, this.#old.remote)
    this.run(() => this.plan && this.#beginCopy())
    this.run(() =>
      listen(MIGRATION_PORT, ({ ext, body }) =>
        this.#act(ext.action, parseJsonBody(body)).then(
          (result) => ({ code: ResponseCode.SUCCESS, body: jsonBody(result ?? {}) }),
          (error) => ({ code: ResponseCode.SYSTEM_ERROR, remark: messageOf(error) }),
        ),
      ),
    )
  }

  kill(): void {
    const world = this.#world
    this.#thread.isDead = true
    world.drill.cluster.wires.closeAll(this.#thread.host, 0)
    if (world.leader === this) world.leader = undefined
    ;[this.#switchover, this.#retirement, this.isHolding] = [undefined, undefined, false]
  }

  /** Learns its role, and the committed journal. */
  apply(): void {
    const { leader, term, attempt } = this.#world
    this.#switchover?.onRole(leader === this, term)
    this.#switchover?.onJournal(term, attempt)
    if (attempt?.seal === undefined || this.#retirement !== undefined) return
    this.#retirement = new Retirement(this.#old, attempt, attempt.seal, timers, () => {})
    void this.#retirement.work()
  }

  async #act(action: string, argument): Promise<unknown> {
    if (action === 'status') return this.#status()
    if (action === 'inspect') return await this.#inspect()
    if (action === 'switch') return { attempt: await this.#switchover.begin(argument) }
    if (action === 'catchUp') {
      await timers.after(this.isFull ? CATCH_UP_LIMIT_MS : Math.min(this.syncMs, CATCH_UP_LIMIT_MS))
      return { isCaughtUp: !this.isFull && this.syncMs < CATCH_UP_LIMIT_MS }
    }
    if (action === 'confirm') this.#switchover.promise(argument.term)
    if (action === 'prepare' && this.plan !== undefined) return this.plan
    await timers.after(this.syncMs)
    if (this.isFull) throw new LedgerError('DISK_FULL', 'the disk is full')
    if (action === 'confirm') return {}
    this.plan = argument.plan
    this.#beginCopy()
    return this.plan
  }

  #inspect(): Promise<unknown> {
    const { cluster, directory } = this.#world.drill
    const settings = {
      ...{ nameServers: cluster.nameServers.addresses, storePathCommitLog: directory },
      ...{ mappedFileSizeCommitLog: FILE_BYTES, timerWheelEnable: true, brokerPermission: 6 },
      ...{ authenticationEnabled: false, authorizationEnabled: false },
      diskSpaceCleanForciblyRatio: this.isFull ? 0 : 100,
    }
    return inspect({ settings, old: this.#old, routes: this.#routes, timers })
  }

  #beginCopy(): void {
    const world = this.#world
    const queueEnd = { code: RequestCode.GET_MAX_OFFSET, ext: { topic: 'TBW102', queueId: 0 } }
    this.#switchover = new Switchover({
      ...{ old: this.#old, routes: this.#routes, firstMaster: this.plan.master, timers },
      journal: {
        write: (term, attempt) => world.commit(this, term, attempt),
        stage: (term) => world.commit(this, term),
      },
      relay: {
        hold: async () => void (this.isHolding = true),
        release: () => void (this.isHolding = false),
        removeDuplicates: async () => {},
      },
      replicas: remoteReplicas(this.#old.remote, this.plan.replicas),
      queues: {
        ends: async () => [['TBW102', 0, Number(world.master.handle(queueEnd).ext.offset)]],
      },
      senders: { watch() {}, findDirect() {} },
      log: (line) => world.drill.cluster.say(this.id, line),
    })
    this.apply()
    void this.#switchover.work()
  }

  #status(): MigrationStatus {
    const [switchover, retirement] = [this.#switchover, this.#retirement]
    const { maxPosition } = this.#world.master
    const position = this.plan === undefined ? 0 : maxPosition
    const sealed = retirement && (this.isFinished ? 'finished' : 'sealed')
    const copying = this.plan === undefined ? 'empty' : 'copying'
    const ownProblem = this.isFull && this.plan ? 'the disk is full' : ''
    return {
      ...{ id: this.id, memberIds: IDS, brokerName: NAMES.brokerName, address: this.address },
      ...{ sourcePosition: position, copiedPosition: position, dispatchedPosition: position },
      ...{ plan: this.plan, mustStartOver: false, relayedClients: 0, pauseMs: undefined },
      phase: sealed ?? switchover?.step ?? switchover?.attempt?.phase ?? copying,
      leads: switchover?.leads ?? false,
      attempt: switchover?.attempt?.number ?? 0,
      isCaughtUp: this.plan !== undefined && !this.isFull,
      problem: (switchover?.leads && switchover.problem) || ownProblem,
      reason: switchover?.attempt?.reason ?? '',
      isRestored: switchover?.isRestored ?? false,
      remainingMs: Math.round(retirement?.remainingMs ?? switchover?.remainingMs ?? 0),
      oldBrokers: retirement?.addresses ?? [],
      warnings: retirement?.warnings ?? [],
    }
  }
}
