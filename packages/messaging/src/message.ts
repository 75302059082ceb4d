/**
 * Converts between values with their options and the bodies and properties of messages. Invariant:
 * a consumer gets exactly what was sent, so whatever the format would change is rejected.
 */
import { deflateSync } from 'node:zlib'
import {
  type BatchElement,
  checkMessage,
  decodeMessage,
  decompressBody,
  MAX_FRAME_BYTES,
  MAX_PROPERTIES_BYTES,
  MessageSysFlag,
  offsetMessageIdOfHost,
  PropertyName,
  type StoredMessage,
} from '@ringledger/protocol'
import {
  type Message,
  MessagingError,
  type SendOptions,
  type TopicOptions,
  type ValueCodec,
} from './api.ts'
import { check, checkNames, integer, timeMsOf, wrapped } from './errors.ts'

export interface Encoded extends BatchElement {
  readonly id: string
  readonly sysFlag: number
}

type Encoder<Value> = { encode(value: Value): Uint8Array | string }
export type Codec<Value> = Encoder<Value> & Pick<ValueCodec<Value>, 'decode'>

const OPTIONS = 'orderKey tag keys properties id delayMs deliverAt priority queue signal'.split(' ')
const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set(Object.values(PropertyName))
/** JSON's escapes can make the properties in a header six times as long. */
const MAX_BODY_BYTES = MAX_FRAME_BYTES - 8 * MAX_PROPERTIES_BYTES
const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024
const COMPRESS_FROM_BYTES = 4_096
const WITH_CRC = { verifyBodyCrc: true }
const ZLIB = MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_ZLIB

const CODECS: Readonly<Record<string, Codec<unknown>>> = {
  utf8: {
    encode(value) {
      check(typeof value === 'string' && value.isWellFormed(), 'it is not a well-formed string')
      return value
    },
    decode: (body) => body.toString(),
  },
  json: {
    encode(value) {
      const text = JSON.stringify(value)
      check(text !== undefined, 'it has no JSON representation')
      return text
    },
    decode: (body) => JSON.parse(body.toString()),
  },
}
const BYTES: Codec<unknown> = {
  encode(value) {
    check(ArrayBuffer.isView(value), "it is not a buffer; set valueEncoding to 'utf8' or 'json'")
    return value as Uint8Array
  },
  decode: (body) => body,
}

export function codecOf<Value>({ valueEncoding: given }: TopicOptions<Value>): Codec<Value> {
  const codec = typeof given === 'string' ? CODECS[given] : (given ?? BYTES)
  const isValid = typeof codec?.encode === 'function' && typeof codec.decode === 'function'
  check(isValid, "valueEncoding must be 'utf8', 'json' or an object with encode and decode")
  return codec as Codec<Value>
}

/** A copy, because the caller may change its value before the message is written. */
export function encodeBody<Value>(codec: Encoder<Value>, value: Value): Buffer {
  try {
    const body = codec.encode(value)
    if (typeof body === 'string') return Buffer.from(body)
    check(ArrayBuffer.isView(body) && body.BYTES_PER_ELEMENT === 1, 'it is not a Uint8Array')
    const copy = Buffer.allocUnsafe(body.length)
    copy.set(body)
    return copy
  } catch (error) {
    throw wrapped('BAD_REQUEST', 'this value cannot be sent', error)
  }
}

/** `producerGroup` makes it a half message. */
export function encode(
  plain: Buffer,
  options: SendOptions,
  {
    id,
    compress,
    producerGroup,
  }: { id: string; compress: boolean; producerGroup?: string | undefined },
): Encoded {
  let text = `${PropertyName.UNIQ_KEY}\u0001${id}\u0002${propertiesOf(options)}`
  let [body, sysFlag] = [plain, 0]
  if (producerGroup !== undefined) {
    text += property(PropertyName.TRANSACTION_PREPARED, 'true')
    text += property(PropertyName.PRODUCER_GROUP, producerGroup)
    sysFlag = MessageSysFlag.TRANSACTION_PREPARED_TYPE
  }
  const properties = Buffer.from(text)
  check(plain.length > 0, "the body is empty, which Apache's brokers and clients do not accept")
  checkSize('the properties have', properties, MAX_PROPERTIES_BYTES)
  checkSize('the body has', plain, MAX_BODY_BYTES)
  const packed = compress && plain.length >= COMPRESS_FROM_BYTES ? deflateSync(plain) : plain
  // A copy, because zlib's result keeps a larger buffer alive.
  if (packed.length < plain.length) [body, sysFlag] = [Buffer.from(packed), sysFlag | ZLIB]
  return { id, flag: 0, sysFlag, body, properties }
}

function checkSize(what: string, { length }: Buffer, mostBytes: number): void {
  if (length <= mostBytes) return
  throw new MessagingError('TOO_LARGE', `${what} ${length} bytes, and the limit is ${mostBytes}`)
}

function propertiesOf(options: SendOptions): string {
  checkNames(options, OPTIONS)
  const { orderKey, tag, keys, properties, id, delayMs, deliverAt, priority, queue, signal } =
    options
  const kinds = Number(orderKey !== undefined) + Number(!!delayMs) + Number(priority !== undefined)
  check(
    kinds + Number(deliverAt !== undefined) <= 1,
    'a message can have only one of orderKey, delayMs, deliverAt and priority',
  )
  if (id !== undefined) checkId(id)
  check(
    signal === undefined || typeof signal?.aborted === 'boolean',
    'signal is not an AbortSignal',
  )
  if (queue !== undefined) integer('queue.queueId', queue?.queueId, 0)
  let text = orderKey === undefined ? '' : property(PropertyName.SHARDING_KEY, orderKey, 'orderKey')
  if (tag !== undefined) text += property(PropertyName.TAGS, checkTag(tag), 'tag')
  if (keys !== undefined) {
    const isValid = Array.isArray(keys) && keys.every((key) => isWord(key, MAX_PROPERTIES_BYTES))
    check(isValid, 'keys must be an array of strings without spaces')
    if (keys.length > 0) text += property(PropertyName.KEYS, keys.join(' '), 'keys')
  }
  if (delayMs !== undefined && integer('delayMs', delayMs, 0, 2 ** 48) > 0) {
    text += property(PropertyName.TIMER_DELAY_MS, String(delayMs))
  }
  if (deliverAt !== undefined) {
    text += property(PropertyName.TIMER_DELIVER_MS, String(timeMsOf('deliverAt', deliverAt)))
  }
  if (priority !== undefined) {
    text += property(PropertyName.PRIORITY, String(integer('priority', priority, 0)))
  }
  if (properties === undefined) return text
  check(isRecord(properties), 'properties must be a plain object')
  for (const [name, value] of Object.entries(properties)) {
    const isFree = isText(name) && !SYSTEM_PROPERTIES.has(name) && name !== '__proto__'
    if (!isFree) check(false, `the property name '${name}' is reserved or invalid`)
    text += property(name, value)
  }
  return text
}

export function checkId(id: string): void {
  check(isWord(id, 128), 'id must be 1 to 128 characters without spaces')
}

export function checkTag(tag: string): string {
  const isValid = isText(tag) && tag === tag.trim() && tag !== '*' && !tag.includes('|')
  check(isValid, "a tag must be a string other than '*', without '|' and outer spaces")
  return tag
}

function property(name: string, value: string, shownName = name): string {
  if (!isText(value))
    check(false, `${shownName} must be a non-empty string without U+0001 and U+0002`)
  return `${name}\u0001${value}\u0002`
}

function isText(text: string): boolean {
  if (typeof text !== 'string' || text === '' || !text.isWellFormed()) return false
  return !text.includes('\u0001') && !text.includes('\u0002')
}

function isWord(text: string, mostCharacters: number): boolean {
  return isText(text) && text.length <= mostCharacters && !text.includes(' ')
}

/** The messages in the body of a response. */
export function* storedIn(body: Buffer): Generator<StoredMessage> {
  for (let at = 0; at < body.length;) {
    const found = checkMessage(body, at, body.length - at, WITH_CRC)
    if (found !== 'ok') throw new Error(`a message fails the check '${found}'`)
    const stored = decodeMessage(body, at)
    at += stored.totalSize
    yield stored
  }
}

export function idOf({ properties, physicalOffset, storeHost }: StoredMessage): string {
  return properties.get(PropertyName.UNIQ_KEY) ?? offsetMessageIdOfHost(storeHost, physicalOffset)
}

/** A class, so that a delivery can add its `signal` without creating one for every message. */
export class Decoded<Value> implements Message<Value> {
  readonly id: string
  readonly value: Value
  readonly orderKey: string | undefined
  readonly tag: string | undefined
  readonly keys: readonly string[]
  readonly properties: Record<string, string> = {}
  readonly sentAtMs: number

  /** Throws what the codec throws. */
  constructor(stored: StoredMessage, codec: Codec<Value>) {
    const { body, sysFlag, properties } = stored
    const isCompressed = (sysFlag & MessageSysFlag.COMPRESSED) !== 0
    const plain = isCompressed ? decompressBody(body, sysFlag, MAX_DECOMPRESSED_BYTES) : body
    if (plain === undefined) {
      throw new Error('its compressed body is corrupt, or above 64 MiB')
    }
    this.id = idOf(stored)
    this.value = codec.decode(plain)
    this.orderKey = properties.get(PropertyName.SHARDING_KEY)
    this.tag = properties.get(PropertyName.TAGS)
    this.keys = properties.get(PropertyName.KEYS)?.split(' ').filter(Boolean) ?? []
    this.sentAtMs = stored.bornTimestampMs
    for (const [name, value] of properties) {
      if (!SYSTEM_PROPERTIES.has(name)) this.properties[name] = value
    }
  }
}

export function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}
