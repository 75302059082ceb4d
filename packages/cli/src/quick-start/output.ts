/** Terminal output of the quick start. Printed commands can be pasted into a shell unchanged. */

import { homedir } from 'node:os'
import { basename, delimiter, dirname, join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { shellWord } from '@ringledger/base'

const CHECKOUT = new URL('../../../../', import.meta.url)

/** How the user invokes the quick start and `mqadmin`, and where the cluster is by default. */
export interface Caller {
  /** For usage and errors: `fast-try.sh` or `ringledger`. */
  readonly name: string
  readonly quickStart: string
  readonly mqadmin: string
  readonly defaultDirectory: string
}

/**
 * `command` is the path by which a package's command was called; `fast-try.sh` passes none. The
 * files of an installed package are replaced by an update, so the data is in the home directory.
 */
export function callerOf(
  command: string | undefined = process.env.RINGLEDGER_COMMAND,
  path: string = process.env.PATH ?? '',
): Caller {
  if (command === undefined) {
    return {
      name: 'fast-try.sh',
      quickStart: './fast-try.sh',
      mqadmin: 'bin/mqadmin',
      defaultDirectory: fileURLToPath(new URL('.ringledger/RaftCluster', CHECKOUT)),
    }
  }
  const before = commandPrefix(dirname(command), path)
  const name = basename(command)
  return {
    name,
    quickStart: `${before}${name}`,
    mqadmin: `${before}mqadmin`,
    defaultDirectory: join(homedir(), '.ringledger', 'RaftCluster'),
  }
}

/** The prefix that is needed to run a command in `directory`. */
function commandPrefix(directory: string, path: string): string {
  // npm and npx add such directories only while they run.
  const own = path.split(delimiter).filter((entry) => !entry.endsWith(join('node_modules', '.bin')))
  if (own.includes(resolve(directory))) return ''
  if (resolve(directory) === resolve('node_modules', '.bin')) return 'npx '
  return shellWord(directory) + sep
}

export interface Output {
  line(text: string): void
  /** Prints a part of the cluster that is being started now. */
  step(text: string): void
  /** The command line that runs a quick-start command on this cluster. */
  command(action: string): string
  /** The command line of `mqadmin` with these arguments. */
  mqadmin(args: string): string
}

/**
 * `directory` is the value of `--dir`, which the printed commands must repeat; undefined for the
 * default.
 */
export function terminalOutput(directory: string | undefined, caller: Caller = callerOf()): Output {
  const suffix = directory === undefined ? '' : ` --dir ${shellWord(directory)}`
  return {
    line: (text) => process.stdout.write(`${text}\n`),
    step: (text) => process.stdout.write(`  starting: ${text}\n`),
    command: (action) => `${caller.quickStart} ${action}${suffix}`,
    mqadmin: (args) => `${caller.mqadmin} ${args}`,
  }
}
