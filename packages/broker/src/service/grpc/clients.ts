/**
 * Telemetry, Heartbeat, NotifyClientTermination and SyncLiteSubscription. A gRPC client registers
 * like a remoting client, on the connection of its telemetry stream. Invariant: a client is
 * identified by user and client id, because behind a load balancer its calls arrive on any
 * connection, and several clients share one.
 */

import { LIMITS } from '@ringledger/base'
import {
  FilterType,
  framed,
  GrpcCode,
  GrpcError,
  OK,
  type Proto,
  proto,
  type Status,
  statusOf,
} from '@ringledger/grpc'
import { RequestCode } from '@ringledger/protocol'
import { isPushConsumer } from '../../shared/grpc/call-header.ts'
import { consumerGroupNeed, topicNeed } from '../common/context/authorize.ts'
import { requireServing } from '../common/context/change-responses.ts'
import { Join } from '../common/context/join.ts'
import type { ConsumerGroupHeartbeat } from '../consuming/api.ts'
import {
  ACTIONS,
  checkId,
  liteQueuesOf,
  type OffsetOption,
  subscriptionOf,
} from '../consuming/api.ts'
import { responseIn } from './broker-commands.ts'
import { withBrokerGroups } from './broker-groups.ts'
import { agreedSettings } from './client-settings.ts'
import type { GrpcCall } from './grpc-call.ts'
import { attendTopics, consumingNameOf } from './readers.ts'

const MAX_CLIENTS = LIMITS.grpcClients.capacity
const MAX_ON_CONNECTION = 1_000
const MAX_TOPICS = 5_000
const MAX_KNOWN = 10_000
const NO_BODY = Buffer.alloc(0)

/** A client's topics or subscriptions. Thousands of clients may share one object. */
interface Membership {
  /** gRPC has no producer groups: transaction checks go to the producers of the topic. */
  readonly topics: readonly string[]
  readonly consumer: ConsumerGroupHeartbeat | undefined
}

export interface Client {
  readonly key: string
  readonly id: string
  readonly membership: Membership
  readonly connectionId: number
}

export class GrpcClients {
  /** By key. A client has a stream to each of its endpoints, and several may lead here. */
  readonly #byKey = new Map<string, Client[]>()
  /** By connection and key, with the most recently active client last. */
  readonly #byConnection = new Map<number, Map<string, Client>>()
  /** By their JSON. */
  readonly #known = new Map<string, Membership>()
  /** The connections of producers. */
  readonly producers: Set<number> = new Set()

  get size(): number {
    return this.#byKey.size
  }

  onClosed(connectionId: number): void {
    const clients = this.#on(connectionId)
    this.#byConnection.delete(connectionId)
    for (const client of clients) this.#forget(client)
  }

  telemetry(call: GrpcCall): void {
    const command = call.decode('TelemetryCommand')
    const { connectionId } = call.request.ticket
    const { settings } = command
    if (settings === undefined) {
      const response = responseIn(command)
      if (response !== undefined) call.context.calls.onResponse(connectionId, response)
      call.respond(NO_BODY)
      return
    }
    const membership = this.#membershipOf(settings)
    // Before the client is kept, and before it learns how its consumer group is configured.
    authorizeMembership(call, membership)
    const id = checkId('the client id', call.clientId)
    const client = { key: call.clientKey, id, membership, connectionId }
    const agreed = { status: OK, settings: agreedSettings(settings, call) }
    const response = framed('TelemetryCommand', agreed)
    this.#join(call, client, () => call.respond(response))
  }

  heartbeat(call: GrpcCall): void {
    const clients = this.#byKey.get(call.clientKey) ?? []
    // The client's settings have not arrived yet, or went to another replica.
    if (clients.length === 0) call.reply(OK)
    for (const client of [...clients]) {
      authorizeMembership(call, client.membership)
      this.#join(call, client, (status) => call.reply(status))
    }
  }

  terminate(call: GrpcCall): void {
    const { consuming, producers } = call.context
    // This replica may never have had the client's settings.
    const groups = new Set([call.decode('NotifyClientTerminationRequest').group.name])
    for (const client of [...(this.#byKey.get(call.clientKey) ?? [])]) {
      this.#forget(client)
      const { connectionId, membership } = client
      const others = this.#on(connectionId).map((other) => other.membership)
      for (const topic of membership.topics) {
        if (!others.some(({ topics }) => topics.includes(topic))) {
          producers.unregister(connectionId, topic)
        }
      }
      const name = membership.consumer?.name
      if (name === undefined) continue
      consuming.leave(connectionId, name, client.id)
      groups.add(name)
    }
    // A reader and the filter of its pops are the caller's own, so this needs no permission.
    for (const group of groups) {
      call.operations.readers.leading?.end(consumingNameOf(call, group))
      consuming.endPops(call.request.ticket.connectionId, group, call.clientId)
    }
    call.reply(OK)
  }

  /** Whether the client of the connection speaks gRPC. */
  has(connectionId: number): boolean {
    return this.#byConnection.has(connectionId)
  }

  /** The most recently active matching client on the connection. */
  find(connectionId: number, fits: (client: Client) => boolean): Client | undefined {
    return this.#on(connectionId).findLast(fits)
  }

  #on(connectionId: number): Client[] {
    return [...(this.#byConnection.get(connectionId)?.values() ?? [])]
  }

  #membershipOf({ clientType, publishing, subscription }: Proto<'Settings'>): Membership {
    const count = (subscription?.subscriptions ?? publishing?.topics)?.length
    if (count === undefined || count > MAX_TOPICS) {
      const text = `settings must list either topics or subscriptions, at most ${MAX_TOPICS}`
      throw new GrpcError(GrpcCode.BAD_REQUEST, text)
    }
    const text = JSON.stringify([clientType, subscription ?? publishing?.topics])
    if (this.#known.size >= MAX_KNOWN) this.#known.clear()
    return this.#known.getOrInsertComputed(text, () => ({
      topics: subscription ? [] : (publishing?.topics.map(({ name }) => name) ?? []),
      consumer: subscription && consumerOf(clientType, subscription),
    }))
  }

  #keep(client: Client): void {
    const { key, connectionId } = client
    const clients = this.#byConnection.get(connectionId) ?? new Map<string, Client>()
    // The connection of a load balancer or of another broker group outlives its clients.
    const isFull = clients.size >= MAX_ON_CONNECTION
    const replaced = clients.get(key) ?? (isFull ? clients.values().next().value : undefined)
    if (replaced !== undefined) this.#forget(replaced)
    else if (this.#byKey.size >= MAX_CLIENTS) return
    this.#byConnection.set(connectionId, clients.set(key, client))
    this.#byKey.set(key, [...(this.#byKey.get(key) ?? []), client])
    if (client.membership.consumer === undefined) this.producers.add(connectionId)
  }

  #forget(client: Client): void {
    const { key, connectionId } = client
    const rest = this.#byKey.get(key)?.filter((other) => other !== client) ?? []
    if (rest.length === 0) this.#byKey.delete(key)
    else this.#byKey.set(key, rest)
    const clients = this.#byConnection.get(connectionId)
    if (clients?.delete(key) && clients.size === 0) this.#byConnection.delete(connectionId)
    if (!this.find(connectionId, ({ membership }) => membership.consumer === undefined)) {
      this.producers.delete(connectionId)
    }
  }

  #join(call: GrpcCall, client: Client, onDone: (status: Status) => void): void {
    this.#keep(client)
    const { context, request } = call
    const { topics, consumer } = client.membership
    if (consumer !== undefined) attendTopics(call, consumer)
    const member = {
      connectionId: client.connectionId,
      clientId: client.id,
      language: request.language,
      version: request.version,
      lastUpdateMs: context.clock.monotonicMs(),
    }
    const producers = topics.map((topic) => () => topic)
    const consumers = consumer === undefined ? [] : [() => consumer]
    const origin = call.origin(RequestCode.HEART_BEAT, (result) => {
      registerElsewhere(call, topics, () => onDone(statusOf(result)))
    })
    const response = context.consuming.join(
      { member, fingerprint: 0, producers, consumers },
      origin,
    )
    if (response !== undefined) context.respond(origin.ticket, response)
  }
}

function consumerOf(
  clientType: number,
  subscription: Proto<'Subscription'>,
): ConsumerGroupHeartbeat {
  return {
    name: subscription.group.name,
    consumeType: isPushConsumer(clientType) ? 'CONSUME_PASSIVELY' : 'CONSUME_ACTIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptions: subscription.subscriptions.map(({ topic, expression }) => {
      const type = expression?.type === FilterType.SQL ? 'SQL92' : 'TAG'
      const stated = subscriptionOf(topic.name, expression?.expression, 0, type)
      return expression?.expression ? stated : { ...stated, lacksExpression: true }
    }),
  }
}

function authorizeMembership(call: GrpcCall, { topics, consumer }: Membership): void {
  const toPublish = topics.map((topic) => topicNeed(topic, ['Pub']))
  call.authorizeAll(RequestCode.SEND_MESSAGE, toPublish)
  if (consumer === undefined) return
  const needs = (consumer.subscriptions ?? []).map(({ topic }) => topicNeed(topic, ['Sub']))
  call.authorizeAll(RequestCode.HEART_BEAT, [consumerGroupNeed(consumer.name, ['Sub']), ...needs])
}

/**
 * A producer with one endpoint for all broker groups has a telemetry stream to only one of them.
 * The others send their transaction checks through that broker group.
 */
function registerElsewhere(call: GrpcCall, topics: readonly string[], proceed: () => void): void {
  if (!call.context.settings.grpcKeepClientEndpoints || !call.mayForward || topics.length === 0) {
    proceed()
    return
  }
  const others = new Map<string, readonly string[]>()
  const routes = new Join(topics.length, () => {
    const settings = { publishing: { topics: topics.map((name) => ({ name })) } }
    const registration = proto.encode('TelemetryCommand', { settings }).toString('base64')
    call.forwardToo({ groups: [...others.values()], registration })
    proceed()
  })
  for (const topic of topics) {
    withBrokerGroups(call, topic, (groups) => {
      for (const { name, isOwn, members } of groups) if (!isOwn) others.set(name, members)
      routes.done()
    })
  }
}

/** Any broker group of the topic may have a lite topic, so all of them get the subscription. */
export function syncLiteSubscription(call: GrpcCall): void {
  const request = call.decode('SyncLiteSubscriptionRequest')
  const [group, parent] = [request.group.name, request.topic.name]
  const code = RequestCode.LITE_SUBSCRIPTION_CTL
  call.authorizeConsumer(code, group, parent)
  const change = {
    action: ACTIONS[request.action],
    clientId: checkId('the client id', call.clientId),
    group,
    parent,
    queues: liteQueuesOf(parent, request.liteTopicSet),
    from: request.offsetOption && offsetOptionOf(request.offsetOption),
  }
  const apply = (): void => {
    requireServing(call.context)
    call.operations.lite.changeSubscriptions([change], call.origin(code))
  }
  if (!call.mayForward) {
    apply()
    return
  }
  withBrokerGroups(call, parent, (groups) => {
    const others = groups.filter(({ isOwn }) => !isOwn).map(({ members }) => members)
    if (others.length > 0 && others.length === groups.length) call.forward({ groups: others })
    else {
      call.forwardToo({ groups: others })
      apply()
    }
  })
}

function offsetOptionOf(option: Proto<'OffsetOption'>): OffsetOption | undefined {
  const { policy, offset, tailN, timestamp } = option
  if (policy !== undefined) return { type: 'POLICY', value: policy }
  if (offset !== undefined) return { type: 'OFFSET', value: offset }
  if (tailN !== undefined) return { type: 'TAIL_N', value: tailN }
  return timestamp === undefined ? undefined : { type: 'TIMESTAMP', value: timestamp }
}
