/**
 * The server of `bucket.ts`. It shares the cores with the brokers, so it reads into one buffer:
 * `node:http` would allocate each chunk. Invariant: a connection has one request at a time.
 */
import { mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { type AddressInfo, createServer, Socket, type SocketConstructorOpts } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parentPort, workerData } from 'node:worker_threads'

const EMPTY_LISTING = '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'
const NO_SUCH_KEY = '<Error><Code>NoSuchKey</Code></Error>'
const CRC_HEADER = 'x-amz-checksum-crc32'
const END_OF_HEAD = '\r\n\r\n'
const MAX_HEAD_BYTES = 8_192
const READ_BUFFER = Buffer.allocUnsafeSlow(512 * 1024)

export interface BucketOptions {
  /** Before each response. */
  readonly delayMs?: number
  /** Like a service without CRC-32 checksums, for which the broker has to compute MD5. */
  readonly needsMd5?: boolean
}

export interface BucketCounts {
  backupPuts: number
  packPuts: number
  packBytes: number
  gets: number
  readBytes: number
  processorUs: number
}

interface Request {
  readonly head: string
  readonly method: string
  readonly key: string
  readonly sizeBytes: number
  /** Of a pack's upload in the file. */
  readonly fileAt: number | undefined
  receivedBytes: number
}

const { delayMs = 0, needsMd5 = false } = workerData as BucketOptions
const counts = { backupPuts: 0, packPuts: 0, packBytes: 0, gets: 0, readBytes: 0 }
const packs = new Map<string, Request>()
const directory = mkdtempSync(join(tmpdir(), 'ringledger-bucket-'))
const file = openSync(join(directory, 'packs'), 'w+')
// The open file outlives its name, so nothing is left behind however the process exits.
rmSync(directory, { recursive: true })
let fileBytes = 0

function headerOf(head: string, name: string): string | undefined {
  return new RegExp(`\r\n${name}: *([^\r]*)`, 'i').exec(head)?.[1]
}

/** A leader reads this object back, like a pack, before it accepts a history. */
function isProbe(key: string): boolean {
  return key.includes('/probe-')
}

function requestOf(head: string): Request {
  const [method = '', url = ''] = head.split(' ', 2)
  const [key = ''] = url.split('?')
  const sizeBytes = Number(headerOf(head, 'content-length') ?? 0)
  const fileAt = key.endsWith('.pack') || isProbe(key) ? fileBytes : undefined
  if (fileAt !== undefined) fileBytes += sizeBytes
  return { head, method, key, sizeBytes, fileAt, receivedBytes: 0 }
}

function serve(accepted: Socket): void {
  let head = ''
  let request: Request | undefined
  const callback = (sizeBytes: number): boolean => {
    let at = 0
    if (request === undefined) {
      const text = head + READ_BUFFER.toString('latin1', 0, Math.min(sizeBytes, MAX_HEAD_BYTES))
      const end = text.indexOf(END_OF_HEAD)
      at = end + END_OF_HEAD.length - head.length
      head = end < 0 ? text : ''
      if (end < 0) return true
      request = requestOf(text.slice(0, end))
      if (headerOf(request.head, 'expect')) socket.write(`HTTP/1.1 100 Continue${END_OF_HEAD}`)
    }
    const { fileAt, receivedBytes } = request
    if (fileAt !== undefined)
      writeSync(file, READ_BUFFER, at, sizeBytes - at, fileAt + receivedBytes)
    request.receivedBytes += sizeBytes - at
    if (request.receivedBytes < request.sizeBytes) return true
    setTimeout(respond, delayMs, socket, request)
    request = undefined
    return true
  }
  // Only a new socket takes `onread`.
  const { _handle: handle } = accepted as Socket & { _handle: unknown }
  const options = { handle, onread: { buffer: READ_BUFFER, callback } }
  const socket = new Socket(options as SocketConstructorOpts)
  // A broker resets the connection of a request that it gives up.
  socket.on('error', () => socket.destroy())
}

function respond(socket: Socket, request: Request): void {
  const send = (status: string, headers: string[], body: Buffer = Buffer.alloc(0)): void => {
    socket.cork()
    const lines = [`HTTP/1.1 ${status}`, `content-length: ${body.length}`, ...headers]
    socket.write(lines.join('\r\n') + END_OF_HEAD)
    socket.write(body)
    socket.uncork()
  }
  const { head, method, key, sizeBytes, fileAt } = request
  const pack = packs.get(key)
  const counted = isProbe(key) ? { ...counts } : counts
  if (method === 'PUT') {
    counted[fileAt === undefined ? 'backupPuts' : 'packPuts']++
    if (fileAt !== undefined) {
      counted.packBytes += sizeBytes
      packs.set(key, request)
    }
    const crc = headerOf(head, CRC_HEADER)
    const md5 = Buffer.from(headerOf(head, 'content-md5') ?? '', 'base64').toString('hex')
    send('200 OK', [needsMd5 || crc === undefined ? `etag: "${md5}"` : `${CRC_HEADER}: ${crc}`])
  } else if (method !== 'GET') send('204 No Content', [])
  else if (head.includes('list-type=')) send('200 OK', [], Buffer.from(EMPTY_LISTING))
  else if (pack?.fileAt === undefined) send('404 Not Found', [], Buffer.from(NO_SUCH_KEY))
  else {
    const range = headerOf(head, 'range')?.slice('bytes='.length) ?? ''
    const [first = 0, last = 0] = range.split('-').map(Number)
    const bytes = Buffer.allocUnsafe(Math.min(last + 1, pack.sizeBytes) - first)
    counted.gets++
    counted.readBytes += readSync(file, bytes, 0, bytes.length, pack.fileAt + first)
    send('206 Partial Content', [`content-range: bytes ${range}/${pack.sizeBytes}`], bytes)
  }
}

const server = createServer({ pauseOnConnect: true, noDelay: true }, serve)
server.listen(0, '127.0.0.1', () => parentPort?.postMessage((server.address() as AddressInfo).port))
parentPort?.on('message', () => {
  const { user, system } = process.threadCpuUsage()
  parentPort?.postMessage({ ...counts, processorUs: user + system } satisfies BucketCounts)
})
