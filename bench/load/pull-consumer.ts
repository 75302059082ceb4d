/**
 * A consumer that follows queues of a topic over one connection, as RocketMQ's push consumer
 * does. It shares the machine with the brokers, so it saves CPU time: requests come from a
 * template, and messages are not copied. Invariant: each queue has one pull in flight.
 */
import type { Socket } from 'node:net'
import {
  type CommandInit,
  encodeCommand,
  msgTotalSize,
  ONEWAY_FLAG,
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
  /** All its topics, if it has several. They have the same `starts`. */
  readonly topics?: readonly string[]
  readonly group: string
  /**
   * Like Java's push consumer: heartbeats carry the subscription instead of the pulls, and offsets
   * are committed with each pull and every 5 s.
   */
  readonly isPush?: boolean
  /** The first offset of each queue; undefined for a queue of another consumer. */
  readonly starts: readonly (number | undefined)[]
  /** Otherwise it is an error if retention has deleted a message before its pull. */
  readonly skipsDeleted?: boolean
  /** With this, it stops at the end of its queues instead of waiting for more. */
  readonly onEnd?: () => void
  /** The message begins at `at`. The bytes are valid only during the call. */
  readonly onMessage: (bytes: Buffer, at: number) => void
  /** A response had messages. */
  readonly onReceive?: () => void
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
const COMMIT_OFFSET = 1
const SUSPEND = 2
const WITH_SUBSCRIPTION = 4
const COMMIT_INTERVAL_MS = 5_000
const HEARTBEAT_INTERVAL_MS = 30_000
/** That of a pull is the number of its queue, counted through all topics. */
const HEARTBEAT_OPAQUE = 2 ** 30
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
  readonly #timers: NodeJS.Timeout[] = []
  #unread: Buffer = NOTHING
  #stopped = false

  constructor(source: PullSource) {
    this.#source = source
    this.#headers = (source.isPush ? [] : source.starts).map((_, queue) =>
      pullFrame(source, queue, OFFSET_MARK).toString('latin1', HEADER_AT).split(OFFSET_MARK),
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
    if (!source.isPush) {
      this.#socket.write(this.#firstPulls())
      return
    }
    const beat = (): boolean => this.#socket.write(heartbeatFrame(source))
    const commit = (): boolean =>
      this.#socket.write(
        Buffer.concat([...this.#offsets].map((one) => commitFrame(source, ...one))),
      )
    this.#timers.push(setInterval(beat, HEARTBEAT_INTERVAL_MS))
    this.#timers.push(setInterval(commit, COMMIT_INTERVAL_MS))
    beat()
  }

  stop(): void {
    this.#stopped = true
    for (const timer of this.#timers) clearInterval(timer)
    this.#socket.destroy()
  }

  #firstPulls(): Buffer {
    const { topic, topics = [topic], starts } = this.#source
    const pulls = topics
      .flatMap(() => starts)
      .flatMap((start, queue) => (start === undefined ? [] : [this.#pull(queue, `${start}`)]))
    return Buffer.concat(pulls)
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
    if (queueId === HEARTBEAT_OPAQUE) {
      if (code !== 0) throw new Error(`a heartbeat was rejected: code ${code} ${remark}`)
      return this.#offsets.size === 0 ? this.#firstPulls() : undefined
    }
    const { skipsDeleted, onEnd } = this.#source
    const next = extFields?.nextBeginOffset
    const hasMoved = skipsDeleted === true && code === ResponseCode.PULL_OFFSET_MOVED
    if (!(hasMoved || EXPECTED_CODES.includes(code)) || next === undefined) {
      throw new Error(`a pull of queue ${queueId} was rejected: code ${code} ${remark}`)
    }
    if (bodyAt < end) this.#source.onReceive?.()
    for (let at = bodyAt; at < end; at += msgTotalSize(bytes, at)) this.#source.onMessage(bytes, at)
    if (onEnd === undefined || next !== this.#offsets.get(queueId)) return this.#pull(queueId, next)
    this.#offsets.delete(queueId)
    if (this.#offsets.size === 0) onEnd()
    return undefined
  }

  #pull(queueId: number, offset: string): Buffer {
    // Java pulls again before its listener has run, so it commits the previous pull's offset.
    const committed = this.#offsets.get(queueId) ?? offset
    this.#offsets.set(queueId, offset)
    const template = this.#source.access?.credentials ? undefined : this.#headers[queueId]
    if (template === undefined) return pullFrame(this.#source, queueId, offset, committed)
    const header = template.join(offset)
    const frame = Buffer.allocUnsafe(HEADER_AT + header.length)
    frame.writeInt32BE(LENGTH_BYTES + header.length, 0)
    frame.writeInt32BE(header.length, LENGTH_BYTES)
    frame.write(header, HEADER_AT, 'latin1')
    return frame
  }
}

function pullFrame(source: PullSource, queue: number, offset: string, committed = '0'): Buffer {
  const { onEnd, isPush } = source
  const waits = onEnd === undefined ? SUSPEND : 0
  const ext = {
    ...placeOf(source, queue),
    queueOffset: offset,
    maxMsgNums: '32',
    sysFlag: String((isPush ? COMMIT_OFFSET : WITH_SUBSCRIPTION) | waits),
    commitOffset: isPush ? committed : '0',
    suspendTimeoutMillis: '15000',
    ...(isPush ? { maxMsgBytes: '262144' } : { subscription: '*' }),
    subVersion: '0',
    expressionType: 'TAG',
  }
  return frameOf(source, { code: RequestCode.PULL_MESSAGE, opaque: queue, ext })
}

function commitFrame(source: PullSource, queue: number, commitOffset: string): Buffer {
  const ext = { ...placeOf(source, queue), commitOffset }
  const code = RequestCode.UPDATE_CONSUMER_OFFSET
  return frameOf(source, { code, flag: ONEWAY_FLAG, opaque: queue, ext })
}

function heartbeatFrame(source: PullSource): Buffer {
  const { topics = [source.topic], group } = source
  const consumer = {
    groupName: group,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: topics.map((topic) => {
      return {
        topic,
        subString: '*',
        subVersion: 0,
        expressionType: 'TAG',
        tagsSet: [],
        codeSet: [],
      }
    }),
  }
  const heartbeat = { clientID: `load@${group}`, producerDataSet: [], consumerDataSet: [consumer] }
  const body = Buffer.from(JSON.stringify(heartbeat))
  return frameOf(source, { code: RequestCode.HEART_BEAT, opaque: HEARTBEAT_OPAQUE, body })
}

function placeOf({ group, topic, topics, starts }: PullSource, queue: number) {
  return {
    consumerGroup: group,
    topic: topics?.[Math.floor(queue / starts.length)] ?? topic,
    queueId: String(queue % starts.length),
  }
}

function frameOf({ access }: PullSource, request: CommandInit): Buffer {
  return encodeCommand(signed(request, access?.credentials))
}
