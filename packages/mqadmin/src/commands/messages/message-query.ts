/** Finds messages by id or key, and shows their timelines. */

import { shorten } from '@ringledger/base'
import {
  isDlqTopic,
  isRetryTopic,
  PropertyName,
  parseOffsetMessageId,
  RequestCode,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, OPTION, oneOf } from '../../client/command.ts'
import { AdminError, NotFoundError, RejectedError, UsageError } from '../../client/errors.ts'
import { formatTime } from '../../client/time.ts'
import { columns, type Section } from '../../client/view.ts'
import { bodyText, type MessageFacts, readMessages } from '../../queries/messages.ts'
import { findRoute, listedBrokers, respondingAddresses } from '../../queries/queries.ts'
import { QUERY_LIMIT } from '../../queries/query-pages.ts'
import { type TimelineOptions, timelineOf } from '../../timeline/merged-timeline.ts'
import { type TrackedMessage, tracked, trackedSections } from '../../timeline/message-readers.ts'
import {
  byUniqueKey,
  type FoundMessage,
  holdOf,
  isSameMessage,
  NO_END,
  query,
  queryWithHeld,
  UNIQUE_KEY_LIMIT,
} from '../../timeline/message-search.ts'
import { timelineSections } from '../../timeline/timeline-view.ts'

const TIMELINE_LIMIT = 10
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
    const message = await tracked(admin, ofTopic(await messageById(admin, msgId, topic), topic))
    return { json: message, sections: trackedSections(message) }
  },
}

/** An offset id names a place in the log, which all topics share. @throws NotFoundError */
function ofTopic(message: MessageFacts, topic: string): MessageFacts {
  const { topic: stored, properties, offsetMessageId: id } = message
  // A producer gets the id of a held message, and a consumer that of a retry or a dead letter.
  const own = (holdOf(message) && properties[PropertyName.REAL_TOPIC]) || stored
  const isCopy = isRetryTopic(own) || isDlqTopic(own)
  const origins = isCopy ? [own, properties[PropertyName.RETRY_TOPIC] ?? ''] : []
  const lightTopics = properties[PropertyName.INNER_MULTI_DISPATCH]?.split(',') ?? []
  // The name of a POP retry topic ends with that of its topic.
  const isPopRetry = (name: string): boolean => isRetryTopic(name) && name.endsWith(topic)
  if ([stored, own, ...origins, ...lightTopics].includes(topic) || origins.some(isPopRetry))
    return message
  throw new NotFoundError(`${id} is a message of ${own}, not of ${topic}`)
}

/** The message with an offset message id. @throws AdminError, UsageError */
export async function messageById(
  admin: Admin,
  msgId: string,
  topic: string,
): Promise<MessageFacts> {
  const { address, port, physicalOffset } = offsetIdParts(msgId)
  const home = address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
  let lastError: AdminError | undefined
  for (const candidate of await candidateAddresses(admin, home, topic)) {
    try {
      const message = await messageAt(admin, candidate, topic, physicalOffset)
      if (message !== undefined) return message
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      lastError ??= error
    }
  }
  const message = await onAnyBrokerGroup(admin, msgId, topic)
  if (message !== undefined) return message
  const isAbsent = (error: AdminError): boolean =>
    error instanceof RejectedError && /can not find message/.test(error.reason)
  if (lastError !== undefined && !isAbsent(lastError)) throw lastError
  throw new NotFoundError(`no message has the id ${msgId}`, 'retention may have deleted it')
}

async function messageAt(
  admin: Admin,
  address: string,
  topic: string,
  offset: number,
): Promise<MessageFacts | undefined> {
  const request = { code: RequestCode.VIEW_MESSAGE_BY_ID, ext: { topic, offset } }
  return readMessages((await admin.invokeBroker(address, request)).body)[0]
}

/**
 * The replica in an id may be down, and then nothing says to which broker group it belongs. Every
 * replica stores the message with that id, so a message of another broker group is recognized.
 */
async function onAnyBrokerGroup(
  admin: Admin,
  msgId: string,
  topic: string,
): Promise<MessageFacts | undefined> {
  const { physicalOffset } = offsetIdParts(msgId)
  for (const address of respondingAddresses(await listedBrokers(admin))) {
    const message = await messageAt(admin, address, topic, physicalOffset).catch((error) => {
      if (!(error instanceof AdminError)) throw error
    })
    if (message?.offsetMessageId === msgId.toUpperCase()) return message
  }
  return undefined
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
 * offset. A group address comes after its replicas, because it may be down while they run.
 */
async function candidateAddresses(admin: Admin, home: string, topic: string): Promise<string[]> {
  const route = await findRoute(admin, topic)
  const behind = route?.brokers.find(({ groupAddress }) => groupAddress === home)
  if (behind !== undefined) return [...behind.addresses.values(), home]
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
  summary:
    'List the newest messages of a topic that have a key, also undelivered timer and half messages.',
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
      description: `maximum number of messages of each broker group (default: ${QUERY_LIMIT})`,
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
  async run(admin, options, progress) {
    const keyType = options.keyType ?? 'K'
    const search = keyType === 'K' ? queryWithHeld : query
    const fields = {
      key: options.msgKey,
      maxNum: options.maxNum ?? QUERY_LIMIT,
      beginTimestamp: options.beginTimestamp ?? 0,
      endTimestamp: options.endTimestamp ?? NO_END,
      _UNIQUE_KEY_QUERY: false,
      indexType: keyType,
      lastKey: options.lastKey,
    }
    const remarks: string[] = []
    const messages = await search(admin, options.topic, fields, remarks)
    for (const remark of remarks) progress?.write(`warning: ${remark}\n`)
    if (remarks.length > 0) progress?.write('queryMsgByTime has pages: use its --key or --tag\n')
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
    const messages = await queryWithHeld(admin, topic, {
      ...byUniqueKey(msgId),
      beginTimestamp: startTime ?? 0,
      endTimestamp: endTime ?? NO_END,
    })
    const found = messages.filter(({ properties }) => properties[PropertyName.UNIQ_KEY] === msgId)
    if (found.length === 0) {
      const hint = 'an id of 32 digits may be an offset id: try mqadmin queryMsgById'
      throw new NotFoundError(`no message of ${topic} has the unique id ${msgId}`, hint)
    }
    const shown: TrackedMessage[] = []
    for (const message of showAll === true ? found : found.slice(0, 1)) {
      shown.push(await tracked(admin, message))
    }
    return { json: shown, sections: shown.flatMap(trackedSections) }
  },
}

interface TimelineCommandOptions extends TimelineOptions {
  readonly topic: string
  readonly msgId?: string
  readonly msgKey?: string
  readonly maxNum?: number
}

export const messageTimeline: AdminCommand<TimelineCommandOptions> = {
  name: 'messageTimeline',
  summary: 'Show what happened to a message, and its status in each consumer group.',
  options: [
    OPTION.topic,
    { flags: '-i, --msgId <id>', description: 'unique message id or offset message id' },
    { flags: '-k, --msgKey <key>', description: 'message key, instead of an id' },
    { flags: '-g, --consumerGroup <group>', description: 'only this consumer group' },
    {
      flags: '-m, --maxNum <count>',
      description: `the newest so many messages with the key (default: ${TIMELINE_LIMIT})`,
      parse: count(1),
    },
    { flags: '--traceTopic <topic>', description: `trace topic (default: ${SystemTopic.TRACE})` },
  ],
  example: 'messageTimeline -t TopicTest -k order-17',
  async run(admin, { topic, msgId, msgKey, maxNum = TIMELINE_LIMIT, consumerGroup, traceTopic }) {
    const key = msgId ?? msgKey
    if (key === undefined || (msgId !== undefined && msgKey !== undefined)) {
      throw new UsageError('specify either -i id or -k key')
    }
    const messages = await messagesWith(admin, topic, key, msgId !== undefined)
    const shown = []
    for (const message of messages.slice(0, maxNum)) {
      const { messageId, offsetMessageId, keys, tags } = message
      const timeline = await timelineOf(admin, message, { consumerGroup, traceTopic })
      shown.push({ messageId, offsetMessageId, keys, tags, timeline })
    }
    const sections = shown.flatMap(({ messageId, keys, timeline }): Section[] => {
      const fields = [
        ['Message ID', messageId],
        ['Keys', keys],
      ] as const
      return timelineSections(timeline, fields)
    })
    if (messages.length > maxNum) {
      sections.push({ kind: 'text', text: 'older messages have this key too: raise --maxNum' })
    }
    return { json: shown, sections }
  },
}

/** Each message once, the newest first. @throws AdminError if there is none */
async function messagesWith(
  admin: Admin,
  topic: string,
  key: string,
  isId: boolean,
): Promise<MessageFacts[]> {
  const fields = { key, maxNum: QUERY_LIMIT, beginTimestamp: 0, endTimestamp: NO_END }
  const found = (await queryWithHeld(admin, topic, fields))
    .filter((message) =>
      isId ? message.messageId === key : message.keys?.split(' ').includes(key),
    )
    .filter((message, at, all) => all.findIndex((other) => isSameMessage(other, message)) === at)
  if (found.length > 0)
    return found.sort((left, right) => right.storeTimestamp - left.storeTimestamp)
  // Both kinds of id can have 32 digits.
  const byOffset = isId && isOffsetId(key) ? await onAnyBrokerGroup(admin, key, topic) : undefined
  if (byOffset !== undefined) return [ofTopic(byOffset, topic)]
  throw new NotFoundError(
    `no message of ${topic} has the ${isId ? 'id' : 'key'} ${key}`,
    'it was not stored, or retention has deleted it',
  )
}

function isOffsetId(id: string): boolean {
  try {
    parseOffsetMessageId(id)
    return true
  } catch {
    return false
  }
}

/** A table with one message per line. */
export function messageTable(messages: readonly FoundMessage[], empty: string): Section {
  const hasHeld = messages.some(({ heldAs }) => heldAs !== undefined)
  return {
    kind: 'table',
    columns: columns(
      'Message ID',
      '>Queue',
      '>Offset',
      'Tags',
      'Keys',
      'Stored',
      ...(hasHeld ? ['Undelivered'] : []),
      'Body',
    ),
    rows: messages.map((message) => [
      message.messageId,
      message.queueId,
      message.queueOffset,
      message.tags,
      message.keys,
      formatTime(message.storeTimestamp),
      ...(hasHeld ? [message.heldAs?.toLowerCase()] : []),
      shorten(bodyText(message), SHOWN_BODY_LENGTH),
    ]),
    empty,
  }
}
