/**
 * The client and its topics. Invariant: all handles of a topic share one producer, so a key's order
 * does not depend on the handle.
 */
import { randomBytes } from 'node:crypto'
import { tracingChannel } from 'node:diagnostics_channel'
import { clearInterval, clearTimeout, setInterval, setTimeout } from 'node:timers'
import { createSecureContext } from 'node:tls'
import { parseReportedAddress } from '@ringledger/base'
import {
  groupNameProblem,
  RequestCode,
  SystemTopic,
  topicNameProblem,
  UniqueIds,
} from '@ringledger/protocol'
import {
  type Client,
  type ClientOptions,
  type CloseOptions,
  type Consumer,
  type ConsumerGroup,
  type Declarations,
  MessagingError,
  type SendOptions,
  type SendTrace,
  type Topic,
  type TopicOptions,
} from './api.ts'
import { cancel } from './cancel.ts'
import { Cluster } from './cluster.ts'
import {
  batchSettingsOf,
  type ConsumerSettings,
  closeTimeoutMs,
  settingsOf,
} from './consumer-options.ts'
import { checkDeclarations } from './declaration-options.ts'
import { declare } from './declare.ts'
import { closedForCaller, consume, consumeBatches, receive } from './deliveries.ts'
import { check, checkName, checkNames, integer, wrapped } from './errors.ts'
import { groupOf } from './group.ts'
import { type Codec, codecOf, encode, encodeBody } from './message.ts'
import type { Subscription } from './pop.ts'
import { type Origin, Producer, type Stored } from './producer.ts'
import { Route } from './route.ts'
import { SendBuffer } from './send-buffer.ts'
import { Servers } from './servers.ts'
import { Transactions } from './transactions.ts'

const SEND = tracingChannel('ringledger.messaging.send')
const OPTIONS = 'nameServers cluster credentials tls sendTimeoutMs attempts onError'.split(' ')
/** Procedures that move keys expect clients to have a new route within 30 s. */
const REFRESH_MS = 10_000
const [SINGLE, OF_MANY]: [Origin, Origin] = [{}, { isOfMany: true }]

/** Resolves when a name server has responded, and rejects if none does. */
export async function connect(options: ClientOptions): Promise<Client> {
  checkNames(options, OPTIONS)
  const { nameServers, credentials, tls, sendTimeoutMs = 1, attempts = 1, onError } = options
  const listed: unknown = typeof nameServers === 'string' ? nameServers.split(';') : nameServers
  check(Array.isArray(listed), 'nameServers must list addresses, as host:port')
  const addresses = listed.map((one) => String(one).trim()).filter((one) => one !== '')
  check(addresses.length > 0, 'nameServers must list addresses, as host:port')
  for (const address of addresses) {
    const problem = parseReportedAddress(address)
    check(typeof problem !== 'string', `the name server ${address} ${problem}`)
  }
  const keys = credentials === undefined ? [] : [credentials?.accessKey, credentials?.secretKey]
  check(
    keys.every((key) => typeof key === 'string' && key !== ''),
    'credentials need an accessKey and a secretKey',
  )
  check(['undefined', 'string'].includes(typeof options.cluster), 'cluster must be a name')
  check(onError === undefined || typeof onError === 'function', 'onError must be a function')
  integer('sendTimeoutMs', sendTimeoutMs, 1)
  integer('attempts', attempts, 1)
  const servers = new Servers({ ...options, tls: tlsOf(tls) }, addresses)
  try {
    const ext = { topic: SystemTopic.AUTO_CREATE_TOPIC_KEY }
    await servers.askNameServers({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext })
  } catch (error) {
    servers.close()
    throw error
  }
  return new MessagingClient(servers)
}

/** Certificates are parsed once, and not again for each connection of a failover. */
function tlsOf(tls: ClientOptions['tls']): ClientOptions['tls'] {
  if (tls === undefined || typeof tls === 'boolean') return tls
  check(typeof tls === 'object' && tls !== null, 'tls must be true or options of tls.connect')
  try {
    return { ...tls, secureContext: tls.secureContext ?? createSecureContext(tls) }
  } catch (error) {
    throw wrapped('BAD_CONFIG', 'the option tls cannot be used', error)
  }
}

class MessagingClient implements Client {
  readonly #servers: Servers
  readonly #cluster: Cluster
  /** As declared, by consumer group. Its consumers require it without being told. */
  readonly #orders = new Map<string, 'key' | 'queue'>()
  readonly #buffer = new SendBuffer()
  readonly #ids = new UniqueIds(randomBytes(4), process.pid)
  readonly #topics = new Map<string, { route: Route; producer: Producer }>()
  readonly #checkers = new Map<string, Pick<Transactions<unknown>, 'announce' | 'onRequest'>>()
  readonly #consumers = new Map<Consumer, { topic: string; subscription: Subscription }>()
  readonly #transactions = new Set<Promise<unknown>>()
  readonly #timer = setInterval(() => this.#refresh(), REFRESH_MS)
  #closing: Promise<void> | undefined
  #acceptsSends = true

  constructor(servers: Servers) {
    this.#servers = servers
    this.#cluster = new Cluster(servers)
    servers.onRequest = (request, connection) => {
      for (const checker of this.#checkers.values()) checker.onRequest(request, connection)
    }
  }

  topic<Value>(name: string, options: TopicOptions<Value> = {}): Topic<Value> {
    const { route, producer } = this.#topicOf(name)
    checkNames(options, ['valueEncoding', 'compress', 'transactions'])
    const { compress = false } = options
    check(typeof compress === 'boolean', 'compress must be true or false')
    const codec = codecOf(options)
    const transactions = options.transactions && this.#checker(route, options)
    const store = (
      value: Value,
      given: SendOptions,
      id: string,
      origin: Origin,
    ): Promise<Stored> => {
      try {
        if (!this.#acceptsSends) throw closedError()
        const { producerGroup } = origin
        const message = encode(encodeBody(codec, value), given, { id, compress, producerGroup })
        return producer.send(message, given, origin)
      } catch (error) {
        producer.noteFailure(given?.orderKey, error as MessagingError)
        return Promise.reject(error)
      }
    }
    const send = (
      value: Value,
      given: SendOptions = {},
      origin = SINGLE,
      id = this.#idFor(given),
    ): Promise<Stored> => {
      if (!SEND.hasSubscribers) return store(value, given, id, origin)
      const context: SendTrace = { topic: name, id, properties: { ...given?.properties } }
      return SEND.tracePromise(
        () => store(value, { ...given, properties: context.properties }, id, origin),
        context,
      )
    }
    return {
      name,
      send: (value, given) => send(value, given),
      sendAll: (values, given) =>
        this.#sendAll(values, given, (value, own) => send(value, own, OF_MANY)),
      cancel: (id) => cancel(route, id),
      ready: () => this.#buffer.ready(),
      transaction: async (value, work, given = {}) => {
        check(transactions, 'transaction needs the option transactions of the topic')
        check(typeof work === 'function', 'transaction needs a value and a function')
        checkNames(given, ['tag', 'keys', 'properties', 'id', 'queue', 'signal'])
        const id = this.#idFor(given)
        const sent = send(value, given, { producerGroup: options.transactions?.group }, id)
        const running = transactions.run(id, sent, () => work({ id }))
        this.#transactions.add(running)
        return await running.finally(() => this.#transactions.delete(running))
      },
      ...this.#consumersOf(route, codec),
    }
  }

  async declare(declarations: Declarations): Promise<void> {
    checkDeclarations(declarations)
    for (const [name, { order }] of Object.entries(declarations.groups ?? {})) {
      if (order !== undefined) this.#orders.set(name, order)
    }
    await declare(this.#cluster, declarations)
  }

  group(name: string): ConsumerGroup {
    checkName(name, groupNameProblem)
    return groupOf(this.#cluster, name, (topic) => this.#topicOf(topic).route)
  }

  #topicOf(name: string): { route: Route; producer: Producer } {
    checkName(name, topicNameProblem)
    return this.#topics.getOrInsertComputed(name, () => {
      const route = new Route(name, this.#servers)
      return { route, producer: new Producer(route, this.#buffer) }
    })
  }

  #consumersOf<Value>(
    route: Route,
    codec: Codec<Value>,
  ): Pick<Topic<Value>, 'consume' | 'consumeBatches' | 'receive'> {
    return {
      consume: (given, handler) =>
        this.#adopt(route, settingsOf(given), (all) => consume(route, codec, all, handler)),
      consumeBatches: (given, handler) =>
        this.#adopt(route, batchSettingsOf(given), (all) =>
          consumeBatches(route, codec, all, given.batchSize, handler),
        ),
      receive: (given) =>
        this.#adopt(route, settingsOf(given), (all) => receive(route, codec, all)),
    }
  }

  async close(options: CloseOptions = {}): Promise<void> {
    const timeoutMs = closeTimeoutMs(options)
    this.#closing ??= this.#close(timeoutMs)
    await closedForCaller(this.#closing)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #idFor(options: SendOptions): string {
    return options?.id ?? this.#ids.next(Date.now())
  }

  #checker<Value>(route: Route, options: TopicOptions<Value>): Transactions<Value> {
    const given = options.transactions as NonNullable<typeof options.transactions>
    checkNames(given, ['group', 'check'])
    const problem = groupNameProblem(typeof given.group === 'string' ? given.group : '')
    check(problem === undefined, `transactions: ${problem}`)
    check(typeof given.check === 'function', 'transactions need a function check')
    const key = `${given.group} ${route.topic}`
    check(
      !this.#checkers.has(key),
      `${route.topic} already has a handle with these transactions; reuse it`,
    )
    const transactions = new Transactions(route, codecOf(options), given)
    this.#checkers.set(key, transactions)
    this.#servers.producerGroups.add(given.group)
    transactions.announce()
    return transactions
  }

  #adopt<Kind extends Consumer>(
    { topic }: Route,
    settings: ConsumerSettings,
    start: (settings: ConsumerSettings) => Kind,
  ): Kind {
    if (this.#closing !== undefined) throw closedError()
    const { subscription } = settings
    const { consumerGroup, expType, exp } = subscription
    // The first pop of one would skip the messages of the other, which no broker knows yet.
    for (const { topic: name, subscription: other } of this.#consumers.values()) {
      const isRival = name === topic && other.consumerGroup === consumerGroup
      check(
        !isRival || (other.expType === expType && other.exp === exp),
        `${consumerGroup} already consumes ${topic} with the filter ${other.exp}; use a consumer group for each filter, or one consumer for all tags`,
      )
    }
    const consumer = start({
      ...settings,
      order: settings.order ?? this.#orders.get(consumerGroup),
    })
    this.#consumers.set(consumer, { topic, subscription })
    // A new promise, so that a failure that nobody awaits is an unhandled rejection.
    const closed = consumer.closed.finally(() => this.#consumers.delete(consumer))
    if (Symbol.asyncIterator in consumer) closed.catch(() => {})
    return {
      ...consumer,
      closed,
      get ready() {
        // Both promises reject with the same failure, and handling one of them must be enough.
        closed.catch(() => {})
        return consumer.ready.then()
      },
    }
  }

  async #sendAll<Value>(
    values: Iterable<Value> | AsyncIterable<Value>,
    options: SendOptions | ((value: Value) => SendOptions) | undefined,
    send: (value: Value, options?: SendOptions) => Promise<unknown>,
  ): Promise<number> {
    const isIterable = Symbol.iterator in Object(values) || Symbol.asyncIterator in Object(values)
    check(isIterable && typeof values !== 'string', 'sendAll needs an iterable of values')
    check(
      typeof options === 'function' || options?.id === undefined,
      'each message needs its own id',
    )
    const pending = new Set<Promise<unknown>>()
    const failures: unknown[] = []
    let count = 0
    try {
      for await (const value of values) {
        const given = typeof options === 'function' ? options(value) : options
        while (this.#buffer.isHalfFull) await this.#buffer.released()
        if (failures.length > 0) break
        const sent: Promise<unknown> = send(value, given).then(
          () => pending.delete(sent),
          (error) => failures.push(error),
        )
        pending.add(sent)
        count += 1
      }
    } finally {
      await Promise.all(pending)
    }
    if (failures.length > 0) throw failures[0]
    return count
  }

  #refresh(): void {
    for (const { route } of this.#topics.values()) if (route.groups.size > 0) route.refresh()
    for (const checker of this.#checkers.values()) checker.announce()
  }

  /** Handlers and transactions may still send. */
  async #close(timeoutMs: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise((resolve) => {
      timer = setTimeout(resolve, timeoutMs)
    })
    const consumers = [...this.#consumers.keys()]
    for (const consumer of consumers) consumer.close({ timeoutMs })
    await Promise.allSettled(consumers.map(({ closed }) => closed))
    await Promise.race([Promise.allSettled(this.#transactions), late])
    clearTimeout(timer)
    this.#acceptsSends = false
    while (!this.#buffer.isEmpty) await this.#buffer.released()
    clearInterval(this.#timer)
    for (const { producer } of this.#topics.values()) producer.close()
    this.#servers.close()
  }
}

function closedError(): MessagingError {
  return new MessagingError('CLOSED', 'the client is closed')
}
