/** RocketMQ's gRPC status codes, and their mapping from remoting response codes. */

import { ResponseCode } from '@ringledger/protocol'
import type { MessageWriter } from '../protobuf/message-writer.ts'
import { proto } from './schema.ts'

const RESPONSE = proto.numbers('Response')
const STATUS = proto.numbers('Status')

export type GrpcCode = (typeof GrpcCode)[keyof typeof GrpcCode]
export const GrpcCode = {
  OK: 20000,
  MULTIPLE_RESULTS: 30000,
  BAD_REQUEST: 40000,
  ILLEGAL_TOPIC: 40002,
  ILLEGAL_CONSUMER_GROUP: 40003,
  ILLEGAL_MESSAGE_TAG: 40004,
  ILLEGAL_MESSAGE_KEY: 40005,
  ILLEGAL_MESSAGE_GROUP: 40006,
  ILLEGAL_MESSAGE_PROPERTY_KEY: 40007,
  INVALID_TRANSACTION_ID: 40008,
  ILLEGAL_MESSAGE_ID: 40009,
  ILLEGAL_FILTER_EXPRESSION: 40010,
  ILLEGAL_INVISIBLE_TIME: 40011,
  ILLEGAL_DELIVERY_TIME: 40012,
  INVALID_RECEIPT_HANDLE: 40013,
  MESSAGE_PROPERTY_CONFLICT_WITH_TYPE: 40014,
  MESSAGE_CORRUPTED: 40016,
  CLIENT_ID_REQUIRED: 40017,
  ILLEGAL_LITE_TOPIC: 40020,
  UNAUTHORIZED: 40100,
  FORBIDDEN: 40300,
  MESSAGE_NOT_FOUND: 40401,
  TOPIC_NOT_FOUND: 40402,
  CONSUMER_GROUP_NOT_FOUND: 40403,
  MESSAGE_BODY_TOO_LARGE: 41301,
  TOO_MANY_REQUESTS: 42900,
  LITE_TOPIC_QUOTA_EXCEEDED: 42901,
  LITE_SUBSCRIPTION_QUOTA_EXCEEDED: 42902,
  MESSAGE_PROPERTIES_TOO_LARGE: 43101,
  INTERNAL_SERVER_ERROR: 50001,
  HA_NOT_AVAILABLE: 50002,
  NOT_IMPLEMENTED: 50100,
  FAILED_TO_CONSUME_MESSAGE: 60000,
} as const

declare const NAMED: unique symbol

export interface Status {
  readonly code: GrpcCode
  /** Only `namedStatus` can make this type, so no status lacks the name of its code. */
  readonly text: string & { readonly [NAMED]: true }
}

const NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(GrpcCode).map(([name, code]) => [code, name]),
)

/**
 * A status whose text starts with the name of its code. A client's exception shows only the number
 * and the text, and applications look for the name there.
 */
export function namedStatus(code: GrpcCode, detail = ''): Status {
  const name = NAMES.get(code) ?? String(code)
  // Another broker's status may have the name already.
  const isNamed = detail === name || detail.startsWith(`${name}: `)
  const text = isNamed ? detail : detail === '' ? name : `${name}: ${detail}`
  return { code, text: text as Status['text'] }
}

export const OK: Status = namedStatus(GrpcCode.OK)

/** Thrown to fail a call with its code. */
export class GrpcError extends Error {
  override readonly name = 'GrpcError'
  readonly status: Status

  constructor(code: GrpcCode, text: string) {
    super(text)
    this.status = namedStatus(code, text)
  }
}

const CODES: ReadonlyMap<number, GrpcCode> = new Map<number, GrpcCode>([
  [ResponseCode.SUCCESS, GrpcCode.OK],
  [ResponseCode.SYSTEM_BUSY, GrpcCode.TOO_MANY_REQUESTS],
  [ResponseCode.POLLING_FULL, GrpcCode.TOO_MANY_REQUESTS],
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED, GrpcCode.NOT_IMPLEMENTED],
  [ResponseCode.TOPIC_NOT_EXIST, GrpcCode.TOPIC_NOT_FOUND],
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, GrpcCode.CONSUMER_GROUP_NOT_FOUND],
  [ResponseCode.NO_PERMISSION, GrpcCode.FORBIDDEN],
  [ResponseCode.MESSAGE_ILLEGAL, GrpcCode.MESSAGE_CORRUPTED],
  [ResponseCode.INVALID_PARAMETER, GrpcCode.BAD_REQUEST],
  [ResponseCode.NO_MESSAGE, GrpcCode.INVALID_RECEIPT_HANDLE],
  [ResponseCode.SERVICE_NOT_AVAILABLE, GrpcCode.HA_NOT_AVAILABLE],
  [ResponseCode.LMQ_QUOTA_EXCEEDED, GrpcCode.LITE_TOPIC_QUOTA_EXCEEDED],
  [ResponseCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED, GrpcCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED],
  [ResponseCode.SUBSCRIPTION_PARSE_FAILED, GrpcCode.ILLEGAL_FILTER_EXPRESSION],
])

/** The gRPC status for a handler's response. */
export function statusOf({
  code,
  remark,
}: {
  readonly code: number
  readonly remark?: string | undefined
}): Status {
  if (code === ResponseCode.SUCCESS) return OK
  return namedStatus(CODES.get(code) ?? GrpcCode.INTERNAL_SERVER_ERROR, remark ?? `code ${code}`)
}

const OK_FIELDS = proto.encode('Status', OK)

export function writeStatus(
  writer: MessageWriter,
  status: Status,
  field: number = RESPONSE.status,
): MessageWriter {
  if (status === OK) return writer.range(field, OK_FIELDS, 0, OK_FIELDS.length)
  const { code, text } = status
  const from = writer.sizeBytes
  return writer.text(STATUS.text, text).int(STATUS.code, code).wrap(field, from)
}

/** One status for several results: theirs, if they agree. */
export function commonStatus(results: readonly Status[]): Status {
  const first = results[0] ?? namedStatus(GrpcCode.INTERNAL_SERVER_ERROR, 'there is no result')
  if (results.every(({ code }) => code === first.code)) return first
  return namedStatus(GrpcCode.MULTIPLE_RESULTS)
}
