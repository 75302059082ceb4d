/**
 * Completes pending appends for a client or for the broker thread. Invariant: a message gets
 * exactly one response, and a success only after it has committed.
 */
import { assert } from '@ringledger/base'
import {
  errorResponseMaxBytes,
  ResponseCode,
  type SendExtConstants,
  writeErrorResponse,
} from '@ringledger/protocol'
import type { BrokerPort } from '../shared/broker-port.ts'
import type { AppendError } from '../shared/core-port-frames.ts'
import type { ConnectionFinder } from '../sockets/client-connection.ts'
import type { BulkSends } from './bulk-sends.ts'
import { PendingKind, type PendingSends } from './pending-sends.ts'

/** RocketMQ's client 4.9 sends again after this code, but not after SYSTEM_BUSY. */
const LOST_CODE = ResponseCode.SYSTEM_ERROR
const LOST_REMARK = Buffer.from(
  'leadership changed while the message was in flight; it may or may not be stored',
)

export interface SendResponsesDependencies {
  readonly pending: PendingSends
  readonly brokerPort: BrokerPort
  /** Responds to clients whose messages have committed. */
  readonly bulk: Pick<BulkSends, 'respond'>
  readonly connections: ConnectionFinder
  /** The header fields of every send response. */
  readonly ext: SendExtConstants
  /** A client received an error: its message may not be stored. */
  onRejected(reason: AppendError): void
}

export class SendResponses {
  readonly #dependencies: SendResponsesDependencies

  constructor(dependencies: SendResponsesDependencies) {
    this.#dependencies = dependencies
  }

  /** Completes everything that ends at or before the commit position `position`. */
  complete(position: number): void {
    const { pending, bulk } = this.#dependencies
    for (;;) {
      bulk.respond(position)
      const at = pending.oldestUpTo(position)
      if (at < 0) return
      const kind = pending.kind[at]
      assert(
        kind === PendingKind.BROKER || kind === PendingKind.ONE_WAY,
        'the module has responded to client sends',
      )
      if (kind === PendingKind.BROKER) this.#notifyBroker(at)
      pending.shift()
    }
  }

  /** Leadership was lost: pending messages may or may not be in the log. */
  failAll(code: AppendError): void {
    const { pending, brokerPort } = this.#dependencies
    for (;;) {
      const at = pending.oldestUpTo(Number.POSITIVE_INFINITY)
      if (at < 0) return
      const kind = pending.kind[at]
      if (kind === PendingKind.BROKER) brokerPort.appendFailed(pending.sequence[at] as number, code)
      else if (kind !== PendingKind.ONE_WAY) this.#reject(at, code)
      pending.shift()
    }
  }

  #reject(at: number, reason: AppendError): void {
    const { pending, connections, ext, onRejected } = this.#dependencies
    onRejected(reason)
    const outbox = connections.get(pending.connectionId[at] as number)?.outbox
    if (outbox === undefined) return
    const opaque = pending.opaque[at] as number
    const offset = outbox.claim(errorResponseMaxBytes(LOST_REMARK.length, ext))
    const { bytes } = outbox
    outbox.commit(writeErrorResponse(bytes, offset, opaque, LOST_CODE, LOST_REMARK, ext))
  }

  #notifyBroker(at: number): void {
    const { pending, brokerPort } = this.#dependencies
    brokerPort.appended(
      pending.sequence[at] as number,
      pending.physicalOffset[at] as number,
      pending.queueOffset[at] as number,
      pending.storeTimestampMs[at] as number,
      pending.endPosition[at] as number,
    )
  }
}
