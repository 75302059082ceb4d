/** A consumer process of one kind, which stays connected to every leader until it crashes. */
import { LedgerError } from '@ringledger/base'
import { type Credentials, RequestCode, ResponseCode } from '@ringledger/protocol'
import { poppedIn } from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { FilterType, framed } from '../../../../packages/broker/src/shared/grpc/schema.ts'
import { GrpcCode } from '../../../../packages/broker/src/shared/grpc/status.ts'
import { GrpcChannel } from '../../broker/cluster/grpc-channel.ts'
import { ClientType, headersOf } from '../../broker/cluster/grpc-client.ts'
import { APPLICATION } from '../../broker/settings.ts'
import { ensure } from '../../failure.ts'
import { messagesIn, pullFields } from '../../requests.ts'
import { Client } from '../client.ts'
import type { Broker, Cluster } from '../cluster.ts'

export const TOPIC = 'T'
export const INVISIBLE_MS = 1_000
const KEEP_ALIVE_MS = 300
const MAX_REQUESTS = 100
const { SUCCESS, PULL_NOT_FOUND } = ResponseCode

export type Kind = 'pull' | 'pop' | 'grpc'
/** `fail`: has it retried. `hold`: reports nothing, as in a crash. */
export type Verdict = 'ack' | 'fail' | 'hold'

export interface Listener {
  /** `isRetry`: it comes from a retry topic. */
  onMessage(name: string, isRetry: boolean): Verdict
  onAcknowledged(name: string): void
}

export interface ConsumerOptions {
  readonly group: string
  readonly kind: Kind
  readonly tags: string
  readonly clientId: string
  readonly credentials?: Credentials
}

export class Consumer {
  readonly #cluster: Cluster
  readonly #options: ConsumerOptions
  readonly #client: Client
  readonly #names: { group: { name: string }; topic: { name: string } }
  readonly #sessions = new Map<string, GrpcChannel>()
  #keeping: Promise<void> | undefined
  #isRunning = false

  constructor(cluster: Cluster, options: ConsumerOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#client = new Client(cluster, options.clientId, options.credentials ?? APPLICATION)
    this.#names = { group: { name: options.group }, topic: { name: TOPIC } }
  }

  /** `brokers`: those in the route, at any time. */
  start(brokers: () => readonly Broker[]): void {
    this.#isRunning = true
    this.#keeping = (async () => {
      for (; this.#isRunning; await this.#cluster.loop.pass(KEEP_ALIVE_MS)) {
        for (const broker of brokers()) await this.greet(broker).catch(ignoreNetworkError)
      }
    })()
  }

  async crash(): Promise<void> {
    this.#isRunning = false
    await this.#keeping
    for (const session of this.#sessions.values()) session.close()
    await this.#client.close().catch(ignoreNetworkError)
  }

  async terminate({ address }: Broker): Promise<void> {
    const notice = framed('NotifyClientTerminationRequest', { group: this.#names.group })
    await this.#client.call(address, 'NotifyClientTermination', notice, 'Response')
  }

  async greet({ leader, address }: Broker): Promise<void> {
    const { group, kind, tags, clientId } = this.#options
    if (leader === undefined) return
    if (kind === 'grpc') return this.#openSession(address)
    const subscriptionDataSet = [
      { topic: TOPIC, subString: tags, subVersion: 1 },
      { topic: `%RETRY%${group}`, subString: '*', subVersion: 1 },
    ]
    const consumer = { groupName: group, messageModel: 'CLUSTERING', subscriptionDataSet }
    const body = { clientID: clientId, consumerDataSet: [consumer] }
    await this.#client.ask(address, { code: RequestCode.HEART_BEAT, body })
  }

  #openSession(address: string): void {
    if (this.#sessions.get(address)?.isClosed === false) return
    const { group, topic } = this.#names
    const expression = { expression: this.#options.tags, type: FilterType.TAG }
    const subscription = { group, subscriptions: [{ topic, expression }] }
    const settings = { clientType: ClientType.SIMPLE, subscription }
    const session = new GrpcChannel(address)
    const listener = { onMessage() {}, onEnd: () => session.close() }
    const request = framed('TelemetryCommand', { settings })
    session.open(headersOf('Telemetry', this.#client), request, true, listener)
    this.#sessions.set(address, session)
  }

  /** Takes all that one broker group has for it. False: that has rejected it. */
  async consume(broker: Broker, listener: Listener, fromFollower = false): Promise<boolean> {
    const { group, kind } = this.#options
    if (kind === 'grpc') return await this.#repeat(() => this.#receive(broker, listener))
    await this.greet(broker)
    if (kind === 'pop' && !(await this.#repeat(() => this.#pop(broker, listener)))) return false
    const follower = broker.nodes.find((node) => fromFollower && node !== broker.leader)
    const source = follower ? `${follower.host.address}:10911` : broker.address
    // Java's push consumers pull their retry topic also in POP mode.
    for (const topic of [...(kind === 'pull' ? [TOPIC] : []), `%RETRY%${group}`]) {
      const { readable = 0 } = (await this.#client.queuesOf(broker, topic)) ?? {}
      for (let queueId = 0; queueId < readable; queueId++) {
        const queue = { consumerGroup: group, topic, queueId }
        if (!(await this.#pullQueue(broker.address, source, queue, listener))) return false
      }
    }
    return true
  }

  /** `take` returns the number of messages, or undefined after a rejection. */
  async #repeat(take: () => Promise<number | undefined>): Promise<boolean> {
    for (let round = 0; ; round++) {
      ensure(round < MAX_REQUESTS, `${this.#client.name} never reaches the end`)
      const count = await take()
      if (!count) return count === 0
    }
  }

  async #pullQueue(
    leader: string,
    source: string,
    queue: { consumerGroup: string; topic: string; queueId: number },
    listener: Listener,
  ): Promise<boolean> {
    const ask = (code: number, fields = {}, address = leader) =>
      this.#client.ask(address, { code, ext: { ...queue, ...fields } })
    const isRetry = queue.topic !== TOPIC
    const stored = (await ask(RequestCode.QUERY_CONSUMER_OFFSET)).ext.offset
    // By default, a consumer without an offset starts at the end.
    let offset = Number(
      stored ?? (isRetry ? 0 : (await ask(RequestCode.GET_MAX_OFFSET)).ext.offset),
    )
    const done: string[] = []
    const isServed = await this.#repeat(async () => {
      const subscription = isRetry ? '*' : this.#options.tags
      const fields = pullFields({ queueOffset: offset, subscription, subVersion: 1 })
      const { code, ext, body } = await ask(RequestCode.PULL_MESSAGE, fields, source)
      if (ext.nextBeginOffset === undefined) return undefined
      const before = offset
      offset = Number(ext.nextBeginOffset)
      for (const message of messagesIn(body)) {
        const verdict = listener.onMessage(`${message.body}`, isRetry)
        const back = { group: queue.consumerGroup, offset: message.physicalOffset, delayLevel: 0 }
        if (verdict === 'ack') done.push(`${message.body}`)
        else if (verdict === 'hold' || (await ask(RequestCode.CONSUMER_SEND_MSG_BACK, back)).code) {
          offset = message.queueOffset
          return 0
        }
      }
      if (source !== leader && offset === before) source = leader
      else if (code === PULL_NOT_FOUND) return 0
      return 1
    })
    const { code } = await ask(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset: offset })
    for (const name of code === SUCCESS ? done : []) listener.onAcknowledged(name)
    return isServed
  }

  async #pop({ address, name }: Broker, listener: Listener): Promise<number | undefined> {
    const { group: consumerGroup, tags: exp } = this.#options
    const ext = {
      ...{ consumerGroup, topic: TOPIC, queueId: -1, maxMsgNums: 32, exp, expType: 'TAG' },
      ...{ invisibleTime: INVISIBLE_MS, pollTime: 0, bornTime: 0, initMode: 1 },
    }
    const response = await this.#client.ask(address, { code: RequestCode.POP_MESSAGE, ext })
    if (response.code !== SUCCESS)
      return response.code === ResponseCode.POLLING_TIMEOUT ? 0 : undefined
    const popped = poppedIn(response, TOPIC)
    for (const { text, message, receipt, topic } of popped) {
      const verdict = listener.onMessage(text, topic !== TOPIC)
      if (verdict === 'hold') continue
      const fields = {
        ...{ consumerGroup, topic: topic.replace('%G', `%${consumerGroup}`) },
        ...{ queueId: message.queueId, offset: message.queueOffset, invisibleTime: 500 },
        extraInfo: receipt.replace('broker-a', name),
      }
      const code = RequestCode[verdict === 'ack' ? 'ACK_MESSAGE' : 'CHANGE_MESSAGE_INVISIBLETIME']
      const result = await this.#client.ask(address, { code, ext: fields })
      if (verdict === 'ack' && result.code === SUCCESS) listener.onAcknowledged(text)
    }
    return popped.length
  }

  async #receive({ address, name }: Broker, listener: Listener): Promise<number | undefined> {
    const { group, topic } = this.#names
    const request = framed('ReceiveMessageRequest', {
      ...{ group, messageQueue: { topic, id: -1, broker: { name } }, batchSize: 32 },
      filterExpression: { expression: this.#options.tags, type: FilterType.TAG },
      ...{ invisibleDuration: INVISIBLE_MS, longPollingTimeout: 1 },
    })
    const client = this.#client
    const responses = await client.call(
      address,
      'ReceiveMessage',
      request,
      'ReceiveMessageResponse',
    )
    const code = responses.find(({ status }) => status?.code)?.status.code
    if (code !== GrpcCode.OK) return code === GrpcCode.MESSAGE_NOT_FOUND ? 0 : undefined
    const messages = responses.flatMap(({ message }) => message ?? [])
    const blocked = new Set<number>()
    for (const { body, systemProperties } of messages) {
      const { receiptHandle, queueId } = systemProperties
      if (blocked.has(queueId)) continue
      const verdict = listener.onMessage(`${body}`, receiptHandle.split(' ')[4] !== '0')
      const entry = { messageId: `${body}`, receiptHandle }
      if (verdict === 'ack') {
        const ack = framed('AckMessageRequest', { ...this.#names, entries: [entry] })
        const [response] = await client.call(address, 'AckMessage', ack, 'Response')
        if (response?.status.code === GrpcCode.OK) listener.onAcknowledged(`${body}`)
        else blocked.add(queueId)
        continue
      }
      // A reader is ordered, so it leaves the rest of the queue's batch.
      if (group.name === 'B') blocked.add(queueId)
      if (verdict === 'hold') continue
      const change = { ...this.#names, ...entry, invisibleDuration: 500 }
      const request = framed('ChangeInvisibleDurationRequest', change)
      await client.call(address, 'ChangeInvisibleDuration', request, 'Response')
    }
    return messages.length
  }
}

function ignoreNetworkError(error: unknown): void {
  if (!(error instanceof LedgerError)) throw error
}
