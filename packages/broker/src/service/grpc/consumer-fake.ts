/** A leader with one consumer group in any order, and the calls of its gRPC consumers. */
import assert from 'node:assert/strict'
import { proto } from '@ringledger/grpc'
import { RequestCode } from '@ringledger/protocol'
import type { TestBroker } from '../broker-agent-fake.ts'
import * as lite from '../consuming/lite/lite-client-fake.ts'
import { bodiesOf, sendKeyed } from '../consuming/pop/order/key-client-fake.ts'
import { pop, popLeader } from '../consuming/pop/pop-client-fake.ts'
import { at, postCall, responseTo } from './grpc-client-fake.ts'

type Fields = Readonly<Record<string, string>>

export const GROUPS: Readonly<Record<string, { [field: string]: unknown; attributes?: Fields }>> = {
  unordered: {},
  'queue order': { consumeMessageOrderly: true },
  'key order': { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } },
  'lite topics': { attributes: { '+lite.bind.topic': 'P', '+lite.sub.wildcard': 'true' } },
}
export const BY_BROKER: Fields = { isRenewal: 'true' }
export const TIMEOUT_MS = 10_000
const KEYS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'

/** `count` messages of as many keys. */
export function bodiesUpTo(count: number): string {
  return Array.from({ length: count }, (_, at) => `${KEYS[at]}0`).join(' ')
}

interface Received {
  readonly text: string
  readonly receiptHandle: string
}

export interface Scene {
  readonly broker: TestBroker
  send(text: string): unknown
  /** Only push consumers have a name. The result returns the messages, once the poll has ended. */
  poll(clientId?: string, more?: object, ext?: Fields): () => Received[] | undefined
  receive(clientId?: string, more?: object, ext?: Fields): Received[] | undefined
  ack(message: Received): number
  change(message: Received, invisibleMs: number, ext?: Fields, suspend?: boolean): void
  deadLetters(): string
}

/** A body's first letter is its message group or lite topic. */
export function setUp(
  t: { after(callback: () => void): void },
  mode: string,
  retryMaxTimes: number,
  bodies: string,
  more: Fields = {},
): Scene {
  const isLite = mode === 'lite topics'
  const broker = isLite ? lite.leader(t) : popLeader(t, {}, 1)
  const attributes = { ...GROUPS[mode]?.attributes, ...more }
  const body = JSON.stringify({ groupName: 'G', retryMaxTimes, ...GROUPS[mode], attributes })
  const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
  assert.equal(broker.request({ code, body })?.code, 0)
  const names = { group: { name: 'G' }, topic: { name: isLite ? 'P' : 'T' } }
  const post = (
    method: 'ReceiveMessage' | 'AckMessage' | 'ChangeInvisibleDuration',
    request: object,
    ext?: Fields,
  ): number => {
    const bytes = Buffer.from(proto.encode(`${method}Request`, request))
    const opaque = postCall(broker, method, (writer) => writer.raw(bytes), ext)
    broker.run()
    return opaque
  }
  const receiptOf = ({ text, receiptHandle }: Received): object => ({
    receiptHandle,
    liteTopic: isLite ? text[0] : '',
  })
  const send = (text: string): unknown =>
    isLite ? lite.send(broker, text.charAt(0), text) : sendKeyed(broker, text)
  const poll: Scene['poll'] = (clientId, more = {}, ext = {}) => {
    const request = {
      group: names.group,
      messageQueue: { topic: names.topic },
      batchSize: 16,
      autoRenew: clientId !== undefined,
      invisibleDuration: TIMEOUT_MS,
      longPollingTimeout: 2_000,
      ...more,
    }
    const opaque = post('ReceiveMessage', request, clientId ? { clientId, ...ext } : {})
    let response = responseTo(broker, opaque)
    return () => {
      response ??= responseTo(broker, opaque)
      return response
        ?.filter((one) => one.has(2))
        .map((one) => ({ text: `${at(one, 2, 4)}`, receiptHandle: `${at(one, 2, 3, 12)}` }))
    }
  }
  for (const text of bodies.split(' ')) send(text)
  return {
    broker,
    send,
    poll,
    receive: (clientId, more, ext) => {
      const result = poll(clientId, { longPollingTimeout: 5, ...more }, ext)
      broker.advance(5)
      return result()
    },
    ack: (message) => post('AckMessage', { ...names, entries: [receiptOf(message)] }),
    change: (message, invisibleDuration, ext, suspend = false) => {
      const request = { ...names, ...receiptOf(message), invisibleDuration, suspend }
      post('ChangeInvisibleDuration', request, ext)
    },
    deadLetters: () => bodiesOf(pop(broker, { topic: '%DLQ%G', consumerGroup: 'H' })),
  }
}
