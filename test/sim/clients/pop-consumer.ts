/**
 * Java's remoting POP and lite consumers. They check no promise of the brokers: their callers do.
 * Invariant: a message is settled with the receipt and the topic that Java would derive.
 */

import {
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import * as lite from '../../../packages/broker/src/service/consuming/lite/lite-client-fake.ts'
import {
  ackRequest,
  poppedIn,
  popRequest,
} from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import type { Ask, Fields, Request, SimClient } from './client.ts'

const { SUCCESS, POLLING_TIMEOUT } = ResponseCode

export interface Names extends Fields {
  readonly consumerGroup: string
  readonly topic: string
}

/** A message that is invisible to the other consumers. */
export class Held {
  readonly text: string
  /** The first word of its body. */
  readonly name: string
  readonly queueId: number
  readonly offset: number
  readonly receipt: string
  readonly #ask: Ask
  readonly #topic: string
  readonly #ext: Fields

  /** `topic`: the one that was popped, also for a retry. */
  constructor(ask: Ask, topic: string, text: string, ext: Fields) {
    this.#ask = ask
    this.#topic = topic
    this.#ext = ext
    this.text = text
    this.name = text.split(' ', 1)[0] as string
    this.queueId = Number(ext.queueId)
    this.offset = Number(ext.offset)
    this.receipt = `${ext.extraInfo}`
  }

  ack(): Promise<RemotingCommand | undefined> {
    return this.#ask({ code: RequestCode.ACK_MESSAGE, ext: this.#ext }, this.name)
  }

  ackInBatch(brokerName: string): Promise<RemotingCommand | undefined> {
    const [so, pt, it, rq, r] = this.receipt.split(' ')
    const bit = this.offset - Number(so)
    const bits = Buffer.alloc((bit >> 3) + 1)
    bits[bit >> 3] = 1 << (bit & 7)
    const queue = { c: this.#ext.consumerGroup, t: this.#topic, q: this.queueId }
    const acks = [{ ...queue, r, so, rq, pt, it, b: bits.toString('base64') }]
    return this.#ask({ code: RequestCode.BATCH_ACK_MESSAGE, body: { brokerName, acks } }, this.name)
  }

  /** Returns the message with its new receipt, or undefined without a success. */
  async changeInvisibleTime(invisibleMs: number): Promise<Held | undefined> {
    const ext = { ...this.#ext, invisibleTime: invisibleMs }
    const request = { code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME, ext }
    const response = await this.#ask(request, this.name)
    if (response?.code !== SUCCESS) return undefined
    const { popTime, invisibleTime, reviveQid } = response.ext
    const rest = this.receipt.split(' ').slice(4)
    const extraInfo = [this.offset, popTime, invisibleTime, reviveQid, ...rest].join(' ')
    return new Held(this.#ask, this.#topic, this.text, { ...this.#ext, extraInfo })
  }
}

export type Popped = Held & { readonly message: StoredMessage; readonly isRetry: boolean }
export type PoppedLite = Held & { readonly liteTopic: string; readonly attempt: number }

export interface PopResult<Message> {
  /** Of the response. Undefined: there was none, so Java repeats the attempt id. */
  readonly code: number | undefined
  /** Also without messages. */
  readonly isServed: boolean
  readonly messages: Message[]
}

function resultOf<Message>(code: number | undefined, messages: Message[]): PopResult<Message> {
  return { code, isServed: code === SUCCESS || code === POLLING_TIMEOUT, messages }
}

/** By default up to 32 messages of all queues, from the first one on, without a long poll. */
export async function pop(ask: Ask, fields: Names, timeoutMs?: number): Promise<PopResult<Popped>> {
  const { consumerGroup: group, topic } = fields
  const response = await ask({ ...popRequest(fields), timeoutMs })
  const messages = (response?.code === SUCCESS ? poppedIn(response, topic) : []).map((one) => {
    // `poppedIn` names the retry topics of the consumer group G.
    const stored = one.topic.replace('%RETRY%G', `%RETRY%${group}`)
    const held = new Held(ask, topic, one.text, ackRequest({ ...one, topic: stored }, group).ext)
    return Object.assign(held, { message: one.message, isRetry: one.topic !== topic })
  })
  return resultOf(response?.code, messages)
}

export async function popLite(
  ask: Ask,
  clientId: string,
  fields: Names,
): Promise<PopResult<PoppedLite>> {
  const { consumerGroup, topic } = fields
  const response = await ask(lite.popRequest(clientId, fields))
  const messages = lite.got(response).map(({ text, liteTopic, receipt, count }) => {
    const held = new Held(ask, topic, text, { ...receipt, consumerGroup, topic })
    return Object.assign(held, { liteTopic, attempt: Number(count) + 1 })
  })
  return resultOf(response?.code, messages)
}

export function liteSubscription(
  clientId: string,
  { consumerGroup: group, topic }: Names,
  action: string,
  liteTopicSet: readonly string[],
): Request {
  const subscriptionSet = [{ clientId, group, topic, action, liteTopicSet }]
  return { code: RequestCode.LITE_SUBSCRIPTION_CTL, body: { subscriptionSet } }
}

/** A process that loses some batches while faults last, and repeats unanswered acknowledgements. */
export async function keepPopping(
  client: SimClient,
  fields: Names,
  isRunning: () => boolean,
  listener: (name: string) => void,
): Promise<void> {
  for (; isRunning(); await client.pause(400)) {
    const { messages } = await pop(client.askAt(), fields)
    if (messages.length === 0 || client.misbehaves(0.1)) continue
    await client.pause(150)
    const acks = messages.map(async (popped) => {
      listener(popped.name)
      while (!(await popped.ack())) await client.pause(500)
    })
    await Promise.all(acks)
  }
}
