/**
 * The headers that identify and authenticate a client. They change at most once per second, so its
 * calls share one object. Invariant: a call shares it only if every one of these headers is equal.
 */
import type { Call } from '@ringledger/grpc'
import { type CallFields, clientKeyOf } from '../../shared/grpc/call-header.ts'
import { MAX_HEADERS_LENGTH } from '../../shared/grpc/call-records.ts'

const HEADERS = [
  { field: 'clientId', name: 'x-mq-client-id' },
  { field: 'language', name: 'x-mq-language' },
  { field: 'clientVersion', name: 'x-mq-client-version' },
  { field: 'authorization', name: 'authorization' },
  { field: 'dateTime', name: 'x-mq-date-time' },
] as const

export class ClientHeaders {
  readonly fields: CallFields
  /** See `clientKeyOf`. */
  readonly key: string
  /** All that stays the same when the signature changes. */
  readonly identity: string
  readonly sizeBytes: number
  readonly #values: readonly (string | undefined)[]

  constructor(call: Pick<Call, 'header'>) {
    const fields: Record<string, string> = {}
    let length = 0
    this.#values = HEADERS.map(({ field, name }) => {
      const value = call.header(name)
      if (value !== undefined) fields[field] = value
      length += value?.length ?? 0
      return value
    })
    this.fields = fields
    this.key = clientKeyOf(fields)
    this.identity = JSON.stringify([this.key, fields.language, fields.clientVersion])
    this.sizeBytes = length
  }

  /** Whether a connection may keep them after their call. */
  get areShort(): boolean {
    return this.sizeBytes <= MAX_HEADERS_LENGTH
  }

  areOf(call: Pick<Call, 'header'>): boolean {
    for (let at = 0; at < HEADERS.length; at++) {
      if (call.header(HEADERS[at]!.name) !== this.#values[at]) return false
    }
    return true
  }
}
