/** A producer and a consumer group of each kind, which no procedure restarts. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Arguments, ClientDriver, type Program } from '../harness/client-driver.ts'
import { CLUSTER_NAME, type Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import type { Sent } from '../harness/messages.ts'
import { mqadmin } from '../harness/mqadmin.ts'
import { createTopic } from '../harness/name-server.ts'
import { grpcClient } from '../harness/proxy.ts'
import { javaClient } from '../harness/tools.ts'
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

export class Applications {
  readonly checker: Checker = new Checker()
  readonly java: ClientDriver
  readonly #cluster: Cluster
  /** How many deliveries of each driver the checker has. */
  readonly #checked = new Map<ClientDriver, number>()
  #producer: LiveProducer | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.java = this.#driver('java', (home) => javaClient('5.5.0', home), cluster.nameServer)
  }

  /** `master`: its address. Without `endpoints` there is no gRPC consumer. */
  async start(master: string, endpoints?: string): Promise<void> {
    const grpc = endpoints === undefined ? undefined : this.#driver('grpc', grpcClient, endpoints)
    await createTopic(master, this.#cluster.nameServer, TOPIC, QUEUES)
    await Promise.all(
      ['pop', 'grpc'].map((group) => this.admin('updateSubGroup', '-c', CLUSTER_NAME, '-g', group)),
    )
    await this.admin('setConsumeMode', '-c', CLUSTER_NAME, '-t', TOPIC, '-g', 'pop', '-m', 'POP')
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

  admin(...words: string[]): Promise<string> {
    return mqadmin([...words, '-n', this.#cluster.nameServer])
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

  #driver(name: string, program: (home: string) => Program, address: string): ClientDriver {
    const { directory } = this.#cluster
    const logPath = join(directory, 'logs', `${name}.log`)
    const driver = new ClientDriver(program(join(directory, name)), address, logPath)
    this.#checked.set(driver, 0)
    return driver
  }
}
