/** queryMsgTraceById: shows which clients sent and consumed a message. */
import { SystemTopic } from '@ringledger/protocol'
import { type AdminCommand, count } from '../../client/command.ts'
import { formatTime } from '../../client/time.ts'
import { columns } from '../../client/view.ts'
import { findTraces, REPORT_LIMIT, type TraceRange } from '../../timeline/traces.ts'

interface TraceOptions extends TraceRange {
  readonly msgId: string
  readonly traceTopic?: string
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
  async run(admin, { msgId, traceTopic, ...range }) {
    const traces = await findTraces(admin, traceTopic ?? SystemTopic.TRACE, msgId, range)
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
