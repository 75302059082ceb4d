/** `ledger status`: prints a table of the replicas and their state. */
import { type Cell, columns, formatTable } from '@ringledger/base'
import type { LedgerStatus } from '@ringledger/engine'
import type { MemberReport } from '../client/ledger-client.ts'
import { statusOf } from '../wire/messages.ts'
import {
  type AddCommand,
  type ClientOptions,
  type CommandIo,
  ExitCode,
  sayFailure,
  withClient,
  withClientOptions,
} from './command.ts'

const EXAMPLES = `
Examples:
  ledger status
  ledger status --json | jq .leaderId

First, Committed and End are indexes. Behind is how many bytes of the leader's log are not on the
disk of a follower yet. The exit status is 0 when a leader is serving, otherwise 1.`

interface ReplicaView {
  readonly id: string
  readonly address: string
  readonly status: LedgerStatus | undefined
  readonly behindBytes: number | undefined
  readonly error: string | undefined
}

export const addStatus: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('status'))
    .description("Show each replica's role, term, log range, replication lag and failures.")
    .addHelpText('after', EXAMPLES)
    .action(async (options: ClientOptions) => {
      try {
        const reports = await withClient(options, (client) => client.members())
        const members = viewsOf(reports)
        const leader = members.find(({ status }) => status?.serving === true)
        if (options.json === true) printJson(options.group, leader, members, io)
        else printTable(members, io)
        if (leader === undefined) ended(ExitCode.FAILED)
      } catch (error) {
        ended(sayFailure(error, io.stderr, options.json === true))
      }
    })
}

function viewsOf(reports: readonly MemberReport[]): ReplicaView[] {
  const statuses = reports.map(({ answer }) =>
    answer === undefined ? undefined : statusOf(answer),
  )
  const leader = statuses.find((status) => status?.serving === true)
  return reports.map(({ id, address, error }, at) => {
    const peer = leader?.peers.find((one) => one.id === id)
    const behindBytes = peer === undefined ? undefined : leader!.end.position - peer.matchPosition
    return { id, address, status: statuses[at], behindBytes, error }
  })
}

function printJson(
  group: string,
  leader: ReplicaView | undefined,
  members: readonly ReplicaView[],
  io: CommandIo,
): void {
  const leaderId = leader?.id ?? null
  const term = leader?.status?.term ?? null
  io.stdout.write(`${JSON.stringify({ group, leaderId, term, members })}\n`)
}

function printTable(members: readonly ReplicaView[], io: CommandIo): void {
  const style = io.stdout.isTTY === true ? 'terminal' : 'plain'
  const heads = columns(
    'Id',
    'Address',
    'Role',
    '>Term',
    'Leader',
    '>First',
    '>Committed',
    '>End',
    '>Behind',
    'Disk',
  )
  const lines = formatTable(heads, members.map(rowOf), style)
  io.stdout.write(`${lines.join('\n')}\n`)
  const groupIds = new Set(members.flatMap(({ status }) => status?.groupId || []))
  if (groupIds.size > 0) io.stdout.write(`group id ${[...groupIds].join(', ')}\n`)
  for (const member of members) {
    for (const line of problemsOf(member)) io.stdout.write(`${line}\n`)
  }
}

/** Problems of a replica that have no column in the table, one per line. */
function problemsOf({ id, address, status, error }: ReplicaView): string[] {
  if (error !== undefined) return [`${id === '' ? address : id} does not respond: ${error}`]
  const lines: string[] = []
  if (status?.failure !== undefined) {
    const { file, error: cause } = status.failure
    lines.push(`${id} has left the Raft group: ${file === '' ? '' : `${file}: `}${cause}`)
  }
  const corrupt = status?.damagedEntries ?? 0
  if (corrupt > 0)
    lines.push(`${id} has ${corrupt} corrupt entries and is repairing them from its peers`)
  if (status?.healing === true) {
    lines.push(
      `${id} lacks entries that it had acknowledged, and does not vote until it has caught up`,
    )
  }
  if (status?.blocked) lines.push(`${id}: ${status.blocked}`)
  return lines
}

function rowOf({ id, address, status, behindBytes }: ReplicaView): Cell[] {
  if (status === undefined) return [id, address, 'no response']
  const isReady = status.role !== 'leader' || status.serving
  return [
    id,
    address,
    isReady ? status.role : 'leader, not serving yet',
    status.term,
    status.leaderId,
    status.first.index,
    status.committed.index,
    status.end.index,
    behindBytes,
    status.disk,
  ]
}
