/**
 * One live migration under load, from the start of the old broker group to the last delivery.
 * Only processes that it started are signalled.
 */
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseJsonBody, RequestCode, signed } from '@ringledger/protocol'
import type { MigrationStatus } from '../../../packages/migration/src/live/control.ts'
import { Cluster, STEADY_LEADER } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { OwnProcess } from '../../harness/line-process.ts'
import { ask, brokerIds, routeOf } from '../../harness/name-server.ts'
import { programPath } from '../../harness/programs.ts'
import { grpcLoad, RocketMqProxy } from '../../harness/proxy.ts'
import { goClient, javaLoad } from '../../harness/tools.ts'
import { readTopic } from '../../load/read-topic.ts'
import { freeBasePort } from '../../support/ports.ts'
import { GRPC_APPLICATIONS, remotingApplications } from './applications.ts'
import { FakeGroup, produceKeyed } from './fake-group.ts'
import { type OldGroup, RealGroup, startApacheNameServer } from './old-group.ts'
import {
  ADMIN,
  APPLICATION,
  provision,
  provisionGrpc,
  SHARED_TOPICS,
  USER_SETTINGS,
} from './provision.ts'
import { type KindResult, Tally } from './tally.ts'

export const VICTIMS = ['command', 'leader', 'master'] as const
export const PHASES = ['copying', 'moving', 'switching', 'sealed'] as const

export interface Kill {
  readonly victim: (typeof VICTIMS)[number]
  readonly phase: (typeof PHASES)[number]
}

export interface SceneOptions {
  readonly version: '4.9.4' | '5.5.0'
  readonly source: 'master-slave' | 'controller' | 'dledger' | 'fake'
  readonly slaves: number
  readonly logBytes: number
  readonly fileBytes: number
  /** The clients' route refresh interval. Absent: their default, and that of the command. */
  readonly refreshMs?: number | undefined
  /** For a machine that may be slow: no limit on time decides the outcome. */
  readonly isPatient?: boolean
  readonly hasGo?: boolean
  /** gRPC clients work through Apache's proxy in cluster mode. */
  readonly hasProxy?: boolean
  readonly hasUsers?: boolean
  /** Retention has deleted the first file of Apache's log. The fake's always has. */
  readonly hasExpired?: boolean
  /** A second broker group, of RingLedger, serves some of the same topics. */
  readonly hasNeighbor?: boolean
  readonly hasApacheNameServer?: boolean
  /** The third replica is a witness. */
  readonly hasWitness?: boolean
  /** A path at which runs with the same options share Apache's filled store. */
  readonly filledStore?: string | undefined
  /** A directory that gets a copy of the stores and logs, whatever the outcome. */
  readonly keepIn?: string | undefined
  /** In MiB/s. */
  readonly rate?: number
  /** Further settings of the new replicas. */
  readonly settings?: Readonly<Record<string, string>>
  /** Further settings of Apache's brokers. */
  readonly oldSettings?: Readonly<Record<string, string>>
  /** Gets the output of the command, and the steps of the run. */
  readonly say?: (line: string) => void
}

export interface Outcome {
  readonly code: number | null
  readonly output: string
}

const PHASE_LIMIT_MS = 600_000
const MAX_COMMANDS = 4
const ROUTE_WATCH_MS = 500
/** A popped message whose response was lost returns after a minute. */
const DRAIN_LIMIT_MS = 180_000
const MQADMIN = programPath('mqadmin')
const AWAITS_MASTER = /^waiting .*list no master/

export class Scene {
  readonly cluster: Cluster
  readonly tally: Tally = new Tally()
  readonly nameServer: string
  readonly options: SceneOptions
  readonly #processes: OwnProcess[] = []
  readonly #loads: OwnProcess[] = []
  /** The phase that the replicas reported just before the kill. */
  killedIn: string | undefined
  #route = ''
  #old: OldGroup | undefined
  #neighbor: Cluster | undefined
  #proxy: RocketMqProxy | undefined
  #command: OwnProcess | undefined
  #stopProducer: (() => Promise<void>) | undefined

  private constructor(options: SceneOptions, cluster: Cluster, nameServer: string) {
    this.options = options
    this.cluster = cluster
    this.nameServer = nameServer
    this.tally.onDuplicate = options.say
  }

  /** Runs `use` when the applications work and the replicas wait. Shows the logs if it fails. */
  static async play<Result>(
    options: SceneOptions,
    use: (scene: Scene) => Promise<Result>,
  ): Promise<Result> {
    const settings = {
      mappedFileSizeCommitLog: String(options.fileBytes),
      ...{ mappedFileSizeConsumeQueue: '600000', maxHashSlotNum: '10000', maxIndexNum: '100000' },
      ...{ maxMessageSize: '65536', messageDelayLevel: '1s 4s 4s 4s 4s 4s' },
      ...{ transactionCheckInterval: '3000' },
      ...(options.hasUsers && USER_SETTINGS),
    }
    const isApaches = options.hasApacheNameServer || options.source === 'controller'
    const port = await freeBasePort([0, 1])
    const cluster = await Cluster.start({
      nodes: 3,
      later: ['n0', 'n1', 'n2'],
      witnesses: options.hasWitness ? ['n2'] : [],
      settings: {
        ...{ ...settings, ...(options.isPatient && STEADY_LEADER), ...options.settings },
        ...(isApaches && { namesrvAddr: `127.0.0.1:${port}` }),
      },
    })
    const scene = new Scene(options, cluster, isApaches ? `127.0.0.1:${port}` : cluster.nameServer)
    let watch: NodeJS.Timeout | undefined
    try {
      if (isApaches) {
        const directory = join(cluster.directory, 'apache')
        scene.#processes.push(
          await startApacheNameServer(port, directory, options.source === 'controller'),
        )
      }
      await scene.#begin(settings)
      watch = setInterval(() => void scene.#sayRoute(), ROUTE_WATCH_MS)
      return await use(scene)
    } catch (error) {
      process.stderr.write(`${scene.#old?.logs() ?? ''}${cluster.logs()}`)
      throw error
    } finally {
      clearInterval(watch)
      await scene.#stopProducer?.()
      await Promise.all([...scene.#processes.map((one) => one.end('SIGKILL')), scene.#old?.stop()])
      await scene.#proxy?.end()
      await scene.#keep().finally(() => Promise.all([cluster.stop(), scene.#neighbor?.stop()]))
    }
  }

  get old(): OldGroup {
    if (this.#old === undefined) throw new Error('the old broker group does not run')
    return this.#old
  }

  get #replicaIds(): readonly string[] {
    return this.cluster.ids.slice(0, this.options.hasWitness ? 2 : 3)
  }

  /** One run of `mqadmin migrate`. Its code is null if it was killed. */
  async migrate(...more: string[]): Promise<Outcome> {
    const { refreshMs, isPatient, hasUsers, rate, say } = this.options
    const args = [
      MQADMIN,
      'migrate',
      '-s',
      this.#replicaIds.map((id) => this.#relayOf(id)).join(','),
    ]
    if (refreshMs !== undefined) args.push('--wait', String(Math.ceil((4 * refreshMs) / 1_000)))
    if (isPatient) args.push('--hold-limit', '50000')
    if (rate !== undefined) args.push('--rate', String(rate))
    const keys = { ROCKETMQ_ACCESS_KEY: ADMIN.accessKey, ROCKETMQ_SECRET_KEY: ADMIN.secretKey }
    let output = ''
    const command = new OwnProcess(
      {
        // Progress goes to stderr.
        command: 'sh',
        args: ['-c', 'exec "$@" 2>&1', 'sh', process.execPath, ...args, ...more],
        env: { ...process.env, ...(hasUsers && keys) },
        logPath: this.#logPath('command'),
      },
      (line) => {
        output += `${line}\n`
        say?.(line)
        if (this.old instanceof FakeGroup && AWAITS_MASTER.test(line)) this.old.master.onRegister()
      },
    )
    this.#command = command
    this.#processes.push(command)
    await command.closed()
    return { code: command.exitCode, output }
  }

  /** Repeats the command, as an operator would, until it succeeds. Returns every outcome. */
  async migrateFully(kill?: Kill, ...more: string[]): Promise<Outcome[]> {
    const killed = kill && this.#kill(kill)
    killed?.catch(() => this.#command?.end('SIGKILL'))
    const outcomes: Outcome[] = []
    while (outcomes.at(-1)?.code !== 0) {
      if (outcomes.length === MAX_COMMANDS) {
        const outputs = outcomes.map(({ output }) => output).join('--- the next run\n')
        throw new Error(`not migrated (kill in ${this.killedIn ?? 'no phase'}):\n${outputs}`)
      }
      outcomes.push(await this.migrate(...more))
      // A command may also fail before the phase of the kill.
      if (this.killedIn !== undefined) await killed
    }
    await killed
    return outcomes
  }

  async status(id: string): Promise<MigrationStatus> {
    const request = { code: RequestCode.LIVE_MIGRATION, ext: { action: 'status' } }
    const credentials = this.options.hasUsers ? ADMIN : undefined
    return parseJsonBody(
      (await ask(this.#relayOf(id), signed(request, credentials))).body,
    ) as MigrationStatus
  }

  /** Resolves with the leader's status, or after the seal with any. */
  whenIn(phase: MigrationStatus['phase']): Promise<MigrationStatus> {
    const look = async (): Promise<MigrationStatus | undefined> => {
      const all = await Promise.all(this.#replicaIds.map((id) => this.status(id)))
      // A poll can miss the short switch.
      const isPast = (one: MigrationStatus): boolean => ['sealed', 'finished'].includes(one.phase)
      return all.find((one) => one.leads && one.phase === phase) ?? all.find(isPast)
    }
    return eventually(look, { what: `the phase ${phase}`, limitMs: PHASE_LIMIT_MS, pauseMs: 20 })
  }

  /** After the seal, once the routes name the new leader itself. */
  leader(): Promise<string> {
    const { cluster, nameServer } = this
    const look = async (): Promise<string | undefined> => {
      const address = (await brokerIds(nameServer, cluster.name)).get(0)
      return cluster.runningIds.find((id) => cluster.addressOf(id) === address)
    }
    return eventually(look, { what: 'a registered leader' })
  }

  /** After the seal: kill -9 of the leader, which starts again once it has a successor. */
  async failOver(): Promise<void> {
    const id = await this.leader()
    this.options.say?.(`kill -9 of the leader ${id}`)
    await this.cluster.kill(id, 'SIGKILL')
    await this.leader()
    await this.cluster.boot(id)
  }

  /** Moves Apache's DLedger leadership once a replica has copied a part of the log. */
  async transferDuringCopy(): Promise<void> {
    const { old } = this
    if (!(old instanceof RealGroup)) throw new Error('the fake has no DLedger mode')
    const look = async (): Promise<MigrationStatus | undefined> => {
      const status = await this.status('n0')
      return status.copiedPosition > (status.plan?.firstPosition ?? Infinity) ? status : undefined
    }
    await eventually(look, { what: 'the first copied bytes', limitMs: PHASE_LIMIT_MS })
    const address = await old.transferLeadership()
    const { phase, copiedPosition, sourcePosition } = await this.status('n0')
    this.options.say?.(
      `${address} leads the old brokers, in the phase ${phase} at ${copiedPosition} of ${sourcePosition}`,
    )
  }

  /** kill -9 of a replica, and its new start. */
  async crashReplica(id: string): Promise<void> {
    await this.cluster.kill(id, 'SIGKILL')
    await this.#boot(id)
  }

  /** Stops the old brokers and the producers, and waits for the last deliveries. */
  async finish(): Promise<KindResult[]> {
    const { tally } = this
    await this.old.stop()
    const sent = tally.acknowledged('keyed')
    await eventually(async () => tally.acknowledged('keyed') > sent + 20 || undefined, {
      what: 'sends without the old brokers',
    })
    for (const load of this.#loads) load.write('stop')
    if (this.#stopProducer === undefined) {
      // A one-way message that is missing now was lost on its way, and never arrives.
      const isComplete = async () =>
        tally.results().every(({ kind, lost }) => lost === 0 || kind.endsWith('oneway')) ||
        undefined
      // What is still missing then shows in the results.
      await eventually(isComplete, {
        what: 'all deliveries',
        limitMs: DRAIN_LIMIT_MS,
        pauseMs: 250,
      }).catch(() => {})
    } else {
      await this.#stopProducer()
      const leader = this.cluster.addressOf(await this.cluster.leader())
      await readTopic(leader, 'Keyed', ({ body }) => tally.onLine(`got ${body} ${Date.now()}`))
    }
    return tally.results()
  }

  /** Failed sends are explained by whom the routes named at the time. */
  async #sayRoute(): Promise<void> {
    const { say } = this.options
    if (say === undefined) return
    const known = await brokerIds(this.nameServer, this.cluster.name).catch(() => undefined)
    const route = known === undefined ? this.#route : (known.get(0) ?? 'no master')
    if (route !== this.#route) say(`the routes name ${route}`)
    this.#route = route
  }

  async #keep(): Promise<void> {
    const { cluster, options } = this
    if (options.keepIn === undefined) return
    await Promise.all(cluster.runningIds.map((id) => cluster.kill(id, 'SIGKILL')))
    mkdirSync(options.keepIn, { recursive: true })
    execFileSync('cp', ['-a', cluster.directory, options.keepIn])
  }

  async #begin(settings: Record<string, string>): Promise<void> {
    const { source, version, slaves, logBytes, filledStore: path, say } = this.options
    const { hasUsers = false, hasExpired = false, hasNeighbor } = this.options
    const { cluster, nameServer, tally } = this
    const { directory } = cluster
    for (const id of this.#replicaIds) {
      appendFileSync(join(directory, `${id}.conf`), `migrationPort=${cluster.groupPortOf(id)}\n`)
    }
    say?.(`starting the old broker group (${source}, ${version})`)
    this.#old =
      source === 'fake'
        ? await FakeGroup.start(version !== '4.9.4', nameServer, settings)
        : await RealGroup.start({
            ...{ version, source, slaves, hasUsers, hasExpired, nameServer, directory },
            settings: { ...settings, ...this.options.oldSettings },
            filledStore: path === undefined ? undefined : { path, logBytes },
          })
    await this.#old.prepare(logBytes)
    if (hasNeighbor) await this.#startNeighbor(settings)
    // Before the applications, beside which the proxy's start takes minutes on two cores.
    const grpcKinds = this.options.hasProxy ? await this.#startGrpcLoad() : []
    say?.('starting the applications, and three new replicas')
    const kinds = [...this.#startLoads(), ...grpcKinds]
    if (this.options.hasWitness) cluster.boot('n2').catch(() => {})
    await Promise.all(this.#replicaIds.map((id) => this.#boot(id)))
    const works = (kind: string): boolean =>
      (source === 'fake' ? tally.acknowledged(kind) : tally.delivered(kind)) > 10
    await eventually(async () => kinds.every(works) || undefined, { what: `messages of ${kinds}` })
    tally.isWarm = true
  }

  async #startNeighbor(settings: Record<string, string>): Promise<void> {
    const { cluster, nameServer } = this
    const { version, hasUsers = false } = this.options
    const neighbor = await Cluster.start({
      ...{ nodes: 1, later: ['n0'], beside: { cluster, name: 'Neighbor' } },
      settings: { ...settings, namesrvAddr: nameServer },
    })
    this.#neighbor = neighbor
    await neighbor.boot('n0')
    const target = { address: neighbor.addressOf('n0'), nameServer, hasUsers }
    await provision(target, SHARED_TOPICS, version !== '4.9.4')
    const isRouted = async () => (await routeOf(nameServer, 'GoPlain', neighbor.name))[0]
    await eventually(isRouted, { what: 'the second broker group in the routes' })
  }

  async #startGrpcLoad(): Promise<string[]> {
    const { nameServer } = this
    const { directory, name } = this.cluster
    const address = (await brokerIds(nameServer, name)).get(0) ?? ''
    await provisionGrpc({ address, nameServer, hasUsers: false })
    // 20 s is the proxy's default.
    const refreshSeconds = Math.ceil((this.options.refreshMs ?? 20_000) / 1_000)
    const settings = { topicRouteServiceCacheRefreshSeconds: refreshSeconds }
    this.#proxy = await RocketMqProxy.start({ directory, nameServer }, undefined, settings)
    const java = grpcLoad(join(directory, 'grpc-client'), this.#proxy.endpoint, GRPC_APPLICATIONS)
    const load = new OwnProcess({ ...java, logPath: this.#logPath('grpc-load') }, (line) =>
      this.tally.onLine(line),
    )
    this.#loads.push(load)
    this.#processes.push(load)
    return ['grpc-simple', 'grpc-push']
  }

  /** Returns the kinds whose first deliveries show that the applications run. */
  #startLoads(): string[] {
    const { source, version, refreshMs, isPatient, hasGo, hasUsers } = this.options
    const onLine = (line: string): void => this.tally.onLine(line)
    if (source === 'fake') {
      this.#stopProducer = produceKeyed(this.nameServer, refreshMs ?? 30_000, onLine)
      return ['keyed']
    }
    const properties = {
      ...(refreshMs !== undefined && {
        'rocketmq.client.rebalance.waitInterval': refreshMs,
        'rocketmq.client.rebalance.lockInterval': refreshMs,
      }),
      ...(isPatient && {
        // A hold of over 3 s times out other requests, and closing their connection fails sends.
        'com.rocketmq.remoting.client.closeSocketIfTimeout': false,
      }),
    }
    const options = Object.entries(properties).map(([key, value]) => `-D${key}=${value}`)
    const settings = {
      ...(refreshMs !== undefined && {
        pollNameServerInterval: refreshMs,
        heartbeatBrokerInterval: refreshMs,
      }),
      ...(isPatient && { sendMsgTimeout: 60_000 }),
    }
    const applications = remotingApplications(version !== '4.9.4', refreshMs ?? 30_000)
    const load = { ...applications, settings, user: hasUsers ? APPLICATION : undefined }
    const home = join(this.cluster.directory, 'client')
    const programs = [javaLoad(version, home, this.nameServer, load, options)]
    if (hasGo) programs.push({ ...goClient(), args: [this.nameServer, 'live'] })
    for (const program of programs) {
      this.#loads.push(new OwnProcess({ ...program, logPath: this.#logPath('load') }, onLine))
    }
    this.#processes.push(...this.#loads)
    return [
      'sync',
      'keyed',
      ...(version === '4.9.4' ? [] : ['popped']),
      ...(hasGo ? ['go-sync', 'go-keyed'] : []),
    ]
  }

  /** Resolves when the replica responds. It serves only after the seal. */
  async #boot(id: string): Promise<void> {
    this.cluster.boot(id).catch(() => {})
    await eventually(() => this.status(id), { what: `the start of ${id}` })
  }

  async #kill({ victim, phase }: Kill): Promise<void> {
    const strike = async ({ id, phase: actual }: MigrationStatus): Promise<void> => {
      this.killedIn = actual
      this.options.say?.(`kill -9 of the ${victim} in the phase ${actual}`)
      if (victim === 'command') await this.#command?.end('SIGKILL')
      else if (victim === 'master') await this.#crashMaster(actual)
      else await this.crashReplica(phase === 'sealed' ? await this.#relayInUse(id) : id)
    }
    const { old } = this
    if (phase !== 'switching' || !(old instanceof FakeGroup))
      return await strike(await this.whenIn(phase))
    const done = Promise.withResolvers<void>()
    old.onFence = async () => {
      old.onFence = async () => {}
      await this.whenIn(phase).then(strike).then(done.resolve, done.reject)
    }
    await done.promise
  }

  /** During the copy, the fake registers again only once the command says that it waits for that. */
  #crashMaster(phase: MigrationStatus['phase']): Promise<void> {
    const { old } = this
    const isLate = old instanceof FakeGroup && phase === 'copying'
    return isLate ? old.restartUnregistered() : old.crashMaster()
  }

  /** After the seal no status says who leads, but the leader held the requests. */
  async #relayInUse(otherwise: string): Promise<string> {
    const all = await Promise.all(this.#replicaIds.map((id) => this.status(id)))
    return all.find(({ relayedClients }) => relayedClients > 0)?.id ?? otherwise
  }

  #relayOf(id: string): string {
    return `127.0.0.1:${this.cluster.groupPortOf(id)}`
  }

  #logPath(name: string): string {
    return join(this.cluster.directory, 'logs', `${name}.log`)
  }
}
