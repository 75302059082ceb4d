/**
 * `ObjectStore` on S3 and compatible services, with the AWS SDK. Invariants: every request ends
 * within its time limit, including the search for credentials and a stalled response body; the
 * status 200 proves nothing, because a proxy may send it with a page of its own.
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type * as Sdk from '@aws-sdk/client-s3'
import {
  type AccessKeys,
  type ByteRange,
  type ListPage,
  locationOf,
  type ObjectStore,
  ObjectStoreError,
  type ObjectStoreSettings,
} from './object-store.ts'
import { explainS3Failure, isPage, NOT_S3 } from './s3-failures.ts'

/** A request may take this long, plus the time for its bytes at the lowest throughput. */
const BASE_TIMEOUT_MS = 10_000
const MIN_BYTES_PER_MS = 256
/** While keys stay wrong, they are read again at most this often. */
const RELOAD_MS = 5_000
const RETIRE_MS = 600_000

type Checksums = Pick<Sdk.PutObjectCommandInput, 'ContentMD5' | 'ChecksumCRC32'>
type Options = { readonly abortSignal: AbortSignal }

export class S3Store implements ObjectStore {
  readonly location: string
  readonly #sdk: typeof Sdk
  #client: Sdk.S3Client
  readonly #settings: ObjectStoreSettings
  readonly #baseTimeoutMs: number
  /** Undefined until a confirmed upload has shown it. */
  #verifiesCrc: boolean | undefined
  #reloadAtMs = 0

  constructor(
    sdk: typeof Sdk,
    settings: ObjectStoreSettings,
    baseTimeoutMs: number = BASE_TIMEOUT_MS,
  ) {
    const { AWS_REGION, AWS_DEFAULT_REGION } = process.env
    const region = settings.region || AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1'
    this.location = locationOf(settings)
    this.#sdk = sdk
    this.#settings = { ...settings, region }
    this.#baseTimeoutMs = baseTimeoutMs
    this.#client = this.#connect(settings)
  }

  #connect({ accessKey: accessKeyId, secretKey: secretAccessKey }: AccessKeys): Sdk.S3Client {
    const { endpoint, region, isPathStyle } = this.#settings
    // The SDK has agents of its own, which Node's switch does not reach.
    const agent = process.env.NODE_USE_ENV_PROXY === '1' && {
      keepAlive: true,
      proxyEnv: process.env,
    }
    return new this.#sdk.S3Client({
      region,
      ...(endpoint !== '' && { endpoint }),
      ...(accessKeyId !== '' && { credentials: { accessKeyId, secretAccessKey } }),
      ...(agent && { requestHandler: { httpAgent: agent, httpsAgent: agent } }),
      // The SDK would read its credentials file only once in a process.
      ...{ ignoreCache: true },
      forcePathStyle: isPathStyle,
      maxAttempts: 1,
      // Several compatible services reject the SDK's default checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    })
  }

  /**
   * The service verifies every upload. MD5 is portable, but costs more CPU time than all other work
   * on an object. So the first upload has a CRC-32 too, which is enough while responses have it.
   */
  put(key: string, bytes: Buffer, crc?: number): Promise<boolean> {
    return this.#request('PUT', key, bytes.length, async (options) => {
      const send = (checksums: Checksums) => this.#put(key, bytes, checksums, options)
      const ChecksumCRC32 = this.#verifiesCrc === false ? '' : base64Of(crc ?? crc32(bytes))
      if (this.#verifiesCrc) {
        if ((await send({ ChecksumCRC32 })).ChecksumCRC32 === ChecksumCRC32) return true
        this.#verifiesCrc = undefined
      }
      const digest = createHash('md5').update(bytes).digest()
      const md5 = { ContentMD5: digest.toString('base64') }
      // With some kinds of encryption, an ETag is no MD5.
      const hasMd5 = ({ ETag = '' }: Sdk.PutObjectCommandOutput): boolean =>
        ETag.toLowerCase().includes(digest.toString('hex'))
      if (ChecksumCRC32 === '') return hasMd5(await send(md5))
      let isCrcRejected = false
      const response = await send({ ...md5, ChecksumCRC32 }).catch((error) => {
        if (!mayBeUnknownHeader(error) || options.abortSignal.aborted) throw error
        isCrcRejected = true
        return send(md5)
      })
      const hasCrc = response.ChecksumCRC32 === ChecksumCRC32
      const isConfirmed = hasCrc || hasMd5(response)
      // A proxy's page says nothing about the service.
      if (isConfirmed || (isCrcRejected && response.ETag)) this.#verifiesCrc = hasCrc
      return isConfirmed
    })
  }

  #put(
    key: string,
    Body: Buffer,
    checksums: Checksums,
    options: Options,
  ): Promise<Sdk.PutObjectCommandOutput> {
    const command = new this.#sdk.PutObjectCommand({ ...this.#place(key), Body, ...checksums })
    // The signature covers the checksum, so a second hash of the body would add only CPU time.
    command.middlewareStack.add(
      (next) => (input) => {
        const { headers } = input.request as { headers: Record<string, string> }
        headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD'
        return next(input)
      },
      { step: 'build' },
    )
    return this.#client.send(command, options)
  }

  get(key: string, range?: ByteRange): Promise<Buffer> {
    const span = range && `${range.offset}-${range.offset + range.sizeBytes - 1}`
    const Range = span && `bytes=${span}`
    return this.#request('GET', key, range?.sizeBytes ?? 0, async (options) => {
      const command = new this.#sdk.GetObjectCommand({ ...this.#place(key), Range })
      const response = await this.#client.send(command, options)
      const { Body, ContentRange, ContentType, ETag } = response
      if (range === undefined) {
        const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array()
        if (isPage(ContentType)) throw new Error(NOT_S3)
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      }
      // The SDK would copy the body twice.
      const bytes = Buffer.allocUnsafeSlow(range.sizeBytes)
      // HTTP allows a server to send the whole object instead of a range.
      const from = ContentRange === undefined ? range.offset : 0
      const sizeBytes = await copyBody(Body, from, bytes)
      if (isPage(ContentType)) throw new Error(NOT_S3)
      const isExact = sizeBytes === from + bytes.length
      if (ContentRange === undefined) {
        const isObject = ETag !== undefined || (isExact && from === 0)
        if (!isObject) throw new Error(NOT_S3)
        if (sizeBytes >= from + bytes.length) return bytes
      } else if (isExact && ContentRange.startsWith(`bytes ${span}/`)) return bytes
      const cause = `the response is not the range ${span}`
      throw new ObjectStoreError('corrupt', `GET ${this.location}/${key}`, cause)
    })
  }

  list(directory: string, next?: string): Promise<ListPage> {
    const { Bucket, Key: Prefix } = this.#place(directory)
    const input = { Bucket, Prefix, Delimiter: '/', ContinuationToken: next }
    return this.#request('LIST', directory, 0, async (options) => {
      const page = await this.#client.send(new this.#sdk.ListObjectsV2Command(input), options)
      const { Contents = [], CommonPrefixes = [], IsTruncated, NextContinuationToken } = page
      // Otherwise any web page would pass for an empty bucket, and a part for the whole.
      if (IsTruncated === undefined || (IsTruncated && !NextContinuationToken)) {
        throw new Error('the response is not a listing of S3; check objectStoreEndpoint')
      }
      const keys = [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map((one) => one.Prefix)]
      const names = keys.map((key = '') => key.slice(Prefix.length))
      return { names, next: IsTruncated ? NextContinuationToken : undefined }
    })
  }

  delete(key: string): Promise<boolean> {
    return this.#request('DELETE', key, 0, async (options) => {
      try {
        const command = new this.#sdk.DeleteObjectCommand(this.#place(key))
        return (await this.#client.send(command, options)).$metadata.httpStatusCode === 204
      } catch (error) {
        if ((error as Error).name !== 'NoSuchKey') throw error
        return true
      }
    })
  }

  #place(key: string): { Bucket: string; Key: string } {
    const { bucket, prefix } = this.#settings
    return { Bucket: bucket, Key: prefix === '' ? key : `${prefix}/${key}` }
  }

  /** A rejected key may have been replaced, so the request is repeated with the present one. */
  async #request<Result>(
    operation: string,
    key: string,
    sizeBytes: number,
    send: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    const client = this.#client
    try {
      return await this.#attempt(operation, key, sizeBytes, send)
    } catch (error) {
      const { code } = error as ObjectStoreError
      if (code !== 'credentials' && code !== 'denied') throw error
      if (client === this.#client && performance.now() >= this.#reloadAtMs) {
        this.#reloadAtMs = performance.now() + RELOAD_MS
        this.#client = this.#connect(this.#settings.currentKeys?.() ?? this.#settings)
        // Its requests in flight have ended by then.
        setTimeout(() => client.destroy(), RETIRE_MS).unref()
      }
      if (client === this.#client) throw error
      return await this.#attempt(operation, key, sizeBytes, send)
    }
  }

  async #attempt<Result>(
    operation: string,
    key: string,
    sizeBytes: number,
    send: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    const request = `${operation} ${this.location}/${key}`
    const limitMs = this.#baseTimeoutMs + Math.ceil(sizeBytes / MIN_BYTES_PER_MS)
    const controller = new AbortController()
    const timeout = Promise.withResolvers<never>()
    const timer = setTimeout(() => {
      const cause = `no complete response within ${Math.round(limitMs / 1_000)} s`
      timeout.reject(new ObjectStoreError('timeout', request, cause))
      controller.abort()
    }, limitMs)
    try {
      return await Promise.race([timeout.promise, send({ abortSignal: controller.signal })])
    } catch (error) {
      if (error instanceof ObjectStoreError) throw error
      const [reason, cause] = explainS3Failure(error as Error, this.#settings)
      throw new ObjectStoreError(reason, request, cause)
    } finally {
      clearTimeout(timer)
    }
  }
}

/** Without a status, the service may have rejected the headers and closed the connection. */
function mayBeUnknownHeader({ $metadata }: Partial<Sdk.S3ServiceException>): boolean {
  const status = $metadata?.httpStatusCode
  return status === undefined || status === 501 || (status < 500 && status !== 429)
}

/** Fills `target` from the offset `from` of `body`. Returns the body's size, as far as it was read. */
async function copyBody(body: unknown, from: number, target: Buffer): Promise<number> {
  let at = 0
  for await (const chunk of body as AsyncIterable<Buffer>) {
    if (at + chunk.length > from) chunk.copy(target, Math.max(0, at - from), Math.max(0, from - at))
    at += chunk.length
    if (at > from + target.length) break
  }
  return at
}

function base64Of(crc: number): string {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(crc)
  return bytes.toString('base64')
}
