/**
 * Classifies the senders of route requests. RocketMQ's tools send the same request as its clients,
 * but must see the real broker group, without the failover alias. Clients request nothing but
 * routes. A Java client that requests a retry topic's route is probed, on the same connection, for
 * whether it consumes in that consumer group: tools do not. Invariant: on a connection that does
 * not respond, a route waits only once, and for at most `RESPONSE_LIMIT_MS`.
 */
import {
  encodeCommand,
  isRetryTopic,
  RETRY_TOPIC_PREFIX,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type TopicRouteData,
} from '@ringledger/protocol'
import type { Timers } from '../timers.ts'

const RESPONSE_LIMIT_MS = 500
const MAX_GROUPS = 1_000

interface Probe {
  readonly group: string
  /** Undefined once the route was sent. */
  sendRoute: (() => void) | undefined
  readonly cancel: () => void
}

interface ClientState {
  isTool: boolean
  /** It did not respond in time, like RocketMQ's proxy. */
  isSilent: boolean
  readonly consumesIn: Set<string>
  /** Broker groups to which its routes have led. */
  readonly brokerNames: Set<string>
  /** By their number on the connection. */
  readonly questions: Map<number, Probe>
}

export interface RequesterConnection {
  readonly id: number
  readonly outbox: { write(frame: Uint8Array): void }
}

type RouteRequest = Pick<RemotingCommand, 'language' | 'ext'>

export class ClientClassifier {
  readonly #timers: Timers
  readonly #clients = new Map<number, ClientState>()
  #questions = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Any request came from this connection. */
  onRequest(connectionId: number, code: number): void {
    if (code !== RequestCode.GET_ROUTEINFO_BY_TOPIC) this.#client(connectionId).isTool = true
  }

  isTool(connectionId: number): boolean {
    return this.#clients.get(connectionId)?.isTool === true
  }

  /** Whether it is a Java client in the consumer group of this retry topic. */
  consumes(connectionId: number, topic: string): boolean {
    return (
      isRetryTopic(topic) &&
      this.#clients.get(connectionId)?.consumesIn.has(groupOf(topic)) === true
    )
  }

  onRoute(connectionId: number, { brokerDatas }: Pick<TopicRouteData, 'brokerDatas'>): void {
    const { brokerNames } = this.#client(connectionId)
    for (const { brokerName } of brokerDatas) brokerNames.add(brokerName)
  }

  /** The broker groups of the topics whose routes it has requested. */
  brokerNamesOf(connectionId: number): Iterable<string> {
    return this.#clients.get(connectionId)?.brokerNames ?? []
  }

  /** False: there is nothing to find out, and `sendRoute` will not be called. */
  ask(connection: RequesterConnection, request: RouteRequest, sendRoute: () => void): boolean {
    const { topic } = request.ext
    if (request.language !== 'JAVA' || topic === undefined || !isRetryTopic(topic)) return false
    const group = groupOf(topic)
    const client = this.#client(connection.id)
    const { isTool, isSilent, consumesIn, questions } = client
    if (isTool || isSilent || consumesIn.has(group)) return false
    if (consumesIn.size + questions.size >= MAX_GROUPS) return false
    const opaque = this.#questions++ & 0x7fffffff
    const cancel = this.#timers.after(RESPONSE_LIMIT_MS, () => {
      client.isSilent = true
      releaseRoute(questions.get(opaque))
    })
    questions.set(opaque, { group, sendRoute, cancel })
    const code = RequestCode.GET_CONSUMER_RUNNING_INFO
    const ext = { consumerGroup: group, clientId: '', jstackEnable: 'false' }
    connection.outbox.write(encodeCommand({ code, ext, opaque }))
    return true
  }

  /** A late response also counts. */
  onResponse(
    connectionId: number,
    { opaque, code }: Pick<RemotingCommand, 'opaque' | 'code'>,
  ): void {
    const client = this.#clients.get(connectionId)
    const question = client?.questions.get(opaque)
    if (client === undefined || question === undefined) return
    client.questions.delete(opaque)
    client.isSilent = false
    if (code === ResponseCode.SUCCESS) client.consumesIn.add(question.group)
    releaseRoute(question)
  }

  onClosed(connectionId: number): void {
    for (const { cancel } of this.#clients.get(connectionId)?.questions.values() ?? []) cancel()
    this.#clients.delete(connectionId)
  }

  close(): void {
    for (const connectionId of [...this.#clients.keys()]) this.onClosed(connectionId)
  }

  #client(connectionId: number): ClientState {
    let client = this.#clients.get(connectionId)
    if (client === undefined) {
      client = {
        isTool: false,
        isSilent: false,
        consumesIn: new Set(),
        brokerNames: new Set(),
        questions: new Map(),
      }
      this.#clients.set(connectionId, client)
    }
    return client
  }
}

function groupOf(retryTopic: string): string {
  return retryTopic.slice(RETRY_TOPIC_PREFIX.length)
}

function releaseRoute(question: Probe | undefined): void {
  const sendRoute = question?.sendRoute
  if (question === undefined || sendRoute === undefined) return
  question.sendRoute = undefined
  question.cancel()
  sendRoute()
}
