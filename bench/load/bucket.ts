/**
 * A bucket on loopback for benchmarks of the history. It keeps packs in memory, discards the
 * backup, lists nothing, and delays every response. It checks no signature.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type GroupOptions, pause } from '../resilience/group.ts'

const EMPTY_LISTING = '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'
const NO_SUCH_KEY = '<Error><Code>NoSuchKey</Code></Error>'

export class Bucket {
  readonly counts = { backupPuts: 0, packPuts: 0, packBytes: 0, gets: 0, readBytes: 0 }
  readonly #packs = new Map<string, Buffer>()
  readonly #server = createServer((request, response) => void this.#handle(request, response))
  readonly #delayMs: number

  constructor(delayMs: number) {
    this.#delayMs = delayMs
  }

  /** Calls `run` with the options of one replica that uses this bucket. */
  async serve(run: (group: GroupOptions) => Promise<void>): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    const settings = {
      objectStoreEndpoint: `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`,
      objectStoreBucket: 'bench',
      objectStorePathStyle: 'true',
      objectStoreAccessKey: 'bench',
      objectStoreSecretKey: 'bench',
    }
    const environment = { AWS_EC2_METADATA_DISABLED: 'true' }
    await run({ nodes: 1, queues: 1, settings, environment }).finally(() => this.#server.close())
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname: key, searchParams } = new URL(request.url ?? '', 'http://bucket')
    const isPack = key.endsWith('.pack')
    const body = Buffer.allocUnsafe(isPack ? Number(request.headers['content-length'] ?? 0) : 0)
    let at = 0
    request.on('data', (chunk: Buffer) => {
      at += chunk.copy(body, at)
    })
    await new Promise((resolve) => request.on('end', resolve))
    await pause(this.#delayMs)
    if (request.method === 'PUT') {
      this.counts[isPack ? 'packPuts' : 'backupPuts']++
      this.counts.packBytes += body.length
      if (isPack) this.#packs.set(key, body)
    }
    if (request.method !== 'GET') response.end()
    else if (searchParams.has('list-type')) response.end(EMPTY_LISTING)
    else this.#sendRange(this.#packs.get(key), request.headers.range ?? '', response)
  }

  #sendRange(pack: Buffer | undefined, range: string, response: ServerResponse): void {
    if (pack === undefined) {
      response.writeHead(404).end(NO_SUCH_KEY)
      return
    }
    const [first = 0, last = 0] = range.slice('bytes='.length).split('-').map(Number)
    const bytes = pack.subarray(first, last + 1)
    this.counts.gets++
    this.counts.readBytes += bytes.length
    const place = `bytes ${first}-${last}/${pack.length}`
    response.writeHead(206, { 'content-range': place, 'content-length': bytes.length }).end(bytes)
  }
}
