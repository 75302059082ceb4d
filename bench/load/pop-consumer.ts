/**
 * A consumer that pops 32 messages at a time and acknowledges each one, as push consumers of
 * RocketMQ do. It uses little CPU time, because it runs on the same machine as the brokers: only
 * the header of a response with messages is decoded.
 */
import type { Socket } from 'node:net'
import {
  type CommandInit,
  decodeCommand,
  encodeCommand,
  msgQueueId,
  msgQueueOffset,
  msgTotalSize,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { dial } from '../../test/harness/dial.ts'
import type { Access } from '../../test/harness/queue-reads.ts'
import { type Progress, PUSH_POLL_MS, ReceivePace } from './receive-pace.ts'

export interface PopSource {
  /** The leader, as `host:port`. */
  readonly address: string
  readonly access?: Access | undefined
  readonly brokerName: string
  readonly topic: string
  /** All its topics, if it has several. */
  readonly topics?: readonly string[]
  readonly group: string
  readonly isPush?: boolean
  /** Whether one request acknowledges all messages of a pop, instead of one for each. */
  readonly isBatched: boolean
  /** Called for every message in the order of arrival. The message begins at `at`. */
  readonly onMessage?: ((bytes: Buffer, at: number) => void) | undefined
}

const BATCH = 32
const INVISIBLE_MS = 60_000
const POLL_MS = 1_000
const ACK_OPAQUE = 1
/** Of the first topic. */
const POP_OPAQUE = 2
const LENGTH_BYTES = 4
const HEADER_AT = 8
const MAX_FRAME_BYTES = 64 * 1024 * 1024
const SUCCESS = Buffer.from('"code":0,')
const ACKNOWLEDGED = Buffer.from(`"opaque":${ACK_OPAQUE},`)
const NOTHING = Buffer.alloc(0)
const BYTE_BITS = 8

export class PopConsumer {
  readonly #source: PopSource
  readonly #topics: readonly string[]
  readonly #pace: ReceivePace
  readonly #socket: Socket
  #unread: Buffer = NOTHING
  /** The numbers of messages of the batch acknowledgements without a response. */
  readonly #batches: number[] = []
  readonly #done: Promise<void>
  #finish: (failure?: Error) => void = () => {}

  constructor(source: PopSource, progress: Progress) {
    this.#source = source
    this.#topics = source.topics ?? [source.topic]
    this.#pace = new ReceivePace(source.isPush === true, progress, (topicAt) => {
      this.#socket.write(this.#pop(topicAt))
    })
    this.#done = new Promise((resolve, reject) => {
      this.#finish = (failure) => (failure === undefined ? resolve() : reject(failure))
    })
    this.#socket = dial(source.address, source.access)
    this.#socket.on('connect', () => this.#pace.start(this.#topics.length))
    this.#socket.on('data', (chunk) => {
      // The requests that one read causes go out together.
      this.#socket.cork()
      this.#onData(chunk as Buffer)
      this.#socket.uncork()
    })
    this.#socket.on('error', (error) => this.#finish(error))
    this.#socket.on('close', () => this.#finish(new Error(`${source.address} closed a connection`)))
  }

  /**
   * Resolves after `stop`.
   * @throws Error when a request is rejected, or when the connection ends
   */
  ended(): Promise<void> {
    return this.#done
  }

  stop(): void {
    this.#finish()
    this.#socket.destroy()
  }

  #onData(chunk: Buffer): void {
    const bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk])
    let at = 0
    while (bytes.length - at >= HEADER_AT) {
      const frameBytes = LENGTH_BYTES + bytes.readInt32BE(at)
      if (frameBytes < HEADER_AT || frameBytes > MAX_FRAME_BYTES) {
        this.#finish(new Error(`a frame of ${frameBytes} bytes`))
        return
      }
      if (bytes.length - at < frameBytes) break
      this.#onResponse(bytes.subarray(at, at + frameBytes))
      at += frameBytes
    }
    this.#unread = bytes.subarray(at)
  }

  #onResponse(frame: Buffer): void {
    const header = frame.subarray(
      HEADER_AT,
      HEADER_AT + (frame.readInt32BE(LENGTH_BYTES) & 0xffffff),
    )
    if (!header.includes(ACKNOWLEDGED)) this.#onPopped(frame)
    else if (header.includes(SUCCESS)) this.#pace.onAcknowledged(this.#batches.shift() ?? 1)
    else this.#rejected(frame)
  }

  #rejected(frame: Buffer): void {
    const { code, remark } = decodeCommand(frame)
    this.#finish(new Error(`code ${code}: ${remark ?? ''}`))
  }

  #onPopped(frame: Buffer): void {
    const { code, opaque, ext, body } = decodeCommand(frame)
    const topicAt = opaque - POP_OPAQUE
    if (code !== ResponseCode.SUCCESS) {
      const isEmpty = code === ResponseCode.POLLING_TIMEOUT || code === ResponseCode.POLLING_FULL
      if (isEmpty) this.#pace.onReceived(topicAt, 0)
      else this.#rejected(frame)
      return
    }
    const places: Place[] = []
    for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
      places.push({ queueId: msgQueueId(body, at), offset: msgQueueOffset(body, at) })
      this.#source.onMessage?.(body, at)
    }
    this.#pace.onReceived(topicAt, places.length)
    const topic = this.#topics[topicAt] as string
    if (this.#source.isBatched) {
      this.#batches.push(places.length)
      this.#socket.write(this.#batchAck(topic, places, ext))
    } else this.#socket.write(Buffer.concat(this.#acks(topic, places, ext)))
  }

  #pop(topicAt: number): Buffer {
    const { brokerName, group, isPush } = this.#source
    const topic = this.#topics[topicAt] as string
    const ext = {
      pollTime: String(isPush ? PUSH_POLL_MS : POLL_MS),
      invisibleTime: String(INVISIBLE_MS),
      queueId: '-1',
      bornTime: String(Date.now()),
      maxMsgNums: String(BATCH),
      bname: brokerName,
      topic,
      expType: 'TAG',
      exp: '*',
      consumerGroup: group,
      initMode: '0',
      order: 'false',
    }
    return this.#frame({ code: RequestCode.POP_MESSAGE, opaque: POP_OPAQUE + topicAt, ext })
  }

  #frame(request: CommandInit): Buffer {
    return encodeCommand(signed(request, this.#source.access?.credentials))
  }

  #acks(topic: string, places: readonly Place[], ext: Ext): Buffer[] {
    const { brokerName, group } = this.#source
    const { popTime, invisibleTime, reviveQid } = ext
    const starts = startsOf(ext)
    return places.map(({ queueId, offset }) => {
      const times = `${starts.get(queueId)} ${popTime} ${invisibleTime} ${reviveQid}`
      const extraInfo = `${times} 0 ${brokerName} ${queueId} ${offset}`
      if (this.#source.access?.credentials) {
        const fields = {
          queueId,
          offset,
          bname: brokerName,
          topic,
          consumerGroup: group,
          extraInfo,
        }
        return this.#frame({ code: RequestCode.ACK_MESSAGE, opaque: ACK_OPAQUE, ext: fields })
      }
      const header = `{"code":${RequestCode.ACK_MESSAGE},"extFields":{"queueId":"${queueId}","offset":"${offset}","bname":"${brokerName}","topic":"${topic}","consumerGroup":"${group}","extraInfo":"${extraInfo}"},"flag":0,"language":"JAVA","opaque":${ACK_OPAQUE},"serializeTypeCurrentRPC":"JSON","version":493}`
      const frame = Buffer.allocUnsafe(HEADER_AT + header.length)
      frame.writeInt32BE(LENGTH_BYTES + header.length, 0)
      frame.writeInt32BE(header.length, LENGTH_BYTES)
      frame.write(header, HEADER_AT, 'latin1')
      return frame
    })
  }

  #batchAck(topic: string, places: readonly Place[], ext: Ext): Buffer {
    const { brokerName, group } = this.#source
    const starts = startsOf(ext)
    const byQueue = Map.groupBy(places, ({ queueId }) => queueId)
    const acks = [...byQueue].map(([queueId, ofQueue]) => {
      const start = Number(starts.get(queueId))
      return {
        c: group,
        t: topic,
        r: '0',
        so: start,
        pt: Number(ext.popTime),
        it: Number(ext.invisibleTime),
        rq: Number(ext.reviveQid),
        q: queueId,
        b: bitSet(ofQueue.map(({ offset }) => offset - start)).toString('base64'),
      }
    })
    const body = Buffer.from(JSON.stringify({ brokerName, acks }))
    return this.#frame({ code: RequestCode.BATCH_ACK_MESSAGE, opaque: ACK_OPAQUE, body })
  }
}

interface Place {
  readonly queueId: number
  readonly offset: number
}

type Ext = Readonly<Record<string, string>>

/** The first offset of each queue, from `mark queue offset;…`. */
function startsOf({ startOffsetInfo = '' }: Ext): Map<number, string> {
  const parts = startOffsetInfo.split(';').map((part) => part.split(' '))
  return new Map(parts.map(([, queueId, offset = '']) => [Number(queueId), offset]))
}

function bitSet(bits: readonly number[]): Buffer {
  const bytes = Buffer.alloc(Math.floor(Math.max(...bits) / BYTE_BITS) + 1)
  for (const bit of bits) bytes[bit >> 3]! |= 1 << (bit & 7)
  return bytes
}
