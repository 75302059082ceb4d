/**
 * A name server and a group of brokers, each a process started through the shipped commands on free
 * ports. Their data is deleted with them. Only these processes are ever signalled.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { after, afterEach, before } from 'node:test'
import type { Credentials } from '@ringledger/protocol'
import { freeBasePort } from '../support/ports.ts'
import { ROOT } from '../support/run-command.ts'
import { eventually } from './eventually.ts'
import { endProcessesIn, OwnProcess } from './line-process.ts'
import { brokerIds, createTopic, leaderOf } from './name-server.ts'
import { programPath } from './programs.ts'
import { coreOptions, coresOfFile, layoutOfFile } from './thread-layout.ts'

export const CLUSTER_NAME = 'TestCluster'
export const BROKER_NAME = 'TestGroup'
/** A broker also listens on listenPort - 2, so ports are ten apart. */
const BROKER_PORT_STEP = 10
/** Of a broker's port for the other members from that for clients. */
const PEER_PORT_OFFSET = -5
/** Of the group address from the name server's port. */
const GROUP_PORT_OFFSET = 3
/** Of a broker's `groupListenPort` from its port for clients. */
const GROUP_LISTEN_OFFSET = -4
const SEGMENT_BYTES = 64 * 1024 * 1024
const START_LIMIT_MS = 120_000
const SHOWN_LOG_LINES = 40

/**
 * Settings for tests in which no message may come twice. On a busy machine threads are delayed;
 * that must not change the leader.
 */
export const STEADY_LEADER: Readonly<Record<string, string>> = { electionTimeoutMs: '2000' }

export interface ClusterOptions {
  /** Those with which the group begins. */
  readonly nodes: 1 | 3 | 5
  /** The loopback address of all servers. Default: 127.0.0.1. */
  readonly ip?: '::1'
  /** Further nodes that the test starts and adds to the group. */
  readonly joining?: number
  /** The ids of the nodes that are witnesses, from the start or when they join. */
  readonly witnesses?: readonly string[]
  /**
   * `shared`: the replicas share the port of a group address, as in the quick start. `balanced`:
   * each has a port of its own (`groupPortOf`), and the test runs a `LoadBalancer`.
   */
  readonly groupAddress?: 'shared' | 'balanced'
  /** Further settings for every broker.conf. */
  readonly settings?: Readonly<Record<string, string>>
  /** The cores that the servers find. Default: by the test file, on any host. */
  readonly cores?: number
  /** Further settings for namesrv.conf. */
  readonly nameServerSettings?: Readonly<Record<string, string>>
  /** Nodes that may end while they start, and then do not count as running. */
  readonly mayEnd?: readonly string[]
  /** Nodes that the test itself starts later. */
  readonly later?: readonly string[]
  /** Fills the store of a node before its first start. */
  readonly prepare?: (id: string, store: string) => void
  /** Another group in the cluster of this one, with a `name`; both have one name server. */
  readonly beside?: { readonly cluster: Cluster; readonly name: string }
  /** Names of further groups that run in the same processes. */
  readonly together?: readonly string[]
  /** Further environment variables of a broker, asked for at each start. */
  readonly environment?: (id: string, directory: string) => NodeJS.ProcessEnv
  /** The checkout whose broker a node runs, asked for at each start; this one by default. */
  readonly checkout?: (id: string) => string
}

interface Broker {
  readonly id: string
  readonly address: string
  /** One for each group. */
  readonly configPaths: readonly string[]
  process: OwnProcess | undefined
  /** Killed or stopped: it does not lead, whatever a name server says. */
  out: boolean
}

export class Cluster {
  readonly nameServer: string
  readonly directory: string
  /** The name of the group. */
  readonly name: string
  /** In use only with the option `groupAddress`. */
  readonly groupAddress: string
  readonly #witnesses: readonly string[]
  readonly #ip: string
  /** As it stands before a port. */
  readonly #host: string
  readonly #hasNameServer: boolean
  /** The setting `threads`. */
  readonly #threads: string
  readonly #cores: number | undefined
  readonly #nodes: readonly Broker[]
  readonly #environment: ClusterOptions['environment']
  readonly #checkout: NonNullable<ClusterOptions['checkout']>
  readonly #mayEnd: readonly string[]
  readonly #removeData = (): void => rmSync(this.directory, { recursive: true, force: true })
  #nameServerProcess: OwnProcess | undefined

  /** `basePorts`: of the name server and the group, then of each further group. */
  private constructor(directory: string, basePorts: readonly number[], options: ClusterOptions) {
    const [basePort = 0] = basePorts
    this.directory = directory
    this.#ip = options.ip ?? '127.0.0.1'
    this.#host = options.ip === undefined ? this.#ip : `[${this.#ip}]`
    this.#threads = options.settings?.threads ?? layoutOfFile() ?? 'auto'
    this.#cores = options.cores ?? coresOfFile()
    this.#environment = options.environment
    this.#checkout = options.checkout ?? (() => ROOT)
    this.#mayEnd = options.mayEnd ?? []
    process.once('exit', this.#removeData)
    this.name = options.beside?.name ?? BROKER_NAME
    this.#hasNameServer = options.beside === undefined
    this.nameServer = options.beside?.cluster.nameServer ?? `${this.#host}:${basePort}`
    this.groupAddress = `${this.#host}:${basePort + GROUP_PORT_OFFSET}`
    const { nodes, joining = 0, together = [], witnesses, settings } = options
    this.#witnesses = witnesses ?? settings?.dLegerWitnesses?.split(';') ?? []
    this.#nodes = Array.from({ length: nodes + joining }, (_, index) => ({
      id: `n${index}`,
      address: `${this.#host}:${basePort + (index + 1) * BROKER_PORT_STEP}`,
      configPaths: ['', ...together].map((name) => join(directory, `n${index}${name}.conf`)),
      process: undefined,
      out: index >= nodes || options.later?.includes(`n${index}`) === true,
    }))
    for (const [at, name] of together.entries()) {
      this.#configureFurther(name, at + 1, basePorts[at + 1] ?? 0, options)
    }
    for (const [index, { configPaths, address }] of this.#nodes.entries()) {
      writeConfig(configPaths[0] ?? '', {
        ...this.#common(portIn(address)),
        ...this.#membership(index, nodes),
        ...this.#witnessesKnownTo(index, nodes),
        storePathRootDir: join(directory, `n${index}`),
        dLegerSelfId: `n${index}`,
        ...(options.groupAddress && { groupAddress: this.groupAddress }),
        ...(options.groupAddress === 'balanced' && {
          groupListenPort: String(this.groupPortOf(`n${index}`)),
        }),
        ...options.settings,
      })
      options.prepare?.(`n${index}`, join(directory, `n${index}`))
    }
  }

  /** Resolves when all nodes that are not for `later` are registered and one leads. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const directory = mkdtempSync(join(tmpdir(), 'cluster-'))
    mkdirSync(join(directory, 'logs'))
    const count = options.nodes + (options.joining ?? 0)
    const basePorts: number[] = []
    for (const _ of ['', ...(options.together ?? [])]) {
      basePorts.push(await freeBasePort(portOffsets(count)))
    }
    const cluster = new Cluster(directory, basePorts, options)
    // Not every test shows the logs when it fails.
    if (process.env.NODE_TEST_CONTEXT !== undefined && cluster.#threads !== 'auto') {
      process.stderr.write(`  ${basename(process.argv[1] ?? '')}: threads=${cluster.#threads}\n`)
    }
    try {
      await cluster.#start(options)
    } catch (error) {
      process.stderr.write(cluster.logs())
      await cluster.stop()
      throw error
    }
    return cluster
  }

  /** The `storePathRootDir` of a node. */
  storeOf(id: string): string {
    return join(this.directory, id)
  }

  get ids(): readonly string[] {
    return this.#nodes.map(({ id }) => id)
  }

  get runningIds(): readonly string[] {
    return this.#nodes.filter(({ out }) => !out).map(({ id }) => id)
  }

  addressOf(id: string): string {
    return this.#node(id).address
  }

  /** The address where the other members connect. */
  peerAddressOf(id: string): string {
    return `${this.#host}:${Number(portIn(this.addressOf(id))) + PEER_PORT_OFFSET}`
  }

  /** Where a replica listens for the group address, if that is `balanced`. */
  groupPortOf(id: string): number {
    return Number(portIn(this.addressOf(id))) + GROUP_LISTEN_OFFSET
  }

  /** @throws Error when it does not run. */
  pidOf(id: string): number {
    const pid = this.#node(id).process?.pid
    if (pid === undefined) throw new Error(`${id} does not run`)
    return pid
  }

  /** The whole log of a node, or of `namesrv`. */
  logOf(name: string): string {
    return readFileSync(this.#logPath(name), 'utf8')
  }

  /** Resolves with the node that leads and is registered as broker id 0. */
  leader(): Promise<string> {
    return eventually(
      async () => {
        const address = await leaderOf(this.nameServer, this.name)
        return this.#nodes.find((node) => node.address === address && !node.out)?.id
      },
      { what: 'a registered leader', limitMs: START_LIMIT_MS },
    )
  }

  /** Resolves when the name server knows that this node leads, a moment after it does. */
  async leads(id: string): Promise<void> {
    await eventually(async () => (await this.leader()) === id || undefined, {
      what: `the registration of ${id} as leader`,
      limitMs: START_LIMIT_MS,
    })
  }

  /** Resolves when every data replica that runs is registered, one of them as leader. */
  async whole(): Promise<void> {
    const wanted = this.#nodes
      .filter(({ id, out }) => !out && !this.#witnesses.includes(id))
      .map(({ address }) => address)
    await this.leader()
    await eventually(
      async () => {
        const known = await brokerIds(this.nameServer, this.name)
        const addresses = new Set(known.values())
        return known.has(0) && wanted.every((address) => addresses.has(address)) ? true : undefined
      },
      { what: 'the registration of all nodes', limitMs: START_LIMIT_MS },
    )
  }

  /** Signals one node. If the signal ends it, resolves when it has ended. */
  async kill(id: string, signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT'): Promise<void> {
    const node = this.#node(id)
    node.out = signal !== 'SIGCONT'
    if (signal === 'SIGKILL' || signal === 'SIGTERM') await node.process?.end(signal)
    else node.process?.signal(signal)
  }

  /** Waits until a node exits; its exit code, null after a signal. */
  async ended(id: string): Promise<number | null> {
    const node = this.#node(id)
    await node.process?.ended()
    node.out = true
    return node.process?.exitCode ?? null
  }

  /**
   * Like restart, but does not wait for the registration.
   * @throws Error when the node ends before it serves
   */
  async boot(id: string): Promise<void> {
    await this.#startNode(this.#node(id))
  }

  /** Starts a node that has ended on the store that it left. */
  async restart(id: string): Promise<void> {
    const node = this.#node(id)
    await this.#startNode(node)
    await this.whole()
  }

  /**
   * Kills the name server and starts a new one in its place. Resolves when all brokers have
   * registered.
   */
  async replaceNameServer(): Promise<void> {
    await this.restartNameServer()
    await this.whole()
  }

  /** The same, without waiting for brokers. */
  async restartNameServer(): Promise<void> {
    await this.#nameServerProcess?.end('SIGKILL')
    await this.#startNameServer()
  }

  /** Creates a topic at the leader and resolves when its route is known. */
  async createTopic(topic: string, queues = 8, credentials?: Credentials): Promise<void> {
    const leader = this.addressOf(await this.leader())
    await createTopic(leader, this.nameServer, topic, queues, '', credentials)
  }

  /** The last lines of every log, to show when a test has failed. */
  logs(): string {
    const names = [...(this.#hasNameServer ? ['namesrv'] : []), ...this.ids]
    const tails = names.map((name) => `--- ${name}\n${tail(this.#logPath(name))}\n`)
    return `--- threads=${this.#threads} cores=${this.#cores ?? 'all'}\n${tails.join('')}`
  }

  /** Ends all processes in its directory, clients too. Deletes it, unless `keepData` is set. */
  async stop({ keepData = false }: { keepData?: boolean } = {}): Promise<void> {
    await endProcessesIn(this.directory)
    process.off('exit', this.#removeData)
    if (!keepData) this.#removeData()
  }

  #configureFurther(
    name: string,
    at: number,
    basePort: number,
    { nodes, settings, groupAddress }: ClusterOptions,
  ): void {
    const portOf = (index: number): number => basePort + (index + 1) * BROKER_PORT_STEP
    const peers = this.#nodes
      .slice(0, nodes)
      .map(({ id }, index) => `${id}-${this.#host}:${portOf(index) + PEER_PORT_OFFSET}`)
    for (const [index, { id, configPaths }] of this.#nodes.entries()) {
      writeConfig(configPaths[at] ?? '', {
        ...this.#common(String(portOf(index))),
        ...(groupAddress === 'shared' && {
          groupAddress: `${this.#host}:${basePort + GROUP_PORT_OFFSET}`,
        }),
        brokerName: name,
        dLegerGroup: name,
        dLegerPeers: peers.join(';'),
        ...this.#witnessesKnownTo(index, nodes),
        dLegerSelfId: id,
        storePathRootDir: join(this.directory, `${id}-${name}`),
        ...settings,
      })
    }
  }

  #witnessesKnownTo(index: number, nodes: number): Record<string, string> {
    const known = this.#witnesses.filter((id) => id === `n${index}` || Number(id.slice(1)) < nodes)
    return known.length === 0 ? {} : { dLegerWitnesses: known.join(';') }
  }

  async #start({ nameServerSettings }: ClusterOptions): Promise<void> {
    if (this.#hasNameServer) {
      writeConfig(join(this.directory, 'namesrv.conf'), {
        listenPort: portIn(this.nameServer),
        bindAddress: this.#ip,
        kvConfigPath: join(this.directory, 'kvConfig.json'),
        ...nameServerSettings,
      })
      await this.#startNameServer()
    }
    const first = this.#nodes.filter((node) => !node.out)
    await Promise.all(first.map((node) => this.#startFirst(node)))
    if (first.length > 0) await this.whole()
  }

  async #startFirst(node: Broker): Promise<void> {
    try {
      await this.#startNode(node)
    } catch (error) {
      if (!this.#mayEnd.includes(node.id)) throw error
      node.out = true
    }
  }

  async #startNameServer(): Promise<void> {
    const configPath = join(this.directory, 'namesrv.conf')
    const command = programPath('mqnamesrv')
    this.#nameServerProcess = await this.#run(command, 'namesrv', [configPath])
  }

  async #startNode(node: Broker): Promise<void> {
    node.out = false
    const environment = this.#environment?.(node.id, this.directory)
    const onStarted = (started: OwnProcess): void => {
      node.process = started
    }
    const command = programPath('mqbroker', this.#checkout(node.id))
    node.process = await this.#run(command, node.id, node.configPaths, onStarted, environment)
  }

  /** Resolves when the command serves. */
  async #run(
    command: string,
    name: string,
    configPaths: readonly string[],
    onStarted: (process: OwnProcess) => void = () => {},
    environment: NodeJS.ProcessEnv = {},
  ): Promise<OwnProcess> {
    const started = new OwnProcess({
      command: process.execPath,
      args: [...coreOptions(this.#cores), command, ...configPaths.flatMap((path) => ['-c', path])],
      cwd: this.directory,
      env: { ...process.env, ...environment, RINGLEDGER_READY_FD: '3' },
      logPath: this.#logPath(name),
    })
    onStarted(started)
    const serving = new Promise<boolean>((resolve) => {
      started.readSteps((step) => {
        if (step === 'serving') resolve(true)
      })
    })
    const serves = await Promise.race([serving, started.ended().then(() => false)])
    if (!serves) throw new Error(`${name} ended:\n${tail(this.#logPath(name))}`)
    return started
  }

  /** One that joins knows the first members and itself. */
  #membership(index: number, nodes: number): Record<string, string> {
    const known = this.#nodes.filter((_, at) => at < nodes || at === index)
    const dLegerPeers = known.map(({ id }) => `${id}-${this.peerAddressOf(id)}`).join(';')
    return { dLegerPeers, ...(index < nodes ? {} : { joinsGroup: 'true' }) }
  }

  #common(listenPort: string): Record<string, string> {
    return {
      brokerClusterName: CLUSTER_NAME,
      brokerName: this.name,
      brokerIP1: this.#ip,
      bindAddress: this.#ip,
      listenPort,
      namesrvAddr: this.nameServer,
      enableDLegerCommitLog: 'true',
      dLegerGroup: this.name,
      mappedFileSizeCommitLog: String(SEGMENT_BYTES),
      ...(this.#threads === 'auto' ? {} : { threads: this.#threads }),
    }
  }

  #logPath(name: string): string {
    return join(this.directory, 'logs', `${name}.log`)
  }

  #node(id: string): Broker {
    const node = this.#nodes.find((candidate) => candidate.id === id)
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }
}

/**
 * One cluster for all tests of a file. Its logs are shown when one of them failed. Call the result
 * inside of tests. `prepare` runs before them, once the cluster serves; hooks of a file do not wait
 * for each other.
 */
export function useCluster(
  options: ClusterOptions,
  prepare: (cluster: Cluster) => Promise<void> = async () => {},
): () => Cluster {
  let cluster: Cluster | undefined
  let failed = false
  before(async () => {
    cluster = await Cluster.start(options)
    await prepare(cluster)
  })
  afterEach((context) => {
    if ('passed' in context && context.passed === false) failed = true
  })
  after(async () => {
    if (failed && cluster !== undefined) process.stderr.write(cluster.logs())
    await cluster?.stop()
  })
  return () => {
    if (cluster === undefined) throw new Error('the cluster did not start')
    return cluster
  }
}

/** Of the name server, and of each broker for clients, old clients and members. */
function portOffsets(nodes: number): number[] {
  const ofBrokers = Array.from({ length: nodes }, (_, index) => (index + 1) * BROKER_PORT_STEP)
  const ofClients = ofBrokers.flatMap((port) => [port + GROUP_LISTEN_OFFSET, port])
  const withVipPorts = [GROUP_PORT_OFFSET, ...ofClients].flatMap((port) => [port - 2, port])
  return [0, ...withVipPorts, ...ofBrokers.map((port) => port + PEER_PORT_OFFSET)]
}

function portIn(address: string): string {
  return address.slice(address.lastIndexOf(':') + 1)
}

function writeConfig(path: string, settings: Readonly<Record<string, string>>): void {
  writeFileSync(
    path,
    `${Object.entries(settings)
      .map((pair) => pair.join('='))
      .join('\n')}\n`,
  )
}

function tail(path: string): string {
  try {
    return readFileSync(path, 'utf8').trimEnd().split('\n').slice(-SHOWN_LOG_LINES).join('\n')
  } catch {
    return ''
  }
}
