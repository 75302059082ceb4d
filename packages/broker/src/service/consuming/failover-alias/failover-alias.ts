/**
 * The broker's part of the deprecated failover alias (docs/operate/failover-alternatives.md).
 * Invariant: it affects no client unless a name server lists the alias.
 *
 * After a failover, it makes Java consumers find the new leader immediately instead of after up to
 * 30 s. On NOTIFY_CONSUMER_IDS_CHANGED (40), a consumer refreshes its routes if that of its retry
 * topic is unusable; name servers with `standInEnable` return such a route every second time.
 * Notifications stop when the consumer uses this replica as the leader, or after `LIMIT_MS`.
 */

import {
  decodeCommand,
  jsonBody,
  PULL_CODES,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { hostIn } from '../../../shared/addresses/forwarded-address.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { HandlerOf } from '../../common/context/context.ts'
import type { BrokerRequest, Response } from '../../common/context/request.ts'
import type { Needs } from '../context.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'
import { QUERY_NOT_FOUND } from '../pull/message-query.ts'

/** Java consumers before 5.0 rebalance on every notification, later ones once a second. */
const INTERVAL_MS = 250
const LIMIT_MS = 30_000

/** Queries that clients send to all names of a broker group at once, with their empty responses. */
const QUERIES: ReadonlyMap<number, Response> = new Map([
  [RequestCode.QUERY_MESSAGE, QUERY_NOT_FOUND],
  [
    RequestCode.QUERY_CONSUME_TIME_SPAN,
    { code: ResponseCode.SUCCESS, body: jsonBody({ consumeTimeSpanSet: [] }) },
  ],
])
const KEPT_MS = 3_000
const MAX_KEPT = 1_000
/** Only these clients, and tools made from them, ask for more than the leader's name. */
const LANGUAGES: ReadonlySet<string> = new Set(['JAVA', 'GO'])

interface CompletedQuery {
  readonly question: string
  readonly isForwarded: boolean
  readonly givenMs: number
}

type AliasContext = Needs<'calls' | 'clock' | 'connections' | 'consumers'>

export class FailoverAlias implements BrokerService {
  readonly runsOn = 'leader'
  /** A name server lists the alias. */
  isEnabled = false
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: AliasContext
  /** Connections of consumers that may not know this leader, each with one consumer group. */
  readonly #asleep = new Map<number, string>()
  #startedMs = 0
  /** Queries that got a full response, oldest first. */
  readonly #given: CompletedQuery[] = []

  constructor(context: AliasContext) {
    this.#context = context
  }

  start(): void {
    for (const { name, members, messageModel } of this.#context.consumers.allRegistered()) {
      if (messageModel === BROADCASTING) continue
      for (const { connectionId, language } of members.values()) {
        if (language === 'JAVA') this.#asleep.set(connectionId, name)
      }
    }
    this.#startedMs = this.#context.clock.monotonicMs()
    this.#plan(this.#startedMs)
  }

  stop(): void {
    this.#asleep.clear()
  }

  onClosed(connectionId: number): void {
    this.#asleep.delete(connectionId)
  }

  /** Consumers commit offsets in a pull only to the replica that they consider the leader. */
  onFrame(connectionId: number, frame: Buffer, start: number, end: number): void {
    if (!this.#asleep.has(connectionId)) return
    try {
      const { code, ext } = decodeCommand(frame.subarray(start, end))
      const commits = PULL_CODES.has(code) && Number(ext.sysFlag) & PullSysFlag.COMMIT_OFFSET
      if (commits && Number(ext.commitOffset) >= 0) this.#asleep.delete(connectionId)
    } catch {
      // The router reports an unreadable frame.
    }
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    for (const [connectionId, consumerGroup] of this.isEnabled ? this.#asleep : []) {
      const code = RequestCode.NOTIFY_CONSUMER_IDS_CHANGED
      this.#context.calls.notify(connectionId, code, { consumerGroup })
    }
    const sinceMs = nowMs - this.#startedMs
    if (sinceMs >= LIMIT_MS) this.#asleep.clear()
    // Back off: idle consumers have nothing to commit.
    this.#plan(nowMs + Math.max(INTERVAL_MS, sinceMs / 4))
    return false
  }

  #plan(atMs: number): void {
    this.nextMs = this.#asleep.size > 0 ? atMs : Number.POSITIVE_INFINITY
  }

  /**
   * Clients merge the responses of both names. The alias leads to a follower, which forwards the
   * query, so the leader gives one of the two an empty response. A client that asks only the leader
   * or only a follower always gets the whole response.
   */
  filterQueries<Context>(handlers: Map<number, HandlerOf<Context>>): void {
    for (const [code, empty] of QUERIES) {
      const handler = handlers.get(code) as HandlerOf<Context>
      handlers.set(code, (request, context) =>
        this.isEnabled && this.#isRepeated(request) ? empty : handler(request, context),
      )
    }
  }

  #isRepeated(request: BrokerRequest): boolean {
    const { code, language, ext, forwardedFrom, isForwarded = false, ticket } = request
    if (!LANGUAGES.has(language)) return false
    const { clock, connections } = this.#context
    const given = this.#given
    const nowMs = clock.monotonicMs()
    const isOld = ({ givenMs }: CompletedQuery): boolean => nowMs - givenMs > KEPT_MS
    while (given[0] !== undefined && (isOld(given[0]) || given.length >= MAX_KEPT)) given.shift()
    const host = isForwarded ? forwardedFrom : hostIn(connections.addressOf(ticket.connectionId))
    if (host === undefined) return false
    const question = JSON.stringify([host, code, ext])
    const at = given.findIndex((one) => {
      return one.question === question && one.isForwarded !== isForwarded
    })
    if (at >= 0) given.splice(at, 1)
    else given.push({ question, isForwarded, givenMs: nowMs })
    return at >= 0
  }
}
