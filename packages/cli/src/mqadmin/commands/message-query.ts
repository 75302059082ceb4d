/** queryMsgById, queryMsgByKey and queryMsgByUniqueKey: find messages. */

import { shorten } from '@ringledger/base'
import {
  PropertyName,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import { type AdminCommand, count, OPTION, oneOf } from '../command.ts'
import { AdminError, UsageError } from '../errors.ts'
import { type TrackedMessage, tracked, trackedSections } from '../message-readers.ts'
import { bodyText, type MessageFacts, readMessages } from '../messages.ts'
import { findRoute, respondingAddress, routeOf } from '../queries.ts'
import { formatTime } from '../time.ts'
import { columns, type Section } from '../view.ts'

const UNIQUE_KEY_LIMIT = 32
const KEY_LIMIT = 64
/** Java's Long.MAX_VALUE, which means "no end". */
export const NO_END = 9_223_372_036_854_775_807n
const SHOWN_BODY_LENGTH = 60

const CLUSTER = { flags: '-c, --cluster <cluster>', description: 'accepted but not needed' }

export const queryMsgById: AdminCommand<{ msgId: string; topic: string }> = {
  name: 'queryMsgById',
  summary: 'Show the message with an offset message id, which brokers return for each send.',
  options: [
    { flags: '-i, --msgId <id>', description: 'offset message id', required: true },
    OPTION.topic,
    CLUSTER,
  ],
  example: 'queryMsgById -t TopicTest -i 7F000001000078BF0000000000000000',
  async run(admin, { msgId, topic }) {
    const message = await tracked(admin, await messageById(admin, msgId, topic))
    return { json: message, sections: trackedSections(message) }
  },
}

/** The message with an offset message id. @throws AdminError, UsageError */
export async function messageById(
  admin: Admin,
  msgId: string,
  topic: string,
): Promise<MessageFacts> {
  const { address, port, physicalOffset } = offsetIdParts(msgId)
  const home = address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
  let lastError: unknown
  for (const candidate of await candidateAddresses(admin, home, topic)) {
    try {
      const question = {
        code: RequestCode.VIEW_MESSAGE_BY_ID,
        ext: { topic, offset: physicalOffset },
      }
      const response = await admin.invokeBroker(candidate, question)
      const [message] = readMessages(response.body)
      if (message !== undefined) return message
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      lastError ??= error
    }
  }
  throw lastError ?? new AdminError(`no message has the id ${msgId}`)
}

function offsetIdParts(msgId: string): ReturnType<typeof parseOffsetMessageId> {
  try {
    return parseOffsetMessageId(msgId)
  } catch {
    const hint = 'for an id made by a client use queryMsgByUniqueKey'
    throw new UsageError(`'${msgId}' is not an offset message id (32 or 56 hex digits); ${hint}`)
  }
}

/**
 * The replica in the id, then the others of its broker group, which store the message at the same
 * offset.
 */
async function candidateAddresses(admin: Admin, home: string, topic: string): Promise<string[]> {
  const route = await findRoute(admin, topic)
  const siblings = route?.brokers.find((broker) => [...broker.addresses.values()].includes(home))
  const only = route?.brokers.length === 1 ? route.brokers[0] : undefined
  return [...new Set([home, ...((siblings ?? only)?.addresses.values() ?? [])])]
}

interface KeyOptions {
  readonly topic: string
  readonly msgKey: string
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
  readonly maxNum?: number
  readonly keyType?: string
  readonly lastKey?: string
}

export const queryMsgByKey: AdminCommand<KeyOptions> = {
  name: 'queryMsgByKey',
  summary: 'List the newest messages of a topic that have a key.',
  options: [
    OPTION.topic,
    { flags: '-k, --msgKey <key>', description: 'message key', required: true },
    {
      flags: '-b, --beginTimestamp <ms>',
      description: 'stored at this time or later',
      parse: count(0),
    },
    {
      flags: '-e, --endTimestamp <ms>',
      description: 'stored at this time or before',
      parse: count(0),
    },
    {
      flags: '-m, --maxNum <count>',
      description: `maximum number of messages (default: ${KEY_LIMIT})`,
      parse: count(1),
    },
    {
      flags: '-p, --keyType <type>',
      description: 'K: search keys, T: search tags (default: K)',
      parse: oneOf('K', 'T'),
    },
    { flags: '-l, --lastKey <key>', description: 'for paging: the last key of the previous page' },
    CLUSTER,
  ],
  example: 'queryMsgByKey -t TopicTest -k order-17',
  async run(admin, options) {
    const keyType = options.keyType ?? 'K'
    const messages = await query(admin, options.topic, {
      key: options.msgKey,
      maxNum: options.maxNum ?? KEY_LIMIT,
      beginTimestamp: options.beginTimestamp ?? 0,
      endTimestamp: options.endTimestamp ?? NO_END,
      _UNIQUE_KEY_QUERY: false,
      indexType: keyType,
      lastKey: options.lastKey,
    })
    const found = messages.filter((message) => {
      if (keyType === 'T') return message.tags === options.msgKey
      return message.keys?.split(' ').includes(options.msgKey)
    })
    const empty = `no message of ${options.topic} has the key ${options.msgKey}`
    return { json: found, sections: [messageTable(found, empty)] }
  },
}

interface UniqueKeyOptions {
  readonly topic: string
  readonly msgId: string
  readonly showAll?: boolean
  readonly startTime?: number
  readonly endTime?: number
}

export const queryMsgByUniqueKey: AdminCommand<UniqueKeyOptions> = {
  name: 'queryMsgByUniqueKey',
  summary: 'Show the message with a unique id, the msgId that producers report.',
  options: [
    { flags: '-i, --msgId <id>', description: 'unique message id', required: true },
    OPTION.topic,
    { flags: '-a, --showAll', description: `all with this id, at most ${UNIQUE_KEY_LIMIT}` },
    { flags: '-s, --startTime <ms>', description: 'stored at this time or later', parse: count(0) },
    { flags: '-e, --endTime <ms>', description: 'stored at this time or before', parse: count(0) },
    CLUSTER,
  ],
  example: 'queryMsgByUniqueKey -t TopicTest -i 7F0000015F7C18B4AAC2000000000000',
  async run(admin, { topic, msgId, showAll, startTime, endTime }) {
    const messages = await query(admin, topic, {
      key: msgId,
      maxNum: UNIQUE_KEY_LIMIT,
      beginTimestamp: startTime ?? 0,
      endTimestamp: endTime ?? NO_END,
      _UNIQUE_KEY_QUERY: true,
      indexType: 'U',
    })
    const found = messages.filter(({ properties }) => properties[PropertyName.UNIQ_KEY] === msgId)
    if (found.length === 0) {
      const hint = 'an id of 32 digits may be an offset id: try queryMsgById'
      throw new AdminError(`no message of ${topic} has the unique id ${msgId}`, hint)
    }
    const shown: TrackedMessage[] = []
    for (const message of showAll === true ? found : found.slice(0, 1)) {
      shown.push(await tracked(admin, message))
    }
    return { json: shown, sections: shown.flatMap(trackedSections) }
  },
}

type QueryFields = Record<string, string | number | bigint | boolean | undefined>

/** Queries every broker of the topic. */
export async function query(
  admin: Admin,
  topic: string,
  fields: QueryFields,
): Promise<MessageFacts[]> {
  const { brokers } = await routeOf(admin, topic)
  const messages: MessageFacts[] = []
  for (const broker of brokers) {
    const address = respondingAddress(broker)
    if (address === undefined) continue
    const response: RemotingCommand = await admin.invokeBroker(address, {
      code: RequestCode.QUERY_MESSAGE,
      ext: { topic, ...fields },
      accept: [ResponseCode.QUERY_NOT_FOUND],
    })
    if (response.code === ResponseCode.SUCCESS) messages.push(...readMessages(response.body))
  }
  return messages
}

/** A table with one message per line. */
export function messageTable(messages: readonly MessageFacts[], empty: string): Section {
  return {
    kind: 'table',
    columns: columns('Message ID', '>Queue', '>Offset', 'Tags', 'Keys', 'Stored', 'Body'),
    rows: messages.map((message) => [
      message.messageId,
      message.queueId,
      message.queueOffset,
      message.tags,
      message.keys,
      formatTime(message.storeTimestamp),
      shorten(bodyText(message), SHOWN_BODY_LENGTH),
    ]),
    empty,
  }
}
