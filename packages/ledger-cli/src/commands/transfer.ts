/** `ledger transfer`: transfers leadership to another replica without client errors. */
import type { Command } from 'commander'
import {
  type AddCommand,
  type ClientOptions,
  sayFailure,
  withClient,
  withClientOptions,
} from './command.ts'

interface Options extends ClientOptions {
  readonly transfereeId?: string
}

const EXAMPLES = `
Examples:
  ledger transfer n2
  ledger transfer          to the follower with the longest log

Use it before you stop a leader. Writes during the transfer wait, or are rejected and can be
retried.`

export const addTransfer: AddCommand = (program, io, ended) => {
  withClientOptions(program.command('transfer'))
    .description('Transfer leadership to another replica.')
    .argument('[target]', 'the id of the new leader')
    .option('-t, --transfereeId <id>', "the target (DLedger's option)")
    .addHelpText('after', EXAMPLES)
    .action(async (argument: string | undefined, options: Options, _command: Command) => {
      const target = argument ?? options.transfereeId
      try {
        await withClient(options, async (client) => {
          const { from } = await client.transfer(target)
          const { leaderId, term } = await client.awaitLeader()
          const done = { from, leaderId, term }
          if (options.json === true) io.stdout.write(`${JSON.stringify(done)}\n`)
          else
            io.stdout.write(
              `${leaderId} is the leader in term ${term} (previous leader: ${from})\n`,
            )
        })
      } catch (error) {
        ended(sayFailure(error, io.stderr, options.json === true))
      }
    })
}
