/**
 * `mqadmin`, with the commands and option letters of Apache's. Prints tables for people, and with
 * `--json` JSON for programs. `apache-output` has the texts of Apache's tool, for its scripts.
 * Invariant: importing this file loads all commands, so that none waits for a file in a simulation.
 */
import type { Command } from 'commander'
import type { AdminCommand } from './client/command.ts'
import { addContexts } from './client/contexts.ts'
import { AdminError } from './client/errors.ts'
import type { AdminIo } from './client/view.ts'
import { addCommand, type Environment, newProgram, runCommand, runProgram } from './command-line.ts'
import { COMMAND_NAMES, loadCommand } from './commands/index.ts'
import { replaced } from './commands/replaced.ts'
import { tierCommands } from './commands/storage/tier.ts'
import { addCompletion } from './shell-completion.ts'
import { siteCommands } from './site/commands.ts'
import { addStore } from './store/commands.ts'
import { addUpgrade } from './upgrade/commands.ts'

export const commands: readonly AdminCommand[] = await Promise.all(COMMAND_NAMES.map(loadCommand))

/** Runs one command, whose name comes first in `argv`. Resolves with the exit code. */
export function mqadminMain(
  argv: readonly string[],
  io: AdminIo,
  environment: Environment = process.env,
): Promise<number> {
  const named = commands.find(({ name }) => name === argv[0])
  if (named !== undefined) return runCommand(named, argv, io, environment)
  return runProgram(argv, io, (exitWith) => mqadminProgram(io, environment, exitWith))
}

/** All commands, before a command line is parsed. */
export function mqadminProgram(
  io: AdminIo,
  environment: Environment,
  exitWith: (code: number) => void,
): Command {
  const program = newProgram(io)
  for (const command of commands) addCommand(program, command, { ...io, exitWith }, environment)
  const tier = program.command('tier').description('Manage the history of topics in the bucket.')
  for (const command of tierCommands) addCommand(tier, command, { ...io, exitWith }, environment)
  const site = program.command('site').description('Manage a standby site in another region.')
  for (const command of siteCommands) addCommand(site, command, { ...io, exitWith }, environment)
  addReplaced(program)
  addUpgrade(program, io, exitWith)
  addStore(program, io)
  addContexts(program, io, environment)
  addCompletion(program, io.stdout)
  return program
}

/** Unsupported commands are hidden from the help, accept any options, and print the alternative. */
function addReplaced(program: Command): void {
  for (const [name, instead] of Object.entries(replaced)) {
    const command = program.command(name, { hidden: true }).description(instead)
    command.allowUnknownOption().allowExcessArguments()
    command.action(() => {
      throw new AdminError(`${name} is not supported: ${instead}`)
    })
  }
}
