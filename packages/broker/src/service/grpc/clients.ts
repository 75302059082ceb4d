/**
 * Telemetry, Heartbeat, NotifyClientTermination and SyncLiteSubscription. A gRPC client joins
 * groups as other clients do, by heartbeats; what it subscribed to is in its settings, which are
 * kept while it is connected. The clients of one process may share a connection.
 */
import { RequestCode } from '@ringledger/protocol'
import { nameIn } from '../../shared/grpc/fields.ts'
import { OK, statusOf, writeStatus } from '../../shared/grpc/status.ts'
import { authorize, groupNeed, topicNeed } from '../context/authorize.ts'
import { answerIn } from './broker-commands.ts'
import { type ClientSettings, readSettings, writeSettings } from './client-settings.ts'
import { type GrpcCall, message } from './grpc-call.ts'

const MAX_CLIENTS = 200_000
const MAX_ON_CONNECTION = 1_000
const MAX_KNOWN = 10_000
const SETTINGS = 2
/** PUSH_CONSUMER and LITE_PUSH_CONSUMER. */
const PUSHES: ReadonlySet<number> = new Set([2, 5])

/** What a client sends to or subscribed to. Thousands of clients may have the same. */
interface Membership {
  readonly isConsumer: boolean
  /** Of a consumer, or the topics of a producer. */
  readonly groups: readonly string[]
  /** What its heartbeats say behind its id, in JSON. */
  readonly heartbeat: string
}

export class GrpcClients {
  /** By connection, and the client's id. */
  readonly #members = new Map<number, Map<string, Membership>>()
  /** By what their heartbeats say. */
  readonly #known = new Map<string, Membership>()
  /** The connections of producers. */
  readonly producers: Set<number> = new Set()

  onClosed(connectionId: number): void {
    this.#members.delete(connectionId)
    this.producers.delete(connectionId)
  }

  telemetry(call: GrpcCall): void {
    const { fields } = call
    while (fields.next()) {
      if (fields.number !== SETTINGS) continue
      const settings = readSettings(fields.inside())
      authorizeSettings(call, settings)
      const { connectionId } = call.request.ticket
      const member = this.#memberOf(settings)
      this.#keep(connectionId, call.clientId, member)
      const answer = message((writer) => {
        const from = writer.sizeBytes
        writeSettings(writer, settings, call)
        writeStatus(writer.wrap(SETTINGS, from), OK)
      })
      this.#join(call, member, () => call.replyAll([answer]))
      return
    }
    const { connectionId } = call.request.ticket
    const answer = answerIn(call.fields)
    if (answer !== undefined) call.context.calls.onAnswer(connectionId, answer)
    call.replyAll([])
  }

  #memberOf(settings: ClientSettings): Membership {
    const heartbeat = heartbeatOf(settings)
    const known = this.#known.get(heartbeat)
    if (known !== undefined) return known
    if (this.#known.size >= MAX_KNOWN) this.#known.clear()
    const { isConsumer, group, topics } = settings
    const member = { isConsumer, groups: isConsumer ? [group] : topics, heartbeat }
    this.#known.set(heartbeat, member)
    return member
  }

  #keep(connectionId: number, clientId: string, member: Membership): void {
    const clients = this.#members.get(connectionId) ?? new Map<string, Membership>()
    const isFull = this.#members.size >= MAX_CLIENTS || clients.size >= MAX_ON_CONNECTION
    if (isFull && !clients.has(clientId)) return
    this.#members.set(connectionId, clients.set(clientId, member))
    if (!member.isConsumer) this.producers.add(connectionId)
  }

  /** Whether the client of the connection speaks gRPC. */
  has(connectionId: number): boolean {
    return this.#members.has(connectionId)
  }

  /** The id of a client that can answer for the transactions of a topic. */
  producerOf(topic: string, connectionId: number): string {
    const clients = [...(this.#members.get(connectionId) ?? [])]
    const producers = clients.filter(([, { isConsumer }]) => !isConsumer)
    const found = producers.find(([, { groups }]) => groups.includes(topic)) ?? producers[0]
    return found?.[0] ?? ''
  }

  heartbeat(call: GrpcCall): void {
    const member = this.#members.get(call.request.ticket.connectionId)?.get(call.clientId)
    // Its settings follow, with its subscriptions.
    if (member === undefined) call.reply(OK)
    else this.#join(call, member, (status) => call.reply(status))
  }

  terminate(call: GrpcCall): void {
    const { connectionId } = call.request.ticket
    const clients = this.#members.get(connectionId) ?? new Map<string, Membership>()
    const member = clients.get(call.clientId)
    clients.delete(call.clientId)
    const others = [...clients.values()]
    if (others.length === 0) this.#members.delete(connectionId)
    if (others.every(({ isConsumer }) => isConsumer)) this.producers.delete(connectionId)
    const field = member?.isConsumer ? 'consumerGroup' : 'producerGroup'
    const kept = others
      .filter(({ isConsumer }) => isConsumer === member?.isConsumer)
      .flatMap(({ groups }) => groups)
    for (const group of member?.groups ?? []) {
      if (kept.includes(group)) continue
      const ext = { clientID: call.clientId, [field]: group }
      call.ask(RequestCode.UNREGISTER_CLIENT, ext, () => {})
    }
    call.reply(OK)
  }

  #join(
    call: GrpcCall,
    { heartbeat }: Membership,
    onDone: (status: ReturnType<typeof statusOf>) => void,
  ): void {
    const body = Buffer.from(`{"clientID":${JSON.stringify(call.clientId)},${heartbeat}`)
    call.ask(RequestCode.HEART_BEAT, {}, (answer) => onDone(statusOf(answer)), body)
  }
}

/** Before the client is kept, and before it learns how its consumer group is configured. */
function authorizeSettings({ request, context }: GrpcCall, settings: ClientSettings): void {
  const { isConsumer, group, topics, subscriptions } = settings
  const needs = isConsumer
    ? [groupNeed(group, ['Sub']), ...subscriptions.map(({ topic }) => topicNeed(topic, ['Sub']))]
    : topics.map((topic) => topicNeed(topic, ['Pub']))
  // White lists name the requests that a call stands for.
  const code = isConsumer ? RequestCode.HEART_BEAT : RequestCode.SEND_MESSAGE
  for (const need of needs) authorize({ ...request, code }, need, context)
}

/** A producer has no group: the producers of a topic are asked how its transactions ended. */
function heartbeatOf(settings: ClientSettings): string {
  const { isConsumer, topics, group, subscriptions } = settings
  if (!isConsumer) {
    return `"producerDataSet":${JSON.stringify(topics.map((groupName) => ({ groupName })))}}`
  }
  const subscriptionDataSet = subscriptions.map(({ topic, expression, isSql }) => ({
    topic,
    subString: expression,
    expressionType: isSql ? 'SQL92' : 'TAG',
    subVersion: 0,
  }))
  const consumer = {
    groupName: group,
    consumeType: PUSHES.has(settings.clientType) ? 'CONSUME_PASSIVELY' : 'CONSUME_ACTIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet,
  }
  return `"consumerDataSet":${JSON.stringify([consumer])}}`
}

const ACTIONS = ['PARTIAL_ADD', 'PARTIAL_REMOVE', 'COMPLETE_ADD', 'COMPLETE_REMOVE'] as const

export function syncLiteSubscription(call: GrpcCall): void {
  const { fields } = call
  let action = 0
  let topic = ''
  let group = ''
  let version = 0
  const liteTopicSet: string[] = []
  while (fields.next()) {
    if (fields.number === 1) action = fields.value
    else if (fields.number === 2) topic = nameIn(fields)
    else if (fields.number === 3) group = nameIn(fields)
    else if (fields.number === 4) liteTopicSet.push(fields.text())
    else if (fields.number === 5) version = fields.value
  }
  const subscription = {
    action: ACTIONS[action],
    clientId: call.clientId,
    group,
    topic,
    liteTopicSet,
    version,
  }
  const body = Buffer.from(JSON.stringify({ subscriptionSet: [subscription] }))
  call.ask(RequestCode.LITE_SUBSCRIPTION_CTL, {}, (answer) => call.reply(statusOf(answer)), body)
}
