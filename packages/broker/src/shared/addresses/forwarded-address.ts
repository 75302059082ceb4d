/**
 * The client address of a request that a follower forwarded. ACLs may depend on it, so the follower
 * signs the address and the client's signature with the credentials that all brokers share. The
 * address travels in the remark, which clients leave empty.
 */

import type { Credentials } from '@ringledger/protocol'
import { ACCESS_KEY_FIELD, isSignedWith, SIGNATURE_FIELD, signatureOf } from '@ringledger/protocol'

type Ext = Readonly<Record<string, string>>

const NO_BODY = Buffer.alloc(0)
const SEPARATOR = ' '

/** The host in `host:port` or `[host]:port`; undefined in any other text. */
export function hostIn(address: string): string | undefined {
  return /^\[?([^\]]+)\]?:\d+$/.exec(address)?.[1]
}

/** The remark for a request of the client at `address`. */
export function vouchFor(address: string, ext: Ext, { secretKey }: Credentials): string {
  return `${address}${SEPARATOR}${signatureOf(secretKey, statement(address, ext))}`
}

/** The address in the remark; undefined unless a broker of this cluster has signed it. */
export function vouchedAddress(
  remark: string | undefined,
  ext: Ext,
  credentials: Credentials | undefined,
): string | undefined {
  const [address = '', signature = ''] = (remark ?? '').split(SEPARATOR)
  if (credentials === undefined || signature === '') return undefined
  const { ext: fields, ...rest } = statement(address, ext)
  const given = { ...rest, ext: { ...fields, [SIGNATURE_FIELD]: signature } }
  return isSignedWith(credentials.secretKey, given) ? address : undefined
}

function statement(address: string, ext: Ext) {
  const signature = `${ext[ACCESS_KEY_FIELD] ?? ''} ${ext[SIGNATURE_FIELD] ?? ''}`
  // A gRPC call has its signature in `authorization`.
  const of = ext.authorization === undefined ? signature : `${signature} ${ext.authorization}`
  const fields = { address: `relayed from ${address}`, of }
  return { ext: fields, body: NO_BODY, version: 0 }
}
