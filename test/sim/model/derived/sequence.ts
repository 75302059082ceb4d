/** Runs a script about lanes and broadcasting. In the end, all is consumed and nothing is left. */
import { ResponseCode } from '@ringledger/protocol'
import { runMqadmin } from '../../broker/cluster/mqadmin.ts'
import { awaitNoProblem } from '../../broker/environment.ts'
import { ROUTE_INTERVAL_MS } from '../../broker/limits.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { sendOf } from '../../clients/producer.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import { sendRequest } from '../../requests.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { CLUSTER, Step } from '../script.ts'
import { CLEAN_INTERVAL_MS, HOUR_MS, SEGMENT_BYTES } from '../setup.ts'
import { Site } from '../site.ts'
import { INVISIBLE_MS, TOPIC } from './consumer.ts'
import { BASELINE, GRACE_MS, INTRUDER, Lanes } from './lanes.ts'
import { type Message, namesOf } from './messages.ts'
import { BROADCASTING, EXPIRY_MS, Readers } from './readers.ts'

const LANES = ['gray', 'blue']
/** Its length is odd, so that each mark meets each queue and each conduct. */
const MARKS = ['gray', undefined, 'gray', 'blue', 'gray']
const FILLER = 'x'.repeat(3_500)
const FINAL_ROUNDS = 40

export class DerivedSequence {
  readonly #cluster: Cluster
  readonly #setup: Step
  readonly #lanes: Lanes
  readonly #readers: Readers
  readonly #producer: Client
  readonly #messages: Message[] = []
  /** The broker groups that have the topic. */
  #routed: readonly Broker[]

  constructor(cluster: Cluster, setup: Step) {
    this.#cluster = cluster
    this.#setup = setup
    this.#routed = cluster.brokers.slice(0, setup.has('late') ? 1 : undefined)
    this.#lanes = new Lanes(cluster, setup, () => this.#routed)
    this.#readers = new Readers(cluster, setup, () => this.#routed)
    this.#producer = new Client(cluster, 'producer', APPLICATION)
    const settings = { laneGraceMs: GRACE_MS, broadcastReaderExpiryMs: EXPIRY_MS }
    for (const broker of cluster.brokers) new Site(cluster, broker).configure(settings)
  }

  async run(steps: readonly Step[]): Promise<void> {
    await this.#cluster.start()
    await this.#prepare()
    for (const step of steps) await this.#step(step)
    await this.#finish()
  }

  async #prepare(): Promise<void> {
    const grants = [
      [APPLICATION, `Group:${BASELINE},Group:${BROADCASTING}`],
      [INTRUDER, `Group:${BASELINE}--gray`],
    ] as const
    for (const [{ accessKey, secretKey }, groups] of this.#cluster.hasUsers ? grants : []) {
      await this.#cluster.administer(`createUser -u ${accessKey} -p ${secretKey}`)
      await this.#cluster.administer(
        `createAcl -s User:${accessKey} -r Topic:*,${groups} -a All -d Allow`,
      )
    }
    await this.#onRouted(`updateTopic -t ${TOPIC} -r 2 -w 2`)
    await this.#onRouted(`updateSubGroup -g ${BASELINE} --attributes +lane.property=lane`)
    await this.#onRouted(
      `updateSubGroup -g ${BROADCASTING} --attributes +message.model=broadcasting`,
    )
    await this.#run(`start ${BASELINE}`, `consume ${BASELINE}`)
  }

  async #onRouted(line: string): Promise<void> {
    for (const { address } of this.#routed) await this.#succeed(`${line} -b ${address}`)
  }

  async #succeed(line: string): Promise<void> {
    const { exitCode, output } = await this.#cluster.mqadmin(line.split(' '))
    ensure(exitCode === 0, `${line} fails: ${output}`)
  }

  async #run(...lines: string[]): Promise<void> {
    for (const line of lines) await this.#step(new Step(line))
  }

  async #step(step: Step): Promise<void> {
    const [lanes, readers, name] = [this.#lanes, this.#readers, step.word(0)]
    const broker = this.#routed[step.number('broker', 0) % this.#routed.length] as Broker
    this.#cluster.say('>>>', [step.verb, ...step.words].join(' '))
    const verbs: Record<string, () => Promise<unknown>> = {
      send: () => this.#send(broker, step),
      start: () => lanes.start(step),
      crash: () => lanes.crash(step),
      consume: () => lanes.consume(step),
      disable: () => this.#whenSpread(() => lanes.setEnabled(name, false)),
      enable: () => this.#whenSpread(() => lanes.setEnabled(name, true)),
      remove: () => lanes.remove(name),
      intrude: () => lanes.intrude(),
      join: () => readers.join(name),
      read: () => readers.read(name, step.option('does', 'ack')),
      drop: () => readers.drop(name),
      leave: () => readers.leave(name),
      abandon: () => this.#abandon(),
      failover: () => this.#failOver(broker, step),
      grow: () => this.#onRouted(`updateTopic -t ${TOPIC} -r 4 -w 4`),
      spread: () => this.#spread(),
      drain: () => this.#drain(broker),
      age: () => this.#age(),
      wait: () => this.#cluster.loop.pass(Number(name)),
      check: () => lanes.check(),
    }
    ensure(step.verb in verbs, `no step ${step.verb}`)
    await verbs[step.verb]?.()
  }

  /** On a broker group without the baseline, the command would create an ordinary consumer group. */
  async #whenSpread(change: () => Promise<void>): Promise<void> {
    if (this.#routed.length === this.#cluster.brokers.length) await change()
  }

  /** `send count=N [delayed]` */
  async #send(broker: Broker, step: Step): Promise<void> {
    const { writable = 0 } = (await this.#producer.queuesOf(broker, TOPIC)) ?? {}
    for (let left = writable && step.number('count', 1); left > 0; left--) {
      const number = this.#messages.length
      const [name, mark, tag] = [`m${number}`, MARKS[number % MARKS.length], 'AAAAAAB'[number % 7]]
      const [queueId, isDelayed] = [(number >> 1) % writable, step.has('delayed')]
      const extras = { ...(mark && { lane: mark }), ...(isDelayed && { DELAY: '2' }) }
      const draft = { body: name, properties: { UNIQ_KEY: name, TAGS: tag, ...extras } }
      const request = sendOf(TOPIC, [draft], { e: queueId })
      const { code, ext, remark } = await this.#producer.ask(broker.address, request)
      ensure(code === ResponseCode.SUCCESS, `a send fails: ${remark}`)
      const isWanted = tag === 'A' || !this.#setup.has('tagged')
      const message = { name, offsetMsgId: ext.msgId, broker, queueId, mark, isWanted, isDelayed }
      this.#messages.push({ ...message, mayBeExpired: false, mayRepeat: false })
      for (const model of [this.#lanes, this.#readers]) model.onSent(this.#messages[number])
    }
  }

  async #failOver(broker: Broker, step: Step): Promise<void> {
    for (const message of this.#messages) message.mayRepeat ||= message.broker === broker
    await broker.failOver(step.word(0), step.has('now') ? 0 : undefined)
  }

  async #spread(): Promise<void> {
    const added = this.#cluster.brokers[this.#routed.length]
    if (added === undefined) return
    await this.#succeed(`spread -b ${added.name} --now`)
    this.#routed = this.#cluster.brokers
    this.#lanes.onSpread(added)
  }

  /** Nobody consumes meanwhile, so it must end only if there is nothing to consume. */
  async #drain(broker: Broker): Promise<void> {
    if (this.#routed.length === 1) return
    const invocation = { command: 'drain', brokerName: broker.name, ordered: false } as const
    const { outcome, text } = await runMqadmin(broker, invocation, ROUTE_INTERVAL_MS + 4_000)
    ensure(outcome !== 'failed', `drain fails: ${text}`)
    const left = [...this.#lanes.owed(broker), ...this.#readers.owed(broker)]
    ensure(outcome !== 'done' || left.length === 0, `drain abandons ${namesOf(left)}`)
  }

  /** Retention deletes all that was sent so far. */
  async #age(): Promise<void> {
    const { loop } = this.#cluster
    const request = sendRequest('Filler', FILLER, { c: 'TBW102', d: 1, i: '' })
    await loop.pass(INVISIBLE_MS)
    for (const { address } of this.#routed) {
      for (let bytes = 0; bytes < 2 * SEGMENT_BYTES; bytes += FILLER.length) {
        await this.#producer.ask(address, request)
      }
    }
    for (const message of this.#messages) message.mayBeExpired = true
    this.#cluster.age(80 * HOUR_MS)
    await loop.pass(8 * CLEAN_INTERVAL_MS)
  }

  /** All readers crash. */
  async #abandon(): Promise<void> {
    for (const name of this.#readers.names) await this.#readers.leave(name, false)
    await this.#cluster.loop.pass(EXPIRY_MS)
  }

  async #finish(): Promise<void> {
    const [lanes, readers] = [this.#lanes, this.#readers]
    await this.#run(`start ${BASELINE}`, ...LANES.map((lane) => `crash ${lane}`), 'wait 1200')
    for (let round = 0; ; round++) {
      await this.#run(`consume ${BASELINE}`, ...readers.names.map((name) => `read ${name}`))
      const [ofLanes, ofReaders] = [lanes.owed(), readers.owed()]
      const lag = ofLanes.length + ofReaders.length === 0 ? await lanes.lag() : undefined
      if (lag === 0) break
      const isLate = round >= FINAL_ROUNDS
      ensure(!isLate || ofLanes.length === 0, `G and its lanes lose ${namesOf(ofLanes)}`)
      ensure(!isLate || ofReaders.length === 0, `a reader loses ${namesOf(ofReaders)}`)
      ensure(!isLate, `G and its lanes keep a lag of ${lag}`)
      await this.#cluster.loop.pass(500)
    }
    await this.#run('check', ...readers.names.map((name) => `leave ${name}`), 'wait 1000')
    for (const lane of LANES) {
      // docs/limitations.md: "The stored offset of an unordered POP or gRPC consumer group is up to
      // about 7 s behind"
      for (let round = 0; ; round++) {
        const rejection = await lanes.remove(lane)
        if (rejection === '') break
        ensure(round < 10, `the lane ${lane} cannot be removed: ${rejection}`)
        await this.#run('wait 1000', `consume ${BASELINE}`)
      }
    }
    await this.#run(`crash ${BASELINE}`)
    await awaitNoProblem(this.#cluster.loop, () => this.#remainder())
    await this.#succeed(`consumerProgress -c ${CLUSTER}`)
  }

  #remainder(): string | undefined {
    for (const { name, store } of this.#cluster.brokers.flatMap(({ nodes }) => nodes)) {
      const pair = [...store.state.offsetPairs()].find(({ group }) => /--|#/.test(group))
      if (pair !== undefined) return `${name} keeps offsets in ${pair.topic} of ${pair.group}`
    }
    return undefined
  }
}
