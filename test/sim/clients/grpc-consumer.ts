/**
 * The calls of Java's simple, push and lite consumers over gRPC. It checks no promise of the
 * brokers: its callers do. Invariant: a call without a response has the code INTERNAL_SERVER_ERROR.
 */
import { ACTIONS } from '../../../packages/broker/src/service/consuming/lite/lite-subscriptions.ts'
import {
  FilterType,
  framed,
  type MessageName,
  type Proto,
  type ProtoDraft,
} from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'

/** Resolves with the messages of the response. None: the call may or may not take effect. */
export type Call = <Name extends MessageName>(
  method: string,
  request: Buffer,
  response: Name,
  about?: string,
) => Promise<Proto<Name>[]>

export interface Receive {
  /** Or the name of a broker group, for any of its queues. */
  readonly queue: Proto<'MessageQueue'> | string
  readonly batchSize: number
  readonly invisibleMs: number
  readonly pollMs: number
  /** The broker renews the invisible time of a push consumer's messages. */
  readonly isPush?: boolean
  readonly filter?: { readonly expression: string; readonly type?: string }
  readonly attemptId?: string
}

/** The methods that return a number resolve with the status code of their call. */
export class GrpcConsumer {
  readonly #call: Call
  readonly #names: { group: { name: string }; topic: { name: string } }

  constructor(call: Call, group: string, topic: string) {
    this.#call = call
    this.#names = { group: { name: group }, topic: { name: topic } }
  }

  /** `isServed`: also without messages. */
  async receive(wanted: Receive) {
    const { queue, batchSize, filter, attemptId } = wanted
    const { group, topic } = this.#names
    const type = filter?.type === 'SQL92' ? FilterType.SQL : FilterType.TAG
    const request = framed('ReceiveMessageRequest', {
      ...{ group, batchSize, attemptId, autoRenew: wanted.isPush },
      ...{ invisibleDuration: wanted.invisibleMs, longPollingTimeout: wanted.pollMs },
      messageQueue: typeof queue === 'string' ? { topic, id: -1, broker: { name: queue } } : queue,
      filterExpression: filter && { expression: filter.expression, type },
    })
    const method = 'ReceiveMessage'
    const responses = await this.#call(method, request, `${method}Response`, attemptId)
    const code = responses.find(({ status }) => status?.code)?.status.code
    return {
      hasResponse: responses.length > 0,
      isServed: code === GrpcCode.OK || code === GrpcCode.MESSAGE_NOT_FOUND,
      messages: responses.flatMap(({ message }) => message ?? []),
    }
  }

  ack(...messages: Proto<'Message'>[]): Promise<number> {
    const entries = messages.map(entryOf)
    return this.#send('AckMessage', { entries }, entries.map(({ messageId }) => messageId).join())
  }

  /** `suspend`: the next delivery counts as the same attempt. */
  changeInvisibleTime(message: Proto<'Message'>, invisibleMs: number, suspend = false) {
    const change = { ...entryOf(message), invisibleDuration: invisibleMs, suspend }
    return this.#send('ChangeInvisibleDuration', change, change.messageId)
  }

  deadLetter(message: Proto<'Message'>): Promise<number> {
    const entry = entryOf(message)
    return this.#send('ForwardMessageToDeadLetterQueue', entry, entry.messageId)
  }

  subscribeLite(
    action: (typeof ACTIONS)[number],
    liteTopicSet: readonly string[],
    more: ProtoDraft<'SyncLiteSubscriptionRequest'> = {},
  ): Promise<number> {
    const change = { action: ACTIONS.indexOf(action), liteTopicSet, ...more }
    return this.#send('SyncLiteSubscription', change)
  }

  terminate(): Promise<number> {
    return this.#send('NotifyClientTermination', {})
  }

  async #send(method: string, fields: object, about = ''): Promise<number> {
    const request = framed(`${method}Request`, { ...this.#names, ...fields })
    const [response] = await this.#call(method, request, 'Response', about)
    return response?.status.code ?? GrpcCode.INTERNAL_SERVER_ERROR
  }
}

function entryOf({ systemProperties: { messageId, receiptHandle, liteTopic } }: Proto<'Message'>) {
  return { messageId, receiptHandle, liteTopic }
}
