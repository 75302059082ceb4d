/** The public types. */
import type { ConnectionOptions } from 'node:tls'

export interface ClientOptions {
  /** `host:port` of each name server. A string may list several, separated by `;`. */
  readonly nameServers: string | readonly string[]
  /** For `declare` and `group`, if the name servers list several clusters. */
  readonly cluster?: string | undefined
  readonly credentials?: { readonly accessKey: string; readonly secretKey: string } | undefined
  /** For name servers and brokers: `true`, or options of `tls.connect`. */
  readonly tls?: boolean | ConnectionOptions | undefined
  /** How long a send, or another request, may wait and be retried. Default: 10,000. */
  readonly sendTimeoutMs?: number | undefined
  /** How often a send is tried within that time. Default: no limit. */
  readonly attempts?: number | undefined
  /** Gets the failures that no promise reports. Default: a process warning, at most 1 per second. */
  readonly onError?: ((error: MessagingError) => void) | undefined
}

export interface Client extends AsyncDisposable {
  topic(name: string, options: TopicOptions<string> & { valueEncoding: 'utf8' }): Topic<string>
  topic<Value = unknown>(
    name: string,
    options: TopicOptions<Value> & { valueEncoding: 'json' | ValueCodec<Value> },
  ): Topic<Value>
  topic(name: string, options?: TopicOptions<Buffer> & { valueEncoding?: undefined }): Topic<Buffer>
  /** Creates what is missing and changes what differs. Every process may call it at its start. */
  declare(declarations: Declarations): Promise<void>
  group(name: string): ConsumerGroup
  /** Closes the consumers, and then waits for transactions and sends. */
  close(options?: CloseOptions): Promise<void>
}

/** By name. What a declaration omits stays as it is, or has its default. */
export interface Declarations {
  readonly topics?: Readonly<Record<string, TopicDeclaration>> | undefined
  readonly groups?: Readonly<Record<string, GroupDeclaration>> | undefined
}

export interface TopicDeclaration {
  /** On each broker group. It cannot be changed, because that would move keys. Default: 8. */
  readonly queues?: number | undefined
  /** Drops the repetition of a message with the same `id`. Default: false. */
  readonly deduplicate?: boolean | undefined
  /** Such as `{ 'retention.time': '12h' }`. */
  readonly attributes?: Readonly<Record<string, string>> | undefined
}

export interface GroupDeclaration {
  /** Default: none. */
  readonly order?: 'key' | 'queue' | undefined
  /** After the first attempt. Default: 16. */
  readonly retries?: number | undefined
  /** Before each retry. The last one repeats. */
  readonly retryDelaysMs?: readonly number[] | undefined
  readonly attributes?: Readonly<Record<string, string>> | undefined
}

export interface ConsumerGroup {
  readonly name: string
  /** The messages that are due and unfinished, in one topic or in all that it has consumed. */
  lag(topic?: string): Promise<number>
  /** Continues at the first message that was stored from then on. Creates the consumer group. */
  seek(topic: string, time: Date): Promise<void>
  /** Those that are pending when the loop starts. */
  deadLetters(): AsyncIterable<DeadLetter>
}

/** Its value is not decoded, because that may be what has failed. */
export interface DeadLetter extends Message<Buffer> {
  readonly topic: string | undefined
  /** The message of its last error. */
  readonly reason: string | undefined
  readonly failedAtMs: number
  /** To this consumer group alone, with all attempts. False if it was no longer pending. */
  resend(): Promise<boolean>
  discard(): Promise<boolean>
}

export interface CloseOptions {
  /** Then the messages of running handlers are given back, and `signal` fires. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array
  decode(body: Buffer): Value
}

export interface TopicOptions<Value> {
  /** Default: values are buffers. */
  readonly valueEncoding?: 'utf8' | 'json' | ValueCodec<Value> | undefined
  /** Compresses bodies of 4 KiB or more with zlib. Consumers need no option. */
  readonly compress?: boolean | undefined
  readonly transactions?: TransactionOptions<Value> | undefined
}

export interface TransactionOptions<Value> {
  /** The producer group: the processes that can check each other's transactions. */
  readonly group: string
  /** Decides a transaction whose outcome the broker has not got. */
  readonly check: (message: Message<Value>) => Outcome | PromiseLike<Outcome>
}

export type Outcome = 'commit' | 'rollback' | 'unknown'

export interface Topic<Value> {
  readonly name: string
  /** Resolves when the message is stored. Rejects with `BUSY` while 8 MiB of sends are pending. */
  send(value: Value, options?: SendOptions): Promise<Receipt>
  /** Sends with backpressure, stops at the first failure, and resolves with the number of values. */
  sendAll(
    values: Iterable<Value> | AsyncIterable<Value>,
    options?: Omit<SendOptions, 'id'> | ((value: Value) => SendOptions),
  ): Promise<number>
  /** Cancels the delayed or scheduled messages with this id, whose sends must have resolved. */
  cancel(id: string): Promise<CancelOutcome>
  /** Resolves when `send` accepts a message. */
  ready(): Promise<void>
  /** Stores the message, runs `work`, and delivers the message unless `work` throws. */
  transaction<Result>(
    value: Value,
    work: (message: { readonly id: string }) => Result | PromiseLike<Result>,
    options?: Omit<SendOptions, 'delayMs' | 'deliverAt' | 'orderKey' | 'priority'>,
  ): Promise<Result>
  /** Returning from the handler acknowledges the message, and throwing retries it. */
  consume(options: ConsumeOptions, handler: (message: Delivery<Value>) => unknown): Consumer
  /** The same for several messages per call, which succeed or fail together. */
  consumeBatches(
    options: BatchOptions,
    handler: (messages: readonly Delivery<Value>[]) => unknown,
  ): Consumer
  /** Leaving the loop closes the consumer, and retries the messages that are not acknowledged. */
  receive(options: ConsumeOptions): Consumer & AsyncIterable<Received<Value>>
}

/** What has become of the newest message with an id, as far as the log reaches back. */
export type CancelOutcome = 'cancelled' | 'delivered' | 'not-found'

export interface SendOptions {
  /** Sends with one key are stored in the order of their calls. */
  readonly orderKey?: string | undefined
  readonly tag?: string | undefined
  /** For `mqadmin queryMsgByKey`. */
  readonly keys?: readonly string[] | undefined
  readonly properties?: Readonly<Record<string, string>> | undefined
  /** Default: a new one. A topic with `store.once=true` drops the repetition of a message. */
  readonly id?: string | undefined
  readonly delayMs?: number | undefined
  /** By the broker's clock, and by default up to 400 days ahead. A time in the past means now. */
  readonly deliverAt?: Date | undefined
  /** For a priority topic. */
  readonly priority?: number | undefined
  /** Default: the client chooses. */
  readonly queue?: { readonly brokerName: string; readonly queueId: number } | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Receipt {
  readonly id: string
  readonly brokerName: string
  readonly queueId: number
  /** A delayed message has none yet. */
  readonly queueOffset: number | undefined
}

export interface ConsumeOptions {
  /** The consumer group. Its configuration decides the order, the retries and their delays. */
  readonly group: string
  /** How many messages are handled at once. Default: 16. */
  readonly concurrency?: number | undefined
  /** How many more it may hold, so that none has to be waited for. Default: `concurrency`. */
  readonly prefetch?: number | undefined
  /** The consumer takes no message unless the consumer group keeps at least this order. */
  readonly order?: 'key' | 'queue' | undefined
  /** Only messages with one of these tags. */
  readonly tags?: readonly string[] | undefined
  /** Only messages whose properties pass this SQL92 filter. */
  readonly sql?: string | undefined
  /** Where a new consumer group starts. Default: `first`. */
  readonly from?: 'first' | 'last' | undefined
  /** How long the messages of a crashed consumer stay hidden from others. Default: 15,000. */
  readonly invisibleMs?: number | undefined
  /** A message fails if it is not finished within this time. Default: 900,000. */
  readonly timeoutMs?: number | undefined
}

/** `concurrency` and `prefetch` count calls of the handler, and are 1 by default. */
export interface BatchOptions extends ConsumeOptions {
  /** The most messages in one call. It does not wait for so many. */
  readonly batchSize: number
}

export interface Consumer extends AsyncDisposable {
  /** Resolves when the consumer group gets all messages that are sent from then on. */
  readonly ready: Promise<void>
  /** Resolves after `close`. Rejects if the consumer cannot start, as for an unknown topic. */
  readonly closed: Promise<void>
  /** Waits for the handlers, and returns the messages that have not started. */
  close(options?: CloseOptions): Promise<void>
  /** Running handlers continue, and the other messages go to other consumers. */
  pause(): void
  resume(): void
}

export interface Message<Value> {
  readonly id: string
  readonly value: Value
  readonly orderKey: string | undefined
  readonly tag: string | undefined
  readonly keys: readonly string[]
  /** Without the system properties. */
  readonly properties: Readonly<Record<string, string>>
  /** By the producer's clock. */
  readonly sentAtMs: number
}

export interface Delivery<Value> extends Message<Value> {
  /** Starts at 1. */
  readonly attempt: number
  /** After a failure, it becomes a dead letter. */
  readonly isLastAttempt: boolean
  /** Fires when the consumer gives the message up, so that another may get it. */
  readonly signal: AbortSignal
}

export interface Received<Value> extends Delivery<Value> {
  /** Resolves when the broker has confirmed it. Need not be awaited, like `retry`. */
  ack(): Promise<void>
  /**
   * Default: the consumer group's delay; at most 3 days. After the last attempt it writes a dead
   * letter.
   */
  retry(options?: { readonly delayMs?: number | undefined }): Promise<void>
  /** Has the effect of a handler that throws this error. */
  fail(error: unknown): Promise<void>
}

/** The context of the tracing channel `ringledger.messaging.send`. */
export interface SendTrace {
  readonly topic: string
  readonly id: string
  /** A `start` subscriber may add to them. */
  readonly properties: Record<string, string>
}

/** The context of the tracing channel `ringledger.messaging.process`. */
export interface ProcessTrace {
  readonly topic: string
  readonly group: string
  readonly message: Delivery<unknown>
}

/** Later releases may add codes. */
export type MessagingErrorCode =
  | 'BAD_REQUEST'
  | 'BAD_CONFIG'
  | 'TOO_LARGE'
  | 'NOT_FOUND'
  | 'NO_PERMISSION'
  | 'BUSY'
  | 'UNAVAILABLE'
  | 'TIMEOUT'
  | 'ABORTED'
  | 'CLOSED'
  | 'CORRUPT'
  | 'PREDECESSOR_FAILED'
  | 'HANDLER_FAILED'

export class MessagingError extends Error {
  override readonly name: string = 'MessagingError'
  readonly code: MessagingErrorCode
  /** Whether the message may be stored nevertheless. */
  readonly mayStillCommit: boolean
  /** Of the remoting protocol, if a server has rejected the request. */
  readonly responseCode: number | undefined
  /** These four are set if it is about a delivered message. */
  declare readonly topic?: string
  declare readonly group?: string
  declare readonly messageId?: string
  declare readonly attempt?: number

  constructor(
    code: MessagingErrorCode,
    message: string,
    details: { cause?: unknown; mayStillCommit?: boolean; responseCode?: number | undefined } = {},
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.mayStillCommit = details.mayStillCommit ?? false
    this.responseCode = details.responseCode
  }
}
