/** A producer and a consumer group of each kind, which no procedure restarts. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Arguments, ClientDriver, type Program } from '../harness/client-driver.ts'
import { CLUSTER_NAME } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import type { Sent } from '../harness/messages.ts'
import { createTopic } from '../harness/name-server.ts'
import { programPath } from '../harness/programs.ts'
import { grpcClient } from '../harness/proxy.ts'
import { javaClient } from '../harness/tools.ts'
import { runCommand } from '../support/run-command.ts'
import { Checker } from './checker.ts'

export const TOPIC = 'Orders'
export const QUEUES = 4
const JAVA_GROUPS: Readonly<Record<string, Arguments>> = {
  push: {},
  orderly: { orderly: true },
  pop: { assigned: true },
  broadcast: { broadcast: true },
}
/** Acknowledgements that show that the cluster works. */
const SOME = 80
/** A popped message whose response was lost returns after a minute. */
const DELIVERY_LIMIT_MS = Number(process.env.DELIVERY_LIMIT_MS ?? 180_000)

/** Where the applications run. */
export interface Environment {
  readonly nameServer: string
  readonly directory: string
  readonly clusterName?: string
  /** The arguments of `ip` that run a command in the applications' network namespace. */
  readonly namespace?: readonly string[]
}

export class Applications {
  readonly checker: Checker = new Checker()
  readonly java: ClientDriver
  readonly #environment: Environment
  /** How many deliveries of each driver the checker has. */
  readonly #checked = new Map<ClientDriver, number>()
  #producer: LiveProducer | undefined

  constructor(environment: Environment) {
    this.#environment = environment
    this.java = this.#driver('java', (home) => javaClient('5.5.1', home), environment.nameServer)
  }

  /** `master`: its address. Without `endpoints` there is no gRPC consumer. */
  async start(master: string, endpoints?: string): Promise<void> {
    await createTopic(master, this.#environment.nameServer, TOPIC, QUEUES)
    await this.startOnTopic(endpoints)
  }

  /** The same, if `TOPIC` exists. */
  async startOnTopic(endpoints?: string): Promise<void> {
    const { clusterName = CLUSTER_NAME } = this.#environment
    const grpc = endpoints === undefined ? undefined : this.#driver('grpc', grpcClient, endpoints)
    await Promise.all(
      ['pop', 'grpc'].map((group) => this.admin('updateSubGroup', '-c', clusterName, '-g', group)),
    )
    await this.admin('setConsumeMode', '-c', clusterName, '-t', TOPIC, '-g', 'pop', '-m', 'POP')
    for (const [group, values] of Object.entries(JAVA_GROUPS)) await this.join(group, values)
    if (grpc !== undefined) {
      this.checker.addGroup('grpc')
      await grpc.call('push', { topic: TOPIC, group: 'grpc' })
    }
    const values = { topic: TOPIC, pauseMs: 200, patienceMs: 600_000 }
    this.#producer = new LiveProducer({ driver: this.java, values, round: 40 })
    await this.verify()
  }

  /** What was acknowledged until now. */
  get sent(): Sent[] {
    return [...(this.#producer?.sent ?? [])]
  }

  async admin(...words: string[]): Promise<string> {
    const { command, args } = this.#placed({
      command: process.execPath,
      args: [programPath('mqadmin'), ...words, '-n', this.#environment.nameServer],
    })
    const { code, stdout, stderr } = await runCommand(command, args)
    assert.equal(code, 0, `mqadmin ${words.join(' ')}\n${stdout}${stderr}`)
    return stdout
  }

  async join(group: string, values: Arguments = {}): Promise<void> {
    this.checker.addGroup(group)
    await this.java.call('join', { topic: TOPIC, group, member: group, ...values })
  }

  /** Waits for further acknowledgements, and then for the delivery of all so far. */
  async verify(): Promise<void> {
    await this.#producer?.more(SOME)
    const { sent } = this
    const isComplete = async () => this.#missing(sent).length === 0 || undefined
    const until = { what: 'all deliveries', limitMs: DELIVERY_LIMIT_MS, pauseMs: 200 }
    // The assertion names what is missing.
    await eventually(isComplete, until).catch(() => {})
    assert.deepEqual(this.#missing(sent), [])
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.#checked.keys(), (driver) => driver.kill()))
  }

  #missing(sent: readonly Sent[]): string[] {
    for (const [driver, count] of this.#checked) {
      for (const delivery of driver.deliveries.slice(count)) this.checker.onDelivery(delivery)
      this.#checked.set(driver, driver.deliveries.length)
    }
    return this.checker.missing(sent)
  }

  #placed(program: Program): Program {
    const { namespace } = this.#environment
    if (namespace === undefined) return program
    return { ...program, command: 'ip', args: [...namespace, program.command, ...program.args] }
  }

  #driver(name: string, program: (home: string) => Program, address: string): ClientDriver {
    const { directory } = this.#environment
    const logPath = join(directory, 'logs', `${name}.log`)
    const driver = new ClientDriver(this.#placed(program(join(directory, name))), address, logPath)
    this.#checked.set(driver, 0)
    return driver
  }
}
