/**
 * Translates gRPC sends into remoting frames, so that they use the same fast path. Invariant: only
 * normal, delayed and priority messages to topics with a known queue count are translated; the
 * broker thread handles all others, and its responses carry the queue count.
 *
 * This runs per message, so it copies bytes and creates no strings.
 */

import { isUtf8 } from 'node:buffer'
import { Fields } from '@ringledger/grpc'
import {
  encodeBinaryCommand,
  FRAME_HEADER_AT,
  MessageSysFlag,
  PropertyName,
  RequestCode,
  SystemTopic,
  writeDecimal,
} from '@ringledger/protocol'
import { isText } from '@ringledger/protocol/internal'
import { MessageType } from '../../shared/grpc/message-types.ts'
import { Encoding, proto } from '../../shared/grpc/schema.ts'
import { MAX_SENT_PROPERTIES_BYTES } from '../../shared/grpc/sent-messages.ts'
import { CALL_FIELD, FIELDS_AT, OPAQUE_AT } from './carried-calls.ts'

const MAX_TOPICS = 10_000
/** Interval at which the broker thread rechecks that this broker group accepts the sends. */
const KNOWN_MS = 15_000
const FIRST_BYTES = 128 * 1_024
const MAX_KEPT_BYTES = 1_024 * 1_024
/** What a frame has besides the texts and the body of its message, at most. */
const FRAME_OVERHEAD_BYTES = 1_024
const FIELDS_LENGTH_AT = FIELDS_AT - 4
/** Of a carried call without its body. These bytes are in the frame twice. */
const MAX_CALL_HEAD_BYTES = 64 * 1_024
const NAME_END = 1
const VALUE_END = 2
const SPACE = 0x20
const NO_BYTES = Buffer.alloc(0)
const DELETE = 0x7f
const BAR = 0x7c
const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set(Object.values(PropertyName))

const REQUEST = proto.numbers('SendMessageRequest')
const MESSAGE = proto.numbers('Message')
const RESOURCE = proto.numbers('Resource')
const PROPERTY = proto.numbers('Property')
const SYSTEM = proto.numbers('SystemProperties')

/** A topic whose sends this thread may translate. */
export interface PlainTopic {
  readonly name: string
  readonly queues: number
  nextQueue: number
  /** False: its number of queues may have changed. */
  isKnown: boolean
  /** How each of its frames begins. */
  readonly begin: Buffer
  /** Its name as a property. */
  readonly property: Buffer
}

/** The topics of one thread with clients' sockets. */
export class PlainTopics {
  readonly #topics = new Map<string, PlainTopic>()
  #expiresAtMs = performance.now() + KNOWN_MS

  expire(nowMs: number): void {
    if (nowMs < this.#expiresAtMs) return
    this.#expiresAtMs = nowMs + KNOWN_MS
    this.clear()
  }

  set(name: string, queues: number): void {
    if (queues < 1 || this.#topics.get(name)?.queues === queues) return
    if (this.#topics.size >= MAX_TOPICS) this.clear()
    this.delete(name)
    const ext = {
      a: name,
      b: name,
      c: SystemTopic.AUTO_CREATE_TOPIC_KEY,
      d: '4',
      h: '0',
      j: '0',
      k: 'false',
      m: 'false',
    }
    this.#topics.set(name, {
      name,
      queues,
      nextQueue: 0,
      isKnown: true,
      begin: encodeBinaryCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: 0, ext }),
      property: propertyOf(PropertyName.PRODUCER_GROUP, name),
    })
  }

  delete(name: string): void {
    const topic = this.#topics.get(name)
    if (topic !== undefined) topic.isKnown = false
    this.#topics.delete(name)
  }

  clear(): void {
    for (const name of [...this.#topics.keys()]) this.delete(name)
  }

  /** Undefined: its queue count is unknown. */
  get(name: string): PlainTopic | undefined {
    return this.#topics.get(name)
  }
}

const TAG_NAME = nameOf(PropertyName.TAGS)
const KEYS_NAME = nameOf(PropertyName.KEYS)
const ID_NAME = nameOf(PropertyName.UNIQ_KEY)
const DELIVERY_NAME = nameOf(PropertyName.TIMER_DELIVER_MS)
const PRIORITY_NAME = nameOf(PropertyName.PRIORITY)
const TRACE_NAME = nameOf(PropertyName.TRACE_CONTEXT)

function nameOf(name: string): Buffer {
  return Buffer.concat([Buffer.from(name), Buffer.of(NAME_END)])
}

function propertyOf(name: string, value: string): Buffer {
  return Buffer.concat([nameOf(name), Buffer.from(value), Buffer.of(VALUE_END)])
}

/** The frames for the calls of one read. All clients of a thread use it in turn. */
export class PlainSends {
  readonly topics: PlainTopics = new PlainTopics()
  bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
  usedBytes = 0
  #at = 0
  #lastTopic: PlainTopic | undefined
  /** Of the message that is read. */
  #bodyStart = 0
  #bodyEnd = 0
  #sysFlag = 0
  #bornMs = 0
  #hasId = false
  /** It has a delivery time or a priority, whose errors differ between the protocols. */
  #isRouted = false
  /** Where the last key ended, which another one may follow. */
  #keysEnd = 0
  #isAscii = true
  /** Used for each message again: the request, its message, and what stands inside of that. */
  readonly #request = new Fields(NO_BYTES, 0, 0)
  readonly #message = new Fields(NO_BYTES, 0, 0)
  readonly #inner = new Fields(NO_BYTES, 0, 0)
  readonly #innermost = new Fields(NO_BYTES, 0, 0)
  readonly #maxBodyBytes: number

  constructor(maxBodyBytes: number = Number.POSITIVE_INFINITY) {
    this.#maxBodyBytes = maxBodyBytes
  }

  /**
   * Adds the frame for the `SendMessageRequest` in `request[start..end)`, whose number becomes
   * `opaque`. Undefined: the broker thread must look at it. `signature`: see `SendSignature`.
   */
  add(
    request: Buffer,
    start: number,
    end: number,
    opaque: number,
    signature?: Buffer,
  ): PlainTopic | undefined {
    const from = this.usedBytes
    // Before the first use, because the broker group may have been drained during a pause.
    if (from === 0) this.topics.expire(performance.now())
    let topic: PlainTopic | undefined
    try {
      const fields = this.#request.reuse(request, start, end)
      if (fields.next() && fields.number === REQUEST.messages && fields.end === end) {
        topic = this.#beginFrame(request, fields.start, end)
      }
      if (topic !== undefined && !this.#endFrame(request, start, end, opaque, signature)) {
        topic = undefined
      }
    } catch {
      // The broker thread reports the error.
    }
    this.usedBytes = topic === undefined ? from : this.#at
    return topic
  }

  /** The frames are taken. Their bytes stay until the next one is added. */
  clear(): void {
    this.usedBytes = 0
    if (this.bytes.length > MAX_KEPT_BYTES) this.bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
  }

  /** Writes the fields for the message in `bytes[start..end)`. */
  #beginFrame(bytes: Buffer, start: number, end: number): PlainTopic | undefined {
    const fields = this.#message.reuse(bytes, start, end)
    let topic: PlainTopic | undefined
    let systemStart = -1
    let systemEnd = -1
    this.#bodyStart = end
    this.#bodyEnd = end
    let hasProperties = false
    while (fields.next()) {
      const { number } = fields
      if (number === MESSAGE.topic) topic = this.#topicIn(fields)
      else if (number === MESSAGE.userProperties) hasProperties = true
      else if (number === MESSAGE.systemProperties) {
        if (systemStart >= 0) return undefined
        systemStart = fields.start
        systemEnd = fields.end
      } else if (number === MESSAGE.body) {
        this.#bodyStart = fields.start
        this.#bodyEnd = fields.end
      }
    }
    if (topic === undefined || systemStart < 0) return undefined
    if (this.#bodyEnd - this.#bodyStart > this.#maxBodyBytes) return undefined
    this.#at = this.usedBytes
    this.#reserve(topic.begin.length + topic.property.length + end - start + FRAME_OVERHEAD_BYTES)
    this.#copy(topic.begin, 0, topic.begin.length)
    const propertiesAt = this.#beginField('i')
    this.#isAscii = true
    if (hasProperties && !this.#userProperties(fields.reuse(bytes, start, end))) return undefined
    if (!this.#systemProperties(fields.reuse(bytes, systemStart, systemEnd))) return undefined
    if (!this.#isAscii && !isUtf8(this.bytes.subarray(propertiesAt, this.#at))) return undefined
    this.#copy(topic.property, 0, topic.property.length)
    if (this.#at - propertiesAt > MAX_SENT_PROPERTIES_BYTES) return undefined
    this.#endField(propertiesAt)
    topic.nextQueue = (topic.nextQueue + 1) % topic.queues
    this.#numberField('e', topic.nextQueue)
    this.#numberField('f', this.#sysFlag)
    this.#numberField('g', this.#bornMs || Date.now())
    return topic
  }

  /** `bytes[start..end)` is the whole request. False: the broker thread must look at it. */
  #endFrame(
    bytes: Buffer,
    start: number,
    end: number,
    opaque: number,
    signature: Buffer | undefined,
  ): boolean {
    const frameAt = this.usedBytes
    let copiedFrom = this.#bodyStart
    if (signature !== undefined || this.#isRouted) {
      if (this.#bodyEnd !== end || this.#bodyStart - start > MAX_CALL_HEAD_BYTES) return false
      this.#reserve((signature?.length ?? 0) + CALL_FIELD.length + end - start)
      if (signature !== undefined) this.#copy(signature, 0, signature.length)
      this.#word(CALL_FIELD)
      this.bytes.writeInt32BE(this.#bodyStart - start, this.#at - 4)
      copiedFrom = start
    }
    const headerBytes = this.#at + this.#bodyStart - copiedFrom - frameAt - FRAME_HEADER_AT
    this.#copy(bytes, copiedFrom, this.#bodyEnd)
    const frame = this.bytes
    frame.writeUInt32BE(this.#at - frameAt - 4, frameAt)
    frame.writeUIntBE(headerBytes, frameAt + 5, 3)
    frame.writeInt32BE(opaque, frameAt + OPAQUE_AT)
    frame.writeInt32BE(headerBytes + FRAME_HEADER_AT - FIELDS_AT, frameAt + FIELDS_LENGTH_AT)
    return true
  }

  /** Most clients send to the same topic again and again, so its name is compared, not made. */
  #topicIn({ bytes, start, end }: Fields): PlainTopic | undefined {
    const resource = this.#inner.reuse(bytes, start, end)
    let topic: PlainTopic | undefined
    while (resource.next()) {
      if (resource.number !== RESOURCE.name) continue
      const last = this.#lastTopic
      const isLast = last !== undefined && isText(bytes, resource.start, resource.end, last.name)
      topic = isLast && last.isKnown ? last : this.topics.get(resource.text())
    }
    this.#lastTopic = topic
    return topic
  }

  /** Milliseconds in a Timestamp; 0: it has none that are positive. */
  #timeIn({ bytes, start, end }: Fields): number {
    const time = this.#innermost.reuse(bytes, start, end)
    let milliseconds = 0
    while (time.next()) {
      if (time.number === 1) milliseconds += time.signed() * 1_000
      else if (time.number === 2) milliseconds += Math.floor(time.signed() / 1_000_000)
    }
    return milliseconds > 0 && Number.isSafeInteger(milliseconds) ? milliseconds : 0
  }

  /** False: the broker thread must look at them. */
  #userProperties(fields: Fields): boolean {
    const { bytes } = fields
    while (fields.next()) {
      if (fields.number !== MESSAGE.userProperties) continue
      const entry = this.#inner.reuse(bytes, fields.start, fields.end)
      let [nameStart, nameEnd, valueStart, valueEnd] = [0, 0, 0, 0]
      while (entry.next()) {
        if (entry.number === PROPERTY.name) {
          nameStart = entry.start
          nameEnd = entry.end
        } else if (entry.number === PROPERTY.value) {
          valueStart = entry.start
          valueEnd = entry.end
        }
      }
      if (nameStart === nameEnd) return false
      if (SYSTEM_PROPERTIES.has(bytes.toString('latin1', nameStart, nameEnd))) return false
      // Every reader skips a property without a value.
      if (valueStart === valueEnd) continue
      if (!this.#text(bytes, nameStart, nameEnd)) return false
      this.#byte(NAME_END)
      if (!this.#text(bytes, valueStart, valueEnd)) return false
      this.#byte(VALUE_END)
    }
    return true
  }

  /** False: the broker thread must look at them. */
  #systemProperties(fields: Fields): boolean {
    this.#sysFlag = 0
    this.#bornMs = 0
    this.#hasId = false
    this.#isRouted = false
    this.#keysEnd = 0
    while (fields.next()) if (!this.#systemProperty(fields)) return false
    return this.#hasId
  }

  #systemProperty(fields: Fields): boolean {
    const { bytes, start, end, value } = fields
    switch (fields.number) {
      case SYSTEM.tag:
        return !hasBar(bytes, start, end) && this.#property(TAG_NAME, bytes, start, end)
      case SYSTEM.keys:
        return this.#key(bytes, start, end)
      case SYSTEM.messageId:
        this.#hasId = end > start
        return this.#property(ID_NAME, bytes, start, end)
      case SYSTEM.bodyEncoding:
        if (value === Encoding.GZIP) this.#sysFlag = MessageSysFlag.COMPRESSED
        return true
      case SYSTEM.messageType:
        return value !== MessageType.TRANSACTION
      case SYSTEM.bornTimestamp:
        this.#bornMs = this.#timeIn(fields)
        return true
      case SYSTEM.traceContext:
        return this.#property(TRACE_NAME, bytes, start, end)
      case SYSTEM.deliveryTimestamp:
        return this.#routeBy(DELIVERY_NAME, this.#timeIn(fields) || -1)
      case SYSTEM.priority:
        return this.#routeBy(PRIORITY_NAME, value)
      case SYSTEM.messageGroup:
      case SYSTEM.orphanedTransactionRecoveryDuration:
      case SYSTEM.liteTopic:
        return false
    }
    return true
  }

  /** False: the number is unusual, or the message has had one. */
  #routeBy(name: Buffer, value: number): boolean {
    if (this.#isRouted || value < 0 || !Number.isSafeInteger(value)) return false
    this.#isRouted = true
    this.#word(name)
    this.#at += writeDecimal(this.bytes, this.#at, value)
    this.#byte(VALUE_END)
    return true
  }

  /** The keys of a message are one property, with spaces between them. */
  #key(bytes: Buffer, start: number, end: number): boolean {
    if (this.#keysEnd === 0) {
      const isKept = this.#property(KEYS_NAME, bytes, start, end)
      this.#keysEnd = this.#at
      return isKept && start < end
    }
    if (this.#keysEnd !== this.#at) return false
    this.bytes[this.#at - 1] = SPACE
    const isKept = this.#text(bytes, start, end)
    this.#byte(VALUE_END)
    this.#keysEnd = this.#at
    return isKept
  }

  #property(name: Buffer, bytes: Buffer, start: number, end: number): boolean {
    if (start === end) return true
    this.#word(name)
    const isKept = this.#text(bytes, start, end)
    this.#byte(VALUE_END)
    return isKept
  }

  /** False: it has control characters, which stand between properties. */
  #text(bytes: Buffer, start: number, end: number): boolean {
    const target = this.bytes
    let at = this.#at
    let highest = 0
    for (let index = start; index < end; index++) {
      const byte = bytes[index] as number
      if (byte < SPACE || byte === DELETE) return false
      highest |= byte
      target[at] = byte
      at += 1
    }
    this.#at = at
    if (highest >= 0x80) this.#isAscii = false
    return true
  }

  #byte(byte: number): void {
    this.bytes[this.#at] = byte
    this.#at += 1
  }

  /** For a few bytes this is faster than `#copy`. */
  #word(word: Buffer): void {
    for (let index = 0; index < word.length; index++) this.#byte(word[index] as number)
  }

  #copy(bytes: Buffer, start: number, end: number): void {
    bytes.copy(this.bytes, this.#at, start, end)
    this.#at += end - start
  }

  /** Returns where its value begins. Its name has one letter. */
  #beginField(name: string): number {
    this.#byte(0)
    this.#byte(1)
    this.#byte(name.charCodeAt(0))
    this.#at += 4
    return this.#at
  }

  #endField(valueAt: number): void {
    this.bytes.writeInt32BE(this.#at - valueAt, valueAt - 4)
  }

  #numberField(name: string, value: number): void {
    const valueAt = this.#beginField(name)
    this.#at = valueAt + writeDecimal(this.bytes, valueAt, value)
    this.#endField(valueAt)
  }

  #reserve(sizeBytes: number): void {
    const neededBytes = this.#at + sizeBytes
    if (neededBytes <= this.bytes.length) return
    const larger = Buffer.allocUnsafeSlow(2 * neededBytes)
    this.bytes.copy(larger, 0, 0, this.#at)
    this.bytes = larger
  }
}

/** A subscription expression could not select a tag that contains `|`. */
function hasBar(bytes: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === BAR) return true
  return false
}
