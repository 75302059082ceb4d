/** Translates the errors of the AWS SDK into a cause that names the setting to correct. */
import type { FailureReason, ObjectStoreSettings } from './object-store.ts'

interface SdkError extends Error {
  /** Of a failed system call. */
  readonly code?: string
  readonly $metadata?: { readonly httpStatusCode?: number }
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> }
}

/** S3 rejects a signature whose time differs by more than 15 minutes. */
const MAX_SKEW_MS: number = 15 * 60_000

export const NOT_S3 =
  'the response is not from S3; check objectStoreEndpoint, and any proxy before it'

/** No object has this type. A web server honours ranges of its pages too. */
export function isPage(contentType = ''): boolean {
  return contentType.startsWith('text/html')
}

export function explainS3Failure(
  error: SdkError,
  settings: ObjectStoreSettings,
): [FailureReason, string] {
  const { name, code, message, $metadata } = error
  const status = $metadata?.httpStatusCode
  const known = knownCause(error, settings)
  const [text = ''] = message.split('\n')
  if (known !== undefined) return [known[0], `${known[1]} (${name})`]
  if (status === 416 && isPage(error.$response?.headers?.['content-type'])) return ['other', NOT_S3]
  if (status === 416) return ['corrupt', `the object ends before the requested range (${name})`]
  if (status === 503 || status === 429) return ['throttled', `the service is overloaded (${name})`]
  if (status !== undefined) return ['other', `${text} (${name}, HTTP ${status})`]
  if (code === undefined) return ['other', text]
  const hint = /SELF_SIGNED|ISSUER_CERT|LEAF_SIGNATURE/.test(code)
    ? 'name the certificate of a private CA in NODE_EXTRA_CA_CERTS'
    : 'check objectStoreEndpoint and objectStorePathStyle'
  return ['unreachable', `the connection failed (${text || code}); ${hint}`]
}

function knownCause(
  { name, $metadata, $response }: SdkError,
  { bucket, region }: ObjectStoreSettings,
): [FailureReason, string] | undefined {
  const headers = $response?.headers ?? {}
  const isRejected = $metadata?.httpStatusCode === 403
  const aheadMs = Date.now() - Date.parse(headers.date ?? '')
  // Not every service says why it rejects such a request.
  if (name === 'RequestTimeTooSkewed' || (isRejected && Math.abs(aheadMs) > MAX_SKEW_MS)) {
    const by = Number.isNaN(aheadMs) ? '' : ` by ${Math.round(Math.abs(aheadMs) / 1_000)} s`
    return ['clock', `the clock of this host differs from that of the service${by}; correct it`]
  }
  switch (name) {
    case 'NoSuchBucket':
    case 'InvalidBucketName':
      return ['bucket', `the bucket ${bucket} does not exist; create it, or correct its name`]
    case 'NoSuchKey':
      return ['missing', 'the object does not exist']
    case 'InvalidAccessKeyId':
      return ['credentials', 'the service does not know the access key; check objectStoreAccessKey']
    case 'SignatureDoesNotMatch':
      return ['credentials', 'the secret key is wrong; check objectStoreSecretKey']
    case 'ExpiredToken':
    case 'ExpiredTokenException':
    case 'TokenRefreshRequired':
    case 'InvalidToken':
    case 'InvalidTokenId':
    case 'InvalidSecurityToken':
    case 'SecurityTokenExpired':
      return ['credentials', 'the session token is expired or invalid; renew the temporary keys']
    case 'CredentialsProviderError':
      return [
        'credentials',
        'no AWS credentials were found; set objectStoreAccessKey and objectStoreSecretKey',
      ]
    case 'AccessDenied':
      return ['denied', 'access is denied; allow listing, reading, writing and deleting objects']
    case 'PermanentRedirect':
    case 'AuthorizationHeaderMalformed':
    case 'IllegalLocationConstraintException':
    case 'InvalidRegion': {
      const remedy = `set objectStoreRegion=${headers['x-amz-bucket-region'] ?? 'its region'}`
      return ['region', `the bucket is not in the region ${region}; ${remedy}`]
    }
    default:
      // Compatible services have further names for a key that they no longer accept.
      return isRejected || $metadata?.httpStatusCode === 401
        ? ['denied', 'access is denied; check the keys, and any proxy before the service']
        : undefined
  }
}
