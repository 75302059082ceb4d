/** Simple, push and lite consumers that speak gRPC. */
import { isDeepStrictEqual } from 'node:util'
import { framed, type Proto } from '../../../../packages/broker/src/shared/grpc/schema.ts'
import { GrpcCode } from '../../../../packages/broker/src/shared/grpc/status.ts'
import { ensure } from '../../failure.ts'
import { POLL_MS } from '../client.ts'
import { Readers, Routed } from './deliveries.ts'
import { ClientType, SimGrpcClient } from './grpc-client.ts'
import type { Outside } from './outside.ts'
import { CHATS } from './remoting-clients.ts'

const INVISIBLE_MS = 2_500
/** The pause of Java's push consumer after a failed call. */
const RETRY_MS = 1_000
const COMPLETE_ADD = 2
/** The offset policy that continues where the consumer group is. */
const FROM_LAST = 0

/** What a gRPC producer sets in a message, and a consumer must get. */
export function labelsOf(name: string) {
  const userProperties = [{ name: 'about', value: name }]
  return { tag: 'grpc', keys: ['routed', name], userProperties }
}

/** Resolves when it has worked on the message. */
type Listener = (name: string) => Promise<void>

/**
 * Receives from each queue that has been assigned to it, one call at a time. With `listener` it is
 * a push consumer that never fails, and that keeps receiving while its listener works. `instance`
 * tells the clients of a broadcasting consumer group apart.
 */
export function startReceiving(
  world: Outside,
  topic: string,
  reader: string,
  listener?: Listener,
  instance = '',
): void {
  const consumer = new GrpcConsumer(world, topic, reader, listener, instance)
  const { client } = consumer
  const { process } = client
  const queues = new Map<string, Proto<'MessageQueue'>>()
  const consume = async (key: string): Promise<void> => {
    for (let attempt = 0; world.phase !== 'idle'; await world.dawdle(process)) {
      const queue = queues.get(key) as Proto<'MessageQueue'>
      if (await consumer.receive(queue, `${key} ${attempt}`)) attempt++
    }
  }
  process.run(async () => {
    while (world.phase !== 'idle') {
      for (const queue of client.queues) {
        const key = `${queue.broker.name} ${queue.id}`
        if (!queues.has(key)) process.run(() => consume(key))
        queues.set(key, queue)
      }
      await process.pause(200)
    }
  })
  if (reader === Readers.LITE) process.run(() => consumer.keepSubscribed())
}

class GrpcConsumer {
  readonly client: SimGrpcClient
  readonly #world: Outside
  readonly #reader: string
  readonly #names: { group: { name: string }; topic: { name: string } }
  /** The broker renews the invisible time of its messages. */
  readonly #isPush: boolean
  readonly #listener: Listener | undefined

  constructor(
    world: Outside,
    topic: string,
    reader: string,
    listener: Listener | undefined,
    instance: string,
  ) {
    const isLite = reader === Readers.LITE
    this.#world = world
    this.#reader = reader
    this.#names = { group: { name: reader }, topic: { name: topic } }
    this.#listener = listener
    this.#isPush = isLite || listener !== undefined || world.random() < 0.5
    const pushType = isLite ? ClientType.LITE_PUSH : ClientType.PUSH
    const consumer = { group: reader, clientType: this.#isPush ? pushType : ClientType.SIMPLE }
    this.client = new SimGrpcClient(world, `grpc${reader}${topic}${instance}`, topic, consumer)
  }

  /** One call subscribes on all broker groups. */
  async keepSubscribed(): Promise<void> {
    const change = {
      action: COMPLETE_ADD,
      liteTopicSet: CHATS,
      offsetOption: { policy: FROM_LAST },
    }
    const request = framed('SyncLiteSubscriptionRequest', { ...this.#names, ...change })
    while (this.#world.phase !== 'idle') {
      const [queue] = this.client.queues
      const code = queue && (await this.#call(queue, 'SyncLiteSubscription', request, ''))
      await this.client.process.pause(code === GrpcCode.OK ? 1_000 : 200)
    }
  }

  /** False: there was no response, so the next call has the same attempt id. */
  async receive(messageQueue: Proto<'MessageQueue'>, attemptId: string): Promise<boolean> {
    const { client } = this
    const times = { invisibleDuration: INVISIBLE_MS, longPollingTimeout: POLL_MS }
    const batchSize = this.#world.scenario.splicesGrpc ? 32 : 8
    const wanted = { ...times, messageQueue, batchSize, attemptId, autoRenew: this.#isPush }
    const address = client.addressOf(messageQueue)
    const channel = client.channelTo(address)
    const responses = await client.call(
      address,
      'ReceiveMessage',
      framed('ReceiveMessageRequest', { ...this.#names, ...wanted }),
      'ReceiveMessageResponse',
      attemptId,
    )
    const messages = responses.flatMap(({ message }) => message ?? [])
    if (this.#listener !== undefined) {
      const batches =
        this.#names.topic.name === Routed.FIFO ? [messages] : messages.map((one) => [one])
      for (const batch of batches) client.process.run(() => this.#work(messageQueue, batch))
      const code = responses.find(({ status }) => status?.code)?.status.code
      const hasFailed = code !== GrpcCode.OK && code !== GrpcCode.MESSAGE_NOT_FOUND
      if (hasFailed) await this.#world.loop.pass(RETRY_MS)
      return !hasFailed
    }
    let hasSettledAll = responses.length > 0
    for (const message of messages) {
      if (await this.#consume(messageQueue, message)) continue
      hasSettledAll = false
      if (this.#reader !== Readers.GRPC) break
    }
    // While the connection is open, the broker keeps a push consumer's messages invisible.
    if (this.#isPush && !hasSettledAll) channel.close()
    return responses.length > 0
  }

  /** Like Java's client, it repeats an acknowledgement unless the handle is invalid. */
  async #work(queue: Proto<'MessageQueue'>, batch: readonly Proto<'Message'>[]): Promise<void> {
    for (const { body, systemProperties } of batch) {
      const { messageId, receiptHandle } = systemProperties
      await this.#listener?.(`${body}`)
      const ack = framed('AckMessageRequest', {
        ...this.#names,
        entries: [{ messageId, receiptHandle }],
      })
      for (; this.#world.phase !== 'idle'; await this.#world.loop.pass(RETRY_MS)) {
        const code = await this.#call(queue, 'AckMessage', ack, messageId)
        if (code === GrpcCode.OK || code === GrpcCode.INVALID_RECEIPT_HANDLE) break
      }
    }
  }

  /** False: the message may be delivered again. */
  async #consume(queue: Proto<'MessageQueue'>, message: Proto<'Message'>): Promise<boolean> {
    const { deliveries, scenario } = this.#world
    const { process } = this.client
    const { messageId, receiptHandle, liteTopic, queueId } = message.systemProperties
    const name = `${message.body}`
    const entry = { messageId, receiptHandle, liteTopic }
    checkLabels(message)
    if (process.misbehaves(0.05)) {
      const change = { ...this.#names, ...entry, invisibleDuration: 500 }
      const request = framed('ChangeInvisibleDurationRequest', change)
      await this.#call(queue, 'ChangeInvisibleDuration', request, name)
      return false
    }
    // Another broker group substitutes for one that is down, so the handle names the owner.
    deliveries.onDelivered(this.#reader, name, receiptHandle.split(' ')[5] as string, queueId)
    if (this.#isPush && process.misbehaves(0.05)) await process.pause(1_500)
    // `drain` would wait until somebody has dealt with the dead letters.
    if (this.#reader === Readers.GRPC && !scenario.scales && process.misbehaves(0.15)) {
      const request = framed('ForwardMessageToDeadLetterQueueRequest', { ...this.#names, ...entry })
      const code = await this.#call(queue, 'ForwardMessageToDeadLetterQueue', request, name)
      if (code === GrpcCode.OK) deliveries.deadLetters++
      return code === GrpcCode.OK
    }
    const ack = framed('AckMessageRequest', { ...this.#names, entries: [entry] })
    for (let attempt = 0; attempt < 3; attempt++) {
      const code = await this.#call(queue, 'AckMessage', ack, name)
      if (code < GrpcCode.TOO_MANY_REQUESTS) return code === GrpcCode.OK
    }
    return false
  }

  async #call(queue: Proto<'MessageQueue'>, method: string, request: Buffer, about: string) {
    const { client } = this
    const [response] = await client.call(
      client.addressOf(queue),
      method,
      request,
      'Response',
      about,
    )
    return response?.status.code ?? GrpcCode.INTERNAL_SERVER_ERROR
  }
}

function checkLabels({ body, systemProperties, userProperties }: Proto<'Message'>): void {
  const { messageId, tag, keys } = systemProperties
  ensure(messageId === `${body}`, `${body} has the id ${messageId}`)
  // Remoting producers set none.
  if (tag === '' && keys.length === 0) return
  const own = userProperties.filter(({ name }) => name === 'about').map((one) => ({ ...one }))
  const found = { tag, keys: [...keys], userProperties: own }
  ensure(isDeepStrictEqual(found, labelsOf(messageId)), `${body} has ${JSON.stringify(found)}`)
}
