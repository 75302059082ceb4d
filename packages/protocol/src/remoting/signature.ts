/**
 * Signatures of requests, as RocketMQ's clients make them with an access key and its secret: the
 * HMAC-SHA1 of all fields but the signature, in the order of their names, and of the body.
 * Invariant: a signature is compared in constant time.
 */
import { createHmac, hash, timingSafeEqual } from 'node:crypto'
import type { CommandInit } from './command-types.ts'

/** How a client proves who it is. */
export interface Credentials {
  readonly accessKey: string
  readonly secretKey: string
}

export const ACCESS_KEY_FIELD = 'AccessKey'
export const SIGNATURE_FIELD = 'Signature'

/** Clients up to 4.9.3 add this field to a query after they have signed it. */
const UNIQUE_KEY_QUERY_FIELD = '_UNIQUE_KEY_QUERY'
const LAST_UNSIGNED_QUERY_VERSION = 399

const [BLOCK_BYTES, DIGEST_BYTES, INNER_PAD, OUTER_PAD] = [64, 20, 0x36, 0x5c]
const inner: Buffer = Buffer.alloc(32 * 1_024)
const outer: Buffer = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES)

interface Signable {
  readonly ext: Readonly<Record<string, string>>
  readonly body: Uint8Array
  readonly version: number
}

/** The signature of a request, in base64. */
export function signatureOf(secretKey: string, { ext, body, version }: Signable): string {
  let text = ''
  // Java compares names by UTF-16 units, too.
  for (const name of Object.keys(ext).sort()) {
    if (name === SIGNATURE_FIELD) continue
    if (name === UNIQUE_KEY_QUERY_FIELD && version <= LAST_UNSIGNED_QUERY_VERSION) continue
    text += ext[name]
  }
  return hmacSha1(secretKey, text, body)
}

/**
 * `createHmac` makes a native object, whose creation and garbage collection cost several times as
 * much as hashing a small request. So HMAC is composed from two one-shot hashes (RFC 2104).
 */
function hmacSha1(secretKey: string, text: string, body: Uint8Array): string {
  const bodyAt = BLOCK_BYTES + Buffer.byteLength(text)
  if (Buffer.byteLength(secretKey) > BLOCK_BYTES || bodyAt + body.length > inner.length) {
    return createHmac('sha1', secretKey).update(text).update(body).digest('base64')
  }
  const keyBytes = inner.write(secretKey)
  for (let at = 0; at < BLOCK_BYTES; at++) {
    const byte = at < keyBytes ? (inner[at] as number) : 0
    inner[at] = byte ^ INNER_PAD
    outer[at] = byte ^ OUTER_PAD
  }
  inner.write(text, BLOCK_BYTES)
  inner.set(body, bodyAt)
  outer.write(
    hash('sha1', inner.subarray(0, bodyAt + body.length), 'binary'),
    BLOCK_BYTES,
    'binary',
  )
  return hash('sha1', outer, 'base64')
}

/** Whether the request was signed with this secret. */
export function isSignedWith(secretKey: string, request: Signable): boolean {
  const given = Buffer.from(request.ext[SIGNATURE_FIELD] ?? '')
  const expected = Buffer.from(signatureOf(secretKey, request))
  return given.length === expected.length && timingSafeEqual(given, expected)
}

/** The request with access key and signature; without credentials, as it is. */
export function signed<Request extends Omit<CommandInit, 'opaque'>>(
  request: Request,
  credentials: Credentials | undefined,
): Request {
  if (credentials === undefined) return request
  const ext: Record<string, string> = { [ACCESS_KEY_FIELD]: credentials.accessKey }
  for (const [name, value] of Object.entries(request.ext ?? {})) {
    if (value !== undefined) ext[name] = String(value)
  }
  const body = request.body ?? new Uint8Array()
  const version = request.version ?? Number.MAX_SAFE_INTEGER
  ext[SIGNATURE_FIELD] = signatureOf(credentials.secretKey, { ext, body, version })
  return { ...request, ext }
}

/** The remarks with which RocketMQ 5 and 4 report an authentication failure. */
const UNKNOWN_CALLER =
  /username cannot be null|is not found|is disabled|not signed|signature failed|No accessKey|No acl config/i

/** For a rejection with the code of a missing permission: the keys are missing or wrong. */
export function isUnknownCaller(remark: string): boolean {
  return UNKNOWN_CALLER.test(remark)
}
