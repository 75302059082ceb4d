/** Parses the command line of `mqadmin`, runs the command, and prints its result or its failure. */
import { LedgerError, releaseText } from '@ringledger/base'
import { Command, CommanderError } from 'commander'
import { apacheText, wantsApacheOutput } from './apache-output/index.ts'
import { Admin, DEFAULT_NAME_SERVER, nameServersFrom } from './client/admin.ts'
import { type AdminCommand, type OptionSpec, trueOrFalse } from './client/command.ts'
import { askToContinue } from './client/confirmation.ts'
import { type Connection, connectionFor } from './client/contexts.ts'
import { credentialsFrom, tlsFrom } from './client/credentials.ts'
import { AdminError, ExitCode, UsageError } from './client/errors.ts'
import { type AdminIo, show, type TextSink } from './client/view.ts'

export type Environment = Readonly<Record<string, string | undefined>>

interface SharedOptions extends Connection {
  readonly context?: string
  readonly json?: boolean
}

/**
 * Resolves with the exit code: 0 success, 1 failure, 64 invalid command line. A server's error or
 * an invalid command line never rejects the promise.
 */
export async function runProgram(
  argv: readonly string[],
  io: AdminIo,
  makeProgram: (exitWith: (code: number) => void) => Command,
): Promise<number> {
  let exitCode: number = ExitCode.OK
  const program = makeProgram((code) => {
    exitCode = code
  })
  if (argv.length === 0) {
    io.stderr.write(program.helpInformation())
    return ExitCode.USAGE
  }
  try {
    await program.parseAsync(argv.map(withLongName), { from: 'user' })
    return exitCode
  } catch (error) {
    return reportFailure(error, io.stderr)
  }
}

/** As `runProgram`, for a command line that starts with the name of `command`. */
export function runCommand(
  command: AdminCommand,
  argv: readonly string[],
  io: AdminIo,
  environment: Environment,
): Promise<number> {
  return runProgram(argv, io, (exitWith) => {
    const program = newProgram(io)
    addCommand(program, command, { ...io, exitWith }, environment)
    return program
  })
}

/** Apache's mqadmin has one option with two letters after a single dash. */
function withLongName(argument: string): string {
  return argument === '-bn' ? '--brokerName' : argument
}

export function newProgram(io: AdminIo): Command {
  return new Command('mqadmin')
    .version(releaseText())
    .description('Inspect and manage a RingLedger or Apache RocketMQ cluster.')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.stdout.write(text),
      writeErr: (text) => io.stderr.write(text),
    })
    .showHelpAfterError('(mqadmin <command> --help shows its options)')
    .addHelpText(
      'after',
      '\nThe name server is taken from -n, else from NAMESRV_ADDR, else it is 127.0.0.1:9876.',
    )
}

export function addCommand(
  program: Command,
  { name, summary, options, example: exampleWords, run }: AdminCommand,
  io: AdminIo & { exitWith(code: number): void },
  environment: Environment,
): void {
  const command = program.command(name).description(summary)
  const about = `name server, several as a:9876;b:9876 (default: NAMESRV_ADDR, else ${DEFAULT_NAME_SERVER})`
  command.option('-n, --namesrvAddr <addresses>', about)
  command.option('--context <name>', 'use a cluster saved with mqadmin context')
  command.option('--json', 'print one JSON document')
  command.option(
    '--credentials <file>',
    'sign requests with the accessKey and secretKey in this tools.yml',
  )
  command.option('--tls', 'use TLS, like JAVA_OPT=-Dtls.enable=true')
  for (const option of options) addOption(command, option)
  command.addHelpText('after', `\nExample:\n  mqadmin ${exampleWords}`)
  command.allowExcessArguments(false)
  command.action(async (given: SharedOptions) => {
    const isApache = wantsApacheOutput(environment) && given.json !== true
    const connection = connectionFor(given, environment)
    const credentials = credentialsFrom(connection.credentials, environment)
    const tls = tlsFrom(connection.tls === true, environment)
    const nameServers = nameServersFrom(connection.namesrvAddr, environment)
    const admin = new Admin(nameServers, { credentials, tls })
    try {
      const view = await run(admin, given as never, io.stderr, () => askToContinue(io))
      const text = isApache ? apacheText(name, view.json, given, io.stderr) : undefined
      if (text === undefined) show(view, io.stdout, given.json === true)
      else io.stdout.write(text)
      io.exitWith(view.exitCode ?? ExitCode.OK)
    } finally {
      await admin.close()
    }
  })
}

function addOption(
  command: Command,
  { flags, description, required, isList, parse }: OptionSpec,
): void {
  // Scripts for Apache's mqadmin also write `-a true` for a switch.
  const isSwitch = !flags.includes('<')
  const option = command.createOption(isSwitch ? `${flags} [true|false]` : flags, description)
  if (required === true) option.makeOptionMandatory()
  if (isList) option.argParser<string>((text, earlier) => (earlier ? `${earlier},${text}` : text))
  const read = isSwitch ? trueOrFalse : parse
  if (read !== undefined) {
    option.argParser((text) => {
      try {
        return read(text)
      } catch (error) {
        if (error instanceof UsageError) throw new UsageError(`option ${flags}: ${error.message}`)
        throw error
      }
    })
  }
  command.addOption(option)
}

function reportFailure(error: unknown, stderr: TextSink): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.OK : ExitCode.USAGE
  if (error instanceof UsageError) {
    stderr.write(`mqadmin: ${error.message}\n`)
    return ExitCode.USAGE
  }
  if (error instanceof AdminError) {
    const hint = error.hint === undefined ? '' : `${error.hint.replace(/^/gm, '  ')}\n`
    stderr.write(`mqadmin: ${error.message}\n${hint}`)
    return ExitCode.FAILURE
  }
  if (error instanceof LedgerError) {
    stderr.write(`mqadmin: invalid response from a server: ${error.message}\n`)
    return ExitCode.FAILURE
  }
  throw error
}
