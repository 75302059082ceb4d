/**
 * A consumer that follows queues of a topic over one connection, as RocketMQ's push consumer
 * does. It shares the machine with the brokers, so it saves CPU time: requests come from a
 * template, and messages are not copied. Invariant: each queue has one pull in flight.
 */
import type { Socket } from 'node:net'
import {
  encodeCommand,
  msgTotalSize,
  RESPONSE_FLAG,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { dial } from '../../test/harness/dial.ts'
import type { Access } from '../../test/harness/queue-reads.ts'

export interface PullSource {
  readonly address: string
  readonly access?: Access | undefined
  readonly topic: string
  readonly group: string
  /** The first offset of each queue; undefined for a queue of another consumer. */
  readonly starts: readonly (number | undefined)[]
  /** Otherwise it is an error if retention has deleted a message before its pull. */
  readonly skipsDeleted?: boolean
  /** With this, it stops at the end of its queues instead of waiting for more. */
  readonly onEnd?: () => void
  /** The message begins at `at`. The bytes are valid only during the call. */
  readonly onMessage: (bytes: Buffer, at: number) => void
  readonly onError: (error: unknown) => void
}

interface ResponseHeader {
  readonly code: number
  readonly flag: number
  readonly opaque: number
  readonly remark?: string
  readonly extFields?: { readonly nextBeginOffset?: string }
}

const LENGTH_BYTES = 4
const HEADER_AT = 8
const MAX_FRAME_BYTES = 16 * 2 ** 20
const OFFSET_MARK = '<offset>'
/** Bits of sysFlag. */
const SUSPEND = 2
const WITH_SUBSCRIPTION = 4
const NOTHING = Buffer.alloc(0)
/** Shared by all connections of the thread. */
const READ_BUFFER = Buffer.allocUnsafeSlow(512 * 1024)
const EXPECTED_CODES: readonly number[] = [
  ResponseCode.SUCCESS,
  ResponseCode.PULL_NOT_FOUND,
  ResponseCode.PULL_RETRY_IMMEDIATELY,
]

export class PullConsumer {
  readonly #source: PullSource
  readonly #socket: Socket
  /** For each queue, the request's header before and after the offset. */
  readonly #headers: readonly string[][]
  /** Of the queues that it still reads: the offset of the pull in flight. */
  readonly #offsets = new Map<number, string>()
  #unread: Buffer = NOTHING
  #stopped = false

  constructor(source: PullSource) {
    this.#source = source
    this.#headers = source.starts.map((_, queueId) =>
      pullFrame(source, queueId, OFFSET_MARK).toString('latin1', HEADER_AT).split(OFFSET_MARK),
    )
    const callback = (sizeBytes: number): boolean => {
      try {
        this.#onData(READ_BUFFER.subarray(0, sizeBytes))
      } catch (error) {
        this.#fail(error)
      }
      return true
    }
    this.#socket = dial(source.address, source.access, { buffer: READ_BUFFER, callback })
    this.#socket.on('error', (error) => this.#fail(error))
    this.#socket.on('close', () => this.#fail(new Error(`${source.address} closed a connection`)))
    const pulls = source.starts.flatMap((start, queueId) => {
      return start === undefined ? [] : [this.#pull(queueId, `${start}`)]
    })
    this.#socket.write(Buffer.concat(pulls))
  }

  stop(): void {
    this.#stopped = true
    this.#socket.destroy()
  }

  #fail(error: unknown): void {
    if (this.#stopped) return
    this.stop()
    this.#source.onError(error)
  }

  #onData(chunk: Buffer): void {
    const bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk])
    const pulls: Buffer[] = []
    let at = 0
    while (bytes.length - at >= HEADER_AT) {
      const frameBytes = LENGTH_BYTES + bytes.readInt32BE(at)
      if (frameBytes < HEADER_AT || frameBytes > MAX_FRAME_BYTES) {
        throw new Error(`a response has the invalid size of ${frameBytes} bytes`)
      }
      if (bytes.length - at < frameBytes) break
      const pull = this.#onFrame(bytes, at, at + frameBytes)
      if (pull !== undefined) pulls.push(pull)
      at += frameBytes
    }
    // Copied, because the next read overwrites the chunk.
    this.#unread = at === bytes.length ? NOTHING : Buffer.from(bytes.subarray(at))
    if (pulls.length > 0 && !this.#stopped) this.#socket.write(Buffer.concat(pulls))
  }

  /** Returns the queue's next pull; undefined at its end, and for a request of the broker. */
  #onFrame(bytes: Buffer, start: number, end: number): Buffer | undefined {
    const bodyAt = start + HEADER_AT + (bytes.readInt32BE(start + LENGTH_BYTES) & 0xffffff)
    const header = JSON.parse(bytes.toString('utf8', start + HEADER_AT, bodyAt)) as ResponseHeader
    if ((header.flag & RESPONSE_FLAG) === 0) return undefined
    const { code, opaque: queueId, remark = '', extFields } = header
    const { skipsDeleted, onEnd } = this.#source
    const next = extFields?.nextBeginOffset
    const hasMoved = skipsDeleted === true && code === ResponseCode.PULL_OFFSET_MOVED
    if (!(hasMoved || EXPECTED_CODES.includes(code)) || next === undefined) {
      throw new Error(`a pull of queue ${queueId} was rejected: code ${code} ${remark}`)
    }
    for (let at = bodyAt; at < end; at += msgTotalSize(bytes, at)) this.#source.onMessage(bytes, at)
    if (onEnd === undefined || next !== this.#offsets.get(queueId)) return this.#pull(queueId, next)
    this.#offsets.delete(queueId)
    if (this.#offsets.size === 0) onEnd()
    return undefined
  }

  #pull(queueId: number, offset: string): Buffer {
    this.#offsets.set(queueId, offset)
    if (this.#source.access?.credentials) return pullFrame(this.#source, queueId, offset)
    const header = (this.#headers[queueId] as string[]).join(offset)
    const frame = Buffer.allocUnsafe(HEADER_AT + header.length)
    frame.writeInt32BE(LENGTH_BYTES + header.length, 0)
    frame.writeInt32BE(header.length, LENGTH_BYTES)
    frame.write(header, HEADER_AT, 'latin1')
    return frame
  }
}

function pullFrame(source: PullSource, queueId: number, offset: string): Buffer {
  const { topic, group, onEnd, access } = source
  const ext = {
    consumerGroup: group,
    topic,
    queueId: String(queueId),
    queueOffset: offset,
    maxMsgNums: '32',
    sysFlag: String(WITH_SUBSCRIPTION | (onEnd === undefined ? SUSPEND : 0)),
    commitOffset: '0',
    suspendTimeoutMillis: '15000',
    subscription: '*',
    subVersion: '0',
    expressionType: 'TAG',
  }
  const request = { code: RequestCode.PULL_MESSAGE, opaque: queueId, ext }
  return encodeCommand(signed(request, access?.credentials))
}
