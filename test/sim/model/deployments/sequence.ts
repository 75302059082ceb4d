/**
 * Runs a script about a consumer group that an operator has created, and whose instances have
 * different filters. Invariant: a message that was sent after the creation is consumed by an
 * instance that wants it, unless instances have run of which none wanted it. No earlier one
 * arrives.
 */
import { ResponseCode } from '@ringledger/protocol'
import { APPLICATION } from '../../broker/settings.ts'
import { sendOf } from '../../clients/producer.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'
import type { Step } from '../script.ts'
import { Site } from '../site.ts'
import { one } from '../templates.ts'
import { type Application, type Filter, Instance, type Kind, QUEUES } from './instance.ts'

const GROUP = 'G'
const TOPIC = 'T'
const TAGS = ['A', 'A', 'B', 'B', 'C', 'D']
const KEYS = 4
export const FILTERS: Readonly<Record<string, Filter>> = {
  A: { expression: 'A', type: 'TAG', tags: 'A' },
  B: { expression: 'B', type: 'TAG', tags: 'B' },
  AB: { expression: 'A || B', type: 'TAG', tags: 'AB' },
  all: { expression: '*', type: 'TAG', tags: 'ABCD' },
  queryA: { expression: "missing > 1 OR TAGS = 'A'", type: 'SQL92', tags: 'A' },
  queryBC: { expression: "TAGS IN ('B', 'C')", type: 'SQL92', tags: 'BC' },
}
const ORDERS: Readonly<Record<string, string>> = {
  queue: ' -o true',
  key: ' -o true --attributes +order.level=key',
}
/** Until the log has a consumer's first offsets, and then says that the filters differ. */
const KNOWN_MS = 5_000
/** docs/concepts/delivery.md: "for a minute after" */
const ABSENT_MS = 60_000
/** For timeouts, retries, and the return of consumers after a failover. */
const DELIVERY_MS = 30_000
const SAMPLE_MS = 250

interface Message {
  readonly name: string
  /** With its broker group. */
  readonly key: string
  state: 'earlier' | 'owed' | 'unwanted' | 'consumed'
  hasFailed: boolean
}

export class DeploymentsSequence implements Application {
  readonly group: string = GROUP
  readonly topics: readonly string[] = [TOPIC]
  readonly isOrdered: boolean
  readonly #cluster: Cluster
  readonly #setup: Step
  readonly #producer: Client
  readonly #messages = new Map<string, Message>()
  /** By their names in the script. */
  readonly #instances = new Map<string, Instance>()
  /** Those whose filters the brokers must respect. */
  readonly #known = new Set<Instance>()
  #isCreated = false
  #startCount = 0

  constructor(cluster: Cluster, setup: Step) {
    this.#cluster = cluster
    this.#setup = setup
    this.#producer = new Client(cluster, 'producer', APPLICATION)
    this.isOrdered = setup.option('order') !== ''
    // Without the first, a new consumer group would find its backlog anyway.
    const settings = { accessMessageInMemoryMaxRatio: 0, enablePropertyFilter: true }
    for (const broker of cluster.brokers) new Site(cluster, broker).configure(settings)
  }

  async run(steps: readonly Step[]): Promise<void> {
    const cluster = this.#cluster
    const { accessKey, secretKey } = APPLICATION
    await cluster.start()
    if (cluster.hasUsers) {
      await cluster.administer(`createUser -u ${accessKey} -p ${secretKey}`)
      await cluster.administer(`createAcl -s User:${accessKey} -r Topic:*,Group:* -a All -d Allow`)
    }
    await cluster.administer(`updateTopic -t ${TOPIC} -r ${QUEUES} -w ${QUEUES}`)
    await this.#send(2 * KEYS)
    await cluster.administer(
      `updateSubGroup -g ${GROUP}${ORDERS[this.#setup.option('order')] ?? ''}`,
    )
    this.#isCreated = true
    try {
      for (const step of steps) await this.#perform(step)
      await this.#finish()
    } finally {
      for (const instance of this.#instances.values()) instance.isRunning = false
    }
  }

  handle(instance: Instance, name: string, mayFail: boolean): boolean {
    const message = this.#messages.get(name) as Message
    const what = `${instance.name} gets ${name}`
    this.#cluster.say(instance.name, `gets ${name}`)
    ensure(message.state !== 'earlier', `${what}, which is older than its consumer group`)
    if (message.state !== 'owed') return true
    const { filter, formerTags } = instance
    ensure(`${filter.tags}${formerTags}`.includes(name.charAt(0)), `${what} despite its filter`)
    const first = this.#owed().find(({ key }) => key === message.key)
    ensure(!this.isOrdered || first === message, `${what}, which overtakes ${first?.name}`)
    if (mayFail && !message.hasFailed && this.#cluster.random() < 0.2) {
      message.hasFailed = true
      return false
    }
    message.state = 'consumed'
    return true
  }

  owns(instance: Instance, topic: string, queueId: number): boolean {
    const all = [...this.#instances.values()]
    return all[(queueId + Number(topic !== TOPIC)) % all.length] === instance
  }

  async #perform(step: Step): Promise<void> {
    const cluster = this.#cluster
    const name = step.word(0)
    const filter = FILTERS[step.option('filter', 'all')] as Filter
    cluster.say('>>>', [step.verb, ...step.words].join(' '))
    switch (step.verb) {
      case 'send':
        return await this.#send(step.number('count', 1))
      case 'start':
        return await this.#start(name, step.option('as', 'pop') as Kind, filter)
      case 'stop':
        return await this.#stop(name, step.has('crash'))
      case 'refilter':
        return await this.#refilter(this.#instances.get(name), filter)
      case 'failover':
        return await this.#failOver(this.#brokerAt(step.number('broker', 0)), name)
      case 'change':
        return await cluster.administer(`updateSubGroup -g ${GROUP} -r 20`)
      case 'wait':
        return await cluster.loop.pass(Number(name))
      default:
        throw new Error(`no step ${step.verb}`)
    }
  }

  #brokerAt(index: number): Broker {
    const { brokers } = this.#cluster
    return brokers[index % brokers.length] as Broker
  }

  async #send(count: number): Promise<void> {
    const { loop, random } = this.#cluster
    for (let left = count; left > 0; left--) {
      const tag = one(random, TAGS)
      const name = `${tag}${this.#messages.size}`
      const number = Math.floor(random() * KEYS)
      const broker = this.#brokerAt(Math.floor(random() * 2))
      const state = this.#isCreated ? 'owed' : 'earlier'
      this.#messages.set(name, { name, key: `${broker.name} ${number}`, state, hasFailed: false })
      this.#excuse()
      const properties = { UNIQ_KEY: name, TAGS: tag, __SHARDINGKEY: `${number}` }
      const fields = { e: number % QUEUES, g: loop.wallMs() }
      const request = sendOf(TOPIC, [{ body: name, properties }], fields)
      const { code, remark } = await this.#producer.ask(broker.address, request)
      ensure(code === ResponseCode.SUCCESS, `a send fails: ${remark}`)
    }
  }

  async #start(name: string, kind: Kind, filter: Filter): Promise<void> {
    await this.#stop(name, false)
    const isOnly = this.#instances.size === 0
    const instance = new Instance(this.#cluster, this, `${name}${++this.#startCount}`, kind, filter)
    this.#instances.set(name, instance)
    // No other instance could pass a message before the brokers know this one.
    if (isOnly) this.#known.add(instance)
    await this.#awaitKnown(instance)
  }

  async #refilter(instance: Instance | undefined, filter: Filter): Promise<void> {
    // docs/limitations.md: behind a proxy, the former filter counts for 3 min.
    if (instance === undefined || instance.kind === 'proxy') return
    this.#known.delete(instance)
    instance.refilter(filter)
    await this.#awaitKnown(instance)
  }

  async #awaitKnown(instance: Instance): Promise<void> {
    const { brokers, loop } = this.#cluster
    this.#excuse()
    const hasReachedAll = (): boolean => instance.servedAt.size === brokers.length
    await this.#await(hasReachedAll, DELIVERY_MS, () => `${instance.name} is never served`)
    await loop.pass(KNOWN_MS)
    this.#known.add(instance)
  }

  async #stop(name: string, crashes: boolean): Promise<void> {
    const instance = this.#instances.get(name)
    if (instance === undefined) return
    this.#known.delete(instance)
    this.#instances.delete(name)
    this.#excuse()
    await instance.stop(crashes)
  }

  async #failOver(broker: Broker, how: string): Promise<void> {
    const instances = [...this.#instances.values()]
    for (const instance of instances) instance.onFailover(broker)
    await broker.failOver(how)
  }

  /** The last instance must get all that it wants, whichever filters the others had. */
  async #finish(): Promise<void> {
    for (const name of [...this.#instances.keys()].slice(0, -1)) await this.#stop(name, false)
    if (this.#instances.size === 0) await this.#start('last', 'pop', FILTERS.all as Filter)
    await this.#send(KEYS)
    const problem = (): string => `[${this.#owed().map(({ name }) => name)}] never arrive`
    await this.#await(() => this.#owed().length === 0, ABSENT_MS + DELIVERY_MS, problem)
  }

  async #await(isDone: () => boolean, limitMs: number, problem: () => string): Promise<void> {
    const { loop } = this.#cluster
    for (const endMs = loop.nowMs + limitMs; !isDone(); await loop.pass(SAMPLE_MS)) {
      ensure(loop.nowMs < endMs, problem())
    }
  }

  /** Call it before an instance can pass a message: when one is sent, or the instances change. */
  #excuse(): void {
    if (this.#instances.size === 0) return
    const wanted = Array.from(this.#known, ({ filter }) => filter.tags).join('')
    for (const message of this.#owed()) {
      if (!wanted.includes(message.name.charAt(0))) message.state = 'unwanted'
    }
  }

  #owed(): Message[] {
    return [...this.#messages.values()].filter(({ state }) => state === 'owed')
  }
}
