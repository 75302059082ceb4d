/**
 * AWS Signature Version 4. Invariant: a signature that passes covers the host, the action, the URL
 * and the body, and is at most 15 minutes off.
 */
import { createHmac, hash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { quoted, SqsError } from './errors.ts'
import { readPairs } from './query.ts'

export interface Signature {
  readonly accessKey: string
  /** Day, region, service and terminator. */
  readonly scope: readonly string[]
  readonly time: string
  readonly headerNames: readonly string[]
  readonly digest: Buffer
}

export interface SignedRequest {
  readonly method: string
  readonly path: string
  readonly queryString: string
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

const ALGORITHM = 'AWS4-HMAC-SHA256'
const AUTHORIZATION =
  /^AWS4-HMAC-SHA256 Credential=([^,]{1,512}), ?SignedHeaders=([^,]{1,1024}), ?Signature=([0-9a-f]{64})$/
const TIME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/
const MAX_SKEW_MS = 15 * 60_000
const SCOPE_PARTS = 4

/** Checks all that needs neither the secret key nor the body. @throws SqsError */
export function readSignature(headers: IncomingHttpHeaders, nowMs: number): Signature {
  if (headers.authorization === undefined) {
    const problem = 'this cluster has users: sign the request in its Authorization header (SigV4)'
    throw new SqsError('MissingAuthenticationToken', problem)
  }
  const [, credential = '', signed = '', hex = ''] = AUTHORIZATION.exec(headers.authorization) ?? []
  const parts = credential.split('/')
  if (parts.length <= SCOPE_PARTS) throw incomplete('the Authorization header is not of SigV4')
  const time = String(headers['x-amz-date'])
  const signedMs = TIME.test(time)
    ? Date.parse(time.replace(TIME, '$1-$2-$3T$4:$5:$6Z'))
    : Number.NaN
  if (Number.isNaN(signedMs)) throw incomplete('X-Amz-Date must be a time like 20270104T120000Z')
  const scope = parts.splice(-SCOPE_PARTS)
  if (scope[0] !== time.slice(0, 8) || scope[2] !== 'sqs' || scope[3] !== 'aws4_request') {
    const problem = `the scope must be ${time.slice(0, 8)}/REGION/sqs/aws4_request`
    throw new SqsError('SignatureDoesNotMatch', problem)
  }
  const headerNames = signed.split(';')
  // Each repetition would be hashed again, before anything shows that the sender has a key.
  if (new Set(headerNames).size < headerNames.length)
    throw incomplete('SignedHeaders repeats a name')
  for (const name of ['host', 'x-amz-target']) {
    if (name in headers && !headerNames.includes(name)) throw incomplete(`${name} must be signed`)
  }
  if (Math.abs(nowMs - signedMs) > MAX_SKEW_MS) {
    const problem = `the signature of ${time} is over 15 min off: it is ${new Date(nowMs).toISOString()}`
    throw new SqsError('RequestExpired', problem)
  }
  return { accessKey: parts.join('/'), scope, time, headerNames, digest: Buffer.from(hex, 'hex') }
}

function incomplete(problem: string): SqsError {
  return new SqsError('IncompleteSignature', problem)
}

/** An unknown user gets the same error as a wrong key. @throws SqsError */
export function verifySignature(
  { accessKey, scope, time, headerNames, digest }: Signature,
  { method, path, queryString, headers, body }: SignedRequest,
  secretKey: string | undefined,
): void {
  const lineOf = (name: string): string =>
    `${name}:${Object.hasOwn(headers, name) ? String(headers[name]).replace(/\s+/g, ' ') : ''}\n`
  const canonical = [
    method,
    path.split('/').map(escaped).join('/'),
    canonicalQuery(queryString),
    headerNames.map(lineOf).join(''),
    headerNames.join(';'),
    hash('sha256', body),
  ].join('\n')
  // Node.js reads the bytes of headers as Latin-1.
  const text = [ALGORITHM, time, scope.join('/'), hash('sha256', Buffer.from(canonical, 'latin1'))]
  let key = Buffer.from(`AWS4${secretKey}`)
  for (const part of [...scope, text.join('\n')]) {
    key = createHmac('sha256', key).update(part, 'latin1').digest()
  }
  if (timingSafeEqual(key, digest) && secretKey !== undefined) return
  const problem = `the secret key is wrong, the user ${quoted(accessKey)} is unknown or disabled, or a proxy has changed the Host header or the path`
  throw new SqsError('SignatureDoesNotMatch', problem)
}

function canonicalQuery(queryString: string): string {
  // The separator sorts before every character, as the end of a name must.
  const pairs = readPairs(queryString).map((pair) => pair.map(escaped).join(' '))
  return pairs.sort().join('&').replaceAll(' ', '=')
}

function escaped(text: string): string {
  const percent = (one: string): string => `%${one.charCodeAt(0).toString(16).toUpperCase()}`
  return encodeURIComponent(text).replace(/[!'()*]/g, percent)
}
