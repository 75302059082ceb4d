/**
 * Real clients that send, consume and hold long jobs while a test operates their broker group, and
 * report to the calm day's oracle. Each has a topic whose consumer is concurrent, and one whose
 * consumer is ordered. They need nothing that the last release lacks.
 */
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { MessageAccounting } from '@ringledger/protocol'
import {
  type Credentials,
  dlqTopicOf,
  RequestCode,
  retryTopicOf,
  signed,
} from '@ringledger/protocol'
import { CALM_DELAY_MS, CalmOracle } from '../harness/calm-oracle.ts'
import { ClientDriver } from '../harness/client-driver.ts'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt, signedBy } from '../harness/mqadmin.ts'
import { ask, createTopic } from '../harness/name-server.ts'
import type { Absence } from './operations.ts'
import { PROGRAMS } from './programs.ts'

/**
 * A client that has stalled waits 30 s for a timeout or a heartbeat. A slow machine adds seconds to
 * the guaranteed delay, so only this bound fails a run, unless `CALM_STRICT` is set.
 */
const STALL_MS = 20_000
const SEND_INTERVAL_MS = 100
const QUEUES = 4
/** Outlasts a renewal, so that the job is repeated if an operation ends the renewals. */
const FIRST_JOB_MS = 75_000
/** Every so many messages is a job. The concurrent ones overlap, so some always run. */
const JOBS = { concurrent: { every: 25, workMs: 12_000 }, ordered: { every: 25, workMs: 2_000 } }
const KINDS = ['concurrent', 'ordered'] as const
const WARM_UP = 'warm'
const START_ATTEMPTS = 5
const CPP_ROUTE_REQUEST = /^\[(.+?)\].*updateTopicRouteInfoFromNameServer start:cpp-/gm

type Kind = (typeof KINDS)[number]

interface Application {
  readonly name: string
  readonly driver: ClientDriver
  /** Those that the oracle knows of. */
  reportedCount: number
  sentCount: number
  sending?: Promise<void>
  /** When the last send returned. */
  returnedMs?: number
}

export interface Access {
  /** For gRPC clients. */
  readonly endpoint: string
  readonly localRelay?: { readonly nameServer: string }
  /** Read at each request, because its key may change. */
  readonly admin: Credentials | undefined
  readonly application: Credentials | undefined
}

export class Applications {
  readonly #oracle = new CalmOracle(() => performance.now())
  readonly #brokerGroups: readonly Cluster[]
  readonly #access: Access
  readonly #isGuaranteed: boolean
  readonly #all: Application[] = []
  #timer: NodeJS.Timeout | undefined

  /**
   * The ordered topics are only on the first of `brokerGroups`. `isGuaranteed`: no message should
   * need a retry.
   */
  constructor(brokerGroups: readonly Cluster[], access: Access, isGuaranteed: boolean) {
    this.#brokerGroups = brokerGroups
    this.#access = access
    this.#isGuaranteed = isGuaranteed
  }

  /** `names`: of `PROGRAMS`. Resolves when every consumer holds a job. */
  async start(names: readonly string[]): Promise<void> {
    for (const name of names) {
      for (const cluster of this.#brokerGroups) await this.#createResources(name, cluster)
    }
    for (const name of names) this.#all.push(this.#launch(name))
    await Promise.all(this.#all.map((one) => this.#warmUp(one)))
    this.#timer = setInterval(() => {
      for (const one of this.#all) one.sending ??= this.#sendNext(one)
    }, SEND_INTERVAL_MS).unref()
    await this.flow()
  }

  /** Runs a planned operation, and resolves when messages flow again. */
  async during(name: string, operation: () => Promise<unknown>): Promise<void> {
    this.#oracle.onOperation(name)
    await operation()
    await this.flow()
  }

  /** Resolves when each concurrent consumer has got as many new messages in a row as it has queues. */
  async flow(): Promise<void> {
    const queues = QUEUES * this.#brokerGroups.length
    const flows = this.#all.map(({ name, driver, sentCount }) => {
      const first = Math.ceil(sentCount / KINDS.length)
      const topic = topicOf(name, 'concurrent')
      return driver.until(`new messages of ${name}`, () => {
        const recent = driver.deliveries.filter(({ key }) => numberIn(key, topic) >= first)
        return new Set(recent.map(({ key }) => numberIn(key, topic) % queues)).size === queues
      })
    })
    await Promise.all(flows)
  }

  /**
   * Waits for C++'s next route if its present one is from that time, as its log shows.
   * docs/limitations.md: "C++ 1.x can wait 30 s after a planned change"
   */
  async awaitRouteOutside({ fromMs, toMs }: Absence): Promise<void> {
    if (!this.#all.some(({ name }) => name === 'cpp')) return
    const logs = join(this.#brokerGroups[0].directory, 'cpp', 'logs', 'rocketmq-cpp')
    const isOutside = async (): Promise<true | undefined> => {
      const text = readdirSync(logs).map((name) => readFileSync(join(logs, name), 'latin1'))
      const timesMs = `${text}`.matchAll(CPP_ROUTE_REQUEST).map(([, time]) => Date.parse(time))
      const lastMs = timesMs.reduce((one, other) => Math.max(one, other))
      return lastMs < fromMs || lastMs > toMs || undefined
    }
    await eventually(isOutside, { what: "a route of C++ with the leader's own address" })
  }

  /** Stops sending, and resolves when the brokers have nothing left that they could deliver. */
  async finish(): Promise<void> {
    this.stopSending()
    await Promise.all(this.#all.map(({ sending }) => sending))
    for (const cluster of this.#brokerGroups) await this.#finishAt(cluster)
  }

  stopSending(): void {
    clearInterval(this.#timer)
  }

  async #finishAt(cluster: Cluster): Promise<void> {
    const leader = cluster.addressOf(await cluster.leader())
    const kinds = this.#kindsAt(cluster)
    for (const topic of this.#all.flatMap(({ name }) => kinds.map((kind) => topicOf(name, kind)))) {
      const isConsumed = async (): Promise<true | undefined> => {
        const ext = { consumerGroup: topic }
        const { body } = await this.#ask(leader, { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext })
        const { isComplete, topics } = JSON.parse(`${body}`) as MessageAccounting
        return (isComplete && topics.every(({ waiting }) => waiting === 0)) || undefined
      }
      await eventually(isConsumed, { what: `the end of the lag of ${topic}` })
      const ext = { topic: dlqTopicOf(topic), queueId: '0' }
      const response = await this.#ask(leader, { code: RequestCode.GET_MAX_OFFSET, ext })
      const count = Number(response.ext.offset)
      this.#oracle.onDeadLetters(topic, count)
      if (count > 0)
        console.error(await mqadminAt(cluster, ['printMsg', '-t', ext.topic], this.#access.admin))
    }
  }

  violations(): string[] {
    return this.#oracle.violations()
  }

  /** After `finish`, nothing may be. */
  missing(): string | undefined {
    return this.#oracle.missing()
  }

  /** For each operation, the longest delay of each client's concurrent and ordered consumer. */
  delayLines(): string[] {
    const byOperation = Map.groupBy(this.#oracle.delays(), ({ operation }) => operation)
    return [...byOperation].map(([operation, delays]) => {
      const cells = this.#all.map(({ name }) => {
        const own = KINDS.map((kind) => delays.find(({ reader }) => reader === topicOf(name, kind)))
        return `${name} ${own.map((one) => (one ? (one.delayMs / 1000).toFixed(1) : '-')).join('/')}`
      })
      return `${operation}, in s: ${cells.join(', ')}`
    })
  }

  #ask(address: string, request: Parameters<typeof ask>[1]): ReturnType<typeof ask> {
    return ask(address, signed(request, this.#access.admin))
  }

  /** Each topic has a consumer group of the same name. */
  async #createResources(name: string, cluster: Cluster): Promise<void> {
    const leader = cluster.addressOf(await cluster.leader())
    const create = (topic: string, queues: number, attributes = ''): Promise<void> => {
      return createTopic(leader, cluster.nameServer, topic, queues, attributes, this.#access.admin)
    }
    const limitMs = process.env.CALM_STRICT === undefined ? STALL_MS : CALM_DELAY_MS
    for (const kind of this.#kindsAt(cluster)) {
      const [topic, isOrdered] = [topicOf(name, kind), kind === 'ordered']
      const isFifo = isOrdered && pops(name)
      await create(topic, isOrdered ? 1 : QUEUES, isFifo ? '+message.type=FIFO' : '')
      // As for a consumer group that has run before.
      if (!pops(name)) await create(retryTopicOf(topic), 1)
      // Without retries, a message that its consumer loses becomes a dead letter at once.
      const retryMaxTimes = isOrdered || !this.#isGuaranteed ? 16 : 0
      const group = { groupName: topic, consumeMessageOrderly: isFifo, retryMaxTimes }
      const body = Buffer.from(JSON.stringify(group))
      await this.#ask(leader, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
      this.#oracle.addReader({ name: topic, topic, isOrdered, limitMs })
    }
  }

  #kindsAt(cluster: Cluster): readonly Kind[] {
    return cluster === this.#brokerGroups[0] ? KINDS : ['concurrent']
  }

  #launch(name: string): Application {
    const { directory, nameServer } = this.#brokerGroups[0]
    const home = join(directory, name)
    mkdirSync(home)
    const program = PROGRAMS[name](home)
    const keys = signedBy(this.#access.application ?? { accessKey: '', secretKey: '' })
    const env = { ...(program.env ?? process.env), ...keys }
    const address = speaksGrpc(name)
      ? this.#access.endpoint
      : (this.#access.localRelay?.nameServer ?? nameServer)
    const logPath = join(directory, 'logs', `${name}.log`)
    const driver = new ClientDriver({ ...program, env }, address, logPath)
    const application = { name, driver, reportedCount: 0, sentCount: 0 }
    driver.onLine = () => {
      for (const { member, key } of driver.deliveries.slice(application.reportedCount)) {
        if (!key.startsWith(WARM_UP)) this.#oracle.onDelivered(member, key)
      }
      application.reportedCount = driver.deliveries.length
    }
    return application
  }

  /** The start of a client is no part of the guarantee, and times out on a busy machine. */
  async #warmUp({ name, driver }: Application): Promise<void> {
    const insist = async (command: string, kind: Kind, last: string): Promise<void> => {
      for (let attempt = 1; ; attempt++) {
        try {
          return void (await driver.say(command, [topicOf(name, kind), kind, last]))
        } catch (cause) {
          if (attempt === START_ATTEMPTS) throw new Error(`${name} cannot ${command}`, { cause })
        }
      }
    }
    const bodies = Array.from({ length: QUEUES * KINDS.length }, (_, at) => `${WARM_UP}${at}:0`)
    for (const kind of KINDS) await insist('consume', kind, topicOf(name, kind))
    for (const [at, body] of bodies.entries()) await insist('send', KINDS[at % KINDS.length], body)
    await driver.until(`the first messages of ${name}`, () => {
      return bodies.every((body) => driver.deliveries.some(({ key }) => key === body))
    })
  }

  async #sendNext(application: Application): Promise<void> {
    const count = application.sentCount++
    const [kind, number] = [KINDS[count % KINDS.length], Math.floor(count / KINDS.length)]
    const topic = topicOf(application.name, kind)
    const isJob = number % JOBS[kind].every === 0
    const workMs = count === 0 ? FIRST_JOB_MS : isJob ? JOBS[kind].workMs : 0
    const name = `${topic}#${number}:${workMs}`
    const startMs = performance.now()
    // Whether a send can cross a reset depends on the pause before it (docs/guarantees.md).
    const pauseMs = Math.round(startMs - (application.returnedMs ?? startMs))
    const when = `at ${new Date().toISOString()}, ${pauseMs} ms after the last send`
    this.#oracle.onSend({ name, topic, workMs })
    await application.driver.say('send', [topic, kind, name]).then(
      () => this.#oracle.onSent(name),
      (error: Error) => this.#oracle.onSent(name, `${when}: ${error.message}`),
    )
    application.returnedMs = performance.now()
    application.sending = undefined
  }
}

function speaksGrpc(name: string): boolean {
  return name.startsWith('grpc')
}

function pops(name: string): boolean {
  return speaksGrpc(name) || name === 'messaging'
}

function topicOf(name: string, kind: Kind): string {
  return `${name}-${kind}`
}

/** NaN for a message of another topic. */
function numberIn(body: string, topic: string): number {
  return Number.parseInt(body.split(`${topic}#`)[1], 10)
}
