/**
 * Builds the gRPC response for a call that failed before its handler, or that several broker groups
 * served.
 */

import {
  commonStatus,
  framed,
  GrpcCode,
  MESSAGE_PREFIX_BYTES,
  namedStatus,
  prefixed,
  proto,
  type Status,
} from '@ringledger/grpc'
import { ResponseCode } from '@ringledger/protocol'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import type { CallResponse } from './broker-group-forwarder.ts'

/** Why a call got no response of its handler. */
const REJECTIONS: ReadonlyMap<number, GrpcCode> = new Map<number, GrpcCode>([
  [ResponseCode.SYSTEM_BUSY, GrpcCode.TOO_MANY_REQUESTS],
  [ResponseCode.NO_PERMISSION, GrpcCode.FORBIDDEN],
  [ResponseCode.POLLING_TIMEOUT, GrpcCode.MESSAGE_NOT_FOUND],
  [ResponseCode.MESSAGE_ILLEGAL, GrpcCode.MESSAGE_BODY_TOO_LARGE],
])

/** The messages for the client, with their prefixes. */
export function bodyOf({ code, remark, body }: CallResponse, language: string | undefined): Buffer {
  if (code === ResponseCode.SUCCESS) return body
  const isMissed =
    code === ResponseCode.POLLING_TIMEOUT && needsWorkaround({ language }, 'avoidNotFound')
  const known = isMissed ? undefined : REJECTIONS.get(code)
  const status = namedStatus(known ?? GrpcCode.INTERNAL_SERVER_ERROR, remark ?? '')
  return framed('Response', { status })
}

/** Of a response that is one message. */
export function statusIn(body: Buffer): Status {
  const { code, text } = proto.decode('Response', body.subarray(MESSAGE_PREFIX_BYTES)).status
  return namedStatus(code as GrpcCode, text)
}

/** One response for the parts of several broker groups. */
export function merged(method: string, parts: readonly CallResponse[]): CallResponse {
  const [first] = parts
  if (first !== undefined && parts.length === 1) return first
  const bodies = parts.map((part) => bodyOf(part, undefined))
  const statuses = bodies.map(statusIn)
  // Only acknowledgements have a result for each entry.
  const failed = statuses.find(({ code }) => code !== GrpcCode.OK)
  const status = (method === 'AckMessage' ? undefined : failed) ?? commonStatus(statuses)
  // Protobuf joins the lists of messages that follow each other, and the last status counts.
  const messages = bodies.map((body) => body.subarray(MESSAGE_PREFIX_BYTES))
  const body = prefixed(Buffer.concat([...messages, proto.encode('Response', { status })]))
  return { code: ResponseCode.SUCCESS, ext: {}, body }
}
