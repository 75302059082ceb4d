/** stuckMessages: lists the messages on which a leader's background work fails, and gives them up. */

import type { StuckMessage, StuckMessageReport } from '@ringledger/protocol'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { AdminCommand } from '../../client/command.ts'
import { UsageError } from '../../client/errors.ts'
import { columns, type Section } from '../../client/view.ts'

/** The leader waits up to 10 s for the commit. */
const TIMEOUT_MS = 30_000

interface Options {
  readonly brokerAddr: string
  readonly giveUp?: string
  readonly yes?: boolean
}

export const stuckMessages: AdminCommand<Options> = {
  name: 'stuckMessages',
  summary: 'List or give up the messages whose retry, timer or check-back keeps failing.',
  options: [
    { flags: '-b, --brokerAddr <address>', description: 'the leader, host:port', required: true },
    { flags: '--giveUp <ids>', description: 'with commas between them, or all; needs --yes' },
    { flags: '--yes', description: 'confirm --giveUp, which cannot be undone' },
  ],
  example: 'stuckMessages -b 127.0.0.1:30911 --giveUp timer:4144 --yes',
  async run(admin, { brokerAddr, giveUp, yes = false }) {
    if (giveUp !== undefined && !yes) {
      throw new UsageError('nothing was changed: add --yes to lose these messages permanently')
    }
    const ask = async (ids: string): Promise<StuckMessageReport> => {
      const request = { code: RequestCode.GIVE_UP_MESSAGES, ext: { ids }, timeoutMs: TIMEOUT_MS }
      const { body } = await admin.invokeBroker(brokerAddr, request)
      return parseJsonBody(body) as unknown as StuckMessageReport
    }
    const listed = giveUp === 'all' ? (await ask('')).stuck : undefined
    const json = await ask(listed?.map(({ id }) => id).join(',') ?? giveUp ?? '')
    const lines = [
      ...json.givenUp.map(({ id }) => `gave up ${id}`),
      ...(json.isComplete ? [] : ['more messages may be stuck; they are listed as these leave']),
    ]
    const text: Section[] = lines.length === 0 ? [] : [{ kind: 'text', text: lines.join('\n') }]
    return { json, sections: [tableOf(json.stuck), ...text] }
  },
}

function tableOf(stuck: readonly StuckMessage[]): Section {
  return {
    kind: 'table',
    columns: columns('Id', 'Topic', '>Queue', '>Offset', 'Offset message id', '>Failures', 'Error'),
    rows: stuck.map(({ id, topic, queueId, queueOffset, offsetMessageId, failures, error }) => {
      return [id, topic, queueId, queueOffset, offsetMessageId, failures, error]
    }),
    empty: 'no message is stuck',
  }
}
