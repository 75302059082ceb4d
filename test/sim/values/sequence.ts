/**
 * Runs one script. Invariant: an exception fails it, also one that a server has contained, and the
 * failure names the step that was running.
 */
import {
  decodeCommand,
  isOneway,
  isResponse,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import { proto } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { checkSameState } from '../broker/final-checks.ts'
import { ADMIN } from '../broker/settings.ts'
import { Client } from '../clients/script-client.ts'
import { ensure, SimFailure } from '../failure.ts'
import { type Broker, Cluster } from '../model/cluster.ts'
import { Step } from '../model/script.ts'
import { CLEAN_INTERVAL_MS, HOUR_MS } from '../model/setup.ts'
import { sendRequest } from '../requests.ts'
import { BOUNDARIES } from './boundaries.ts'
import { Bystander } from './bystander.ts'
import { KINDS } from './catalogue.ts'
import { Facts } from './facts.ts'
import { Life, ROUTE_TOOLS, TOOLS } from './life.ts'
import { writeMigratedStore } from './migrated-store.ts'
import { frameOf, OddClient } from './odd-client.ts'
import { checkLikeClient, USUAL_TEXT } from './protobuf.ts'
import { codeOf } from './remoting-requests.ts'
import type { RequestKind } from './request.ts'
import { MAX_MESSAGE_BYTES, SEGMENT_BYTES, wideScenariosOf } from './setup.ts'
import { type Change, fill, textOf, type Values } from './template.ts'

/** A stack, or the words of JavaScript's own errors and of assertions. */
const EXCEPTION =
  /\n\s+at .*:\d+:\d+|\b(Type|Range|Reference|Syntax|Invariant)Error\b|is not (defined|a function|iterable)|Cannot (read|set|destructure|convert|mix)|is out of range|call stack size|Invalid (time value|array length|string length)/
/** What JavaScript makes of a value that nobody has checked. No boundary has these words. */
const UNCHECKED = /\b(NaN|undefined|Invalid Date)\b|\[object Object\]/
/** After this time the script continues, and the response is awaited before the next failover. */
const PATIENCE_MS = 60
/** Far above the slowest step. Work that doubles with each level of a value exceeds it. */
const MAX_STEP_CPU_MS = 15_000
const REQUESTS_PER_BYSTANDER_SEND = 25
/** With these fields a client asks the server to wait. */
const WAITS =
  /pollTime|suspendTimeout|longPolling|bornTime|waitMs|^Telemetry|^ReceiveMessage.* message=/
/** These fields decide whether, when and where a message arrives, or how it is recognised. */
const STEERS =
  /(^| )(header\w*|body[^= ]*|ext(\/(b|topic|e|queueId|f|sysFlag|m|batch|i|properties))?|message(\/messages(\/0)?)?)=|DELAY|TIMER|TRAN|PGROUP|UNIQ|INNER|REAL_|E_T|\/(body|topic|messageId|messageType|deliveryTimestamp|systemProperties=|userProperties|orphaned)|\.(lite|retry|half)|REPLY/
/** An operator who deletes, purges or closes a topic of retries or dead letters gives them up. */
const REMOVES_RETRIES =
  /^(DELETE_TOPIC|PURGE|UPDATE_AND_CREATE_\w*TOPIC).*\/topic\S*=(deadLetters|(popR|r)etryTopic)/
const DEDUPLICATION_ID = 'message/messages/0/systemProperties/deduplicationId'
const MAX_AUDIT_ROUNDS = 25
const PAST_RETENTION_MS = 80 * HOUR_MS

/** Resolves with the broken promises. An exception that a server survives does not end the run. */
export async function runScript(
  lines: readonly string[],
  print?: (line: string) => void,
): Promise<string[]> {
  const [setup, ...steps] = lines.map((line) => new Step(line))
  const failures: string[] = []
  const fail = (text: string): void => {
    if (failures.length < 20) failures.push(`${text}\n  during: ${sequence.current}`)
  }
  const cluster = new Cluster(wideScenariosOf(setup as Step), (line) => {
    print?.(line.slice(0, 2_000))
    if (EXCEPTION.test(line) || / n\d error: /.test(line))
      fail(line.replace(/^ *[\d.]+ /, '').slice(0, 1_500))
    const unchecked = / (odd|mqadmin|n\d) /.test(line.slice(0, 30)) && UNCHECKED.exec(line)
    if (unchecked)
      fail(
        `a server or tool says "${line.slice(Math.max(9, unchecked.index - 150), unchecked.index + 50)}"`,
      )
  })
  const sequence = new Sequence(cluster, setup as Step)
  const onRejection = (error: unknown): void => {
    fail(error instanceof SimFailure ? error.message : `${(error as Error).stack ?? error}`)
  }
  process.on('unhandledRejection', onRejection)
  await cluster.loop.run(() => sequence.run(steps)).catch(onRejection)
  // Node.js reports rejections that nobody handles only when its own event loop turns.
  await new Promise(setImmediate)
  process.off('unhandledRejection', onRejection)
  return failures
}

function lineOf({ verb, words }: Step): string {
  return [verb, ...words].join(' ')
}

function kindOf(step: Step): RequestKind {
  const kind = KINDS.get(step.word(0))
  if (kind === undefined) throw new Error(`no request ${step.word(0)}`)
  return kind
}

function changesOf({ words }: Step): Map<string, Change> {
  const entries = words.flatMap((word) => {
    const [path = '', name] = word.split('=')
    const change = BOUNDARIES.get(name ?? 'usual')
    if (change === undefined) throw new Error(`no value ${name}`)
    return name === undefined ? [] : [[path, change] as const]
  })
  return new Map(entries)
}

/** The opaque of the response. Undefined: the frame asks for none. */
function opaqueOf(frame: Buffer): number | undefined {
  try {
    const command = decodeCommand(frame)
    return isOneway(command) || isResponse(command) ? undefined : command.opaque
  } catch {
    // The server closes the connection, which ends the wait for any opaque.
    return 0
  }
}

async function awaitRoute(cluster: Cluster): Promise<void> {
  for (let attempt = 0; (await cluster.mqadmin(['topicRoute', '-t', 'T'])).exitCode; attempt++) {
    ensure(attempt < 60, 'the broker group does not register again')
    await cluster.loop.pass(100)
  }
}

class Sequence {
  current = 'the start'
  readonly #cluster: Cluster
  readonly #broker: Broker
  readonly #hasBucket: boolean
  readonly #odd = new OddClient()
  readonly #facts: Facts
  readonly #life: Life
  readonly #bystander: Bystander
  readonly #unanswered = new Set<Step>()
  /** The accepted messages that have not arrived, by their bodies. */
  readonly #accepted = new Map<string, Step>()
  readonly #deduplicationIds = new Set<string>()
  #requestCount = 0
  #isDisrupted = false
  #hasRemovedRetries = false

  constructor(cluster: Cluster, setup: Step) {
    this.#cluster = cluster
    this.#broker = cluster.brokers[0] as Broker
    this.#hasBucket = setup.has('bucket')
    this.#facts = new Facts(cluster)
    this.#life = new Life(cluster, setup.has('sqs'))
    this.#bystander = new Bystander(cluster)
    cluster.nameServers.log = {
      info: () => {},
      warn: (...values: unknown[]) => cluster.say('name server', JSON.stringify(values)),
      error: (...values: unknown[]) =>
        cluster.say('name server n0', `error: ${JSON.stringify(values)}`),
    }
  }

  async run(steps: readonly Step[]): Promise<void> {
    const stored = steps
      .filter(({ verb }) => verb === 'store')
      .map((step) => {
        this.#facts.advance()
        this.#cluster.say('>>>', `${this.#facts.of('$mark')} ${lineOf(step)}`)
        return [step.word(0), fill(kindOf(step).template, changesOf(step), this.#facts.of)] as const
      })
    if (stored.length > 0) writeMigratedStore(this.#broker.nodes, stored)
    await this.#cluster.start()
    await this.#life.setUp(this.#hasBucket)
    for (const step of steps) {
      if (step.verb === 'store') continue
      this.current = lineOf(step)
      this.#cluster.say('>>>', this.current)
      const before = process.threadCpuUsage()
      await this.#perform(step)
      const usedMs = process.threadCpuUsage(before).user / 1000
      ensure(usedMs < MAX_STEP_CPU_MS, `the servers hang for ${Math.round(usedMs)} ms of CPU time`)
    }
  }

  #perform(step: Step): Promise<unknown> {
    const verbs: Record<string, () => Promise<unknown>> = {
      ask: () => this.#ask(step),
      consume: () => Promise.all([this.#life.consume(), this.#bystander.consume()]),
      failover: () => this.#awaitResponses().then(() => this.#broker.failOver(step.word(0))),
      pause: () => this.#pause(step.word(0)),
      tools: () => this.#useTools(),
      audit: () => this.#audit(),
      expire: () => this.#expire(),
      compare: () => this.#compare(),
      linger: () => this.#linger(),
    }
    return (verbs[step.verb] ?? (() => Promise.reject(new Error(`no step ${step.verb}`))))()
  }

  /** `ask KIND PATH=VALUE… [binary] [follower] [unsigned] [twice]` */
  async #ask(step: Step): Promise<void> {
    const { loop } = this.#cluster
    const kind = kindOf(step)
    this.#isDisrupted ||= kind.isDisruptive === true
    if (!this.#isDisrupted && this.#requestCount++ % REQUESTS_PER_BYSTANDER_SEND === 0) {
      await this.#bystander.send()
    }
    await this.#facts.prepare(kind.template)
    const values = fill(kind.template, changesOf(step), this.#facts.of)
    const mark = this.#facts.of('$mark')
    const line = step.words.join(' ')
    const isOwed = kind.isSend && !this.#repeatsDeduplicationId(step) && !STEERS.test(line)
    if (kind.isSend) this.#cluster.say('odd', `sends ${mark}`)
    // The second one takes the paths that remember a connection's requests.
    for (let left = step.has('twice') ? 2 : 1; left > 0; left--) {
      if (!kind.isUnanswered && !WAITS.test(line)) this.#unanswered.add(step)
      const responded = this.#transmit(kind, step, values).then((isAccepted) => {
        this.#unanswered.delete(step)
        if (isAccepted && REMOVES_RETRIES.test(line)) this.#hasRemovedRetries = true
        if (isAccepted && isOwed) this.#accepted.set(mark, step)
      })
      await Promise.race([responded, loop.pass(PATIENCE_MS)])
    }
  }

  /** As in SQS, only the first message with an id is stored, whatever the later ones contain. */
  #repeatsDeduplicationId(step: Step): boolean {
    const id = textOf(changesOf(step).get(DEDUPLICATION_ID)?.(USUAL_TEXT))
    const isRepeated = this.#deduplicationIds.has(id)
    if (id !== '') this.#deduplicationIds.add(id)
    return isRepeated
  }

  /** Resolves with whether the request has succeeded. */
  async #transmit(kind: RequestKind, step: Step, values: Values): Promise<boolean> {
    const { nameServers, hasUsers } = this.#cluster
    const node = this.#broker.nodes.find(({ isServing }) => isServing !== step.has('follower'))
    const broker = node === undefined ? this.#broker.address : `${node.host.address}:10911`
    const address = kind.server === 'nameServer' ? textOf(nameServers.addresses[0]) : broker
    const credentials = hasUsers && !step.has('unsigned') ? ADMIN : undefined
    if (kind.server === 'grpc') {
      const method = kind.name.split('.')[0] as string
      const response = await this.#odd.call(address, method, values, credentials)
      if (response !== undefined) checkLikeClient('Response', response)
      const status = response && proto.decode('Response', response).status
      this.#cluster.say(
        'odd',
        status === undefined ? 'no response' : `${status.code} ${status.text}`,
      )
      return status?.code === GrpcCode.OK
    }
    const frame = frameOf(values, { code: codeOf(kind), isBinary: step.has('binary'), credentials })
    const opaque = opaqueOf(frame)
    const outcome = this.#odd.ask(address, frame, opaque ?? -1)
    const response = opaque === undefined ? undefined : await outcome
    const { code = 'no response', remark = '', ext = {}, body = '' } = response ?? {}
    this.#cluster.say('odd', `${code} ${remark} ${JSON.stringify(ext)} ${body}`)
    return response?.code === ResponseCode.SUCCESS
  }

  #awaitResponses(): Promise<void> {
    return awaitNoProblem(this.#cluster.loop, () => {
      const [step] = this.#unanswered
      return step && `there is no response to: ${lineOf(step)}`
    })
  }

  /** `pause true|false`. The audit then shows that the pause has cost no message. */
  async #pause(value: string): Promise<void> {
    if (value === 'false') await this.#bystander.expectPause()
    for (const { host } of this.#broker.nodes) {
      const change = ['-b', `${host.address}:10911`, '-k', 'pauseConsumption', '-v', value]
      const { exitCode, output } = await this.#cluster.mqadmin(['updateBrokerConfig', ...change])
      ensure(exitCode === 0, `pauseConsumption cannot be set to ${value}: ${output}`)
    }
  }

  async #useTools(): Promise<void> {
    await this.#awaitResponses()
    await this.#life.useTools(ROUTE_TOOLS)
    // The other commands would wait for the brokers that do not exist.
    this.#cluster.nameServers.replaceAt(this.#cluster.nameServers.addresses[0] as string)
    await awaitRoute(this.#cluster)
    await this.#life.useTools(TOOLS)
    await this.#life.inspectMessages()
  }

  /** Every accepted message arrives, and ends as a dead letter. The bystander has all of its own. */
  async #audit(): Promise<void> {
    await this.#awaitResponses()
    const arrived: StoredMessage[] = []
    for (let attempt = 0; ; attempt++) {
      // Later ones are of no interest, because the timers of a script may be due at any time.
      const messages = await this.#life.pull('Audit', 'T')
      if (attempt === 0) arrived.push(...messages)
      // The key of a gRPC send may lead to another broker group.
      for (const other of this.#cluster.brokers.slice(1)) {
        messages.push(...(await this.#life.pull('Audit', 'T', {}, other)))
      }
      for (const { body } of messages) this.#accepted.delete(`${body}`)
      const [step] = this.#accepted.values()
      const lost = step && `the message is lost: ${lineOf(step)}`
      const unfinished = this.#hasRemovedRetries ? undefined : await this.#life.unfinished(arrived)
      const problem = this.#bystander.missing ?? lost ?? unfinished
      if (problem === undefined) return
      ensure(attempt < MAX_AUDIT_ROUNDS, problem)
      await Promise.all([this.#life.consume(), this.#bystander.consume()])
    }
  }

  /** Retention deletes the log, so that a start reads a snapshot, and a consumer the bucket. */
  async #expire(): Promise<void> {
    const client = new Client(this.#cluster, 'filler', ADMIN)
    const sizeBytes = MAX_MESSAGE_BYTES - 1_024
    for (let sentBytes = 0; sentBytes < SEGMENT_BYTES; sentBytes += sizeBytes) {
      const request = sendRequest('Filler', 'x'.repeat(sizeBytes), { c: 'TBW102', d: 1, i: '' })
      await client.ask(this.#broker.address, request)
    }
    await this.#cluster.loop.pass(4 * CLEAN_INTERVAL_MS)
    this.#cluster.age(PAST_RETENTION_MS)
    await this.#cluster.loop.pass(10 * CLEAN_INTERVAL_MS)
    await this.#life.pull('Late', 'T')
  }

  async #compare(): Promise<void> {
    const stores = new Map(this.#broker.nodes.map((one) => [one.name, one.store as BrokerStore]))
    await awaitNoProblem(this.#cluster.loop, () => {
      const positions = new Set(stores.values().map((one) => one.dispatchedPosition))
      return positions.size > 1 ? `the replicas have applied ${[...positions]}` : undefined
    })
    checkSameState(stores)
  }

  /** Lets the changed settings take effect. They may make every request fail, but not throw. */
  async #linger(): Promise<void> {
    await this.#awaitResponses()
    // The response to a second copy ends the wait while the first may still move the leader.
    await this.#cluster.loop.pass(PATIENCE_MS)
    await this.#broker.settle()
    await this.#life.consume()
    await this.#compare()
  }
}
