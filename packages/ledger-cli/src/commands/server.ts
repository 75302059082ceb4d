/** `ledger server`: runs one member of a group until SIGINT or SIGTERM. */
import { readFileSync } from 'node:fs'
import {
  type DebugSink,
  isLogged,
  LedgerError,
  LOG_LEVELS,
  type LogEvent,
  type LogLevel,
  type LogSink,
  logEvent,
  releaseText,
  visible,
} from '@ringledger/base'
import type { LedgerOptions, LedgerTls, RoleEvent } from '@ringledger/engine'
import { type Command, Option } from 'commander'
import { addressText, clientsOfPeers, type MemberAddress, parsePeers } from '../peers.ts'
import type { RunningLedgerServer } from '../server/ledger-server.ts'
import { type AddCommand, type CommandIo, count, ExitCode, sayFailure } from './command.ts'
import { type ServerTlsOptions, serverTlsOf, withServerTls } from './tls-options.ts'

interface Options extends ServerTlsOptions {
  readonly id: string
  readonly group: string
  readonly peers?: string
  readonly clients?: string
  readonly join?: boolean
  readonly storeDir?: string
  readonly storeBaseDir?: string
  readonly bind?: string
  readonly allowAnonymous?: boolean
  readonly secretFile?: string
  readonly allowReplicasWithoutSecret?: boolean
  readonly peerTls: LedgerTls['mode']
  readonly peerCert?: string
  readonly peerKey?: string
  readonly peerTrust?: string
  readonly preferredLeaderId?: string
  readonly durability: 'sync' | 'memory'
  readonly segmentBytes?: number
  readonly maxEntryBytes: number
  readonly minimumFreeBytes?: number
  readonly electionTimeout?: number
  readonly heartbeat?: number
  readonly json?: boolean
  readonly logLevel: LogLevel
}

/** In Base64 and with its frame an entry must fit into 16 MiB. */
const MAX_ENTRY_BYTES: number = 11 * 1024 * 1024
const DEFAULT_MAX_ENTRY_BYTES: number = 4 * 1024 * 1024
const DEFAULT_CLIENT = 'n0-localhost:21911'
const CLOSE_LIMIT_MS = 15_000

const EXAMPLES = `
Examples:
  ledger server --store-dir ./data                     a group of one
  ledger server --id n0 --group g1 --store-dir ./n0 \\
    --peers "n0-localhost:20911;n1-localhost:20912;n2-localhost:20913"

Give all replicas the same --peers. They replicate on those ports, with RingLedger's own protocol.
Clients (also DLedger's command line) use ports 1000 above, or those in --clients. The log is in
<store-dir>/dledger-<id>. SIGTERM transfers leadership and closes the log.`

export const addServer: AddCommand = (program, io, ended) => {
  const command = program
    .command('server')
    .description('Run one replica of a Raft group.')
    .option('-i, --id <id>', 'id of this replica in --peers', 'n0')
    .option('-g, --group <name>', 'name of the Raft group, equal on all replicas', 'default')
    .option(
      '-p, --peers <list>',
      'all replicas, n0-host:port;n1-host:port (default: a single replica)',
    )
    .option('--join', 'wait to be added to a running Raft group (ledger add)')
    .option(
      '--clients <list>',
      'client address of each replica (default: ports 1000 above --peers)',
    )
    .option('-s, --store-dir <path>', 'where the log is stored (required)')
    .addOption(new Option('--store-base-dir <path>', "DLedger's name for --store-dir").hideHelp())
    .option('--bind <address>', 'local address of both ports (default: the host in --peers)')
    .option('--allow-anonymous', 'serve clients on other hosts without a certificate')
  withPeerProtection(withServerTls(command))
    .option('--preferred-leader-id <id>', 'the replica that leads whenever possible')
    .addOption(
      new Option(
        '--durability <when>',
        'acknowledge entries that are on disk, or in memory, on a majority',
      )
        .choices(['sync', 'memory'])
        .default('sync'),
    )
    .option('--segment-bytes <n>', 'size of a data file (default: 64 MiB)', count(4096))
    .option('--max-entry-bytes <n>', 'maximum size of an entry', count(64), DEFAULT_MAX_ENTRY_BYTES)
    .option('--minimum-free-bytes <n>', 'space to leave on the disk (default: 256 MiB)', count(0))
    .option(
      '--election-timeout <ms>',
      'time without a heartbeat after which a follower starts an election',
      count(200),
    )
    .option('--heartbeat <ms>', "interval between the leader's heartbeats", count(25))
    .addOption(
      new Option('--log-level <level>', 'least severe level that is logged')
        .choices(LOG_LEVELS)
        .default('info'),
    )
    .option('--json', 'log JSON, one document per line')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Options) => {
      try {
        await run(options, io)
      } catch (error) {
        ended(sayFailure(error, io.stderr, options.json === true))
      }
    })
}

function withPeerProtection(command: Command): Command {
  return command
    .option(
      '--secret-file <file>',
      'the secret that replicas prove to each other; a second line is accepted too',
    )
    .option('--allow-replicas-without-secret', 'admit whoever reaches the port as a replica')
    .addOption(
      new Option('--peer-tls <mode>', 'TLS between replicas; permissive also accepts plaintext')
        .choices(['disabled', 'permissive', 'enforcing'])
        .default('disabled'),
    )
    .option('--peer-cert <file>', 'certificate that this replica presents to the others (PEM)')
    .option('--peer-key <file>', 'key of that certificate')
    .option(
      '--peer-trust <file>',
      'CA certificate of the replicas (default: all share --peer-cert)',
    )
}

async function run(options: Options, io: CommandIo): Promise<void> {
  const { say, log } = logTo(io, options)
  const { members, clients } = membersOf(options)
  const debugLog = options.logLevel === 'debug' ? log : undefined
  const ledger = { ...ledgerOptions(options, members), debugLog }
  const release = releaseText()
  say(`ledger ${release}, Node.js ${process.versions.node}`, { event: 'start', release })
  const { startLedgerServer } = await import('../server/ledger-server.ts')
  const server = await startLedgerServer({
    ledger,
    clients,
    ...(options.bind === undefined ? {} : { bindAddress: options.bind }),
    allowAnonymous: options.allowAnonymous,
    tls: serverTlsOf(options),
    log,
  })
  closeOnAbort(server, io, { say, log })
  const peerPort = members?.find(({ id }) => id === options.id)?.port
  const listening = { event: 'listening', clientPort: server.clientPort, peerPort }
  const peerText = peerPort === undefined ? '' : `, for peers on port ${peerPort}`
  const own = clients.find(({ id }) => id === options.id)!
  const address = addressText({ host: own.host, port: server.clientPort })
  say(`listening for clients on ${address}${peerText}`, listening)
  const onRole = ({ role, term, leaderId, reason }: RoleEvent): void => {
    const why = reason === '' ? '' : ` (${reason})`
    say(`${role} in term ${term}${why}`, { event: 'role', role, term, leaderId })
  }
  server.ledger.subscribe({
    onRole,
    onHalted: (reason) =>
      logEvent(log, `this replica has halted: ${reason}`, 'raft.halted', {
        event: 'halted',
        replica: options.id,
      }),
  })
  const { role, term, leaderId } = server.ledger.status()
  onRole({ role, term, leaderId, reason: '' })
}

/** @throws LedgerError BAD_CONFIG */
function membersOf(options: Options): {
  members: readonly MemberAddress[] | undefined
  clients: readonly MemberAddress[]
} {
  const { peers, clients, id } = options
  const members = peers === undefined ? undefined : parsePeers(peers, '--peers')
  if (members !== undefined && !members.some((member) => member.id === id)) {
    const known = members.map((member) => member.id).join(', ')
    throw new LedgerError('BAD_CONFIG', `--id ${id} is not in --peers, which has ${known}`)
  }
  if (clients !== undefined) return { members, clients: parsePeers(clients, '--clients') }
  if (members !== undefined) return { members, clients: clientsOfPeers(members) }
  return {
    members,
    clients: parsePeers(DEFAULT_CLIENT, '--clients').map((one) => ({ ...one, id })),
  }
}

function ledgerOptions(
  options: Options,
  members: readonly MemberAddress[] | undefined,
): LedgerOptions & { group: string; selfId: string } {
  const directory = options.storeDir ?? options.storeBaseDir
  if (directory === undefined) {
    throw new LedgerError('BAD_CONFIG', '--store-dir is missing: name the directory for the log')
  }
  if (options.maxEntryBytes > MAX_ENTRY_BYTES) {
    const why = `at most ${MAX_ENTRY_BYTES} fit into a frame`
    throw new LedgerError('BAD_CONFIG', `--max-entry-bytes is ${options.maxEntryBytes}; ${why}`)
  }
  return {
    directory,
    group: options.group,
    selfId: options.id,
    durability: options.durability,
    maxEntryBytes: options.maxEntryBytes,
    ...given('members', members),
    ...given('joins', options.join),
    ...given('bindAddress', options.bind),
    ...secretsIn(options.secretFile),
    allowReplicasWithoutSecret: options.allowReplicasWithoutSecret,
    tls: tlsOf(options),
    ...given('preferredLeaderId', options.preferredLeaderId),
    ...given('segmentBytes', options.segmentBytes),
    ...given('minimumFreeBytes', options.minimumFreeBytes),
    ...given('electionTimeoutMs', options.electionTimeout),
    ...given('heartbeatIntervalMs', options.heartbeat),
  }
}

/** From a file, because all users of a host can read a command line. */
function secretsIn(path: string | undefined): Pick<LedgerOptions, 'secret' | 'alternateSecret'> {
  if (path === undefined) return {}
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    throw new LedgerError('BAD_CONFIG', `cannot read --secret-file: ${(error as Error).message}`)
  }
  const lines = text.split('\n').map((line) => line.trim())
  const [secret = '', alternateSecret, ...more] = lines.filter((line) => line !== '')
  if (more.length > 0) {
    throw new LedgerError(
      'BAD_CONFIG',
      `--secret-file ${path} must have one secret, or two on separate lines`,
    )
  }
  return { secret, alternateSecret }
}

function tlsOf({ peerTls, peerCert, peerKey, peerTrust }: Options): LedgerTls {
  return {
    mode: peerTls,
    certPath: peerCert ?? '',
    keyPath: peerKey ?? '',
    ...given('trustCertPath', peerTrust),
  }
}

function given<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): { [Key in Name]?: Value } {
  return (value === undefined ? {} : { [name]: value }) as { [Key in Name]?: Value }
}

interface ServerLog {
  /** Logs at `info`. Only the JSON format shows the fields. */
  say(line: string, fields: object): void
  readonly log: LogSink & DebugSink
}

function logTo(io: CommandIo, { json, logLevel }: Options): ServerLog {
  const write = (level: LogLevel, line: string, fields: object, suffix = ''): void => {
    if (!isLogged(level, logLevel)) return
    const time = new Date().toISOString()
    if (json) io.stdout.write(`${JSON.stringify({ time, level, message: line, ...fields })}\n`)
    else io.stdout.write(`${time} ${level.toUpperCase().padEnd(5)} ${visible(line + suffix)}\n`)
  }
  return {
    say: (line, fields) => write('info', line, fields),
    log: (level: LogLevel, line: string, event?: LogEvent) => {
      const fields = { code: event?.code, ...event?.fields }
      const pairs = Object.entries(fields).filter(([, value]) => value !== undefined)
      write(level, line, fields, pairs.map(([key, value]) => ` ${key}=${value}`).join(''))
    },
  }
}

/** The first signal closes the server. A second one, or a close that hangs, ends the process. */
function closeOnAbort(server: RunningLedgerServer, io: CommandIo, { say, log }: ServerLog): void {
  const stop = (): void => {
    say('closing; a leader first transfers leadership', { event: 'closing' })
    const limit = setTimeout(() => {
      logEvent(
        log,
        `shutdown timed out after ${CLOSE_LIMIT_MS / 1000} s: exiting`,
        'process.shutdown_failed',
        { limitMs: CLOSE_LIMIT_MS },
      )
      process.exit(ExitCode.FAILED)
    }, CLOSE_LIMIT_MS)
    limit.unref()
    server.close().then(
      () => {
        clearTimeout(limit)
        say('closed', { event: 'closed' })
      },
      (error: unknown) => {
        logEvent(log, `shutdown failed: ${String(error)}`, 'process.shutdown_failed')
        process.exit(ExitCode.FAILED)
      },
    )
  }
  if (io.signal.aborted) stop()
  else io.signal.addEventListener('abort', stop, { once: true })
}
