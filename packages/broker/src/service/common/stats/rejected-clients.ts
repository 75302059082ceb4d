/**
 * The consumers and producers whose admitted requests fail, in either protocol. Many clients only
 * log such a failure, and a consumer group without offsets shows no lag. Access control keeps its
 * own rejections, so that a client without a user cannot fill this table.
 */

import { GrpcCode, type Status, statusOf } from '@ringledger/grpc'
import type { ConsumerLimit, RejectedClient, RejectionCause } from '@ringledger/protocol'
import { isSystemGroup, ResponseCode } from '@ringledger/protocol'
import { clientRoleOf, validNames } from '../context/client-subject.ts'
import { RecentRejections } from '../context/recent-rejections.ts'
import type { Response, Ticket } from '../context/request.ts'

const REMARK_CHARACTERS = 240
/** Twice the interval at which clients refresh their routes and send heartbeats. */
const TRANSIENT_MS = 60_000

const NO_FAILURES: ReadonlySet<number> = new Set([
  ResponseCode.SUCCESS,
  ResponseCode.PULL_NOT_FOUND,
  ResponseCode.PULL_RETRY_IMMEDIATELY,
  ResponseCode.PULL_OFFSET_MOVED,
  ResponseCode.POLLING_TIMEOUT,
])

const CAUSES: ReadonlyMap<number, RejectionCause> = new Map<number, RejectionCause>([
  [GrpcCode.FORBIDDEN, 'forbidden'],
  [GrpcCode.CONSUMER_GROUP_NOT_FOUND, 'unknown_group'],
  [GrpcCode.TOPIC_NOT_FOUND, 'unknown_topic'],
  [GrpcCode.TOO_MANY_REQUESTS, 'busy'],
  [GrpcCode.HA_NOT_AVAILABLE, 'unavailable'],
])

/** These may end without a remedy: a queue that is gone, an unknown subscription, a busy moment. */
const TRANSIENT: ReadonlySet<number> = new Set([
  GrpcCode.TOPIC_NOT_FOUND,
  GrpcCode.BAD_REQUEST,
  GrpcCode.TOO_MANY_REQUESTS,
  GrpcCode.HA_NOT_AVAILABLE,
  GrpcCode.INTERNAL_SERVER_ERROR,
])

type Subject = Pick<Ticket, 'code' | 'group' | 'topic'>
type Failure = Pick<RejectedClient, 'role' | 'group' | 'topic' | 'remark'> & {
  readonly code: GrpcCode
}
type LimitHit = readonly [group: string, limit: ConsumerLimit]

export function isFailure(responseCode: number): boolean {
  return !NO_FAILURES.has(responseCode)
}

export class RejectedClients {
  readonly #failures = new RecentRejections<Failure>()
  readonly #limitHits = new RecentRejections<LimitHit>()

  noteResponse(subject: Subject, response: Response, nowMs: number): void {
    const { code, remark = `response code ${response.code}` } = response
    this.#note(subject, statusOf({ code }).code, remark, nowMs)
  }

  noteStatus(subject: Subject, { code, text }: Status, nowMs: number): void {
    this.#note(subject, code, text, nowMs)
  }

  noteLimit(group: string, limit: ConsumerLimit, nowMs: number): void {
    this.#limitHits.note(`${group} ${limit}`, [group, limit], nowMs)
  }

  limitHits(nowMs: number): LimitHit[] {
    return this.#limitHits.recent(nowMs)
  }

  lasting(nowMs: number): RejectedClient[] {
    return this.#failures.lasting(nowMs).flatMap(({ detail: { code, ...failure }, ...series }) => {
      if (TRANSIENT.has(code) && series.durationMs < TRANSIENT_MS) return []
      return { ...failure, ...series, cause: CAUSES.get(code) ?? 'other' }
    })
  }

  forgetGroup(name: string): void {
    this.#limitHits.forget(([group]) => group === name)
  }

  /** The short interruptions of several failovers must not add up to a lasting rejection. */
  onFailover(): void {
    this.#failures.forget(({ code }) => TRANSIENT.has(code))
  }

  #note(subject: Subject, code: GrpcCode, text: string, nowMs: number): void {
    const role = clientRoleOf(subject.code)
    if (role === undefined || isSystemGroup(subject.group ?? '')) return
    const { group, topic } = validNames(role, subject)
    // A copy, because a slice would keep a long text in memory.
    const remark = Buffer.from(text.slice(0, REMARK_CHARACTERS)).toString()
    this.#failures.note(
      [role, group, topic, code].join(),
      { role, group, topic, code, remark },
      nowMs,
    )
  }
}
