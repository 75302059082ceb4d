/**
 * sendMessage and consumeMessage: send one message, and read messages without changing any consumer
 * offset.
 */

import { randomInt } from 'node:crypto'
import { shellWord } from '@ringledger/base'
import { PropertyName, READER_GROUP, RequestCode, UniqueIds } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, OPTION, trueOrFalse } from '../../client/command.ts'
import { AdminError, UsageError } from '../../client/errors.ts'
import { parseTime } from '../../client/time.ts'
import { columns } from '../../client/view.ts'
import type { MessageFacts } from '../../queries/messages.ts'
import { MESSAGES_PER_PULL, pull, type ReadableQueue } from '../../queries/pulls.ts'
import { type Broker, respondingAddress, routeOf, writableQueues } from '../../queries/queries.ts'
import { STORED, sendAsClient } from '../../queries/send.ts'
import { messageTable } from './message-query.ts'

interface SendOptions {
  readonly topic: string
  readonly body: string
  readonly key?: string
  readonly tags?: string
  readonly broker?: string
  readonly qid?: number
  readonly mustExist?: boolean
}

export const sendMessage: AdminCommand<SendOptions> = {
  name: 'sendMessage',
  summary: 'Send one message.',
  options: [
    OPTION.topic,
    { flags: '-p, --body <text>', description: 'message body', required: true },
    { flags: '-k, --key <keys>', description: 'keys, separated by spaces' },
    { flags: '-c, --tags <tag>', description: 'tag' },
    { flags: '-b, --broker <name>', description: 'to this broker name' },
    { flags: '-i, --qid <id>', description: 'to this queue (with -b)', parse: count(0) },
    { flags: '--mustExist', description: 'fail instead of creating a missing topic' },
    {
      flags: '-m, --msgTraceEnable <flag>',
      description: 'only false is supported: no trace is written',
      parse: trueOrFalse,
    },
  ],
  example: 'sendMessage -t TopicTest -p "hello world"',
  async run(admin, options) {
    const target = await targetOf(admin, options)
    const uniqueId = new UniqueIds(Buffer.from([127, 0, 0, 1]), process.pid).next(Date.now())
    const response = await sendAsClient(admin, target.broker, {
      topic: options.topic,
      queueId: target.queueId,
      bornTimestampMs: Date.now(),
      flag: 0,
      properties: propertiesOf(options, uniqueId),
      body: Buffer.from(options.body),
      mustExist: options.mustExist,
    })
    const sent = {
      broker: target.broker.name,
      queueId: Number(response.ext.queueId),
      queueOffset: Number(response.ext.queueOffset),
      result: STORED[response.code],
      messageId: uniqueId,
      offsetMessageId: response.ext.msgId,
    }
    return {
      json: sent,
      sections: [
        {
          kind: 'table',
          columns: columns('Broker', '>Queue', '>Offset', 'Result', 'Message ID', 'Offset ID'),
          rows: [
            [
              sent.broker,
              sent.queueId,
              sent.queueOffset,
              sent.result,
              sent.messageId,
              sent.offsetMessageId,
            ],
          ],
          empty: '',
        },
      ],
    }
  },
}

interface Target {
  broker: Broker
  queueId: number
}

async function targetOf(admin: Admin, options: SendOptions): Promise<Target> {
  const { topic, broker, qid } = options
  if (qid !== undefined && broker === undefined) {
    throw new UsageError('-i needs -b: a queue id belongs to one broker')
  }
  if (options.mustExist) await routeOf(admin, topic)
  const all = await writableQueues(admin, topic)
  const usable = all.filter((target) => broker === undefined || target.broker.name === broker)
  const chosen = usable[usable.length > 1 ? randomInt(usable.length) : 0]
  if (chosen === undefined) {
    const names = all.map((target) => target.broker.name).join(', ')
    throw new AdminError(
      `the broker ${broker} does not serve ${topic}`,
      `brokers that do: ${names}`,
    )
  }
  const queueId = qid ?? randomInt(Math.max(1, chosen.queueCount))
  return { broker: chosen.broker, queueId }
}

function propertiesOf({ key, tags }: SendOptions, uniqueId: string): Map<string, string> {
  return new Map([
    [PropertyName.UNIQ_KEY, uniqueId],
    [PropertyName.WAIT, 'true'],
    // Subscriptions and searches never have spaces around a tag or a key.
    [PropertyName.KEYS, key?.trim().replace(/\s+/g, ' ') ?? ''],
    [PropertyName.TAGS, tags?.trim() ?? ''],
  ])
}

interface ReadOptions {
  readonly topic: string
  readonly brokerName?: string
  readonly queueId?: number
  readonly offset?: number
  readonly consumerGroup?: string
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
}

interface ConsumeOptions extends ReadOptions {
  readonly MessageNumber?: number
}

const DEFAULT_MESSAGES = 128

export const consumeMessage: AdminCommand<ConsumeOptions> = {
  name: 'consumeMessage',
  summary: 'Read messages of a topic without changing any consumer offset.',
  options: [
    OPTION.topic,
    { flags: '-b, --brokerName <name>', description: 'only from this broker name' },
    { flags: '-i, --queueId <id>', description: 'only this queue (with -b)', parse: count(0) },
    { flags: '-o, --offset <offset>', description: 'from this offset (with -i)', parse: count(0) },
    {
      flags: '-c, --MessageNumber <count>',
      description: `maximum number of messages (default: ${DEFAULT_MESSAGES})`,
      parse: count(1),
    },
    {
      flags: '-g, --consumerGroup <group>',
      description: `read as this consumer group (default: ${READER_GROUP})`,
    },
    {
      flags: '-s, --beginTimestamp <time>',
      description: 'stored at this time or later',
      parse: parseTime,
    },
    {
      flags: '-e, --endTimestamp <time>',
      description: 'stored before this time',
      parse: parseTime,
    },
  ],
  example: 'consumeMessage -t TopicTest -c 10',
  async run(admin, options) {
    if (options.queueId !== undefined && options.brokerName === undefined) {
      throw new UsageError('-i needs -b: a queue id belongs to one broker')
    }
    if (options.offset !== undefined && options.queueId === undefined) {
      throw new UsageError('-o needs -i: an offset belongs to one queue')
    }
    const messages = await messagesOf(admin, options, options.MessageNumber ?? DEFAULT_MESSAGES)
    const empty = `no message in ${options.topic}`
    return { json: messages, sections: [messageTable(messages, empty)] }
  },
}

/** The first `wanted` messages that match the options, queue by queue. @throws AdminError */
export async function messagesOf(
  admin: Admin,
  options: ReadOptions,
  wanted: number,
): Promise<MessageFacts[]> {
  const messages: MessageFacts[] = []
  for (const queue of await readableQueues(admin, options)) {
    if (messages.length >= wanted) break
    await readQueue(admin, options, queue, wanted, messages)
  }
  return messages
}

async function readableQueues(admin: Admin, options: ReadOptions): Promise<ReadableQueue[]> {
  const { topic, brokerName, queueId } = options
  const route = await routeOf(admin, topic)
  const queues: ReadableQueue[] = []
  for (const data of route.queues) {
    if (brokerName !== undefined && data.brokerName !== brokerName) continue
    const broker = route.brokers.find(({ name }) => name === data.brokerName)
    const address = broker === undefined ? undefined : respondingAddress(broker)
    if (address === undefined) continue
    for (let id = 0; id < data.readQueueNums; id++) {
      if (queueId === undefined || queueId === id) queues.push({ topic, address, queueId: id })
    }
  }
  if (queues.length > 0) return queues
  const hint = `list its queues with: mqadmin topicRoute -t ${shellWord(topic)}`
  throw new AdminError(`${topic} has no queue to read from that matches the options`, hint)
}

/** Adds messages of one queue to `messages` until there are `wanted` or the queue ends. */
async function readQueue(
  admin: Admin,
  options: ReadOptions,
  queue: ReadableQueue,
  wanted: number,
  messages: MessageFacts[],
): Promise<void> {
  const end = await offsetAt(
    admin,
    options,
    queue,
    options.endTimestamp,
    RequestCode.GET_MAX_OFFSET,
  )
  let next =
    options.offset ??
    (await offsetAt(admin, options, queue, options.beginTimestamp, RequestCode.GET_MIN_OFFSET))
  while (next < end && messages.length < wanted) {
    const most = Math.min(MESSAGES_PER_PULL, wanted - messages.length)
    const pulled = await pull(admin, queue, next, most, options.consumerGroup)
    for (const message of pulled.messages) {
      if (message.queueOffset < end && messages.length < wanted) messages.push(message)
    }
    if (pulled.next <= next) return
    next = pulled.next
  }
}

/**
 * The queue offset for a time. Without a time, the minimum or maximum offset, depending on the
 * request code `bound`.
 */
async function offsetAt(
  admin: Admin,
  { topic }: ReadOptions,
  { address, queueId }: ReadableQueue,
  timestamp: number | undefined,
  bound: number,
): Promise<number> {
  const code = timestamp === undefined ? bound : RequestCode.SEARCH_OFFSET_BY_TIMESTAMP
  const response = await admin.invokeBroker(address, { code, ext: { topic, queueId, timestamp } })
  return Number(response.ext.offset)
}
