/** The command line of `fast-try.sh` and `ringledger`, which run a complete local cluster. */
import { LedgerError, releaseText } from '@ringledger/base'
import { Command, InvalidArgumentError, Option } from 'commander'
import { type ConfigureOptions, configureCommand } from '../commands/configure/options.ts'
import { type ConsoleOptions, consoleCommand, runConsole } from '../commands/console.ts'
import { type InstallOptions, installCommand } from '../commands/install/options.ts'
import { sayFailure } from '../commands/lifecycle.ts'
import { DEV_SUMMARY } from '../dev/options.ts'
import { RELAY_SUMMARY } from '../relay/options.ts'
import { SQS_SUMMARY } from '../sqs/options.ts'
import { clean, kill, logs, restart, start, status, stop } from './commands.ts'
import {
  type ClusterLayout,
  type ClusterOptions,
  DEFAULT_BASE_PORT,
  layoutOf,
  MAX_BASE_PORT,
  MAX_GROUPS,
  MAX_NODES,
  readClusterOptions,
} from './layout.ts'
import { add as addBroker, remove as removeBroker } from './membership-commands.ts'
import { callerOf, type Output, terminalOutput } from './output.ts'

const PORT_HELP = `
Ports on 127.0.0.1     by default              with --base-port P
  name server          9876                    P
  web console          9877                    P+1
  proxy (gRPC)         9878                    P+2; the next port serves remoting
  SQS gateway          9324                    P+5
  brokers n0, n1, n2   30911, 30921, 30931     P+10, P+20, P+30
  their VIP ports      30909, 30919, 30929     P+8, P+18, P+28
  group address, VIP   30901, 30899            P+6, P+4
  with --relay, also   30914, 30924, 30934     P+13, P+23, P+33
  DLedger n0, n1, n2   40911, 40912, 40913     P+15, P+25, P+35
A new cluster chooses other DLedger ports if the default ones are busy.
With --groups, the ports of each further broker group are 100 higher (30 with --base-port).
<id> is n0, n1, n2, namesrv or relay; kill also accepts "leader", and logs console, proxy and sqs.`

interface Options {
  readonly dir?: string
  readonly nodes?: number
  readonly groups?: number
  readonly basePort?: number
  readonly follow?: boolean
  readonly secure?: boolean
  readonly tiered?: boolean
  readonly witness?: boolean
  readonly relay?: boolean
  readonly sqs?: boolean
  readonly proxy?: boolean | string
}

type Action = (
  layout: ClusterLayout,
  output: Output,
  id: string,
  options: Options,
) => Promise<number>

/** Resolves with the exit code. */
export async function quickStartMain(argv: readonly string[]): Promise<number> {
  let exitCode = 0
  const program = new Command(callerOf().name)
    .description('Run a RocketMQ-compatible trial cluster on this machine.')
    .version(releaseText())
    .addHelpText('after', PORT_HELP)
    .helpCommand(false)
  const add = (usage: string, doc: string, action: Action): Command =>
    program
      .command(usage)
      .description(doc)
      .option('--dir <directory>', 'directory of the cluster, with data, logs and configuration')
      .action(async (...args: unknown[]) => {
        const options = args.at(-2) as Options
        const id = typeof args[0] === 'string' ? args[0] : ''
        exitCode = await runAction(action, id, options)
      })
  addClusterCommands(add)
  // Only for the help text: the launcher runs these commands itself.
  program.command('dev').description(DEV_SUMMARY)
  program.command('relay').description(RELAY_SUMMARY)
  program.command('sqs').description(SQS_SUMMARY)
  consoleCommand(program.command('console')).action(async (options: ConsoleOptions) => {
    exitCode = await runConsole(options)
  })
  configureCommand(program.command('configure')).action(
    async (servers: string[], options: ConfigureOptions) => {
      // Its library for certificates would delay every other command.
      const { runConfigure } = await import('../commands/configure/configure.ts')
      exitCode = runConfigure(servers, options)
    },
  )
  installCommand(program.command('install')).action(
    async (folder: string, options: InstallOptions) => {
      const { runInstall } = await import('../commands/install/install.ts')
      exitCode = await runInstall(folder, options)
    },
  )
  program
    .command('migrate [release]')
    .description(
      "demonstrate a live migration from Apache's broker, apart from the cluster. Needs Java, and the folder of RocketMQ's release (here or in ROCKETMQ_HOME) or Maven",
    )
    .action(async (release: string | undefined) => {
      const { demonstrateMigration } = await import('./migration-demo.ts')
      exitCode = await demonstrateMigration(release, terminalOutput(undefined)).catch((error) =>
        sayFailure(callerOf().name, error),
      )
    })
  await program.parseAsync(argv as string[], { from: 'user' })
  return exitCode
}

function addClusterCommands(add: (usage: string, doc: string, action: Action) => Command): void {
  add(
    'start',
    'start the cluster, and show it once it accepts messages',
    (layout, output, _, options) => start(layout, output, options),
  )
    .addOption(new Option('--nodes <n>', 'number of replicas, 1 or 3').argParser(parseNodes))
    .addOption(
      new Option(
        '--groups <n>',
        `number of broker groups, 1 to ${MAX_GROUPS}; every process has a replica of each`,
      ).argParser(parseGroups),
    )
    .option(
      '--base-port <port>',
      'port of the name server; the other ports are derived from it',
      parsePort,
    )
    .option('--witness', 'two data replicas and a witness, n2 (docs/operate/witness.md)')
    .option('--relay', 'ringledger relay provides the group address (docs/operate/relay.md)')
    .option('--sqs', 'also start the gateway for SQS clients (docs/develop/sqs.md)')
    .option('--secure', 'create certificates, and require them on every port')
    .option('--tiered', 'use a local directory as the bucket (docs/operate/history.md)')
    .option(
      '--proxy [release]',
      "also start RocketMQ's proxy, for gRPC clients. Needs Java, and the folder of RocketMQ's release (here or in ROCKETMQ_HOME) or Maven",
    )
    .addHelpText('after', PORT_HELP)
  add(
    'status',
    'show which processes are running and which replica is the leader',
    (layout, output) => status(layout, output),
  )
  add('kill <id>', 'kill one process with kill -9', (layout, output, id) =>
    kill(layout, id, output),
  )
  add('restart <id>', 'stop one process if it is running, and start it', (layout, output, id) =>
    restart(layout, id, output),
  )
  add('add', 'add a replica to the running broker group', (layout, output) =>
    addBroker(layout, output),
  )
  add(
    'remove <id>',
    'remove a replica from the running broker group, and delete its data',
    (layout, output, id) => removeBroker(layout, id, output),
  )
  add(
    'logs <id>',
    'print the last lines of the log of one process',
    (layout, _, id, { follow }) => {
      return logs(layout, id, follow === true)
    },
  ).option('-f, --follow', 'also print new lines')
  add('stop', 'stop all processes and keep the data', (layout, output) => stop(layout, output))
  add('clean', 'stop all processes and delete the data', (layout, output) => clean(layout, output))
}

async function runAction(action: Action, id: string, options: Options): Promise<number> {
  const caller = callerOf()
  const directory = options.dir ?? caller.defaultDirectory
  try {
    const there = readClusterOptions(directory)
    const layout = layoutOf(directory, {
      ...portsOf(options, there),
      nodes: options.nodes ?? there?.nodes ?? MAX_NODES,
      groups: options.groups ?? there?.groups ?? 1,
      ...(there?.numbers === undefined ? {} : { numbers: there.numbers }),
      ...witnessOf(options, there),
      ...relayOf(options, there),
    })
    return await action(layout, terminalOutput(options.dir, caller), id, options)
  } catch (error) {
    if (error instanceof LedgerError) return sayFailure(caller.name, error)
    throw error
  }
}

/** A cluster keeps the ports with which it was created. */
function portsOf(
  { basePort }: Options,
  there: ClusterOptions | undefined,
): Pick<ClusterOptions, 'basePort' | 'together' | 'peerShift'> {
  if (there !== undefined) {
    return {
      basePort: basePort ?? there.basePort,
      together: there.together,
      peerShift: there.peerShift ?? 0,
    }
  }
  const wanted = basePort ?? DEFAULT_BASE_PORT
  return { basePort: wanted, together: wanted !== DEFAULT_BASE_PORT }
}

/** A cluster keeps its witness, or its lack of one. @throws LedgerError BAD_CONFIG */
function witnessOf(
  { witness, nodes }: Options,
  there: ClusterOptions | undefined,
): Pick<ClusterOptions, 'witness'> {
  if (there?.witness !== undefined) return { witness: there.witness }
  if (witness !== true) return {}
  if (there === undefined && nodes !== 1) return { witness: 'n2' }
  const reason =
    there === undefined
      ? '--witness needs three replicas: omit --nodes'
      : 'this cluster has no witness: remove it with clean, or specify another --dir'
  throw new LedgerError('BAD_CONFIG', reason)
}

/** A cluster keeps its relay, or its lack of one. @throws LedgerError BAD_CONFIG */
function relayOf(
  { relay }: Options,
  there: ClusterOptions | undefined,
): Pick<ClusterOptions, 'relay'> {
  if (there?.relay || (relay && there === undefined)) return { relay: true }
  if (relay !== true) return {}
  const reason = 'this cluster has no relay: remove it with clean, or specify another --dir'
  throw new LedgerError('BAD_CONFIG', reason)
}

function parseNodes(text: string): number {
  if (text === '1' || text === '3') return Number(text)
  throw new InvalidArgumentError(
    'It must be 1 or 3: two replicas tolerate no more failures than one.',
  )
}

function parseGroups(text: string): number {
  const groups = Number(text)
  if (Number.isInteger(groups) && groups >= 1 && groups <= MAX_GROUPS) return groups
  throw new InvalidArgumentError(`It must be a number from 1 to ${MAX_GROUPS}.`)
}

function parsePort(text: string): number {
  const port = Number(text)
  if (Number.isInteger(port) && port >= 1024 && port <= MAX_BASE_PORT) return port
  throw new InvalidArgumentError(`It must be a port from 1024 to ${MAX_BASE_PORT}.`)
}
