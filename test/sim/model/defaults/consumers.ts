/** The running consumers of all consumer groups. They tell the books what they get and want. */
import { awaitNoProblem } from '../../broker/environment.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { type Application, type Filter, Instance, type Kind } from '../deployments/instance.ts'
import { FILTERS } from '../deployments/sequence.ts'
import type { Step } from '../script.ts'
import type { Books } from './books.ts'
import type { Routes } from './routes.ts'

/** An operator creates it with `-o true`. */
export const ORDERED_GROUP = 'O'
/** A consumer has started when every broker group has served it, and it has run for this long. */
const START_MS = 1_000

interface Consumer extends Application {
  readonly slot: string
  readonly instance: Instance
  hasStarted: boolean
}

export class Consumers {
  readonly #cluster: Cluster
  readonly #books: Books
  readonly #routes: Routes
  #running: Consumer[] = []
  #startCount = 0

  constructor(cluster: Cluster, books: Books, routes: Routes) {
    this.#cluster = cluster
    this.#books = books
    this.#routes = routes
  }

  /**
   * `start GROUP SLOT topics=T,U as=KIND filter=NAME does=ack|fail|reject`: replaces the consumer
   * in that slot. Unless it does `ack`, every second message fails whenever it gets it.
   */
  async start(step: Step): Promise<void> {
    const { loop } = this.#cluster
    const [group, slot] = [step.word(0), step.word(1)]
    await this.stop(group, slot, false)
    const application = this.#applicationOf(group, step)
    const filter = FILTERS[step.option('filter', 'all')] as Filter
    const name = `${group}-${slot}${++this.#startCount}`
    const kind = step.option('as', 'pop') as Kind
    const instance = new Instance(this.#cluster, application, name, kind, filter)
    const consumer = { ...application, slot, instance, hasStarted: false }
    this.#running.push(consumer)
    await awaitNoProblem(loop, () => {
      const isServed = this.#routes.brokers.every((broker) => instance.servedAt.has(broker))
      return isServed ? undefined : `${name} is never served`
    })
    await loop.pass(START_MS)
    for (const topic of application.topics) this.#books.onSubscribed(group, topic)
    this.applyFilters()
    consumer.hasStarted = true
  }

  /** Without a slot, all consumers of the consumer group; without that either, all. */
  async stop(group: string, slot: string, crashes: boolean): Promise<void> {
    // A narrow filter that stayed alone would end the debts that the others still have.
    const widthOf = ({ instance }: Consumer): number => instance.filter.tags.length
    for (const consumer of this.#running.toSorted((a, b) => widthOf(a) - widthOf(b))) {
      if ((group && group !== consumer.group) || (slot && slot !== consumer.slot)) continue
      this.applyFilters()
      this.#running = this.#running.filter((one) => one !== consumer)
      await consumer.instance.stop(crashes).catch(() => {})
      this.applyFilters()
    }
  }

  /** Its consumers notice a new leader after different times. */
  onFailover(broker: Broker): void {
    for (const { instance } of this.#running) instance.onFailover(broker)
  }

  applyFilters(): void {
    for (const group of this.#books.groups) {
      for (const topic of this.#books.topicsOf(group)) {
        const all = this.#readersOf(group, topic)
        const started = all.filter(({ hasStarted }) => hasStarted)
        const tags = (started.length > 0 ? started : all).map(
          ({ instance }) => instance.filter.tags,
        )
        this.#books.applyFilters(group, topic, tags)
      }
    }
  }

  #readersOf(group: string, topic: string): Consumer[] {
    return this.#running.filter((one) => {
      return one.group === group && (topic.startsWith('%') || one.topics.includes(topic))
    })
  }

  #applicationOf(group: string, step: Step): Application {
    const conduct = step.option('does', 'ack')
    return {
      group,
      topics: step.option('topics', 'T').split(','),
      isOrdered: group === ORDERED_GROUP,
      handle: (instance, name, mayFail) => {
        const fails = mayFail && conduct !== 'ack' && Number(name.slice(1)) % 2 === 1
        this.#cluster.say(instance.name, `${fails ? 'fails' : 'consumes'} ${name}`)
        if (fails) this.#books.onFailed(group, name)
        else this.#books.onConsumed(group, name)
        return !fails
      },
      ...(conduct === 'reject' && {
        onDeadLetter: (name) => this.#books.onDeadLetter(group, name),
      }),
      owns: (instance, topic, queueId) => {
        const pullers = this.#readersOf(group, topic).filter((one) => one.instance.pulls)
        const owner = pullers[queueId % pullers.length]
        return queueId < this.#routes.queueCount && owner?.instance === instance
      },
    }
  }
}
