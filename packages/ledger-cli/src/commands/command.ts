/** What all `ledger` commands share: streams, exit codes and the options of clients. */
import { LedgerError } from '@ringledger/base'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { LedgerClient } from '../client/ledger-client.ts'
import {
  clientsOfPeers,
  DEFAULT_PEERS,
  type MemberAddress,
  parseClients,
  parsePeers,
} from '../peers.ts'
import { type ClientTlsOptions, clientTlsOf, withClientTls } from './tls-options.ts'

/** Exit codes; `ledger --help` lists them. */
export const ExitCode = {
  DONE: 0,
  /** The command failed, and nothing was written. */
  FAILED: 1,
  /** A write may be in the log or not. */
  UNSURE: 2,
  /** `verify` found corruption. */
  CORRUPT: 3,
  /** The command line or an address in it is invalid. */
  USAGE: 64,
} as const
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode]

export interface TextSink {
  write(text: string | Uint8Array): unknown
  readonly isTTY?: boolean
}

export interface CommandIo {
  readonly stdin: AsyncIterable<Uint8Array>
  readonly stdout: TextSink
  readonly stderr: TextSink
  /** Aborted when the user interrupts the command. */
  readonly signal: AbortSignal
}

/** Adds one command to the program. The command calls `ended` when its exit code is not DONE. */
export type AddCommand = (program: Command, io: CommandIo, ended: (code: ExitCode) => void) => void

export interface ClientOptions extends ClientTlsOptions {
  readonly group: string
  readonly peers?: string
  readonly clients?: string
  readonly timeout: number
  readonly json?: boolean
}

/** Parses the value of an option that must be a whole number of at least `lowest`. */
export function count(lowest: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\d{1,16}$/.test(text) && Number.isSafeInteger(value) && value >= lowest) return value
    throw new InvalidArgumentError(`It must be a whole number of at least ${lowest}.`)
  }
}

/** Adds `-g`, `-p`, `--clients`, `--timeout`, `--json` and the options for TLS. */
export function withClientOptions(command: Command): Command {
  const named = command
    .option('-g, --group <name>', 'name of the Raft group', 'default')
    .addOption(
      new Option('-p, --peers <list>', 'the replicas, as given to ledger server').env(
        'LEDGER_PEERS',
      ),
    )
    .addOption(
      new Option(
        '--clients <list>',
        'client addresses of the replicas (default: ports 1000 above --peers)',
      ).env('LEDGER_CLIENTS'),
    )
    .option('--timeout <ms>', 'how long to look for a leader and retry', count(1), 10_000)
  return withClientTls(named).option('--json', 'print JSON, one document per line')
}

/**
 * Where clients reach the replicas.
 * @throws LedgerError BAD_CONFIG
 */
export function clientAddresses({
  peers,
  clients,
}: {
  peers?: string
  clients?: string
}): MemberAddress[] {
  if (clients !== undefined) return parseClients(clients, '--clients')
  return clientsOfPeers(parsePeers(peers ?? DEFAULT_PEERS, '--peers'))
}

/** Runs `work` with a client that is closed afterwards. */
export async function withClient<Result>(
  options: ClientOptions,
  work: (client: LedgerClient) => Promise<Result>,
): Promise<Result> {
  const client = new LedgerClient({
    members: clientAddresses(options),
    group: options.group,
    deadlineMs: options.timeout,
    tls: clientTlsOf(options),
  })
  try {
    return await work(client)
  } finally {
    await client.close()
  }
}

/** Reports what went wrong and what that means for a write. Returns the exit code. */
export function sayFailure(error: unknown, stderr: TextSink, asJson: boolean): ExitCode {
  if (!(error instanceof LedgerError)) throw error
  const mayCommit = error.mayStillCommit
  if (asJson) {
    stderr.write(`${JSON.stringify({ error: error.code, mayCommit, message: error.message })}\n`)
  } else {
    stderr.write(`ledger: ${error.message}\n`)
    if (mayCommit)
      stderr.write(
        'ledger: the outcome of the write is unknown; check with ledger tail before you repeat it\n',
      )
  }
  if (error.code === 'BAD_CONFIG') return ExitCode.USAGE
  return mayCommit ? ExitCode.UNSURE : ExitCode.FAILED
}
