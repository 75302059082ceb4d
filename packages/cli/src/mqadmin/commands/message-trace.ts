/**
 * queryMsgTraceById: shows which clients sent and consumed a message. Clients with message trace
 * enabled write text records to a trace topic: fields end with 0x01, records with 0x02.
 */
import { SystemTopic } from '@ringledger/protocol'
import { type AdminCommand, count } from '../command.ts'
import type { MessageFacts } from '../messages.ts'
import { formatTime } from '../time.ts'
import { columns } from '../view.ts'
import { NO_END, query } from './message-query.ts'

const FIELD_END = '\u0001'
const REPORT_END = '\u0002'
const REPORT_LIMIT = 64

/** One trace record. A field that the client did not send is undefined. */
interface Trace {
  readonly type: string
  readonly group: string | undefined
  readonly clientHost: string
  readonly timestamp: number | undefined
  readonly costMs: number | undefined
  readonly success: boolean | undefined
}

/** The field positions for one type of trace record. */
interface FieldPositions {
  readonly messageId: number
  readonly group: number
  readonly timestamp: number
  readonly costMs?: number
  readonly success?: number
}

const POSITIONS: ReadonlyMap<string, FieldPositions> = new Map<string, FieldPositions>([
  ['SubBefore', { messageId: 5, group: 3, timestamp: 1 }],
  ['SubAfter', { messageId: 2, group: 8, timestamp: 7, costMs: 3, success: 4 }],
  ['EndTransaction', { messageId: 5, group: 3, timestamp: 1 }],
  ['Recall', { messageId: 5, group: 3, timestamp: 1, success: 6 }],
])

/** Old clients omit the offset id, which precedes `success`. */
function positionsOf(fields: readonly string[]): FieldPositions | undefined {
  const [type = ''] = fields
  if (type !== 'Pub') return POSITIONS.get(type)
  const success = fields.length === 13 ? 12 : 13
  return { messageId: 5, group: 3, timestamp: 1, costMs: 10, success }
}

interface TraceOptions {
  readonly msgId: string
  readonly traceTopic?: string
  readonly beginTimestamp?: number
  readonly endTimestamp?: number
  readonly maxNum?: number
}

export const queryMsgTraceById: AdminCommand<TraceOptions> = {
  name: 'queryMsgTraceById',
  summary: 'Show the trace of a message: which clients with message trace on sent and consumed it.',
  options: [
    { flags: '-i, --msgId <id>', description: 'unique message id', required: true },
    {
      flags: '-t, --traceTopic <topic>',
      description: `trace topic (default: ${SystemTopic.TRACE})`,
    },
    {
      flags: '-b, --beginTimestamp <ms>',
      description: 'reported at this time or later',
      parse: count(0),
    },
    {
      flags: '-e, --endTimestamp <ms>',
      description: 'reported at this time or before',
      parse: count(0),
    },
    {
      flags: '-c, --maxNum <count>',
      description: `maximum number of trace messages to search (default: ${REPORT_LIMIT})`,
      parse: count(1),
    },
  ],
  example: 'queryMsgTraceById -i 7F0000015F7C18B4AAC2000000000000',
  async run(admin, { msgId, traceTopic, beginTimestamp, endTimestamp, maxNum }) {
    const messages = await query(admin, traceTopic ?? SystemTopic.TRACE, {
      key: msgId,
      maxNum: maxNum ?? REPORT_LIMIT,
      beginTimestamp: beginTimestamp ?? 0,
      endTimestamp: endTimestamp ?? NO_END,
      _UNIQUE_KEY_QUERY: false,
    })
    const traces = messages.flatMap((message) => tracesIn(message, msgId))
    traces.sort((left, right) => (left.timestamp ?? 0) - (right.timestamp ?? 0))
    return {
      json: traces,
      sections: [
        {
          kind: 'table',
          columns: columns('Type', 'Client group', 'Client', 'Time', '>Cost', 'Result'),
          rows: traces.map(({ type, group, clientHost, timestamp, costMs, success }) => [
            type,
            group,
            clientHost,
            timestamp === undefined ? undefined : formatTime(timestamp),
            costMs === undefined ? undefined : `${costMs} ms`,
            success === undefined ? undefined : success ? 'success' : 'failed',
          ]),
          empty: `no trace found for the message ${msgId}`,
        },
      ],
    }
  },
}

function tracesIn({ body, bornHost }: MessageFacts, msgId: string): Trace[] {
  const traces: Trace[] = []
  for (const report of (body ?? '').split(REPORT_END)) {
    const fields = report.split(FIELD_END)
    const positions = positionsOf(fields)
    if (positions === undefined || fields[positions.messageId] !== msgId) continue
    const { costMs, success } = positions
    traces.push({
      type: fields[0] ?? '',
      group: fields[positions.group],
      clientHost: bornHost,
      timestamp: numberIn(fields[positions.timestamp]),
      costMs: costMs === undefined ? undefined : numberIn(fields[costMs]),
      success: success === undefined ? undefined : fields[success] === 'true',
    })
  }
  return traces
}

function numberIn(text: string | undefined): number | undefined {
  const number = Number(text || Number.NaN)
  return Number.isSafeInteger(number) ? number : undefined
}
