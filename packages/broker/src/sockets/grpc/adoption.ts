/**
 * Decides when a connection asks the leader for the messages that its push consumer holds from
 * elsewhere. It follows the calls that every push consumer makes periodically, also while its cache
 * is full and it receives nothing, and the first receive. Invariant: an established direct
 * connection asks for nothing while its client has no messages.
 */

import { proto } from '@ringledger/grpc'
import { type CallFields, isPushConsumer, RENEWED_MS } from '../../shared/grpc/call-header.ts'
import { RENEW_AFTER_MS } from './renewals.ts'

/** The last renewals of the previous connection may follow the first calls on this one. */
const TAKE_OVER_MS = 20_000
/** Heartbeats come every 10 s. A longer pause means that the client has used another endpoint. */
const AWAY_MS = 15_000
/** A renewal that is this late will not come. */
const OVERDUE_MS = 1_000
const NO_BODY = Buffer.alloc(0)

export interface AdoptionRequest {
  readonly fields: CallFields
  readonly message: Buffer
}

export class Adoption {
  #arrivedMs = 0
  #calledMs: number = Number.NEGATIVE_INFINITY

  /** The connection has not asked yet. */
  isNew = true

  /** A client reopens its telemetry stream when a load balancer has moved it. */
  onNewTelemetry(): void {
    this.#calledMs = Number.NEGATIVE_INFINITY
  }

  /** `isDirect`: all of the client's calls arrive here, and the end of the connection is its own. */
  after(
    method: string,
    request: Buffer,
    isDirect: boolean,
    hasMessages: boolean,
  ): AdoptionRequest | undefined {
    if (method !== 'ReceiveMessage' && !isOfPushConsumer(method, request)) return undefined
    this.isNew = false
    const nowMs = performance.now()
    if (nowMs - this.#calledMs > AWAY_MS) this.#arrivedMs = nowMs
    this.#calledMs = nowMs
    const message = method === 'QueryAssignment' ? request : NO_BODY
    const ageMs = nowMs - this.#arrivedMs
    if (isDirect && ageMs <= TAKE_OVER_MS) return { fields: {}, message }
    // The end of an idle connection, which the client has left long ago, may shorten its leases.
    if (isDirect && ageMs > RENEWED_MS && !hasMessages) return undefined
    // Behind a load balancer, the threads would take the messages from each other all the time.
    const expiresWithinMs = String(RENEWED_MS - RENEW_AFTER_MS - OVERDUE_MS)
    return { fields: { expiresWithinMs }, message }
  }
}

function isOfPushConsumer(method: string, request: Buffer): boolean {
  try {
    if (method === 'Heartbeat') {
      return isPushConsumer(proto.decode('HeartbeatRequest', request).clientType)
    }
    if (method !== 'Telemetry') return method === 'QueryAssignment'
    return isPushConsumer(proto.decode('TelemetryCommand', request).settings?.clientType)
  } catch {
    return false
  }
}
