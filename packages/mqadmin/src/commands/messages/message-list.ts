/** queryMsgByTime: lists the messages of a topic by store time, newest first, in filtered pages. */
import { pushAll, shellWord } from '@ringledger/base'
import { type AdminCommand, count, OPTION } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import { formatTime, parseEndTime, parseTime } from '../../client/time.ts'
import type { Section } from '../../client/view.ts'
import { messageFilter } from '../../queries/message-filter.ts'
import { type MessagePage, newestMessages, type Span } from '../../queries/newest-messages.ts'
import { QUERY_LIMIT } from '../../queries/query-pages.ts'
import { warningSections } from '../../queries/topic-settings.ts'
import { heldCopies, undelivered } from '../../timeline/message-search.ts'
import { messageTable } from './message-query.ts'

interface Options {
  readonly topic: string
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
  readonly skip?: number
  readonly maxNum?: number
  readonly tag?: string
  readonly key?: string
  readonly property?: string
  readonly text?: string
  readonly undelivered?: boolean
}

const PAGE_MESSAGES = 50

export const queryMsgByTime: AdminCommand<Options> = {
  name: 'queryMsgByTime',
  summary: 'List the messages of all queues of a topic, newest first, optionally filtered.',
  options: [
    OPTION.topic,
    {
      flags: '-s, --beginTimestamp <time>',
      description: 'stored at this time or later',
      parse: parseTime,
    },
    {
      flags: '-e, --endTimestamp <time>',
      description: 'stored at this time or before',
      parse: parseEndTime,
    },
    {
      flags: '-m, --maxNum <count>',
      description: `maximum number of messages (default: ${PAGE_MESSAGES})`,
      parse: count(1),
    },
    {
      flags: '--skip <count>',
      description: 'for paging: number of messages at the end time that earlier pages covered',
      parse: count(0),
    },
    { flags: '--tag <tag>', description: 'only messages with this tag' },
    { flags: '--key <key>', description: 'only messages with this key' },
    { flags: '--property <name[=value]>', description: 'only messages with this property' },
    {
      flags: '--text <text>',
      description: 'only messages with this text in the body, in any case',
    },
    {
      flags: '--undelivered',
      description: 'with --key: first list its undelivered timer and half messages',
    },
  ],
  example: 'queryMsgByTime -t TopicTest -s 2026-01-31#08:00:00:000',
  async run(admin, options) {
    const { topic, beginTimestamp, endTimestamp, skip, maxNum = PAGE_MESSAGES } = options
    const span = {
      beginMs: beginTimestamp ?? 0,
      endMs: endTimestamp ?? Number.MAX_SAFE_INTEGER,
      skip: skip ?? 0,
    }
    const filter = messageFilter(options)
    const { key, tag } = options
    if (options.undelivered && !key) throw new UsageError('--undelivered needs --key')
    const warnings: string[] = []
    const range = { beginTimestamp: span.beginMs, endTimestamp: span.endMs, maxNum: QUERY_LIMIT }
    const held = options.undelivered
      ? await heldCopies(admin, topic, { key, ...range }, warnings)
      : []
    const page = await newestMessages(admin, topic, span, maxNum, { key, tag, filter })
    const waiting = await undelivered(admin, topic, held.filter(filter ?? Boolean), page.messages)
    const messages = [...waiting, ...page.messages]
    pushAll(warnings, page.warnings ?? [])
    const { next } = page
    const notes = [
      ...(filter ? [scanText(page)] : []),
      ...(next ? [`next page: ${nextCommand(options, next)}`] : []),
    ]
    const empty = filter
      ? 'no scanned message matches'
      : `${topic} has no message in that time range`
    return {
      json: filter
        ? { ...page, messages, ...(warnings.length > 0 && { warnings }) }
        : { messages, next },
      sections: [
        messageTable(messages, empty),
        ...notes.map((text): Section => ({ kind: 'text', text })),
        ...warningSections(warnings),
      ],
    }
  },
}

function scanText({ scannedCount, next }: MessagePage): string {
  const end = next ? `back to ${formatTime(next.endMs)}` : 'to the beginning of the time range'
  return `scanned ${amount(scannedCount, 'message', 'messages')}, ${end}`
}

function nextCommand(options: Options, next: Pick<Span, 'endMs' | 'skip'>): string {
  const { topic, beginTimestamp, tag, key, property, text } = options
  const pairs = Object.entries({
    ...{ '-t': topic, '-s': beginTimestamp, '-e': next.endMs, '--skip': next.skip },
    ...{ '--tag': tag, '--key': key, '--property': property, '--text': text },
  }).flatMap(([flag, value]) => (value === undefined ? [] : `${flag} ${shellWord(value)}`))
  const optionWords = pairs.join(' ')
  return `mqadmin queryMsgByTime ${optionWords}`
}
