/** giveUpEntry: lists what a corrupt log entry without a copy has cost, and lets everything pass it. */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { AdminCommand } from '../../client/command.ts'
import { ExitCode, UsageError } from '../../client/errors.ts'
import { columns, type Section } from '../../client/view.ts'
import { YES } from './tier-request.ts'

/** The replica lists its backup, and searches every consume queue. */
const TIMEOUT_MS = 600_000

interface Options {
  readonly brokerAddr: string
  readonly position: string
  readonly yes?: boolean
  readonly force?: boolean
}

interface Result {
  readonly outcome: 'repaired' | 'unchanged' | 'givenUp'
  readonly isDispatched: boolean
  readonly isRecorded?: boolean
  readonly silentIds: readonly string[]
  readonly bucketProblem: string
  readonly queues: readonly {
    topic: string
    queueId: number
    fromOffset: number
    toOffset: number
    waiting: [group: string, offset: number][]
  }[]
}

export const giveUpEntry: AdminCommand<Options> = {
  name: 'giveUpEntry',
  summary: 'Give up a corrupt log entry that neither a replica nor the bucket has.',
  options: [
    { flags: '-b, --brokerAddr <address>', description: 'the replica, host:port', required: true },
    {
      flags: '-p, --position <position>',
      description: 'of the entry, as doctor names it',
      required: true,
    },
    YES,
    { flags: '--force', description: 'even if a replica or the bucket cannot be asked for a copy' },
  ],
  example: 'giveUpEntry -b 127.0.0.1:30911 -p 4096 --yes',
  async run(admin, { brokerAddr, position, yes = false, force = false }) {
    if (!/^\d+$/.test(position)) throw new UsageError(`-p: '${position}' is not a log position`)
    const ext = { position, confirm: String(yes), force: String(force) }
    const request = { code: RequestCode.GIVE_UP_ENTRY, ext, timeoutMs: TIMEOUT_MS }
    const { body } = await admin.invokeBroker(brokerAddr, request)
    const json = asJsonObject(parseJsonBody(body), 'the response') as unknown as Result
    if (json.outcome === 'repaired')
      return { json, sections: [{ kind: 'text', text: 'the entry is repaired; nothing is lost' }] }
    const sections: Section[] = [
      {
        kind: 'table',
        columns: columns('Topic', '>Queue', '>Offset', '>Messages', 'Not consumed by'),
        rows: json.queues.map(({ topic, queueId, fromOffset, toOffset, waiting }) => {
          const groups = waiting.map(([group]) => group).join(', ')
          return [topic, queueId, fromOffset, toOffset - fromOffset, groups]
        }),
        empty: json.isDispatched
          ? "no queue has a message in this entry. If it has changed metadata, this replica's tables apply"
          : 'this replica has never applied the entry: it is an unknown message or change of metadata, which no consumer group can count',
      },
      { kind: 'text', text: outcomeLines(json).join('\n') },
    ]
    return { json, sections, exitCode: json.outcome === 'givenUp' ? ExitCode.OK : ExitCode.FAILURE }
  },
}

function outcomeLines({ outcome, isRecorded, silentIds, bucketProblem }: Result): string[] {
  const doubts = [
    ...silentIds.map(
      (id) => `${id} has not responded, and may have an intact copy, which it would keep and serve`,
    ),
    ...(bucketProblem === '' ? [] : [`the bucket may have an intact copy: ${bucketProblem}`]),
  ]
  if (outcome === 'givenUp') {
    const pending =
      'this replica records the loss when it next leads, and asks for leadership if needed: do not restart it before'
    return [
      ...doubts,
      'the entry is given up; replicas, backups and consumers now pass it',
      ...(isRecorded ? [] : [pending]),
    ]
  }
  return [
    ...doubts,
    'backups in directories, and those from before a restore, were not searched',
    doubts.length > 0
      ? 'nothing was changed. Make these copies available, or give up the entry anyway with --yes --force'
      : 'nothing was changed. Give up the entry with --yes, which cannot be undone',
  ]
}
