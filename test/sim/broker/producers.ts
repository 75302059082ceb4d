/**
 * Producers of every kind of message. Owns the promises about sends: a rejected one is not stored,
 * an acknowledged one is where its response says, and one that waits for a time or for its
 * transaction reaches its queue in the end.
 */
import { randomBetween } from '@ringledger/base'
import {
  decodeMessage,
  MessageSysFlag,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import { type Fields, type Request, SimClient } from '../clients/client.ts'
import { checkedHalfOf, endOf, producerHeartbeat, sendOf } from '../clients/producer.ts'
import { ensure } from '../failure.ts'
import type { Environment, Model } from './environment.ts'
import { EPOCH_MS } from './event-loop.ts'
import { nameOf, QUEUE_IDS, type Sent, Topic } from './history.ts'
import { hasDefaultRetention } from './retention-modes.ts'
import { DELAY_LEVELS_MS, mayAbandon, pick } from './settings.ts'

export const LITE_TOPICS: readonly string[] = ['a', 'b', 'c']
/** The delay of timer messages that outlive the retention period. */
export const FAR_MS: number = 29 * 24 * 3_600_000
const JAVA_SEND_TIMEOUT_MS = 3_000
const PRODUCERS = 3
const MAX_IN_FLIGHT = 6
const KINDS = [
  ...['plain', 'plain', 'batch', 'delayed', 'timer', 'recalled', 'commit', 'rollback'],
  ...['once', 'once', 'ordered', 'lite', 'reply', 'illegal'],
]
/** Each makes a send one that must be rejected. */
const ILLEGAL_FIELDS: readonly Request['ext'][] = [
  { e: QUEUE_IDS.length },
  { f: MessageSysFlag.TRANSACTION_COMMIT_TYPE },
  { f: MessageSysFlag.INNER_BATCH },
  { b: SystemTopic.SCHEDULE },
  { b: '%LMQ%own' },
  { b: 'Unknown', c: 'none' },
]
const TOPICS: Readonly<Record<string, string>> = {
  once: Topic.ONCE,
  ordered: Topic.ORDERED,
  lite: Topic.LITE,
}
const FORBIDDEN: Readonly<Record<string, string>> = {
  rollback: 'was rolled back',
  illegal: 'is illegal',
}
/** Kinds whose response names their offset in the queue that consumers read. */
const DIRECT: ReadonlySet<string> = new Set(['plain', 'batch', 'once', 'ordered', 'lite'])

export class Producers implements Model {
  readonly #world: Environment
  readonly #deduplicator: Sent[] = []
  /** Replies that have reached the client which they name. */
  readonly #pushed = new Set<string>()
  /** Recalls that may have taken effect. */
  readonly #recalled = new Set<Sent>()
  /** Transactions whose commit was acknowledged. */
  readonly #committed = new Set<Sent>()
  /** Transactions whose end was sent. */
  readonly #ended = new Set<Sent>()
  /** Transactions whose outcome the producer knows only after the faults. */
  readonly #undecided = new Set<Sent>()
  /** Attempts whose outcome is not known, by the first message. */
  readonly #unsettled = new Map<Sent, number>()
  #working = PRODUCERS

  constructor(world: Environment) {
    this.#world = world
    for (let number = 0; number < PRODUCERS; number++) {
      const client = new SimClient(world, `producer${number}`)
      client.heartbeat = producerHeartbeat(client.name)
      client.onRequest = (command) => {
        if (command.code === RequestCode.CHECK_TRANSACTION_STATE) this.#onCheck(client, command)
        if (command.code === RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT) {
          this.#pushed.add(`${nameOf(command)} to ${client.name}`)
        }
      }
      client.run(() => this.#produce(client, number === 0))
    }
  }

  missing(): string | undefined {
    if (this.#working > 0) return 'a producer does not get its last response'
    for (const sent of this.#world.history.sent.values()) {
      const problem = sent.receipts.length === 0 ? undefined : this.#problemOf(sent)
      if (problem !== undefined) return `${sent.name} was acknowledged, but ${problem}`
    }
    return undefined
  }

  #problemOf(sent: Sent): string | undefined {
    const { history, scenario } = this.#world
    const { kind, receipts, copies } = sent
    if (DIRECT.has(kind) || kind === 'reply') {
      const lost = receipts.find(({ queueId, queueOffset, position }) => {
        const unit = history.unitAt(sent.topic, queueId, queueOffset)
        return unit?.sent !== sent || unit.position !== position
      })
      return lost && `is not at offset ${lost.queueOffset} of queue ${lost.queueId}`
    }
    if (copies.length > 0 || kind === 'far') return undefined
    if (kind === 'rollback' && this.#ended.has(sent)) return undefined
    // docs/concepts/delivery.md: "a producer can cancel (recall) a scheduled message"
    if (this.#recalled.has(sent)) return undefined
    // docs/guarantees.md: "are due at a time of day, fixed by the leader's clock when they were
    // sent"
    if (kind === 'delayed' && history.isPostponed(sent, sent.topic)) return undefined
    const isDeleted = receipts.some((receipt) => history.isDeleted(receipt))
    if (isTransaction(sent) && !this.#committed.has(sent)) {
      const isAbandoned = sent.alsoIn.includes(SystemTopic.TRANS_CHECK_MAX_TIME)
      // docs/concepts/delivery.md: "After 15 checks (`transactionCheckMax`) the message moves to
      // `TRANS_CHECK_MAX_TIME_TOPIC`"
      if (isAbandoned && mayAbandon(scenario)) return undefined
      // docs/design/retention.md: "It deletes the segments anyway, and the transactions are rolled
      // back if it ever leads."
      if (isDeleted && history.hasFilledDisk && !hasDefaultRetention(scenario)) return undefined
    }
    return kind === 'rollback' ? 'is never checked back' : 'never reaches its queue'
  }

  async #produce(client: SimClient, sendsBurst: boolean): Promise<void> {
    const world = this.#world
    const { random, scenario } = world
    const kinds = KINDS.filter(() => random() < 0.9).concat('plain')
    if (scenario.favouriteKind !== '') kinds.push(...kinds.map(() => scenario.favouriteKind))
    let inFlight = 0
    if (sendsBurst) {
      const burst = Array.from({ length: scenario.farTimers }, () => this.#create('far'))
      await Promise.all(burst.map((sent) => this.#send(client, [sent])))
    }
    while (world.phase === 'trouble') {
      const count = random() < 0.1 ? 4 : 1
      // Sends do not wait for each other, so that some are in flight when a fault comes.
      for (let left = count; left > 0 && inFlight < MAX_IN_FLIGHT; left--) {
        inFlight++
        client.run(() => this.#sendOne(client, pick(random, kinds)).then(() => inFlight--))
      }
      await client.pause(scenario.sendMs)
    }
    while (inFlight > 0) await client.pause(50)
    this.#working--
    // Brokers ask only producers that are connected to them.
    while (world.phase === 'calm') {
      await client.ask(client.heartbeat as Request)
      await client.pause(1_000)
    }
  }

  async #sendOne(client: SimClient, kind: string): Promise<void> {
    const { random } = this.#world
    if (kind === 'once') return await this.#sendOnce(client)
    const isBatch = kind === 'batch' || (kind === 'ordered' && random() < 0.5)
    const messages = this.#createSome(kind, isBatch)
    const [sent] = messages as [Sent]
    let response = await this.#send(client, messages)
    if (response === undefined && DIRECT.has(kind)) response = await this.#send(client, messages)
    if (response === undefined) return
    if (kind === 'reply') {
      const push = `${sent.name} to ${sent.properties.REPLY_TO_CLIENT}`
      ensure(this.#pushed.has(push), `the reply ${push} is acknowledged, but was not delivered`)
    }
    if (kind === 'recalled') await this.#recall(client, sent, response)
    if (!isTransaction(sent)) return
    if (random() < 0.2) this.#undecided.add(sent)
    else if (random() < 0.6) {
      const { queueOffset, position } = sent.receipts[0] as Sent['receipts'][number]
      await this.#end(client, sent, {
        tranStateTableOffset: queueOffset,
        commitLogOffset: position,
      })
    }
  }

  /** A new message, an earlier one again, or a new one with the id of an earlier one. */
  async #sendOnce(client: SimClient): Promise<void> {
    const { random } = this.#world
    const earlier = random() < 0.5 ? pick(random, this.#deduplicator) : undefined
    const isRepetition = earlier !== undefined && random() < 0.7
    const messages = isRepetition ? earlier.batch : this.#createSome('once', random() < 0.15)
    const [sent] = messages as [Sent]
    if (sent !== earlier) this.#deduplicator.push(sent)
    if (earlier !== undefined) sent.properties.UNIQ_KEY = earlier.properties.UNIQ_KEY as string
    // As after a timeout, while the first attempt is still in flight.
    if (random() < 0.2) client.run(() => this.#send(client, messages))
    for (let attempt = 0; attempt < 3; attempt++) {
      if ((await this.#send(client, messages)) !== undefined) return
    }
  }

  #createSome(kind: string, isBatch: boolean): Sent[] {
    const count = isBatch ? randomBetween(this.#world.random, 2, 5) : 1
    const batch = Array.from({ length: count }, () => this.#create(kind))
    for (const sent of batch) sent.batch = batch
    return batch
  }

  #create(kind: string): Sent {
    const { history, random, loop } = this.#world
    const number = history.sent.size
    const name = `${kind}-${number}`
    const sizeBytes = kind === 'far' ? 400 : pick(random, [0, 0, 20, 100, 100, 1_200])
    const sent: Sent = {
      name,
      kind,
      topic: TOPICS[kind] ?? Topic.MIXED,
      body: `${name} ${'x'.repeat(sizeBytes)}`,
      properties: { UNIQ_KEY: name, TAGS: pick(random, ['A', 'B']), rank: `${number % 10}` },
      sentMs: loop.nowMs,
      dueMs: 0,
      attempts: 0,
      settledMs: 0,
      batch: [],
      receipts: [],
      copies: [],
      forbidden: FORBIDDEN[kind],
      alsoIn: [],
    }
    this.#addProperties(sent)
    history.sent.set(name, sent)
    this.#world.count('messages')
    return sent
  }

  #addProperties(sent: Sent): void {
    const { random } = this.#world
    const { kind, properties } = sent
    if (random() < 0.3) properties.KEYS = `key-${sent.name}`
    if (kind === 'lite') properties.__LITE_TOPIC = pick(random, LITE_TOPICS)
    if (kind === 'plain' && random() < 0.1) properties._SYS_MSG_PRIORITY_ = '1'
    if (kind === 'reply')
      properties.REPLY_TO_CLIENT = `producer${randomBetween(random, 0, PRODUCERS)}`
    if (isTransaction(sent)) {
      Object.assign(properties, { TRAN_MSG: 'true', PGROUP: 'P' })
    } else if (kind === 'delayed') {
      const level = randomBetween(random, 0, DELAY_LEVELS_MS.length)
      properties.DELAY = `${level + 1}`
      sent.dueMs = sent.sentMs + (DELAY_LEVELS_MS[level] as number)
    } else if (kind === 'timer' || kind === 'recalled' || kind === 'far') {
      const delayMs = kind === 'far' ? FAR_MS : randomBetween(random, 100, 4_000)
      sent.dueMs = Math.floor(sent.sentMs) + delayMs
      properties.TIMER_DELIVER_MS = `${EPOCH_MS + sent.dueMs}`
    }
  }

  /** Returns the response if it acknowledges the messages. */
  async #send(client: SimClient, messages: readonly Sent[]): Promise<RemotingCommand | undefined> {
    const { history, random, loop } = this.#world
    const [first] = messages as [Sent]
    const request = sendOf(first.topic, messages, {
      ...{ c: 'TBW102', e: pick(random, QUEUE_IDS), g: loop.wallMs() },
      ...(first.kind === 'illegal' && pick(random, ILLEGAL_FIELDS)),
    })
    const code = first.kind === 'reply' ? RequestCode.SEND_REPLY_MESSAGE_V2 : request.code
    for (const sent of messages) sent.attempts++
    const response = await this.#ask(client, messages, { ...request, code })
    if (response === undefined || mayBeStored(response)) return undefined
    if (response.remark?.includes('send quota')) {
      // docs/operate/quotas.md: "Nothing is limited by default."
      ensure(this.#world.scenario.hasQuotas, `${first.name} is rejected: ${response.remark}`)
      this.#world.count('overQuota')
    }
    // Only the message id says that a delivered reply is also stored.
    if (response.ext.msgId === '0') return response
    const ids = response.ext.msgId?.split(',') ?? []
    for (const [at, sent] of messages.entries()) {
      if (response.code !== ResponseCode.SUCCESS) {
        sent.attempts--
        history.checkCount(sent)
        continue
      }
      ensure(sent.kind !== 'illegal', `${sent.name} is acknowledged`)
      sent.receipts.push({
        queueId: Number(response.ext.queueId),
        queueOffset: Number(response.ext.queueOffset) + at,
        position: parseOffsetMessageId(ids[at] as string).physicalOffset,
      })
      this.#world.count('acknowledged')
    }
    return response.code === ResponseCode.SUCCESS ? response : undefined
  }

  /** Keeps `settledMs` of the messages. */
  async #ask(client: SimClient, messages: readonly Sent[], request: Request) {
    const [first] = messages as [Sent]
    this.#unsettled.set(first, (this.#unsettled.get(first) ?? 0) + 1)
    for (const sent of messages) sent.settledMs = Number.POSITIVE_INFINITY
    // With a shrunken index and no cache, a new leader needs many reads to find a duplicate.
    const isPatient = first.kind === 'once' && this.#world.history.isRestarting
    const asked = isPatient ? { ...request, timeoutMs: JAVA_SEND_TIMEOUT_MS } : request
    const response = await client.ask(asked, first.name)
    if (response === undefined || mayBeStored(response)) return response
    const left = (this.#unsettled.get(first) as number) - 1
    this.#unsettled.set(first, left)
    if (left === 0) for (const sent of messages) sent.settledMs = this.#world.loop.nowMs
    return response
  }

  async #recall(client: SimClient, sent: Sent, { ext: { recallHandle } }: RemotingCommand) {
    const { history } = this.#world
    if (recallHandle === undefined) return
    await client.pause(100)
    this.#recalled.add(sent)
    const ext = { producerGroup: 'P', topic: sent.topic, recallHandle }
    const response = await client.ask({ code: RequestCode.RECALL_MESSAGE, ext }, sent.name)
    if (response?.code !== ResponseCode.SUCCESS) return
    // docs/design/replicated-state.md: "a recall fails if its message was delivered early, unless
    // retention has deleted it since"
    const isKnown = sent.copies.some((copy) => !history.isDeleted(copy))
    ensure(!isKnown, `the recall of ${sent.name} is acknowledged after its delivery`)
    sent.forbidden = 'was recalled'
  }

  #onCheck(client: SimClient, command: RemotingCommand): void {
    if (client.misbehaves(0.3)) return
    const sent = this.#world.history.sentAs(decodeMessage(command.body, 0))
    this.#world.count('checkBacks')
    if (this.#undecided.has(sent) && this.#world.phase === 'trouble') return
    client.run(() => this.#end(client, sent, checkedHalfOf(command)))
  }

  async #end(client: SimClient, sent: Sent, half: Fields): Promise<void> {
    ensure(isTransaction(sent), `${sent.name} is taken for a transaction`)
    this.#ended.add(sent)
    const response = await client.ask(endOf(sent.name, sent.kind === 'commit', half), sent.name)
    if (response?.code === ResponseCode.SUCCESS) this.#committed.add(sent)
  }
}

/** The failures of a send after which docs/reference/remoting.md says "perhaps". */
export function mayBeStored({ code, remark = '' }: RemotingCommand): boolean {
  // docs/concepts/delivery.md: "`SYSTEM_ERROR` (1), or the remark `LEADERSHIP_LOST` | unknown"
  if (code === ResponseCode.SERVICE_NOT_AVAILABLE) return remark.includes('LEADERSHIP_LOST')
  return code === ResponseCode.SYSTEM_ERROR
}

function isTransaction({ kind }: Sent): boolean {
  return kind === 'commit' || kind === 'rollback'
}
