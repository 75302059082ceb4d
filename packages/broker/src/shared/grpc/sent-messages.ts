/**
 * Converts and validates the messages that a gRPC client sends. Invariant: client input cannot
 * inject property separators.
 */

import { Encoding, GrpcCode, GrpcError, type Proto } from '@ringledger/grpc'
import { MAX_PROPERTIES_BYTES, MessageSysFlag, PropertyName } from '@ringledger/protocol'
import { MessageType } from './message-types.ts'

/** Leaves space for the properties that the broker adds. */
export const MAX_SENT_PROPERTIES_BYTES: number = MAX_PROPERTIES_BYTES - 512
/** In one call. */
export const MAX_SENT_MESSAGES = 1_024
const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set(Object.values(PropertyName))
// biome-ignore lint/suspicious/noControlCharactersInRegex: they separate properties
const CONTROL_CHARACTERS = /[\u0000-\u001f\u007f]/

export interface SentMessage {
  readonly topic: string
  readonly id: string
  readonly properties: Map<string, string>
  readonly bornMs: number
  readonly sysFlag: number
  /** A view of the call's bytes. */
  readonly body: Buffer
}

/** @throws GrpcError */
export function readMessage(message: Proto<'Message'>): SentMessage {
  const { topic, userProperties, systemProperties: system, body } = message
  const properties = new Map<string, string>()
  for (const { name, value } of userProperties) {
    const code = GrpcCode.ILLEGAL_MESSAGE_PROPERTY_KEY
    if (SYSTEM_PROPERTIES.has(name)) {
      throw new GrpcError(code, `the property ${name} is reserved for the system`)
    }
    if (name === '') throw new GrpcError(code, 'a property has no name')
    properties.set(checked(name, 'the name of a property', code), checked(value, name, code))
  }
  addSystemProperties(system, properties)
  let sysFlag = system.bodyEncoding === Encoding.GZIP ? MessageSysFlag.COMPRESSED : 0
  if (system.messageType === MessageType.TRANSACTION) {
    sysFlag |= MessageSysFlag.TRANSACTION_PREPARED_TYPE
    properties.set(PropertyName.TRANSACTION_PREPARED, 'true')
  }
  // As in RocketMQ's proxy: transaction check-backs go to the producers of the topic.
  properties.set(PropertyName.PRODUCER_GROUP, topic.name)
  checkSize(properties)
  const { messageId: id, bornTimestamp: bornMs } = system
  return { topic: topic.name, id, properties, bornMs, sysFlag, body }
}

function addSystemProperties(
  system: Proto<'SystemProperties'>,
  properties: Map<string, string>,
): void {
  const { deliveryTimestamp, orphanedTransactionRecoveryDuration: recoveryMs, priority } = system
  const { deduplicationId } = system
  set(properties, PropertyName.TAGS, tagOf(system.tag))
  const keys = system.keys.map((key) => checked(key, 'a key', GrpcCode.ILLEGAL_MESSAGE_KEY))
  // The key index finds it, and holds only the first keys of a message.
  if (deduplicationId !== '') keys.unshift(deduplicationId)
  set(properties, PropertyName.KEYS, keys.join(' '))
  set(properties, PropertyName.DEDUPLICATION_ID, deduplicationId)
  const id = checked(system.messageId, 'the id', GrpcCode.ILLEGAL_MESSAGE_ID)
  if (id === '') throw new GrpcError(GrpcCode.ILLEGAL_MESSAGE_ID, 'the message has no id')
  set(properties, PropertyName.UNIQ_KEY, id)
  const group = checked(system.messageGroup, 'the message group', GrpcCode.ILLEGAL_MESSAGE_GROUP)
  set(properties, PropertyName.SHARDING_KEY, group)
  set(properties, PropertyName.TRACE_CONTEXT, system.traceContext)
  set(properties, PropertyName.LITE_TOPIC, system.liteTopic)
  set(properties, PropertyName.TIMER_DELIVER_MS, String(deliveryTimestamp ?? ''))
  set(properties, PropertyName.PRIORITY, String(priority ?? ''))
  if (recoveryMs === undefined) return
  const seconds = String(Math.floor(recoveryMs / 1_000))
  properties.set(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS, seconds)
}

function checkSize(properties: ReadonlyMap<string, string>): void {
  let length = 0
  for (const [name, value] of properties) length += name.length + value.length + 2
  // A character has at most three bytes, and counting them is slow.
  if (3 * length <= MAX_SENT_PROPERTIES_BYTES) return
  let sizeBytes = 0
  for (const [name, value] of properties) sizeBytes += Buffer.byteLength(name + value) + 2
  if (sizeBytes <= MAX_SENT_PROPERTIES_BYTES) return
  const text = `the properties have ${sizeBytes} bytes, the limit is ${MAX_SENT_PROPERTIES_BYTES}`
  throw new GrpcError(GrpcCode.MESSAGE_PROPERTIES_TOO_LARGE, text)
}

/** Every text passes here, so a field without a check of its own cannot add properties. */
function set(properties: Map<string, string>, name: string, value: string): void {
  if (value !== '') properties.set(name, checked(value, name, GrpcCode.BAD_REQUEST))
}

function tagOf(tag: string): string {
  const code = GrpcCode.ILLEGAL_MESSAGE_TAG
  if (tag.includes('|')) throw new GrpcError(code, 'a tag must not contain |')
  return checked(tag, 'the tag', code)
}

/** Control characters separate the properties of a stored message. */
function checked(text: string, what: string, code: GrpcCode): string {
  if (!CONTROL_CHARACTERS.test(text)) return text
  throw new GrpcError(code, `${what} has a control character`)
}
