/**
 * Finds the prepared requests of gRPC receives and acknowledgements. Invariant: two calls have the
 * same number only if their handler would find no difference between them beyond their
 * `PreparedCall`, their signature and their attempt id.
 */

import { Fields, proto } from '@ringledger/grpc'
import { type AckFields, HandleFields } from '../../shared/grpc/ack-fields.ts'
import { ORDERED_QUEUE_ID } from '../../shared/pop/popped.ts'
import {
  MAX_PREPARED_REQUEST_BYTES,
  type PreparedCall,
  PreparedNumbers,
  preparedCall,
} from '../../shared/pop/prepared-calls.ts'
import type { ClientHeaders } from './client-headers.ts'

const RECEIVE = proto.numbers('ReceiveMessageRequest')
/** The handler validates a longer one. */
const MAX_ATTEMPT_ID_BYTES = 255

export class CallPreparer {
  readonly #brokerName: string
  readonly #numbers = new PreparedNumbers()
  readonly #fields = new Fields(Buffer.alloc(0), 0, 0)
  readonly #handle = new HandleFields()

  constructor(brokerName: string) {
    this.#brokerName = brokerName
  }

  onClosed(): void {
    this.#numbers.onClosed()
  }

  ofReceive(client: ClientHeaders, request: Buffer, timeoutMs: number): PreparedCall | undefined {
    if (request.length > MAX_PREPARED_REQUEST_BYTES || !client.areShort) return undefined
    const fields = this.#fields.reuse(request, 0, request.length)
    let keyEnd = 0
    try {
      // Clients write the attempt id last.
      while (fields.next()) {
        const isId = fields.number === RECEIVE.attemptId && !fields.isNumber
        if (!isId || fields.end - fields.start > MAX_ATTEMPT_ID_BYTES) keyEnd = fields.end
      }
    } catch {
      return undefined
    }
    const key = client.identity + request.toString('latin1', 0, keyEnd)
    return preparedCall(this.#numbers.of(key), timeoutMs)
  }

  /** Only for one message of this broker group, outside of lite topics. */
  ofAck(
    { group, topic, entries }: AckFields,
    request: Buffer,
    client: ClientHeaders,
  ): PreparedCall | undefined {
    const entry = entries.length === 1 ? entries[0] : undefined
    if (entry?.liteTopic !== '' || request.length > MAX_PREPARED_REQUEST_BYTES) return undefined
    const handle = this.#handle
    if (!handle.read(request, entry.handleStart, entry.handleEnd)) return undefined
    if (handle.brokerName !== this.#brokerName) return undefined
    // Broadcasting clients pop in order, and may have equal receipts on one connection.
    const isOrdered = handle.reviveQueueId === ORDERED_QUEUE_ID
    if (isOrdered && !client.areShort) return undefined
    const call = preparedCall(
      this.#numbers.ofAck(group, topic, handle.mark, isOrdered ? client.identity : ''),
    )
    call.queueId = handle.queueId
    call.offset = handle.offset
    call.startOffset = handle.startOffset
    call.popTimeMs = handle.popTimeMs
    call.reviveQueueId = handle.reviveQueueId
    return call
  }
}
