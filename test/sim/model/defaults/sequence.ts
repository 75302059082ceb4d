/**
 * Runs a script on brokers with default settings. Invariants: an acknowledged message leaves a
 * consumer group only by its acknowledgement, by a filter of all its consumers, or by an operator's
 * command; once the consumers have caught up, the log shrinks and sends work.
 */
import { awaitNoProblem } from '../../broker/environment.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { Ending } from '../../ending.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { QUEUES } from '../deployments/instance.ts'
import { CLUSTER, Step } from '../script.ts'
import { CLEAN_INTERVAL_MS, HOUR_MS } from '../setup.ts'
import { reached } from '../suspects.ts'
import { Books, type Debt, namesOf } from './books.ts'
import { Consumers, ORDERED_GROUP } from './consumers.ts'
import { Disks } from './disks.ts'
import { Operator } from './operator.ts'
import { FILLER_TOPIC, Producer } from './producer.ts'
import type { Routes } from './routes.ts'
import { Situation } from './situations.ts'

const TOPICS = ['T', 'U']
/** Retention's first round follows a start by six intervals. */
const ROUNDS_MS = 8 * CLEAN_INTERVAL_MS
/** For a check-back after 30 s, and for retries that move between pull and POP after 15 s. */
const PATIENCE_MS = 100_000
const SAMPLE_MS = 1_000
/** The newest snapshot keeps about two, beside the segment that is being written and the next. */
const EMPTY_LOG_SEGMENTS = 6
/** Pending messages stay where they are more than a quarter of the log. */
const PENDING_PER_SEGMENT = 10

export class DefaultsSequence {
  readonly #cluster: Cluster
  readonly #setup: Step
  readonly #routes: Routes = { brokers: [], queueCount: 0 }
  readonly #books: Books
  readonly #disks: Disks
  readonly #producer: Producer
  readonly #consumers: Consumers
  readonly #operator: Operator

  constructor(cluster: Cluster, setup: Step) {
    this.#cluster = cluster
    this.#setup = setup
    this.#books = new Books(() => cluster.loop.wallMs())
    this.#disks = new Disks(cluster)
    this.#producer = new Producer(cluster, this.#books, this.#disks)
    this.#consumers = new Consumers(cluster, this.#books, this.#routes)
    this.#operator = new Operator(cluster, this.#books, this.#consumers, this.#disks)
  }

  async run(steps: readonly Step[]): Promise<void> {
    const cluster = this.#cluster
    const { accessKey, secretKey } = APPLICATION
    await cluster.start()
    if (cluster.hasUsers) {
      await cluster.administer(`createUser -u ${accessKey} -p ${secretKey}`)
      await cluster.administer(`createAcl -s User:${accessKey} -r Topic:*,Group:* -a All -d Allow`)
    }
    await cluster.administer(`updateTopic -t ${FILLER_TOPIC} -r 1 -w 1`)
    await (this.#setup.has('narrow') ? this.#route(1, 1) : this.#run('grow'))
    for (const step of steps) await this.#step(step)
    await this.#finish()
  }

  async #run(...lines: string[]): Promise<void> {
    for (const line of lines) await this.#step(new Step(line))
  }

  async #step(step: Step): Promise<void> {
    const { brokers, loop } = this.#cluster
    this.#cluster.say('>>>', [step.verb, ...step.words].join(' '))
    await awaitNoProblem(loop, () =>
      brokers.every((one) => one.leader) ? undefined : 'none leads',
    )
    await this.#perform(step, brokers[step.number('broker', 0) % brokers.length] as Broker)
    this.#consumers.applyFilters()
    this.#producer.noteMoves()
    this.#disks.noteLeaders()
    if (this.#disks.hasDeleted && this.#owed().length > 0) reached.add(Situation.deletion)
  }

  async #perform(step: Step, broker: Broker): Promise<unknown> {
    const [operator, consumers, producer] = [this.#operator, this.#consumers, this.#producer]
    const [first, second] = [step.word(0), step.word(1)]
    const ifKnown = (run: () => Promise<unknown>) => this.#books.groups.includes(first) && run()
    const verbs: Record<string, () => unknown> = {
      send: () => this.#send(step),
      traffic: () => this.#traffic(Number(first)),
      fill: () => producer.fill(broker),
      producer: () => (first === 'start' ? void producer.start() : producer.stop()),
      start: () => this.#start(step),
      stop: () => consumers.stop(first, step.option('slot'), step.has('crash')),
      create: () => operator.create(first),
      subscribe: () => operator.subscribe(first, second),
      grow: () => this.#route(this.#cluster.brokers.length, QUEUES),
      letters: () => ifKnown(() => operator.listDeadLetters(first)),
      resend: () => ifKnown(() => operator.resend(first, second)),
      abandon: () => operator.abandon(),
      resume: () => operator.resume(),
      mqadmin: () => this.#giveUp(step),
      release: () => this.#release(broker),
      disk: () => this.#disks.fill(broker, first, Number(second)),
      free: () => this.#disks.free(),
      age: () => this.#age(Number(first), step.number('for', ROUNDS_MS)),
      wait: () => this.#cluster.loop.pass(Number(first)),
      failover: () => this.#failOver(broker, first),
      outage: () =>
        broker.nodes.findLast((one) => !one.isServing)?.stop(Ending.power, Number(first)),
    }
    ensure(step.verb in verbs, `no step ${step.verb}`)
    return await verbs[step.verb]?.()
  }

  async #route(brokerCount: number, queueCount: number): Promise<void> {
    const brokers = this.#cluster.brokers.slice(0, brokerCount)
    const where =
      brokerCount === this.#cluster.brokers.length ? `-c ${CLUSTER}` : `-b ${brokers[0]?.address}`
    for (const topic of TOPICS) {
      await this.#operator.insist(
        `updateTopic ${where} -t ${topic} -r ${queueCount} -w ${queueCount}`,
      )
    }
    Object.assign(this.#routes, { brokers, queueCount })
  }

  async #send(step: Step): Promise<void> {
    const { brokers, queueCount } = this.#routes
    const broker = brokers[step.number('broker', 0) % brokers.length] as Broker
    for (let left = step.number('count', 1); left > 0; left--) {
      const queueId = Math.floor(this.#cluster.random() * queueCount)
      await this.#producer.send(broker, step.word(0), queueId, step.word(1))
      this.#consumers.applyFilters()
    }
  }

  async #traffic(segments: number): Promise<void> {
    for (const broker of this.#cluster.brokers) await this.#producer.fill(broker, segments)
  }

  async #start(step: Step): Promise<void> {
    const isMissing = step.word(0) === ORDERED_GROUP && !this.#books.groups.includes(ORDERED_GROUP)
    if (isMissing) await this.#operator.create(ORDERED_GROUP)
    await this.#consumers.start(step)
  }

  /** A script stays valid without the step that has created the consumer group. */
  async #giveUp(step: Step): Promise<void> {
    const [group, topic] = [step.flag('-g'), step.flag('-t')]
    if (group !== undefined && !this.#books.groups.includes(group)) return
    if (group && topic && !this.#books.topicsOf(group).includes(topic)) return
    await this.#operator.giveUp(step.words.join(' '))
  }

  async #age(hours: number, durationMs: number): Promise<void> {
    this.#cluster.age(hours * HOUR_MS)
    await this.#cluster.loop.pass(durationMs)
  }

  async #failOver(broker: Broker, how: string): Promise<void> {
    this.#consumers.onFailover(broker)
    await broker.failOver(how, 0)
  }

  /** The operator does what a rejected send says, until sends work again. */
  async #release(broker: Broker): Promise<void> {
    const { loop } = this.#cluster
    this.#disks.free()
    await this.#age(80, ROUNDS_MS)
    for (let endMs = loop.nowMs + PATIENCE_MS; ; await loop.pass(SAMPLE_MS)) {
      const remark = await this.#producer.fill(broker, 1 / 4)
      if (remark === undefined) return
      ensure(loop.nowMs < endMs, `sends stay rejected: ${remark}`)
      if (remark.includes('Start their producers')) void this.#producer.start()
      const [, command] = /To give them up, run: mqadmin (.*)/.exec(remark) ?? []
      if (command === undefined) continue
      reached.add(Situation.printedCommand)
      await this.#operator.giveUp(command)
      await loop.pass(ROUNDS_MS)
    }
  }

  /** First with pending dead letters and open transactions, which must not keep the log either. */
  async #finish(): Promise<void> {
    const books = this.#books
    await this.#run('free', 'stop', 'producer stop', 'age 80')
    const kind = this.#setup.option('last', 'pop')
    for (const group of books.groups) {
      const topics = books.topicsOf(group)
      if (topics.length > 0) await this.#run(`start ${group} z topics=${topics} as=${kind}`)
    }
    await this.#awaitDelivery((debt) => !debt.isDeadLetter && !debt.message.isTransactional)
    await this.#awaitShortLog(Math.ceil(this.#producer.count / PENDING_PER_SEGMENT))
    await this.#run('producer start', 'resume')
    for (const group of books.groups)
      await this.#run(`resend ${group} ${kind === 'push' ? 'PULL' : 'POP'}`)
    await this.#awaitDelivery(() => true)
    await this.#awaitShortLog(0)
  }

  #owed(): Debt[] {
    return this.#books.debts().filter((debt) => !debt.isDeadLetter && this.#books.isDue(debt))
  }

  async #awaitDelivery(isMeant: (debt: Debt) => boolean): Promise<void> {
    const { loop } = this.#cluster
    for (const endMs = loop.nowMs + PATIENCE_MS; ; await loop.pass(SAMPLE_MS)) {
      const missing = this.#books.debts().filter(isMeant)
      if (missing.length === 0) return
      ensure(loop.nowMs < endMs, `${namesOf(missing)} never arrive`)
      const failed = missing.filter(({ hasFailed }) => hasFailed)
      for (const group of new Set(failed.map((debt) => debt.group))) {
        await this.#operator.listDeadLetters(group)
      }
    }
  }

  /** Days pass with other traffic, as they would in a cluster that works. */
  async #awaitShortLog(pendingSegments: number): Promise<void> {
    const { brokers, loop } = this.#cluster
    const most = EMPTY_LOG_SEGMENTS + pendingSegments
    for (const endMs = loop.nowMs + PATIENCE_MS; ;) {
      const remarks = await Promise.all(brokers.map((one) => this.#producer.fill(one, 3)))
      await this.#run('age 80')
      const { mostSegments } = this.#disks
      const rejection = remarks.find(Boolean)
      if (rejection === undefined && mostSegments <= most) break
      ensure(loop.nowMs < endMs, `the log keeps ${mostSegments} segments: ${rejection ?? ''}`)
    }
    for (const group of this.#books.groups) await this.#operator.listDeadLetters(group)
  }
}
