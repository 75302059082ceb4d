/**
 * Translates gRPC sends into remoting frames, so that they use the same fast path. Invariant: only
 * valid calls to topics with a known queue count are translated; the broker thread handles all
 * others and those for lite topics, and its responses carry the queue count.
 *
 * This runs per message, so it copies bytes and avoids strings.
 */

import { isUtf8 } from 'node:buffer'
import { Encoding, Fields, proto } from '@ringledger/grpc'
import { KEY_HASH_FLAG } from '@ringledger/hot-path'
import {
  encodeBinaryCommand,
  FRAME_HEADER_AT,
  isText,
  javaHashCodeOfUtf8,
  MessageSysFlag,
  PropertyName,
  RequestCode,
  SystemTopic,
  writeDecimal,
  writeInt64,
} from '@ringledger/protocol'
import { MessageType } from '../../shared/grpc/message-types.ts'
import { MAX_SENT_MESSAGES, MAX_SENT_PROPERTIES_BYTES } from '../../shared/grpc/sent-messages.ts'
import { CALL_FIELD, FIELDS_AT, OPAQUE_AT } from './carried-calls.ts'
import { DECLINED_CALL, NO_CALL, type SendOrder } from './send-order.ts'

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
/** The same for a call with several messages, all of whose bytes are. */
const MAX_BATCH_BYTES = 192 * 1_024
/** In an element of a batch; see `hot-path/assembly/batch.ts`. */
const ELEMENT = { BORN_AT: 4, SYS_FLAG_AT: 12, BODY_LENGTH_AT: 16, BODY_AT: 20 } as const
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

/** What the response to a translated call needs to know about it. */
export interface TranslatedSend {
  readonly topic: string
  /** Of a half message, for its transaction id. */
  readonly brokerName?: string
  /** Of a batch. */
  readonly messageIds?: readonly string[]
}

/** What chooses a message's queue. `property`: a delivery time or a priority. */
type Route = 'none' | 'key' | 'half' | 'property'

/** A topic whose sends this thread may translate. */
interface PlainTopic {
  readonly name: string
  readonly queues: number
  nextQueue: number
  /** False: its number of queues may have changed, so the broker thread must see its next send. */
  isKnown: boolean
  /** How each of its frames begins. */
  readonly begin: Buffer
  /** Its name as a property. */
  readonly property: Buffer
  /** Shared by its calls that need no more than this. */
  readonly send: TranslatedSend
}

/** The topics of one thread with clients' sockets. */
export class PlainTopics {
  readonly #topics = new Map<string, PlainTopic>()
  #expiresAtMs = performance.now() + KNOWN_MS

  expire(nowMs: number): void {
    if (nowMs < this.#expiresAtMs) return
    this.#expiresAtMs = nowMs + KNOWN_MS
    this.#doubtAll()
  }

  set(name: string, queues: number): void {
    const last = this.#topics.get(name)
    if (queues < 1 || (last?.isKnown && last.queues === queues)) return
    if (last === undefined && this.#topics.size >= MAX_TOPICS) {
      this.#doubtAll()
      this.#topics.clear()
    }
    this.doubt(name)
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
      send: { topic: name },
    })
  }

  doubt(name: string): void {
    const topic = this.#topics.get(name)
    if (topic !== undefined) topic.isKnown = false
  }

  #doubtAll(): void {
    for (const topic of this.#topics.values()) topic.isKnown = false
  }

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
const GROUP_NAME = nameOf(PropertyName.SHARDING_KEY)
const PREPARED = propertyOf(PropertyName.TRANSACTION_PREPARED, 'true')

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
  #systemStart = 0
  #systemEnd = 0
  #hasUserProperties = false
  #bodyStart = 0
  #bodyEnd = 0
  #sysFlag = 0
  #bornMs = 0
  #idStart = 0
  #idEnd = 0
  #route: Route = 'none'
  #keyHash = 0
  /** Where the last key ended, which another one may follow. */
  #keysEnd = 0
  #isAscii = true
  /** Used for each message again: the request, its message, and what stands inside of that. */
  readonly #request = new Fields(NO_BYTES, 0, 0)
  readonly #message = new Fields(NO_BYTES, 0, 0)
  readonly #inner = new Fields(NO_BYTES, 0, 0)
  readonly #innermost = new Fields(NO_BYTES, 0, 0)
  readonly #maxBodyBytes: number
  readonly #brokerName: string

  constructor(maxBodyBytes: number = Number.POSITIVE_INFINITY, brokerName = '') {
    this.#brokerName = brokerName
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
    order?: SendOrder,
  ): TranslatedSend | undefined {
    const from = this.usedBytes
    // Before the first use, because the broker group may have been drained during a pause.
    if (from === 0) this.topics.expire(performance.now())
    let send: TranslatedSend | undefined
    try {
      const first = this.#request.reuse(request, start, end)
      const topic = first.next() ? this.#findParts(first) : undefined
      if (topic === undefined || !this.#beginFrame(topic, first, first.end < end)) return undefined
      if (this.#route === 'key') {
        // Even a send that will be declined takes this path, behind the earlier ones of its key.
        const previous = order?.add(opaque, this.#keyHash) ?? NO_CALL
        this.#numberField('l', topic.isKnown ? previous : DECLINED_CALL)
      } else if (!topic.isKnown) return undefined
      if (first.end < end) send = this.#addBatch(topic, request, start, end, signature)
      else send = this.#addSingle(topic, request, start, end, signature)
    } catch {
      // The broker thread reports the error.
    }
    if (send === undefined) return undefined
    this.bytes.writeUInt32BE(this.#at - from - 4, from)
    this.bytes.writeInt32BE(opaque, from + OPAQUE_AT)
    this.usedBytes = this.#at
    return send
  }

  /** The frames are taken. Their bytes stay until the next one is added. */
  clear(): void {
    this.usedBytes = 0
    if (this.bytes.length > MAX_KEPT_BYTES) this.bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
  }

  /** Locates the parts of a request's message. Undefined: the broker thread must look at it. */
  #findParts(message: Fields): PlainTopic | undefined {
    if (message.number !== REQUEST.messages) return undefined
    const fields = this.#message.reuse(message.bytes, message.start, message.end)
    let topic: PlainTopic | undefined
    this.#systemStart = -1
    this.#bodyStart = message.end
    this.#bodyEnd = message.end
    this.#hasUserProperties = false
    while (fields.next()) {
      const { number } = fields
      if (number === MESSAGE.topic) topic = this.#topicIn(fields)
      else if (number === MESSAGE.userProperties) this.#hasUserProperties = true
      else if (number === MESSAGE.systemProperties) {
        if (this.#systemStart >= 0) return undefined
        this.#systemStart = fields.start
        this.#systemEnd = fields.end
      } else if (number === MESSAGE.body) {
        this.#bodyStart = fields.start
        this.#bodyEnd = fields.end
      }
    }
    const isTooLarge = this.#bodyEnd - this.#bodyStart > this.#maxBodyBytes
    return this.#systemStart < 0 || isTooLarge ? undefined : topic
  }

  /** Writes the header fields that follow from the call's first message. */
  #beginFrame(topic: PlainTopic, message: Fields, isBatch: boolean): boolean {
    this.#at = this.usedBytes
    this.#reserve(topic.begin.length + message.end - message.start + FRAME_OVERHEAD_BYTES)
    this.#copy(topic.begin, 0, topic.begin.length)
    const propertiesAt = this.#beginField('i')
    if (!this.#properties(topic, message)) return false
    // Each element has its own.
    if (isBatch) this.#at = propertiesAt
    this.#endField(propertiesAt)
    const hasKey = this.#route === 'key'
    if (!hasKey) topic.nextQueue = (topic.nextQueue + 1) % topic.queues
    this.#numberField('e', hasKey ? this.#keyHash : topic.nextQueue)
    this.#numberField('f', this.#sysFlag | (hasKey ? KEY_HASH_FLAG : 0))
    this.#numberField('g', this.#bornMs || Date.now())
    return true
  }

  /** `bytes[start..end)` is the whole request. */
  #addSingle(
    topic: PlainTopic,
    bytes: Buffer,
    start: number,
    end: number,
    signature: Buffer | undefined,
  ): TranslatedSend | undefined {
    let copiedFrom = this.#bodyStart
    // The remoting handler would choose another queue, or give another response.
    if (signature !== undefined || this.#route !== 'none') {
      if (this.#bodyEnd !== end || this.#bodyStart - start > MAX_CALL_HEAD_BYTES) return undefined
      this.#beginCall(signature, this.#bodyStart - start, end - start)
      copiedFrom = start
    }
    this.#endHeader(this.#at + this.#bodyStart - copiedFrom)
    this.#copy(bytes, copiedFrom, this.#bodyEnd)
    return this.#route === 'half' ? { topic: topic.name, brokerName: this.#brokerName } : topic.send
  }

  /** The messages go to one queue, so either all have the same key or none has one. */
  #addBatch(
    topic: PlainTopic,
    bytes: Buffer,
    start: number,
    end: number,
    signature: Buffer | undefined,
  ): TranslatedSend | undefined {
    const [route, keyHash] = [this.#route, this.#keyHash]
    if (end - start > MAX_BATCH_BYTES || (route !== 'none' && route !== 'key')) return undefined
    this.bytes.writeUInt16BE(RequestCode.SEND_BATCH_MESSAGE, this.usedBytes + FRAME_HEADER_AT)
    this.#beginCall(signature, end - start, end - start)
    this.#copy(bytes, start, end)
    this.#endHeader(this.#at)
    const messageIds: string[] = []
    for (const message = this.#request.reuse(bytes, start, end); message.next();) {
      if (messageIds.length === MAX_SENT_MESSAGES) return undefined
      if (this.#findParts(message) !== topic || !this.#element(topic, message)) return undefined
      if (this.#route !== route || this.#keyHash !== keyHash) return undefined
      messageIds.push(bytes.toString('utf8', this.#idStart, this.#idEnd))
    }
    return { topic: topic.name, messageIds }
  }

  #element(topic: PlainTopic, message: Fields): boolean {
    this.#reserve(message.end - message.start + FRAME_OVERHEAD_BYTES)
    const { bytes } = this
    const elementAt = this.#at
    this.#at += ELEMENT.BODY_AT
    this.#copy(message.bytes, this.#bodyStart, this.#bodyEnd)
    this.#at += 2
    const propertiesAt = this.#at
    if (!this.#properties(topic, message)) return false
    bytes.writeUInt16BE(this.#at - propertiesAt, propertiesAt - 2)
    bytes.writeInt32BE(this.#at - elementAt, elementAt)
    writeInt64(bytes, elementAt + ELEMENT.BORN_AT, this.#bornMs || Date.now())
    bytes.writeInt32BE(this.#sysFlag, elementAt + ELEMENT.SYS_FLAG_AT)
    bytes.writeInt32BE(this.#bodyEnd - this.#bodyStart, elementAt + ELEMENT.BODY_LENGTH_AT)
    return true
  }

  /** Begins the field that carries the first `fieldBytes` of the call. */
  #beginCall(signature: Buffer | undefined, fieldBytes: number, callBytes: number): void {
    this.#reserve((signature?.length ?? 0) + CALL_FIELD.length + callBytes)
    if (signature !== undefined) this.#copy(signature, 0, signature.length)
    this.#word(CALL_FIELD)
    this.bytes.writeInt32BE(fieldBytes, this.#at - 4)
  }

  #endHeader(bodyAt: number): void {
    const frameAt = this.usedBytes
    this.bytes.writeUIntBE(bodyAt - frameAt - FRAME_HEADER_AT, frameAt + 5, 3)
    this.bytes.writeInt32BE(bodyAt - frameAt - FIELDS_AT, frameAt + FIELDS_LENGTH_AT)
  }

  /** After `#findParts`. False: the broker thread must look at them. */
  #properties(topic: PlainTopic, { bytes, start, end }: Fields): boolean {
    const fields = this.#message
    const from = this.#at
    this.#isAscii = true
    if (this.#hasUserProperties && !this.#userProperties(fields.reuse(bytes, start, end)))
      return false
    if (!this.#systemProperties(fields.reuse(bytes, this.#systemStart, this.#systemEnd)))
      return false
    if (!this.#isAscii && !isUtf8(this.bytes.subarray(from, this.#at))) return false
    this.#copy(topic.property, 0, topic.property.length)
    return this.#at - from <= MAX_SENT_PROPERTIES_BYTES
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
    this.#idEnd = this.#idStart
    this.#route = 'none'
    this.#keyHash = 0
    this.#keysEnd = 0
    for (let seen = 0; fields.next(); seen |= 1 << fields.number) {
      // Only a field's last value counts, and its repetitions could outgrow the reserved space.
      const isRepeated = (seen & (1 << fields.number)) !== 0 && fields.number !== SYSTEM.keys
      if (isRepeated || !this.#systemProperty(fields)) return false
    }
    return this.#idEnd > this.#idStart
  }

  #systemProperty(fields: Fields): boolean {
    const { bytes, start, end, value } = fields
    switch (fields.number) {
      case SYSTEM.tag:
        return !hasBar(bytes, start, end) && this.#property(TAG_NAME, bytes, start, end)
      case SYSTEM.keys:
        return this.#key(bytes, start, end)
      case SYSTEM.messageId:
        this.#idStart = start
        this.#idEnd = end
        return this.#property(ID_NAME, bytes, start, end)
      case SYSTEM.bodyEncoding:
        if (value === Encoding.GZIP) this.#sysFlag |= MessageSysFlag.COMPRESSED
        return true
      case SYSTEM.messageType:
        return value !== MessageType.TRANSACTION || this.#routeAsHalf()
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
        return start < end && this.#routeByKey(bytes, start, end)
      case SYSTEM.orphanedTransactionRecoveryDuration:
      case SYSTEM.liteTopic:
      case SYSTEM.deduplicationId:
        return false
    }
    return true
  }

  /** False: the message has a route already, and the broker thread decides between the two. */
  #claimRoute(route: Route): boolean {
    if (this.#route !== 'none') return false
    this.#route = route
    return true
  }

  #routeAsHalf(): boolean {
    this.#sysFlag |= MessageSysFlag.TRANSACTION_PREPARED_TYPE
    this.#word(PREPARED)
    return this.#claimRoute('half')
  }

  #routeByKey(bytes: Buffer, start: number, end: number): boolean {
    this.#keyHash = javaHashCodeOfUtf8(bytes, start, end)
    return this.#claimRoute('key') && this.#property(GROUP_NAME, bytes, start, end)
  }

  #routeBy(name: Buffer, value: number): boolean {
    if (value < 0 || !Number.isSafeInteger(value) || !this.#claimRoute('property')) return false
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
