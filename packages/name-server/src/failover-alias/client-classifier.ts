/**
 * Who asks for a route. RocketMQ's tools send the same request as its clients, but a tool has to
 * see a group as it is, without what helps clients over the loss of a leader. Clients ask for
 * nothing but routes. A Java client that asks for a retry topic is asked in turn, on the same
 * connection, whether it consumes in that group: tools do not. Invariant: a route waits for such an
 * answer only once on each connection without one, and not for longer than `RESPONSE_LIMIT_MS`.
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

interface Question {
  readonly group: string
  /** The route was given already: undefined. */
  answerRoute: (() => void) | undefined
  readonly cancel: () => void
}

interface Asker {
  isTool: boolean
  /** It did not answer in time, as RocketMQ's proxy. */
  isSilent: boolean
  readonly consumesIn: Set<string>
  /** Broker groups to which its routes have led. */
  readonly brokerNames: Set<string>
  /** By their number on the connection. */
  readonly questions: Map<number, Question>
}

export interface RequesterConnection {
  readonly id: number
  readonly outbox: { write(frame: Uint8Array): void }
}

type RouteRequest = Pick<RemotingCommand, 'language' | 'ext'>

export class ClientClassifier {
  readonly #timers: Timers
  readonly #askers = new Map<number, Asker>()
  #questions = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Any request came from this connection. */
  onRequest(connectionId: number, code: number): void {
    if (code !== RequestCode.GET_ROUTEINFO_BY_TOPIC) this.#asker(connectionId).isTool = true
  }

  isTool(connectionId: number): boolean {
    return this.#askers.get(connectionId)?.isTool === true
  }

  /** Whether it is a Java client that consumes in the group with this retry topic. */
  consumes(connectionId: number, topic: string): boolean {
    return (
      isRetryTopic(topic) && this.#askers.get(connectionId)?.consumesIn.has(groupOf(topic)) === true
    )
  }

  onRoute(connectionId: number, { brokerDatas }: Pick<TopicRouteData, 'brokerDatas'>): void {
    const { brokerNames } = this.#asker(connectionId)
    for (const { brokerName } of brokerDatas) brokerNames.add(brokerName)
  }

  /** The broker groups of the topics for which it has asked. */
  brokerNamesOf(connectionId: number): Iterable<string> {
    return this.#askers.get(connectionId)?.brokerNames ?? []
  }

  /** False: there is nothing to find out, and `answerRoute` will not be called. */
  ask(connection: RequesterConnection, request: RouteRequest, answerRoute: () => void): boolean {
    const { topic } = request.ext
    if (request.language !== 'JAVA' || topic === undefined || !isRetryTopic(topic)) return false
    const group = groupOf(topic)
    const asker = this.#asker(connection.id)
    const { isTool, isSilent, consumesIn, questions } = asker
    if (isTool || isSilent || consumesIn.has(group)) return false
    if (consumesIn.size + questions.size >= MAX_GROUPS) return false
    const opaque = this.#questions++ & 0x7fffffff
    const cancel = this.#timers.after(RESPONSE_LIMIT_MS, () => {
      asker.isSilent = true
      giveRoute(questions.get(opaque))
    })
    questions.set(opaque, { group, answerRoute, cancel })
    const code = RequestCode.GET_CONSUMER_RUNNING_INFO
    const ext = { consumerGroup: group, clientId: '', jstackEnable: 'false' }
    connection.outbox.write(encodeCommand({ code, ext, opaque }))
    return true
  }

  /** An answer also counts when it comes late. */
  onAnswer(connectionId: number, { opaque, code }: Pick<RemotingCommand, 'opaque' | 'code'>): void {
    const asker = this.#askers.get(connectionId)
    const question = asker?.questions.get(opaque)
    if (asker === undefined || question === undefined) return
    asker.questions.delete(opaque)
    asker.isSilent = false
    if (code === ResponseCode.SUCCESS) asker.consumesIn.add(question.group)
    giveRoute(question)
  }

  onClosed(connectionId: number): void {
    for (const { cancel } of this.#askers.get(connectionId)?.questions.values() ?? []) cancel()
    this.#askers.delete(connectionId)
  }

  close(): void {
    for (const connectionId of [...this.#askers.keys()]) this.onClosed(connectionId)
  }

  #asker(connectionId: number): Asker {
    let asker = this.#askers.get(connectionId)
    if (asker === undefined) {
      asker = {
        isTool: false,
        isSilent: false,
        consumesIn: new Set(),
        brokerNames: new Set(),
        questions: new Map(),
      }
      this.#askers.set(connectionId, asker)
    }
    return asker
  }
}

function groupOf(retryTopic: string): string {
  return retryTopic.slice(RETRY_TOPIC_PREFIX.length)
}

function giveRoute(question: Question | undefined): void {
  const answerRoute = question?.answerRoute
  if (question === undefined || answerRoute === undefined) return
  question.answerRoute = undefined
  question.cancel()
  answerRoute()
}
