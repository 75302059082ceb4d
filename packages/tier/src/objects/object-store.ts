/**
 * The part of object storage that all S3-compatible services share: no multipart upload,
 * conditional write or batch deletion. Invariants: an object appears whole or not at all; a `put`
 * that failed may still take effect, even later; a failure is never reported as an absence.
 */

export interface AccessKeys {
  readonly accessKey: string
  readonly secretKey: string
}

/** Where the objects are. Empty text means "not set". */
export interface ObjectStoreSettings extends AccessKeys {
  /** `file:///path`: the bucket is a directory below that path. */
  readonly endpoint: string
  readonly bucket: string
  /** Of every key, without a slash at either end. */
  readonly prefix: string
  readonly region: string
  readonly isPathStyle: boolean
  /** Called when the service rejects a key. Undefined: they have not changed. */
  currentKeys?(): AccessKeys | undefined
}

export interface ByteRange {
  readonly offset: number
  readonly sizeBytes: number
}

export interface ListPage {
  /**
   * Without the directory. Those of subdirectories end with a slash. S3 promises no order for all
   * kinds of bucket, and any page may be empty.
   */
  readonly names: readonly string[]
  /** Requests the next page; undefined on the last one. */
  readonly next: string | undefined
}

/** Keys are relative to the prefix. Every call is one attempt, and rejects with ObjectStoreError. */
export interface ObjectStore {
  /** The bucket and the prefix as a URL without a final slash, for messages. */
  readonly location: string
  /**
   * `crc`: the CRC-32 of `bytes`, if it is known. They may change once the call has ended. False:
   * the response does not prove that the object was stored, so use `upload` of `retries.ts`.
   */
  put(key: string, bytes: Buffer, crc?: number): Promise<boolean>
  /** Exactly the bytes of `range`, or the whole object. One that is too short is `corrupt`. */
  get(key: string, range?: ByteRange): Promise<Buffer>
  /** `directory` is empty or ends with a slash. */
  list(directory: string, next?: string): Promise<ListPage>
  /** Succeeds also if the object does not exist. False: as for `put`, so use `remove`. */
  delete(key: string): Promise<boolean>
}

/** An immediate retry does not help with these. */
const PERMANENT = ['bucket', 'credentials', 'denied', 'region', 'missing'] as const

export type FailureReason =
  | 'bucket'
  | 'credentials'
  | 'denied'
  | 'region'
  | 'missing'
  | 'clock'
  | 'throttled'
  | 'timeout'
  | 'unreachable'
  | 'corrupt'
  | 'other'

export class ObjectStoreError extends Error {
  override readonly name: string = 'ObjectStoreError'
  readonly code: FailureReason

  /** `request`: the operation and the URL of its object. */
  constructor(code: FailureReason, request: string, cause: string) {
    super(`${request} failed: ${cause}`)
    this.code = code
  }

  /** The service works, but the object is gone or damaged. */
  get isLoss(): boolean {
    return this.code === 'missing' || this.code === 'corrupt'
  }

  get isPermanent(): boolean {
    return PERMANENT.some((reason) => reason === this.code)
  }
}

export function locationOf({ bucket, prefix }: ObjectStoreSettings): string {
  return prefix === '' ? `s3://${bucket}` : `s3://${bucket}/${prefix}`
}
