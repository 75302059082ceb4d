/**
 * Whole brokers and a name server in virtual time, on disks and networks without faults. Scripts
 * reach them only as users do: through sockets, `mqadmin`, signals, clocks and disk space.
 */

import { type Random, seededRandom } from '@ringledger/base'
import type { Finding } from '../../../packages/mqadmin/src/doctor/facts/facts.ts'
import { mqadminMain } from '../../../packages/mqadmin/src/main.ts'
import { FakeObjectStore } from '../../../packages/tier/src/objects/object-store-fake.ts'
import type { BucketAccess } from '../broker/backup/access.ts'
import { awaitNoProblem, type ReplicaEnvironment, type Shared } from '../broker/environment.ts'
import { EventLoop, type Host } from '../broker/event-loop.ts'
import { setLimits } from '../broker/limits.ts'
import { NameServers } from '../broker/name-servers.ts'
import { SimNode } from '../broker/node.ts'
import { Peers } from '../broker/peers.ts'
import { ADMIN, brokerNameOf, nameServersOf, type Scenario } from '../broker/settings.ts'
import { showSettings } from '../broker/shown-settings.ts'
import { Wires } from '../broker/sockets.ts'
import { SiteNode } from '../broker/standby/site-node.ts'
import { SimWitness } from '../broker/witness.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import type { SimNetwork } from '../network.ts'
import { Scheduler } from '../scheduler.ts'
import { CLUSTER } from './script.ts'

/** Until a change has reached the name server and the followers. */
export const PROPAGATION_MS = 30
const REGISTRATION_ATTEMPTS = 3
/** "The leader fails before it replicates a consumer offset, which it does every 200 ms." */
const OFFSETS_MS = 300

const scheduler = new Scheduler()

export class Broker implements ReplicaEnvironment {
  readonly name: string
  readonly scenario: Scenario
  readonly random: Random
  readonly loop: EventLoop
  readonly wires: Wires
  readonly nameServers: NameServers
  readonly network: SimNetwork
  readonly bucket: BucketAccess | undefined
  readonly nodes: readonly SimNode[]
  readonly witness: SimWitness | undefined
  readonly history: undefined
  readonly committedLog: undefined
  readonly say: Shared['say']
  readonly count: Shared['count']

  constructor(cluster: Cluster, scenario: Scenario, peers: Peers) {
    const objects = new Map<string, Buffer>()
    const wait = (): Promise<void> => cluster.loop.pass(0)
    this.name = brokerNameOf(scenario)
    this.scenario = scenario
    this.random = cluster.random
    this.loop = cluster.loop
    this.wires = cluster.wires
    this.nameServers = cluster.nameServers
    this.say = (who, text) => cluster.say(`${this.name} ${who}`, text)
    this.count = () => {}
    this.bucket = scenario.backup && {
      connect: () => new FakeObjectStore({ objects, wait }),
      checkStatus: () => {},
    }
    this.network = peers.connect(scenario, (at) => this.nodes[at] ?? this.witness!)
    const Node = scenario.standby ? SiteNode : SimNode
    this.nodes = Array.from({ length: scenario.nodes }, (_, at) => new Node(this, at))
    this.witness = scenario.hasWitness ? new SimWitness(this) : undefined
    for (const { settings } of this.nodes) showSettings(settings)
  }

  get leader(): SimNode | undefined {
    return this.nodes.find(({ isServing }) => isServing)
  }

  get address(): string {
    return `${this.leader?.host.address}:10911`
  }

  async settle(): Promise<void> {
    await awaitNoProblem(this.loop, () => {
      if (this.nodes.filter(({ isServing }) => isServing).length !== 1) return 'no replica leads'
      const late = this.nodes.slice(0, this.scenario.members).find(({ process }) => {
        return !process?.isStarted || process.isClosing || !process.registration?.isAdmitted
      })
      return late ? `${late.name} is not admitted` : this.witness?.problem
    })
    await this.loop.pass(PROPAGATION_MS)
  }

  /** Ends the leader, or all replicas. A single replica just restarts. */
  async failOver(how: string, afterMs: number = OFFSETS_MS): Promise<void> {
    await this.loop.pass(afterMs)
    const leader = this.leader as SimNode
    const { process } = leader
    if (how === 'stop') leader.stopInOrder()
    else if (how === 'kill') leader.stop(Ending.kill, 20)
    else for (const replica of [...this.nodes, this.witness]) replica?.stop(Ending.power, 20)
    await awaitNoProblem(this.loop, () => (leader.process === process ? 'it stays' : undefined))
    await this.settle()
  }
}

export interface CommandResult {
  readonly exitCode: number
  readonly output: string
}

export class Cluster {
  readonly random: Random
  readonly loop: EventLoop
  readonly wires: Wires
  readonly nameServers: NameServers
  readonly brokers: readonly Broker[]
  readonly hasUsers: boolean
  /** The requests that have failed, each as a text that contains its names. */
  readonly rejections: { readonly request: string; readonly atMs: number }[] = []
  /** Signs the commands of `mqadmin`. */
  operator = ADMIN
  /** A firewall for all sockets but those of replication. */
  isBlocked: (from: Host, to: Host) => boolean = () => false
  /** Clients get their routes from another name server than this one. */
  avoidedNameServer = ''
  readonly #print: ((line: string) => void) | undefined

  constructor(scenarios: readonly Scenario[], print?: (line: string) => void) {
    const first = scenarios[0] as Scenario
    scheduler.reset()
    setLimits(first.limits)
    process.env.RINGLEDGER_WASM = first.usesWebAssembly ? 'on' : 'off'
    this.#print = print
    this.hasUsers = first.hasUsers
    this.random = seededRandom(Math.imul(first.seed, 0x9e3779b1) ^ 0x30de1)
    this.loop = new EventLoop(scheduler, this.random)
    this.wires = new Wires(this.loop, (from, to) => this.isBlocked(from, to))
    this.nameServers = new NameServers(this.wires, nameServersOf(first))
    const peers = new Peers(scheduler, this.loop)
    this.brokers = scenarios.map((scenario) => new Broker(this, scenario, peers))
  }

  say(who: string, text: string): void {
    this.#print?.(`${(this.loop.nowMs / 1000).toFixed(3).padStart(8)} ${who} ${text}`)
  }

  async start(): Promise<void> {
    this.nameServers.start()
    for (const { nodes, witness, network } of this.brokers) {
      for (const replica of [...nodes, witness]) replica?.start()
      network.start()
    }
    await this.settle()
    await this.#awaitRegistrations()
  }

  /** The first registration also has to connect, so it may outlast `PROPAGATION_MS`. */
  async #awaitRegistrations(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const { output } = await this.mqadmin(['clusterList'])
      if (this.brokers.every(({ name }) => new RegExp(`${name} +0 `).test(output))) return
      ensure(attempt < REGISTRATION_ATTEMPTS, `a leader has not registered:\n${output}`)
    }
  }

  async settle(): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.settle()))
  }

  /** Steps all wall clocks, because hours of virtual time would take too long. */
  age(byMs: number): void {
    const replicas = this.brokers.flatMap(({ nodes, witness }) => [
      ...nodes,
      ...(witness ? [witness] : []),
    ])
    for (const { host } of [this.loop.director, ...replicas]) host.offsetMs += byMs
  }

  /** The hints are the lines that do not affect the exit code. */
  async doctor(...options: string[]): Promise<{ findings: Finding[]; hints: string }> {
    const { output } = await this.mqadmin(['doctor', '--json', ...options])
    const start = output.search(/^\[/m)
    ensure(start >= 0, `doctor fails: ${output}`)
    return { findings: JSON.parse(output.slice(start)), hints: output.slice(0, start) }
  }

  async mqadmin(
    words: readonly string[],
    onOutput?: (text: string) => void,
  ): Promise<CommandResult> {
    let output = ''
    const write = (text: string): void => {
      output += text
      onOutput?.(text)
    }
    const sink = { isTTY: false, write }
    const environment = {
      NAMESRV_ADDR: this.nameServers.addresses.join(';'),
      ...(this.hasUsers && {
        ROCKETMQ_ACCESS_KEY: this.operator.accessKey,
        ROCKETMQ_SECRET_KEY: this.operator.secretKey,
      }),
    }
    const exitCode = await mqadminMain(words, { stdout: sink, stderr: sink }, environment)
    this.say('mqadmin', `${words.join(' ')}: exit code ${exitCode}\n${output.trimEnd()}`)
    await this.loop.pass(PROPAGATION_MS)
    return { exitCode, output }
  }

  /** Repeats a command that says it has left out a replica: a restarted one registers late. */
  async onEveryReplica(words: readonly string[]): Promise<CommandResult> {
    for (let attempt = 1; ; attempt++) {
      const result = await this.mqadmin(words)
      if (!/ at \S+ is not registered/.test(result.output)) return result
      ensure(attempt < REGISTRATION_ATTEMPTS, `a replica has not registered:\n${result.output}`)
      await this.settle()
    }
  }

  /** Runs a command that must succeed on every broker group. */
  async administer(line: string): Promise<void> {
    const { exitCode, output } = await this.mqadmin(`${line} -c ${CLUSTER}`.split(' '))
    ensure(exitCode === 0, `${line} fails: ${output}`)
  }
}
