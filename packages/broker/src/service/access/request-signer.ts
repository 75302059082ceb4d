/** Who signed a request: a remoting request in its header, or a gRPC call in its own way. */
import { ACCESS_KEY_FIELD, isSignedWith } from '@ringledger/protocol'
import type { BrokerRequest } from '../common/context/request.ts'

/** The user that the request claims; empty if it names none. */
export function accessKeyOf({ callSigner, ext }: BrokerRequest): string {
  return callSigner?.accessKey ?? ext[ACCESS_KEY_FIELD] ?? ''
}

export function hasSignatureOf(secretKey: string, request: BrokerRequest): boolean {
  const { callSigner } = request
  return callSigner === undefined
    ? isSignedWith(secretKey, request)
    : callSigner.secretKey === secretKey
}
