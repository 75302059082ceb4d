/**
 * Turns stored messages into text for an operator. Bytes from a broker are checked before they are
 * decoded.
 */

import { isUtf8 } from 'node:buffer'
import type { Cell } from '@ringledger/base'
import {
  checkMessage,
  decodeMessage,
  decompressBody,
  hostText,
  MessageSysFlag,
  msgTotalSize,
  offsetMessageIdOfHost,
  PropertyName,
  type StoredMessage,
} from '@ringledger/protocol'
import { AdminError } from '../client/errors.ts'
import { formatTime } from '../client/time.ts'

/** The largest size of a body after decompression. */
const MAX_BODY_BYTES = 64 * 1024 * 1024

/** One message for `--json`; times are milliseconds since the epoch. */
export interface MessageFacts {
  messageId: string
  offsetMessageId: string
  topic: string
  queueId: number
  queueOffset: number
  physicalOffset: number
  tags: string | undefined
  keys: string | undefined
  reconsumeTimes: number
  bornTimestamp: number
  bornHost: string
  storeTimestamp: number
  storeHost: string
  sysFlag: number
  flag: number
  bodyCrc: number
  storedBytes: number
  bodyBytes: number
  /** The body as text when it is UTF-8. */
  body: string | undefined
  /** The body when it is not UTF-8, or cannot be decompressed. */
  bodyBase64: string | undefined
  properties: Record<string, string>
}

/** Reads all messages in the body of a response. @throws AdminError when it is malformed. */
export function readMessages(body: Buffer): MessageFacts[] {
  const messages: MessageFacts[] = []
  let offset = 0
  while (offset < body.length) {
    const check = checkMessage(body, offset, body.length - offset, { verifyBodyCrc: true })
    if (check !== 'ok') throw new AdminError(`the broker sent a malformed message (${check})`)
    messages.push(factsOf(decodeMessage(body, offset)))
    offset += msgTotalSize(body, offset)
  }
  return messages
}

export function factsOf(message: StoredMessage): MessageFacts {
  const offsetMessageId = offsetMessageIdOfHost(message.storeHost, message.physicalOffset)
  const { properties } = message
  const body = readableBody(message)
  const text = body !== undefined && isUtf8(body) ? body.toString() : undefined
  return {
    messageId: properties.get(PropertyName.UNIQ_KEY) ?? offsetMessageId,
    offsetMessageId,
    topic: message.topic,
    queueId: message.queueId,
    queueOffset: message.queueOffset,
    physicalOffset: message.physicalOffset,
    tags: properties.get(PropertyName.TAGS),
    keys: properties.get(PropertyName.KEYS),
    reconsumeTimes: message.reconsumeTimes,
    bornTimestamp: message.bornTimestampMs,
    bornHost: hostText(message.bornHost),
    storeTimestamp: message.storeTimestampMs,
    storeHost: hostText(message.storeHost),
    sysFlag: message.sysFlag,
    flag: message.flag,
    bodyCrc: message.bodyCrc,
    storedBytes: message.totalSize,
    bodyBytes: (body ?? message.body).length,
    body: text,
    bodyBase64: text === undefined ? (body ?? message.body).toString('base64') : undefined,
    properties: Object.fromEntries(properties),
  }
}

/** The body after decompression; undefined if that fails. */
function readableBody({ body, sysFlag }: StoredMessage): Buffer | undefined {
  if ((sysFlag & MessageSysFlag.COMPRESSED) === 0) return body
  return decompressBody(body, sysFlag, MAX_BODY_BYTES)
}

/** The body on one line. */
export function bodyText(message: MessageFacts): string {
  return message.body ?? `(${message.bodyBytes} bytes, base64) ${message.bodyBase64 ?? ''}`
}

/** All fields of a message with their names. */
export function messageFields(message: MessageFacts): [string, Cell][] {
  return [
    ['Message ID', message.messageId],
    ['Offset ID', message.offsetMessageId],
    ['Topic', message.topic],
    ['Tags', message.tags],
    ['Keys', message.keys],
    ['Queue ID', message.queueId],
    ['Queue offset', message.queueOffset],
    ['Log offset', message.physicalOffset],
    ['Times redelivered', message.reconsumeTimes],
    ['Born', formatTime(message.bornTimestamp)],
    ['Born host', message.bornHost],
    ['Stored', formatTime(message.storeTimestamp)],
    ['Store host', message.storeHost],
    ['System flag', message.sysFlag],
    [
      'Properties',
      Object.entries(message.properties)
        .map(([name, value]) => `${name}=${value}`)
        .join(' '),
    ],
    ['Body bytes', message.bodyBytes],
    ['Body', bodyText(message)],
  ]
}
