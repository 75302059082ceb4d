/** Runs a script about SQS queues. In the end, every message is deleted and nothing is counted. */
import type { Account } from '../../../../packages/mqadmin/src/queries/consumer-groups.ts'
import { ADMIN, APPLICATION } from '../../broker/settings.ts'
import { ensure } from '../../failure.ts'
import { sendRequest } from '../../requests.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { Step } from '../script.ts'
import { CLEAN_INTERVAL_MS, HOUR_MS, SEGMENT_BYTES } from '../setup.ts'
import { Site } from '../site.ts'
import { isSure, type Message, Queue, type Span } from './queue.ts'
import { Worker } from './worker.ts'

const INTRUDER = { accessKey: 'intruder', secretKey: 'intruder-secret' }
const FILLER = 'x'.repeat(3_500)
const KEYS = 4
const DELAY_MS = 1_000
/** Timers are due within this time of their delivery time. */
const TIMER_MS = 1_100
/** An expired message is gone after this time. */
const EXPIRY_MS = 11_000
const MAX_ATTEMPTS = 20
const FINAL_ROUNDS = 60
/** docs/operate/doctor.md: `groupBehind` after 10 min. */
const BEHIND_MS = 600_000

export class QueuesSequence {
  readonly #cluster: Cluster
  readonly #queues = [new Queue('jobs', false), new Queue('orders', true)]
  readonly #worker: Worker
  readonly #admin: Worker
  readonly #paused = new Set<Broker>()
  #sentCount = 0
  #skippedMs = 0
  #hasAged = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#worker = new Worker(cluster, 'gateway', APPLICATION)
    this.#admin = new Worker(cluster, 'admin', ADMIN)
    // Without this, a receive would find the backlog of a new consumer group anyway.
    const settings = { accessMessageInMemoryMaxRatio: 0 }
    for (const broker of cluster.brokers) new Site(cluster, broker).configure(settings)
  }

  async run(steps: readonly Step[]): Promise<void> {
    const cluster = this.#cluster
    await cluster.start()
    const grants = [
      [APPLICATION, 'Topic:*,Group:*'],
      [INTRUDER, 'Topic:other,Group:other'],
    ] as const
    for (const [{ accessKey, secretKey }, resources] of cluster.hasUsers ? grants : []) {
      await cluster.administer(`createUser -u ${accessKey} -p ${secretKey}`)
      await cluster.administer(`createAcl -s User:${accessKey} -r ${resources} -a All -d Allow`)
    }
    for (const queue of this.#queues) await this.#create(queue)
    for (const step of steps) await this.#step(step)
    await this.#finish()
  }

  async #create(queue: Queue): Promise<void> {
    await this.#cluster.administer(`updateTopic -t ${queue.name} -r 1 -w 1`)
    await this.#configure(queue)
  }

  async #configure({ name, isFifo, periodMs, delayMs }: Queue): Promise<void> {
    const order = isFifo ? ',+order.level=key -o true' : ''
    const periods =
      periodMs === undefined
        ? ''
        : `,+sqs.retention.seconds=${periodMs / 1_000},+sqs.delay.seconds=${delayMs / 1_000}`
    await this.#cluster.administer(
      `updateSubGroup -g ${name} --attributes +sqs.topic=${name}${periods}${order}`,
    )
  }

  /** `set QUEUE days=N [delay=SECONDS]`, before the first send. */
  async #set(queue: Queue, step: Step): Promise<void> {
    queue.periodMs = step.number('days', 4) * 24 * HOUR_MS
    queue.delayMs = step.number('delay', 0) * 1_000
    await this.#configure(queue)
  }

  async #step(step: Step): Promise<void> {
    const cluster = this.#cluster
    const broker = cluster.brokers[step.number('broker', 0) % cluster.brokers.length] as Broker
    const queue = this.#queues.find(({ name }) => name === step.word(0)) as Queue
    cluster.say('>>>', [step.verb, ...step.words].join(' '))
    const verbs: Record<string, () => Promise<unknown>> = {
      send: () => this.#amid(broker, step, () => this.#send(queue, broker, step)),
      receive: () => this.#receiveAmid(queue, broker, step),
      fail: () => this.#failAll(queue, broker, step),
      delete: () => this.#usePicked(queue, step, undefined),
      extend: () => this.#usePicked(queue, step, step.number('by', 0)),
      notify: () => this.#notify(queue),
      intrude: () => this.#intrude(queue, broker),
      purge: () => this.#purge(queue),
      recreate: () => this.#recreate(queue),
      failover: () => broker.failOver(step.word(0), step.has('now') ? 0 : undefined),
      pause: () => this.#setPaused(broker, true),
      resume: () => Promise.all([...this.#paused].map((one) => this.#setPaused(one, false))),
      grow: () => cluster.administer('updateTopic -t jobs -r 2 -w 2'),
      skip: async () => this.#skip(1_000 * Number(step.word(0))),
      set: () => this.#set(queue, step),
      age: () => this.#age(broker, step),
      wait: () => cluster.loop.pass(Number(step.word(0))),
      check: () => this.#check(),
    }
    ensure(step.verb in verbs, `no step ${step.verb}`)
    await verbs[step.verb]?.()
  }

  /** `amid=HOW`: the leader ends during the calls. */
  async #amid(broker: Broker, step: Step, calls: () => Promise<void>): Promise<void> {
    const how = step.option('amid')
    await Promise.all([calls(), how && broker.failOver(how, 6 * this.#cluster.random())])
  }

  #spanFrom(fromMs: number): Span {
    return { fromMs, toMs: this.#cluster.loop.nowMs, skippedMs: this.#skippedMs }
  }

  /** `send QUEUE count=N key=K [id=NAME] [delayed] [together]` */
  async #send(queue: Queue, broker: Broker, step: Step): Promise<void> {
    const count = step.number('count', 1)
    const perCall = step.has('together') ? count : 1
    for (let at = 0; at < count; at += perCall) {
      const key = queue.isFifo ? `key${(step.number('key', 0) + (at >> 1)) % KEYS}` : undefined
      const names = Array.from({ length: perCall }, () => `m${this.#sentCount++}`)
      await this.#sendCall(queue, broker, step, names, key)
    }
  }

  /** A failed call is repeated. */
  async #sendCall(
    queue: Queue,
    broker: Broker,
    step: Step,
    names: readonly string[],
    key: string | undefined,
  ): Promise<void> {
    const { loop } = this.#cluster
    const [fromMs, hasTimer] = [loop.nowMs, step.has('delayed')]
    const all = names.map((name) => {
      const deduplicationId = key && `${key}-${step.option('id', name)}`
      const deliveryTimestamp = hasTimer ? Date.now() + DELAY_MS : undefined
      const messageId = `id-${name}`
      return { name, system: { messageId, messageGroup: key, deduplicationId, deliveryTimestamp } }
    })
    const send = async () => broker.leader && (await this.#worker.send(broker.address, queue, all))
    let [stored, attempt] = [await send(), 1]
    for (; stored === undefined; stored = await send()) {
      ensure(++attempt <= MAX_ATTEMPTS, `the send of ${names} keeps failing`)
      await loop.pass(500)
    }
    const sent = this.#spanFrom(fromMs)
    const isDelayed = hasTimer || queue.delayMs > 0
    const lateMs = hasTimer ? DELAY_MS + TIMER_MS : queue.delayMs
    const latestMs = this.#paused.size > 0 ? Infinity : sent.toMs + lateMs
    const hiddenUntil = isDelayed
      ? ([fromMs + queue.delayMs, latestMs] as const)
      : ([0, 0] as const)
    for (const [at, { name, system }] of all.entries()) {
      // Only a key can lead to another broker group.
      const { id = '', broker: owner = broker.name } = stored[at] ?? {}
      const { messageId, deduplicationId } = system
      const state = { hiddenUntil, handles: [], isDelayed, isUnsure: attempt > 1 && !key }
      queue.onSent({ name, id: messageId, broker: owner, key, deduplicationId, sent, ...state }, id)
    }
  }

  /** The pop of a receive that a stop has ended may run for as long as that leader does. */
  async #receiveAmid(queue: Queue, broker: Broker, step: Step): Promise<void> {
    const { leader } = broker
    let hasEmpty = false
    await this.#amid(broker, step, async () => {
      hasEmpty = await this.#receive(queue, broker, step)
    })
    if (hasEmpty && step.option('amid') === 'stop')
      queue.onEndedReceive(broker.name, leader.endedMs)
  }

  /** `receive QUEUE count=N timeout=MS [wait=MS] [workers=N]`. True if a response was empty. */
  async #receive(queue: Queue, broker: Broker, step: Step): Promise<boolean> {
    const { loop } = this.#cluster
    const [fromMs, timeoutMs, waitMs] = [
      loop.nowMs,
      step.number('timeout', 1_000),
      step.number('wait', 0),
    ]
    const wanted = {
      batchSize: step.number('count', 1),
      invisibleDuration: timeoutMs,
      longPollingTimeout: waitMs,
    }
    const owed = this.#paused.has(broker)
      ? []
      : queue.receivable(broker.name, fromMs + waitMs - 200 * Math.sign(waitMs))
    let hasEmpty = false
    const receive = async (): Promise<number> => {
      const deliveries = await this.#worker.receive(broker, queue, wanted)
      const span = this.#spanFrom(fromMs)
      ensure(!this.#paused.has(broker) || !deliveries?.length, 'a paused broker group delivers')
      const names = deliveries?.map(({ name }) => name) ?? []
      for (const [at, one] of deliveries?.entries() ?? [])
        queue.onReceived(one, names.slice(0, at), span, timeoutMs)
      hasEmpty ||= deliveries?.length === 0
      if (deliveries !== undefined || this.#paused.has(broker)) return deliveries?.length ?? 0
      ensure(step.option('amid') !== '', `a receive from ${queue.name} fails`)
      for (const one of queue.open(broker.name)) one.isUnsure = true
      return 0
    }
    const counts = await Promise.all(Array.from({ length: step.number('workers', 1) }, receive))
    // A leader that stops ends its long polls at once.
    const isEnough = counts.some(Boolean) || owed.length === 0 || step.option('amid') !== ''
    ensure(isEnough, `a receive misses ${owed.map(({ name }) => name)}`)
    return hasEmpty
  }

  /**
   * `fail QUEUE count=N`: a worker releases every job at once. Each message that is visible must be
   * received all the same, within two receives per message. An unsure one may have a duplicate.
   */
  async #failAll(queue: Queue, broker: Broker, step: Step): Promise<void> {
    if (this.#paused.has(broker)) return
    const countsOf = (all: Message[]) => all.map((one) => [one, one.handles.length] as const)
    const owed = countsOf(queue.receivable(broker.name, this.#cluster.loop.nowMs))
    const bound = 2 * (queue.open().length + queue.messages.filter((one) => one.isUnsure).length)
    for (let turn = 0; ; turn++) {
      const unseen = owed.filter(([one, count]) => one.handles.length === count)
      if (unseen.length === 0) return
      ensure(turn <= bound, `${turn} receives starve ${unseen.map(([{ name }]) => name)}`)
      const before = countsOf(queue.messages)
      await this.#receive(queue, broker, step)
      for (const [one, count] of before) {
        for (const handle of one.handles.slice(count)) await this.#use(queue, one, handle, 0)
      }
    }
  }

  /** `pick=N [old]`: with `old`, a handle whose message was deleted or received again. */
  async #usePicked(queue: Queue, step: Step, byMs: number | undefined): Promise<void> {
    const all = queue.messages.flatMap((message) =>
      message.handles
        .filter((one) => step.has('old') === (message.isDeleted || one !== message.handles.at(-1)))
        .map((handle) => ({ message, handle })),
    )
    const picked = all[step.number('pick', 0) % all.length]
    if (picked !== undefined) await this.#use(queue, picked.message, picked.handle, byMs)
  }

  async #use(queue: Queue, message: Message, handle: string, byMs?: number): Promise<void> {
    // The gateway rejects a handle after 12 hours.
    if (message.handles.indexOf(handle) < (message.agedHandleCount ?? 0)) return
    const { brokers, loop } = this.#cluster
    const { address } = brokers.find(({ name }) => name === message.broker) as Broker
    const fromMs = loop.nowMs
    const isAccepted = await this.#worker.use(address, queue, handle, byMs)
    if (byMs === undefined) queue.onDeleted(message, handle, isAccepted, this.#spanFrom(fromMs))
    else queue.onExtended(message, handle, isAccepted, [fromMs + byMs, loop.nowMs + byMs])
  }

  async #notify(queue: Queue): Promise<void> {
    for (const broker of this.#cluster.brokers.filter((one) => !this.#paused.has(one))) {
      const [owed] = queue.receivable(broker.name, this.#cluster.loop.nowMs)
      const hasMessage = await this.#worker.hasMessage(broker, queue)
      ensure(hasMessage || owed === undefined, `a notification misses ${owed?.name}`)
    }
  }

  async #intrude(queue: Queue, broker: Broker): Promise<void> {
    if (!this.#cluster.hasUsers) return
    const intruder = new Worker(this.#cluster, 'intruder', INTRUDER)
    const wanted = { batchSize: 1, invisibleDuration: 1_000, longPollingTimeout: 0 }
    const handle = queue
      .open()
      .findLast(({ handles }) => handles.length > 0)
      ?.handles.at(-1)
    const results = [
      await intruder.receive(broker, queue, wanted),
      await intruder.send(broker.address, queue, [
        { name: 'foreign', system: { messageId: 'foreign' } },
      ]),
      handle && (await intruder.use(broker.address, queue, handle)),
    ]
    ensure(!results.some(Boolean), `a user without permission uses ${queue.name}`)
    await intruder.client.close()
  }

  /** A purge leaves delayed messages, so it waits for them. */
  async #purge(queue: Queue): Promise<void> {
    if (this.#paused.size > 0) return
    await this.#awaitTimers(queue)
    const line = `skipAccumulatedMessage -g ${queue.name} -t ${queue.name} --dropRetries`
    const { exitCode, output } = await this.#cluster.mqadmin(line.split(' '))
    ensure(exitCode === 0, `${line} fails: ${output}`)
    for (const one of queue.messages) Object.assign(one, { isDeleted: true })
  }

  async #awaitTimers(queue: Queue): Promise<void> {
    if (queue.open().some((one) => one.isDelayed))
      await this.#cluster.loop.pass(DELAY_MS + TIMER_MS)
  }

  async #recreate(queue: Queue): Promise<void> {
    await this.#awaitTimers(queue)
    await this.#cluster.administer(`deleteSubGroup -g ${queue.name} -r true --force`)
    await this.#cluster.administer(`deleteTopic -t ${queue.name}`)
    queue.messages = []
    await this.#create(queue)
  }

  async #setPaused(broker: Broker, isPaused: boolean): Promise<void> {
    const line = `updateBrokerConfig --brokerName ${broker.name} -k pauseConsumption -v ${isPaused}`
    const { exitCode, output } = await this.#cluster.onEveryReplica(line.split(' '))
    ensure(exitCode === 0, `${line} fails: ${output}`)
    new Site(this.#cluster, broker).configure({ pauseConsumption: isPaused })
    if (isPaused) this.#paused.add(broker)
    else this.#paused.delete(broker)
    const latestMs = isPaused ? Infinity : this.#cluster.loop.nowMs + DELAY_MS + TIMER_MS
    for (const one of this.#queues.flatMap((queue) => queue.open())) {
      if (one.isDelayed) one.hiddenUntil = [one.hiddenUntil[0], latestMs]
    }
  }

  #skip(byMs: number): void {
    this.#cluster.age(byMs)
    this.#skippedMs += byMs
    for (const queue of this.#queues) queue.onSkipped()
  }

  /** All that was sent so far outlives the log's period. `amid=HOW`: a leader ends meanwhile. */
  async #age(broker: Broker, step: Step): Promise<void> {
    const { brokers, loop } = this.#cluster
    const request = sendRequest('Filler', FILLER, { c: 'TBW102', d: 1, i: '' })
    for (const { address } of brokers) {
      for (let bytes = 0; bytes < 2 * SEGMENT_BYTES; bytes += FILLER.length) {
        await this.#worker.client.ask(address, request)
      }
    }
    this.#hasAged = true
    this.#skip(80 * HOUR_MS)
    for (const queue of this.#queues) queue.onAged(this.#skippedMs)
    const how = step.option('amid')
    // A move that a failover interrupts can repeat the messages of a standard queue.
    for (const one of how ? (this.#queues[0] as Queue).open(broker.name) : []) one.isUnsure = true
    if (how) await broker.failOver(how, 3 * CLEAN_INTERVAL_MS * this.#cluster.random())
    await loop.pass(8 * CLEAN_INTERVAL_MS)
    if (this.#queues.every(({ periodMs }) => periodMs === undefined) || this.#paused.size > 0)
      return
    await loop.pass(EXPIRY_MS)
    for (const queue of this.#queues) queue.onSwept(this.#skippedMs)
  }

  async #check(): Promise<void> {
    const { brokers, loop } = this.#cluster
    for (const queue of this.#queues) {
      for (const broker of brokers) {
        const fromMs = loop.nowMs
        const counts = await this.#admin.counts(broker, queue)
        queue.checkCounts(broker.name, this.#spanFrom(fromMs), counts)
      }
    }
    await this.#checkDoctor()
  }

  /** No worker is connected, because a gateway may restart at any time. */
  async #checkDoctor(): Promise<void> {
    const { loop } = this.#cluster
    await this.#worker.client.close()
    const fromMs = loop.nowMs
    const { findings } = await this.#cluster.doctor()
    const isOld = ({ sent }: Message, ageMs: number): boolean =>
      loop.nowMs - sent.fromMs + this.#skippedMs - sent.skippedMs >= ageMs
    for (const queue of this.#queues) {
      const own = findings.filter(({ group }) => group === queue.name)
      const old = queue.messages.filter(
        (one) => isOld(one, BEHIND_MS) && (!one.isDeleted || one.isUnsure),
      )
      for (const { kind, problem } of own) {
        const isDenial = kind === 'consumerRejected' && this.#cluster.hasUsers
        const isExpiry = /^messagesExpire/.test(kind) && this.#hasAged
        const isLate = ['groupBehind', 'logKept'].includes(kind) && old.length > 0
        ensure(isDenial || isExpiry || isLate, `doctor raises a false alarm: ${problem}`)
      }
      const late = old.find(
        (one) =>
          isSure(one) &&
          one.handles.length === 0 &&
          !one.isDelayed &&
          one.agedHandleCount === undefined &&
          isOld(one, BEHIND_MS + loop.nowMs - fromMs),
      )
      const isReported = own.some(({ kind }) => kind === 'groupBehind')
      ensure(isReported || late === undefined, `doctor misses that ${late?.name} is late`)
    }
  }

  async #finish(): Promise<void> {
    const { brokers, loop } = this.#cluster
    await this.#step(new Step('resume'))
    for (let round = 0; ; round++) {
      let count = 0
      for (const queue of this.#queues) {
        for (const broker of brokers) count += await this.#drain(queue, broker)
      }
      const lost = this.#queues.flatMap((queue) => queue.open()).filter((one) => !one.mayBeExpired)
      if (count + lost.length === 0) break
      ensure(round < FINAL_ROUNDS || lost.length === 0, `${lost.map(({ name }) => name)} are lost`)
      ensure(round < FINAL_ROUNDS, `the queues keep counting ${count} messages`)
      await loop.pass(250)
    }
    for (const one of this.#queues.flatMap((queue) => queue.open())) {
      one.isDeleted = one.hasVanished = true
    }
    await this.#check()
    for (const queue of this.#queues) await this.#checkAccounting(queue)
  }

  async #checkAccounting({ name, messages }: Queue): Promise<void> {
    const { output } = await this.#cluster.mqadmin(['consumerProgress', '-g', name, '--json'])
    const accounts: Account[] = JSON.parse(output).accounting
    const sumOf = (kind: 'waiting' | 'expired'): number =>
      accounts.reduce((sum, one) => sum + one[kind], 0)
    const [waiting, expired] = [sumOf('waiting'), sumOf('expired')]
    const least = messages.filter(({ hasVanished }) => hasVanished).length
    const isExact =
      accounts.every(({ isUpperBound }) => !isUpperBound) &&
      !messages.some(({ isUnsure }) => isUnsure)
    const most = isExact ? messages.filter(({ mayBeExpired }) => mayBeExpired).length : Infinity
    ensure(waiting === 0, `the accounting of ${name} keeps ${waiting} waiting`)
    ensure(
      expired >= least && expired <= most,
      `${name} has ${expired} expired, not ${least} to ${most}`,
    )
  }

  /** Receives and deletes once. Returns the messages that the broker group still counts. */
  async #drain(queue: Queue, broker: Broker): Promise<number> {
    const before = new Map(queue.messages.map((one) => [one, one.handles.length]))
    await this.#receive(queue, broker, new Step('receive count=10'))
    for (const [one, count] of before) {
      for (const handle of one.handles.slice(count)) await this.#use(queue, one, handle)
    }
    return (await this.#admin.counts(broker, queue)).messages ?? 0
  }
}
