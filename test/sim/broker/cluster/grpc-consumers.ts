/** Simple, push and lite consumers that speak gRPC. */
import { isDeepStrictEqual } from 'node:util'
import type { Proto } from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { POLL_MS } from '../../clients/client.ts'
import { ClientType, SimGrpcClient } from '../../clients/grpc-client.ts'
import { GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { ensure } from '../../failure.ts'
import { Readers, Routed } from './deliveries.ts'
import type { Outside } from './outside.ts'
import { CHATS } from './remoting-clients.ts'

const INVISIBLE_MS = 2_500
/** The pause of Java's push consumer after a failed call. */
const RETRY_MS = 1_000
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
  const consumer = new Receiver(world, topic, reader, listener, instance)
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

class Receiver {
  readonly client: SimGrpcClient
  readonly #world: Outside
  readonly #reader: string
  readonly #topic: string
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
    this.#topic = topic
    this.#listener = listener
    this.#isPush = isLite || listener !== undefined || world.random() < 0.5
    const pushType = isLite ? ClientType.LITE_PUSH : ClientType.PUSH
    const consumer = { group: reader, clientType: this.#isPush ? pushType : ClientType.SIMPLE }
    this.client = new SimGrpcClient(world, `grpc${reader}${topic}${instance}`, topic, consumer)
  }

  /** One call subscribes on all broker groups. */
  async keepSubscribed(): Promise<void> {
    const start = { offsetOption: { policy: FROM_LAST } }
    while (this.#world.phase !== 'idle') {
      const [queue] = this.client.queues
      const code =
        queue && (await this.#consumerOf(queue).subscribeLite('COMPLETE_ADD', CHATS, start))
      await this.client.process.pause(code === GrpcCode.OK ? 1_000 : 200)
    }
  }

  /** False: there was no response, so the next call has the same attempt id. */
  async receive(queue: Proto<'MessageQueue'>, attemptId: string): Promise<boolean> {
    const { client } = this
    const address = client.addressOf(queue)
    const channel = client.channelTo(address)
    const { hasResponse, isServed, messages } = await this.#consumerOf(queue, address).receive({
      ...{ queue, attemptId, invisibleMs: INVISIBLE_MS, pollMs: POLL_MS, isPush: this.#isPush },
      batchSize: this.#world.scenario.splicesGrpc ? 32 : 8,
    })
    if (isServed) this.#world.deliveries.onServed(this.#reader, this.#topic, queue.broker.name)
    const consumer = this.#consumerOf(queue)
    if (this.#listener !== undefined) {
      const batches = this.#topic === Routed.FIFO ? [messages] : messages.map((one) => [one])
      for (const batch of batches) client.process.run(() => this.#work(consumer, batch))
      if (!isServed) await this.#world.loop.pass(RETRY_MS)
      return isServed
    }
    let hasSettledAll = hasResponse
    for (const message of messages) {
      if (await this.#consume(consumer, message)) continue
      hasSettledAll = false
      if (this.#reader !== Readers.GRPC) break
    }
    // While the connection is open, the broker keeps a push consumer's messages invisible.
    if (this.#isPush && !hasSettledAll) channel.close()
    return hasResponse
  }

  /** Like Java's client, it repeats an acknowledgement unless the handle is invalid. */
  async #work(consumer: GrpcConsumer, batch: readonly Proto<'Message'>[]): Promise<void> {
    for (const message of batch) {
      await this.#listener?.(`${message.body}`)
      for (; this.#world.phase !== 'idle'; await this.#world.loop.pass(RETRY_MS)) {
        const code = await consumer.ack(message)
        if (code === GrpcCode.OK || code === GrpcCode.INVALID_RECEIPT_HANDLE) break
      }
    }
  }

  /** False: the message may be delivered again. */
  async #consume(consumer: GrpcConsumer, message: Proto<'Message'>): Promise<boolean> {
    const { deliveries, scenario } = this.#world
    const { process } = this.client
    const { receiptHandle, queueId } = message.systemProperties
    checkLabels(message)
    if (process.misbehaves(0.05)) {
      await consumer.changeInvisibleTime(message, 500)
      return false
    }
    // Another broker group substitutes for one that is down, so the handle names the owner.
    const owner = receiptHandle.split(' ')[5] as string
    deliveries.onDelivered(this.#reader, `${message.body}`, owner, queueId)
    if (this.#isPush && process.misbehaves(0.05)) await process.pause(1_500)
    // `drain` would wait until somebody has dealt with the dead letters.
    if (this.#reader === Readers.GRPC && !scenario.scales && process.misbehaves(0.15)) {
      const code = await consumer.deadLetter(message)
      if (code === GrpcCode.OK) deliveries.deadLetters++
      return code === GrpcCode.OK
    }
    for (let attempt = 0; attempt < 3; attempt++) {
      const code = await consumer.ack(message)
      if (code < GrpcCode.TOO_MANY_REQUESTS) return code === GrpcCode.OK
    }
    return false
  }

  /** Without `address`, each call chooses its own. */
  #consumerOf(queue: Proto<'MessageQueue'>, address?: string): GrpcConsumer {
    const call = this.client.callAt(() => address ?? this.client.addressOf(queue))
    return new GrpcConsumer(call, this.#reader, this.#topic)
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
