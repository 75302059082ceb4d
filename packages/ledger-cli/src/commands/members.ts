/** `ledger add`, `remove` and `replace`: online membership changes of a Raft group. */
import type { Command } from 'commander'
import type { MembersRequest } from '../client/ledger-client.ts'
import { addressText, parsePeers } from '../peers.ts'
import {
  type AddCommand,
  type ClientOptions,
  type CommandIo,
  type ExitCode,
  sayFailure,
  withClient,
  withClientOptions,
} from './command.ts'

const RESUME_HELP = `
A new replica catches up first, and then becomes a voter. If this command is interrupted, run it
again and it resumes.`

export const addAdd: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('add'))
    .description('Add a replica to the running Raft group. Start it with: ledger server --join.')
    .argument('<member>', 'id-host:port, as in --peers')
    .option('--learner', 'keep it as a learner, without a vote')
    .addHelpText('after', `\nExamples:\n  ledger add n3-10.0.0.4:20911\n${RESUME_HELP}`)
    .action((member: string, options: ClientOptions & { readonly learner?: boolean }) => {
      const learner = options.learner === true
      return change(() => ({ change: 'add', ...parseReplica(member), learner }), options, io, ended)
    })
}

export const addRemove: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('remove'))
    .description(
      'Remove a replica from the running Raft group. A leader transfers leadership first.',
    )
    .argument('<id>', 'id of the replica')
    .addHelpText('after', '\nExamples:\n  ledger remove n2\n\nStop its server afterwards.')
    .action((memberId: string, options: ClientOptions, _command: Command) =>
      change(() => ({ change: 'remove', memberId }), options, io, ended),
    )
}

export const addReplace: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('replace'))
    .description('Replace one replica of the running Raft group with another.')
    .argument('<id>', 'id of the replica to remove; it may be down')
    .argument('<member>', 'the new replica, id-host:port as in --peers')
    .addHelpText('after', `\nExamples:\n  ledger replace n2 n3-10.0.0.4:20911\n${RESUME_HELP}`)
    .action((oldId: string, member: string, options: ClientOptions) =>
      change(() => ({ change: 'replace', oldId, ...parseReplica(member) }), options, io, ended),
    )
}

/** @throws LedgerError BAD_CONFIG */
function parseReplica(text: string): { memberId: string; address: string } {
  const [member] = parsePeers(text, '<member>')
  return { memberId: member!.id, address: addressText(member!) }
}

async function change(
  request: () => MembersRequest,
  options: ClientOptions,
  io: CommandIo,
  ended: (code: ExitCode) => void,
): Promise<void> {
  const isJson = options.json === true
  try {
    const wanted = request()
    await withClient(options, async (client) => {
      await client.changeMembers(wanted, ({ id, connected, behindBytes }) => {
        const text = connected
          ? `${id} has ${behindBytes} bytes left to replicate`
          : `${id} is not connected yet: start it with ledger server --join`
        io.stderr.write(
          isJson ? `${JSON.stringify({ id, connected, behindBytes })}\n` : `${text}\n`,
        )
      })
    })
    const { memberId } = wanted
    const text =
      wanted.change === 'remove'
        ? `${memberId} was removed`
        : `${memberId} has joined the Raft group`
    io.stdout.write(isJson ? `${JSON.stringify({ done: true, memberId })}\n` : `${text}\n`)
  } catch (error) {
    ended(sayFailure(error, io.stderr, isJson))
  }
}
