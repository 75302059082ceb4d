/** A consumer group that reads a whole topic with pulls, pops or gRPC receives, 32 at a time. */
import { randomUUID } from 'node:crypto'
import type { RequestInit } from '@ringledger/network'
import {
  msgBodyRange,
  msgQueueId,
  msgQueueOffset,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import {
  ackRequest,
  codeOf,
  type Got,
  type GrpcLoadClient,
  messagesIn,
  receiveRequest,
} from '../../../test/harness/grpc-load.ts'
import { type Access, type Requester, withClient } from '../../../test/harness/queue-reads.ts'
import type { ConsumerKind } from '../../scenarios/scenario.ts'
import { openGrpcClient } from '../grpc-client.ts'
import { PopConsumer } from '../pop-consumer.ts'
import { PullConsumer } from '../pull-consumer.ts'
import { type Progress, PUSH_POLL_MS, ReceivePace } from '../receive-pace.ts'

/** The leader of a broker group. */
export interface Broker {
  readonly address: string
  readonly brokerName: string
  readonly access?: Access | undefined
}

export interface Subscription extends Broker {
  readonly kind: ConsumerKind
  readonly topic: string
  /** All its topics, if it has several. */
  readonly topics?: readonly string[]
  readonly group: string
  /** Further fields of the consumer group's configuration. */
  readonly config?: object
  /** The first offset of each queue. */
  readonly starts: readonly number[]
  /** For POP and gRPC: consumers with one request in flight each. Pulls have one per queue. */
  readonly consumers: number
  /** For POP and gRPC: one acknowledgement per message, instead of one per response. */
  readonly acknowledgesEach?: boolean
  /** The next receive does not wait for the acknowledgements. Pulls commit offsets. */
  readonly isPush?: boolean
}

export interface Listener extends Progress {
  /** `number` is the start of the body, where a live message has its sequence number. */
  onMessage(queueId: number, offset: number, number: number): void
  onError(error: unknown): void
}

type Stop = () => void

const TIMEOUT_MS = 30_000
const GROUPS_AT_A_TIME = 250
const POLL_MS = 5000
const RESPONSE_BYTES = 64 * 1024
const SMALL_RESPONSE_BYTES = 8 * 1024
const GRPC_OK = 20_000
const GRPC_NO_MESSAGE = 40_401
const RANGE = msgBodyRange(Buffer.alloc(256), 0)

/** Creates consumer groups and commits their first offsets, so that this is not measured. */
export async function createConsumerGroups(all: readonly Subscription[]): Promise<void> {
  const [first] = all
  if (first === undefined) return
  await withClient(first.address, (client) => createWith(client, all), first.access)
}

async function createWith(client: Requester, all: readonly Subscription[]): Promise<void> {
  const request = async (group: string, command: RequestInit): Promise<void> => {
    const { code, remark = '' } = await client.request(command, TIMEOUT_MS)
    if (code === ResponseCode.SUCCESS) return
    throw new Error(`cannot create the consumer group ${group}: code ${code} ${remark}`)
  }
  const create = async (subscription: Subscription): Promise<void> => {
    const { kind, topics = [subscription.topic], group, starts, config } = subscription
    const body = Buffer.from(JSON.stringify({ groupName: group, ...config }))
    await request(group, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
    if (kind === 'pull') return
    for (const topic of topics) {
      const commits = starts.map((start, queueId) => {
        const ext = { consumerGroup: group, topic, queueId: `${queueId}`, commitOffset: `${start}` }
        return request(group, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
      })
      await Promise.all(commits)
    }
  }
  for (let at = 0; at < all.length; at += GROUPS_AT_A_TIME) {
    await Promise.all(all.slice(at, at + GROUPS_AT_A_TIME).map(create))
  }
}

/** Starts the consumers, and returns the function that stops them. */
export function consume(subscription: Subscription, listener: Listener): Stop {
  const onError = (error: unknown): void => listener.onError(error)
  const onMessage = (bytes: Buffer, at: number): void => {
    const number = bytes.readUInt32BE(msgBodyRange(bytes, at, RANGE).start)
    listener.onMessage(msgQueueId(bytes, at), msgQueueOffset(bytes, at), number)
  }
  if (subscription.kind === 'pull') {
    const onReceive = (): void => listener.onReceive?.()
    const consumer = new PullConsumer({ ...subscription, onMessage, onReceive, onError })
    return () => consumer.stop()
  }
  const stops = Array.from({ length: subscription.consumers }, (_, at): Stop => {
    if (subscription.kind === 'grpc') return receive(subscription, at, listener)
    const isBatched = !subscription.acknowledgesEach
    const consumer = new PopConsumer({ ...subscription, isBatched, onMessage }, listener)
    consumer.ended().catch(onError)
    return () => consumer.stop()
  })
  return () => {
    for (const stop of stops) stop()
  }
}

function receive(subscription: Subscription, consumer: number, listener: Listener): Stop {
  const { brokerName, group, acknowledgesEach, isPush = false } = subscription
  const { topics = [subscription.topic] } = subscription
  const bufferBytes = topics.length === 1 ? RESPONSE_BYTES : SMALL_RESPONSE_BYTES
  const buffers = topics.map(() => Buffer.allocUnsafeSlow(bufferBytes))
  let client: GrpcLoadClient
  let stopped = false
  const onError = (error: unknown): void => {
    if (!stopped) listener.onError(error)
  }
  const acknowledge = async (topic: string, messages: readonly Got[]): Promise<void> => {
    checkStatus('AckMessage', await client.call('AckMessage', ackRequest(topic, group, messages)))
    pace.onAcknowledged(messages.length)
  }
  const receiveFrom = async (topicAt: number): Promise<void> => {
    const topic = topics[topicAt] as string
    const request = isPush
      ? receiveRequest(topic, group, brokerName, PUSH_POLL_MS, randomUUID())
      : receiveRequest(topic, group, brokerName, POLL_MS)
    const response = await client.call('ReceiveMessage', request, buffers[topicAt])
    const messages = messagesIn(response)
    for (const { queueId, queueOffset, bodyAt } of messages) {
      listener.onMessage(queueId, queueOffset, response.readUInt32BE(bodyAt))
    }
    if (messages.length === 0) checkStatus('ReceiveMessage', response)
    pace.onReceived(topicAt, messages.length)
    if (acknowledgesEach) for (const one of messages) acknowledge(topic, [one]).catch(onError)
    else if (messages.length > 0) await acknowledge(topic, messages)
  }
  const pace = new ReceivePace(isPush, listener, (topicAt) => {
    if (!stopped) receiveFrom(topicAt).catch(onError)
  })
  const opened = openGrpcClient(subscription, consumer).then((one) => {
    client = one
    pace.start(topics.length)
  })
  opened.catch(onError)
  return () => {
    stopped = true
    opened.then(() => client.close(), onError)
  }
}

/** @throws Error unless the call has succeeded, or has found no message */
export function checkStatus(method: string, response: Buffer): void {
  const code = codeOf(response)
  if (code !== GRPC_OK && code !== GRPC_NO_MESSAGE) throw new Error(`${method} failed: ${code}`)
}
