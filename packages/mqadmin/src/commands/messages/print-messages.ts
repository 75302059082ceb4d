/**
 * queryMsgByOffset, printMsg, printMsgByQueue and queryCq: read messages and consume queue entries
 * in queue order, without joining a consumer group or changing its offsets.
 */
import { type Cell, shellWord, shorten } from '@ringledger/base'
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import {
  type AdminCommand,
  count,
  OPTION,
  type OptionSpec,
  trueOrFalse,
} from '../../client/command.ts'
import { AdminError, UsageError } from '../../client/errors.ts'
import { formatTime, parseTime } from '../../client/time.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import { bodyText, type MessageFacts } from '../../queries/messages.ts'
import { pull } from '../../queries/pulls.ts'
import { respondingAddress, routeOf } from '../../queries/queries.ts'
import { tracked, trackedSections } from '../../timeline/message-readers.ts'
import { messagesOf } from './message-move.ts'

/** All are held in memory before they are shown. */
const MOST_MESSAGES = 10_000
const SHOWN_BODY_LENGTH = 200

interface OffsetOptions {
  readonly topic: string
  readonly brokerName: string
  readonly queueId: number
  readonly offset: number
}

export const queryMsgByOffset: AdminCommand<OffsetOptions> = {
  name: 'queryMsgByOffset',
  summary: 'Show the message at an offset of a queue.',
  options: [
    OPTION.topic,
    { flags: '-b, --brokerName <name>', description: 'broker name', required: true },
    { flags: '-i, --queueId <id>', description: 'queue id', required: true, parse: count(0) },
    {
      flags: '-o, --offset <offset>',
      description: 'queue offset',
      required: true,
      parse: count(0),
    },
    { flags: '-f, --bodyFormat <format>', description: 'has no effect: the body is shown as text' },
    { flags: '-r, --routeTopic <topic>', description: 'accepted but not needed' },
  ],
  example: 'queryMsgByOffset -t TopicTest -b RaftNode00 -i 0 -o 17',
  async run(admin, { topic, brokerName, queueId, offset }) {
    const { brokers } = await routeOf(admin, topic)
    const broker = brokers.find(({ name }) => name === brokerName)
    const address = broker === undefined ? undefined : respondingAddress(broker)
    if (address === undefined) {
      const names = brokers.map(({ name }) => name).join(', ')
      throw new AdminError(
        `the broker ${brokerName} does not serve ${topic}`,
        `brokers that do: ${names}`,
      )
    }
    const { messages, next } = await pull(admin, { topic, address, queueId }, offset, 1)
    const [found] = messages
    if (found?.queueOffset !== offset) {
      const hint = `show its minimum and maximum offset with: mqadmin topicStatus -t ${shellWord(topic)}`
      const where = next === offset ? 'has not reached that offset' : 'continues at another offset'
      throw new AdminError(`no message is at offset ${offset}: the queue ${where}`, hint)
    }
    const message = await tracked(admin, found)
    return { json: message, sections: trackedSections(message) }
  },
}

interface PrintOptions {
  readonly topic: string
  readonly brokerName?: string
  readonly queueId?: number
  readonly charsetName?: TextDecoder
  readonly subExpression?: string
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
  readonly print?: boolean
  readonly printBody?: boolean
  readonly calculate?: boolean
}

const PRINT_OPTIONS: readonly OptionSpec[] = [
  {
    flags: '-c, --charsetName <charset>',
    description: 'character set of the bodies: UTF-8, GBK, … (default: UTF-8)',
    parse: decoderOf,
  },
  { flags: '-s, --subExpression <tags>', description: 'only these tags: TagA || TagB' },
  {
    flags: '-b, --beginTimestamp <time>',
    description: 'stored at this time or later: milliseconds or yyyy-MM-dd#HH:mm:ss:SSS',
    parse: parseTime,
  },
  { flags: '-e, --endTimestamp <time>', description: 'stored before this time', parse: parseTime },
  { flags: '-d, --printBody <flag>', description: 'false: omit the bodies', parse: trueOrFalse },
]

export const printMsg: AdminCommand<PrintOptions> = {
  name: 'printMsg',
  summary: 'Print the messages of a topic, queue by queue, with their bodies.',
  options: [
    OPTION.topic,
    ...PRINT_OPTIONS,
    { flags: '-l, --lmqParentTopic <topic>', description: 'accepted but not needed' },
  ],
  example: 'printMsg -t TopicTest -s "TagA || TagB"',
  run: print,
}

export const printMsgByQueue: AdminCommand<PrintOptions> = {
  name: 'printMsgByQueue',
  summary: 'Print the messages of one queue, or count them by tag.',
  options: [
    OPTION.topic,
    { flags: '-a, --brokerName <name>', description: 'broker name', required: true },
    { flags: '-i, --queueId <id>', description: 'queue id', required: true, parse: count(0) },
    ...PRINT_OPTIONS,
    { flags: '-p, --print <flag>', description: 'false: omit the messages', parse: trueOrFalse },
    { flags: '-f, --calculate <flag>', description: 'true: count by tag', parse: trueOrFalse },
  ],
  example: 'printMsgByQueue -t TopicTest -a RaftNode00 -i 0 -f true',
  run: print,
}

function decoderOf(charset: string): TextDecoder {
  try {
    return new TextDecoder(charset)
  } catch {
    throw new UsageError(`'${charset}' is not a supported character set`)
  }
}

async function print(admin: Admin, options: PrintOptions): Promise<View> {
  const { topic, subExpression, print: isPrinted, printBody, calculate } = options
  const read = await messagesOf(admin, options, MOST_MESSAGES)
  const tags = tagsIn(subExpression)
  const messages = read.filter((message) => tags?.has(message.tags ?? '') ?? true)
  const sections: Section[] = []
  if (isPrinted !== false) {
    sections.push({
      kind: 'table',
      columns: columns('Broker', '>Queue', '>Offset', 'Message ID', 'Tags', 'Stored', 'Body'),
      rows: messages.map((message): Cell[] => [
        message.storeHost,
        message.queueId,
        message.queueOffset,
        message.messageId,
        message.tags,
        formatTime(message.storeTimestamp),
        printBody === false ? undefined : shorten(decoded(message, options), SHOWN_BODY_LENGTH),
      ]),
      empty: `no message in ${topic}`,
    })
  }
  if (calculate === true) sections.push(countsOf(messages))
  if (read.length === MOST_MESSAGES) {
    const last = read.at(-1)?.queueId
    const text = `These are the first ${MOST_MESSAGES}, up to queue ${last}: continue with -b and -e, or printMsgByQueue.`
    sections.push({ kind: 'text', text })
  }
  return { json: messages, sections }
}

/** Undefined: all. */
function tagsIn(expression: string | undefined): ReadonlySet<string> | undefined {
  if (expression === undefined || expression.trim() === '*') return undefined
  return new Set(expression.split('||').map((tag) => tag.trim()))
}

function decoded(message: MessageFacts, { charsetName }: PrintOptions): string {
  if (charsetName === undefined || message.bodyBase64 === undefined) return bodyText(message)
  return charsetName.decode(Buffer.from(message.bodyBase64, 'base64'))
}

function countsOf(messages: readonly MessageFacts[]): Section {
  const counts = new Map<string | undefined, number>()
  for (const { tags } of messages) counts.set(tags, (counts.get(tags) ?? 0) + 1)
  const rows = [...counts].sort(([, left], [, right]) => right - left)
  return { kind: 'table', columns: columns('Tag', '>Messages'), rows, empty: 'nothing to count' }
}

interface UnitOptions {
  readonly topic: string
  readonly queue: number
  readonly index: number
  readonly count?: number
  readonly broker?: string
  readonly consumer?: string
}

const DEFAULT_UNITS = 10

export const queryCq: AdminCommand<UnitOptions> = {
  name: 'queryCq',
  summary: 'Show consume queue entries: the physical offsets of the messages of a queue.',
  options: [
    OPTION.topic,
    { flags: '-q, --queue <id>', description: 'queue id', required: true, parse: count(0) },
    {
      flags: '-i, --index <offset>',
      description: 'first queue offset',
      required: true,
      parse: count(0),
    },
    {
      flags: '-c, --count <count>',
      description: `maximum number of entries (default: ${DEFAULT_UNITS})`,
      parse: count(1),
    },
    {
      flags: '-b, --broker <address>',
      description: 'host:port (default: the first broker of the topic)',
    },
    {
      flags: '-g, --consumer <group>',
      description: 'also show which messages pass the filter of this consumer group',
    },
  ],
  example: 'queryCq -t TopicTest -q 0 -i 0',
  async run(admin, { topic, queue, index, count: most, broker, consumer }) {
    const address = broker ?? (await routeOf(admin, topic)).brokers.map(respondingAddress)[0]
    const response = await admin.invokeBroker(address ?? '', {
      code: RequestCode.QUERY_CONSUME_QUEUE,
      ext: { topic, queueId: queue, index, count: most ?? DEFAULT_UNITS, consumerGroup: consumer },
    })
    const json = asJsonObject(parseJsonBody(response.body), 'the queue')
    const units = (Array.isArray(json.queueData) ? json.queueData : []).map((value) => {
      return asJsonObject(value, 'a consume queue entry')
    })
    const first = Math.max(index, Number(json.minQueueIndex))
    return {
      json,
      sections: [
        {
          kind: 'fields',
          fields: [
            ['Min offset', Number(json.minQueueIndex)],
            ['Max offset', Number(json.maxQueueIndex)],
          ],
        },
        {
          kind: 'table',
          columns: columns('>Offset', '>Log offset', '>Bytes', '>Tags code', 'Matches the filter'),
          rows: units.map((unit, at) => [
            first + at,
            Number(unit.physicOffset),
            Number(unit.physicSize),
            String(unit.tagsCode),
            consumer === undefined ? undefined : String(unit.eval),
          ]),
          empty: 'the queue has no message at that offset',
        },
      ],
    }
  },
}
