/**
 * SQS messages as RocketMQ messages, and back. Invariant: a receive returns the body and the
 * attributes exactly as they were sent, and can return whatever another producer has stored.
 */
import { isUtf8 } from 'node:buffer'
import { hash, randomUUID } from 'node:crypto'
import { gunzipSync } from 'node:zlib'
import { Encoding, type Proto } from '@ringledger/grpc'
import { PropertyName } from '@ringledger/protocol'
import { invalid, quoted } from '../wire/errors.ts'
import { asXmlText, isXmlText } from '../wire/query.ts'
import type { AttributeValue, MessageAttributes } from '../wire/requests.ts'

/** What SQS keeps with a message, and RocketMQ has no field for. */
export interface Extras {
  readonly traceHeader?: string | undefined
  /** In a standard queue. As RocketMQ's message group, it would tie the message to one broker group. */
  readonly messageGroup?: string | undefined
  /** As it was sent, if the broker has got one that includes the message group. */
  readonly deduplicationId?: string | undefined
  /** Of a dead letter: the queue that it came from, and how often it was received there. */
  readonly sourceQueue?: string | undefined
  readonly earlierReceives?: number | undefined
}

export interface Properties {
  readonly userProperties: Proto<'Property'>[]
  readonly tag: string | undefined
  readonly keys: string[] | undefined
}

/** JSON with the extras, and with the attributes that a property of their own cannot hold. */
const EXTRA = '__SQS'
/** Marks a body that is not text. */
const ENCODING = 'ringledger.encoding'
const RESERVED: ReadonlySet<string> = new Set([...Object.values(PropertyName), EXTRA])
// biome-ignore lint/suspicious/noControlCharactersInRegex: they separate properties
const CONTROL = /[\u0000-\u001f\u007f]/
export const MAX_ATTRIBUTES_BYTES: number = 31 * 1_024
const MAX_ATTRIBUTES = 10
const MAX_INFLATED_BYTES = 8 * 1_024 * 1_024
const NAME = /^(?!aws\.|amazon\.|\.)[\p{L}\p{M}\p{N}_.-]{1,256}$/iu
const TYPE = /^(String|Number|Binary)(\..{1,249})?$/
const NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d{1,3})?$/i
const MAX_NUMBER_LENGTH = 200

export function md5(data: string | Buffer): string {
  return hash('md5', data)
}

function bytesOf({ StringValue, BinaryValue = '' }: AttributeValue): Buffer {
  return StringValue === undefined ? Buffer.from(BinaryValue, 'base64') : Buffer.from(StringValue)
}

/** As SQS counts it against the size limits. */
export function sizeOf(body: string, attributes: MessageAttributes | undefined): number {
  let sizeBytes = Buffer.byteLength(body)
  for (const [name, value] of attributes ?? []) {
    sizeBytes += Buffer.byteLength(name + value.DataType) + bytesOf(value).length
  }
  return sizeBytes
}

/** The digest that SDKs verify. Undefined without attributes. */
export function digestOf(attributes: MessageAttributes | undefined): string | undefined {
  if (attributes === undefined || attributes.size === 0) return undefined
  const sized = (bytes: Buffer): Buffer[] => {
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.length)
    return [length, bytes]
  }
  const parts = [...attributes.keys()].sort().flatMap((name) => {
    const value = attributes.get(name) as AttributeValue
    const transport = Buffer.of(value.StringValue === undefined ? 2 : 1)
    const [key, type] = [Buffer.from(name), Buffer.from(value.DataType)]
    return [sized(key), sized(type), transport, sized(bytesOf(value))].flat()
  })
  return md5(Buffer.concat(parts))
}

/** @throws SqsError */
export function checkAttributes(attributes: MessageAttributes): void {
  if (attributes.size > MAX_ATTRIBUTES) {
    throw invalid(
      `the message has ${attributes.size} attributes, and the limit is ${MAX_ATTRIBUTES}`,
    )
  }
  for (const [name, value] of attributes) {
    const problem = problemOf(name, value)
    if (problem !== undefined) throw invalid(`the message attribute ${quoted(name)} ${problem}`)
  }
}

function problemOf(name: string, value: AttributeValue): string | undefined {
  const { DataType, StringValue, BinaryValue } = value
  if (!NAME.test(name) || name.endsWith('.') || name.includes('..')) {
    return 'must have up to 256 letters, digits, _, - and single inner dots, and not start with AWS. or Amazon.'
  }
  const kind = isXmlText(DataType) ? TYPE.exec(DataType)?.[1] : undefined
  if (kind === undefined) return 'must have the DataType String, Number or Binary'
  if (kind === 'Binary') {
    const isBase64 = BinaryValue && bytesOf(value).toString('base64') === BinaryValue
    return isBase64 && StringValue === undefined ? undefined : 'must have a BinaryValue in base64'
  }
  if (!StringValue || BinaryValue !== undefined) return 'must have a StringValue that is not empty'
  if (!isXmlText(StringValue)) return 'has a character that XML does not allow'
  const isNumber = (): boolean =>
    StringValue.length <= MAX_NUMBER_LENGTH && NUMBER.test(StringValue)
  return kind === 'Number' && !isNumber() ? 'is not a number' : undefined
}

/** Strings become properties, which RocketMQ's consumers and filters see. @throws SqsError */
export function propertiesOf(
  attributes: MessageAttributes | undefined,
  extras: Extras,
  mostBytes: number = MAX_ATTRIBUTES_BYTES,
): Properties {
  const userProperties: Proto<'Property'>[] = []
  const others: [string, AttributeValue][] = []
  let tag: string | undefined
  let keys: string[] | undefined
  let sizeBytes = 0
  for (const [name, attribute] of attributes ?? []) {
    const { DataType, StringValue: value = '' } = attribute
    const isPlain = DataType === 'String' && !CONTROL.test(name + value)
    if (isPlain && name === PropertyName.TAGS && !value.includes('|')) tag = value
    else if (isPlain && name === PropertyName.KEYS && !/^ | $| {2}/.test(value))
      keys = value.split(' ')
    else if (isPlain && !RESERVED.has(name)) userProperties.push({ name, value })
    else {
      others.push([name, attribute])
      continue
    }
    sizeBytes += Buffer.byteLength(name + value) + 2
  }
  const json = JSON.stringify({ ...extras, attributes: others.length > 0 ? others : undefined })
  if (json !== '{}') {
    const value = json.replaceAll('\u007f', '\\u007f')
    userProperties.push({ name: EXTRA, value })
    sizeBytes += Buffer.byteLength(value)
  }
  // The message group counts here as little as in a FIFO queue, where it has its own field.
  const { messageGroup } = extras
  if (messageGroup !== undefined) sizeBytes -= JSON.stringify({ messageGroup }).length
  if (sizeBytes <= mostBytes) return { userProperties, tag, keys }
  throw invalid(
    `the attributes take ${sizeBytes} bytes when stored, and the limit is ${mostBytes}: move data to the body`,
  )
}

export interface Content extends Extras {
  readonly attributes: Map<string, AttributeValue>
}

/** The inverse of `propertiesOf`. */
export function contentOf({ userProperties, systemProperties: system }: Proto<'Message'>): Content {
  const attributes = new Map<string, AttributeValue>()
  const add = (name: string, value: string): void => {
    if (value === '') return
    const attribute = isXmlText(value)
      ? { DataType: 'String', StringValue: value }
      : { DataType: 'Binary', BinaryValue: Buffer.from(value).toString('base64') }
    attributes.set(asXmlText(name), attribute)
  }
  // The broker indexes a deduplication id as the first key.
  const hasId = system.deduplicationId !== '' && system.keys[0] === system.deduplicationId
  add(PropertyName.TAGS, system.tag)
  add(PropertyName.KEYS, system.keys.slice(hasId ? 1 : 0).join(' '))
  let extras: Extras | undefined
  for (const { name, value } of userProperties) {
    const read = name === EXTRA ? readExtras(value, attributes) : undefined
    if (read === undefined) add(name, value)
    else extras = read
  }
  return { ...extras, attributes }
}

/** Any producer can write this property. Undefined: the gateway has not. */
function readExtras(json: string, into: Map<string, AttributeValue>): Extras | undefined {
  const isText = (value: unknown): boolean =>
    value === undefined || (typeof value === 'string' && isXmlText(value))
  try {
    const { earlierReceives, attributes = [], ...fields } = JSON.parse(json)
    const { traceHeader, messageGroup, deduplicationId, sourceQueue } = fields
    if (![traceHeader, messageGroup, deduplicationId, sourceQueue].every(isText)) return undefined
    if (earlierReceives !== undefined && !Number.isSafeInteger(earlierReceives)) return undefined
    const read = new Map<string, AttributeValue>()
    for (const [name, { DataType, StringValue, BinaryValue }] of attributes) {
      const value = { DataType, ...(StringValue === undefined ? { BinaryValue } : { StringValue }) }
      const texts = [name, DataType, StringValue ?? BinaryValue]
      if (!texts.every((text) => text && isText(text))) return undefined
      if (problemOf('name', value) !== undefined) return undefined
      read.set(name, value)
    }
    for (const [name, value] of read) into.set(name, value)
    return { traceHeader, messageGroup, deduplicationId, sourceQueue, earlierReceives }
  } catch {
    return undefined
  }
}

/** A body that is not text is returned in base64, and `attributes` gets the mark of that. */
export function bodyOf(message: Proto<'Message'>, attributes: Map<string, AttributeValue>): string {
  let { body } = message
  let encoding = 'base64'
  if (message.systemProperties.bodyEncoding === Encoding.GZIP) {
    try {
      body = gunzipSync(body, { maxOutputLength: MAX_INFLATED_BYTES })
    } catch {
      encoding = 'compressed+base64'
    }
  }
  const text = encoding === 'base64' && isUtf8(body) ? body.toString() : undefined
  if (text !== undefined && isXmlText(text)) return text
  attributes.set(ENCODING, { DataType: 'String', StringValue: encoding })
  return body.toString('base64')
}

export function newMessageId(): string {
  return randomUUID().replaceAll('-', '').toUpperCase()
}

/** Frameworks parse a message id as a UUID. A unique key of 32 digits stays recognizable. */
export function uuidOf(uniqueKey: string): string {
  const hex = /^[0-9A-F]{32}$/i.test(uniqueKey) ? uniqueKey.toLowerCase() : md5(uniqueKey)
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** Of equal length, so that they also sort as text. */
export function sequenceNumberOf(queueOffset: number): string {
  return `1${String(queueOffset).padStart(19, '0')}`
}
