/**
 * Verifies gRPC signatures, which cover only the call's timestamp. The call is then re-signed with
 * the same user's secret, so that the access gate checks it like a remoting request.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import { ACCESS_KEY_FIELD, ResponseCode, SIGNATURE_FIELD, signatureOf } from '@ringledger/protocol'
import { readAuthorization } from '../../shared/grpc/call-header.ts'
import type { Needs } from '../context/context.ts'
import { type BrokerRequest, RequestError } from '../context/request.ts'

/** Returns the call with a remoting signature. @throws RequestError */
export function withSignature(call: BrokerRequest, { access }: Needs<'access'>): BrokerRequest {
  const { authorization, dateTime = '' } = call.ext
  if (access === undefined || !authorization) return call
  const { accessKey, signature } = readAuthorization(authorization)
  const secretKey = access.gate.secretOf(accessKey)
  if (secretKey === undefined || !isSigned(dateTime, signature, secretKey)) {
    throw new RequestError(ResponseCode.NO_PERMISSION, 'check signature failed.')
  }
  const ext = { ...call.ext, [ACCESS_KEY_FIELD]: accessKey }
  return { ...call, ext: { ...ext, [SIGNATURE_FIELD]: signatureOf(secretKey, { ...call, ext }) } }
}

function isSigned(dateTime: string, signature: string, secretKey: string): boolean {
  const expected = createHmac('sha1', secretKey).update(dateTime).digest()
  const given = Buffer.from(signature, 'hex')
  return given.length === expected.length && timingSafeEqual(given, expected)
}
