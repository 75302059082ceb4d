/**
 * Reads what a gRPC client sends into the form in which the broker takes messages. Owns the rule
 * that no text of a client is taken for two properties.
 */
import type { Fields } from '@ringledger/grpc'
import { MessageSysFlag, PropertyName } from '@ringledger/protocol'
import { nameIn, timeIn } from './fields.ts'
import { MessageType } from './message-types.ts'
import { GrpcCode, GrpcError } from './status.ts'

const GZIP = 2
const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set(Object.values(PropertyName))
// biome-ignore lint/suspicious/noControlCharactersInRegex: they separate properties
const CONTROL_CHARACTERS = /[\u0000-\u001f\u007f]/

export interface SentMessage {
  readonly topic: string
  readonly id: string
  readonly properties: ReadonlyMap<string, string>
  readonly bornMs: number
  readonly sysFlag: number
  /** A view of the call's bytes. */
  readonly body: Buffer
}

interface Draft {
  topic: string
  id: string
  bornMs: number
  sysFlag: number
  body: Buffer
  readonly properties: Map<string, string>
}

export function readMessage(fields: Fields): SentMessage {
  const draft: Draft = {
    topic: '',
    id: '',
    bornMs: 0,
    sysFlag: 0,
    body: fields.bytes.subarray(0, 0),
    properties: new Map(),
  }
  while (fields.next()) {
    if (fields.number === 1) draft.topic = nameIn(fields)
    else if (fields.number === 2) readProperty(fields.inside(), draft.properties)
    else if (fields.number === 3) readSystemProperties(fields.inside(), draft)
    else if (fields.number === 4) draft.body = fields.bytes.subarray(fields.start, fields.end)
  }
  if (draft.id === '') throw new GrpcError(GrpcCode.ILLEGAL_MESSAGE_ID, 'the message has no id')
  // As RocketMQ's proxy does: the producers of a topic are asked how its transactions ended.
  draft.properties.set(PropertyName.PRODUCER_GROUP, draft.topic)
  return draft
}

function readProperty(entry: Fields, properties: Map<string, string>): void {
  let name = ''
  let value = ''
  while (entry.next()) {
    if (entry.number === 1) name = entry.text()
    else if (entry.number === 2) value = entry.text()
  }
  const code = GrpcCode.ILLEGAL_MESSAGE_PROPERTY_KEY
  if (SYSTEM_PROPERTIES.has(name)) {
    throw new GrpcError(code, `the property ${name} is the system's`)
  }
  if (name === '') throw new GrpcError(code, 'a property has no name')
  properties.set(checked(name, 'the name of a property', code), checked(value, name, code))
}

function readSystemProperties(fields: Fields, draft: Draft): void {
  const { properties } = draft
  const keys: string[] = []
  while (fields.next()) {
    switch (fields.number) {
      case 1:
        set(properties, PropertyName.TAGS, tagOf(fields.text()))
        break
      case 2:
        keys.push(checked(fields.text(), 'a key', GrpcCode.ILLEGAL_MESSAGE_KEY))
        break
      case 3:
        draft.id = checked(fields.text(), 'the id', GrpcCode.ILLEGAL_MESSAGE_ID)
        set(properties, PropertyName.UNIQ_KEY, draft.id)
        break
      case 5:
        if (fields.value === GZIP) draft.sysFlag |= MessageSysFlag.COMPRESSED
        break
      case 6:
        readType(fields.value, draft)
        break
      case 7:
        draft.bornMs = timeIn(fields)
        break
      case 11:
        properties.set(PropertyName.TIMER_DELIVER_MS, String(timeIn(fields)))
        break
      case 17: {
        const group = checked(fields.text(), 'the message group', GrpcCode.ILLEGAL_MESSAGE_GROUP)
        set(properties, PropertyName.SHARDING_KEY, group)
        break
      }
      case 18:
        set(properties, PropertyName.TRACE_CONTEXT, fields.text())
        break
      case 19: {
        const seconds = String(Math.floor(timeIn(fields) / 1_000))
        properties.set(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS, seconds)
        break
      }
      case 21:
        set(properties, PropertyName.LITE_TOPIC, fields.text())
        break
      case 22:
        properties.set(PropertyName.PRIORITY, String(fields.value))
        break
    }
  }
  set(properties, PropertyName.KEYS, keys.join(' '))
}

function readType(type: number, draft: Draft): void {
  if (type !== MessageType.TRANSACTION) return
  draft.sysFlag |= MessageSysFlag.TRANSACTION_PREPARED_TYPE
  draft.properties.set(PropertyName.TRANSACTION_PREPARED, 'true')
}

/** Every text passes here, so a field without a check of its own cannot add properties. */
function set(properties: Map<string, string>, name: string, value: string): void {
  if (value !== '') properties.set(name, checked(value, name, GrpcCode.BAD_REQUEST))
}

function tagOf(tag: string): string {
  const code = GrpcCode.ILLEGAL_MESSAGE_TAG
  if (tag.includes('|')) throw new GrpcError(code, 'a tag has no |')
  return checked(tag, 'the tag', code)
}

/** These characters stand between the properties of a stored message. */
function checked(text: string, what: string, code: GrpcCode): string {
  if (!CONTROL_CHARACTERS.test(text)) return text
  throw new GrpcError(code, `${what} has a control character`)
}
