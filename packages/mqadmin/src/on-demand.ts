/** `mqadmin` for a process that runs one command, and so loads no other. */
import type { AdminIo } from './client/view.ts'
import { type Environment, runCommand } from './command-line.ts'
import { COMMAND_NAMES, loadCommand } from './commands/index.ts'

/** Behaves as `mqadminMain`. The help and the commands with subcommands load everything. */
export async function mqadminOnDemand(
  argv: readonly string[],
  io: AdminIo,
  environment: Environment,
): Promise<number> {
  const [name = ''] = argv
  if (COMMAND_NAMES.includes(name)) {
    return await runCommand(await loadCommand(name), argv, io, environment)
  }
  const { mqadminMain } = await import('./main.ts')
  return await mqadminMain(argv, io, environment)
}
