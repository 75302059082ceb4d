/** `ledger backup`, `restore`, `force-new-group` and `confirm-moved`. */
import { basename, dirname, resolve } from 'node:path'
import { LedgerError, shellWord } from '@ringledger/base'
import {
  type BackupInfo,
  backupLedger,
  confirmMoved,
  forceNewGroup,
  type LedgerOptions,
  type RestoreMode,
  restoreLedger,
} from '@ringledger/engine'
import { type Command, Option } from 'commander'
import { parsePeers } from '../peers.ts'
import { findStore } from '../store/store-directory.ts'
import { type AddCommand, type CommandIo, sayFailure } from './command.ts'
import { PercentLine } from './progress.ts'

interface Options {
  readonly json?: boolean
  readonly quiet?: boolean
}

interface RestoreOptions extends Options {
  readonly from: string
  readonly as: RestoreMode
  readonly id: string
  readonly replace?: boolean
}

interface ForceOptions extends Options {
  readonly voters: string
  readonly yes?: boolean
}

interface Outcome {
  readonly json: object
  readonly text: string
}

const STORE = "the store directory, or the replica's directory in it (dledger-n0)"
const MAX_RESPONSE_LENGTH = 100

const BACKUP_HELP = `
Examples:
  ledger backup ./n0 --to /backup/monday

The replica may be running. The backup has committed entries only, and is complete once it has a
manifest.json.`

const RESTORE_HELP = `
Examples:
  ledger restore ./n1 --id n1 --from /backup/monday --as replica

The replica must be stopped.
  --as replica     it rejoins the running Raft group from which the backup was taken
  --as new-group   it starts a new Raft group with the --peers of its server, each of which must be
                   restored likewise or be empty. It never contacts the original Raft group.
After an interruption the server does not start until the command has been repeated.`

const FORCE_HELP = `
Examples:
  ledger force-new-group ./n0 --voters n0-localhost:20911

Only for a Raft group whose majority is lost permanently: acknowledged entries that this replica
lacks are lost. The replica must be stopped. The command shows what may be lost, and prompts for
confirmation.`

const MOVED_HELP = `
Examples:
  ledger confirm-moved /mnt/new-disk/n0

A replica whose files were copied does not vote until a leader has admitted it. Run this command
before its first start at the new location, and only if the files are the replica's newest.
With an older copy, acknowledged entries can be lost.`

export const addDisasterRecovery: AddCommand = (program, io, ended) => {
  const add = <Given extends Options>(
    name: string,
    help: string,
    run: (directory: string, options: Given, io: CommandIo) => Promise<Outcome>,
  ): Command =>
    program
      .command(name)
      .option('--json', 'print one JSON document')
      .addHelpText('after', help)
      .action(async (directory: string, options: Given) => {
        try {
          const { json, text } = await run(directory, options, io)
          io.stdout.write(`${options.json === true ? JSON.stringify(json) : text}\n`)
        } catch (error) {
          ended(sayFailure(withoutWrite(error), io.stderr, options.json === true))
        }
      })
  add('backup', BACKUP_HELP, backup)
    .description('Write a consistent, verified backup of a running or stopped replica.')
    .argument('<dir>', STORE)
    .requiredOption('--to <dir>', 'a directory that is empty or does not exist')
    .option('-q, --quiet', 'do not show progress')
  add('restore', RESTORE_HELP, restore)
    .description('Restore a backup, as a replica of its Raft group or as a new Raft group.')
    .argument('<dir>', 'the --store-dir of the server')
    .requiredOption('--from <dir>', 'backup directory')
    .requiredOption('-i, --id <id>', 'the --id of the server')
    .addOption(
      new Option('--as <mode>', 'role of the restored store')
        .choices(['replica', 'new-group'])
        .makeOptionMandatory(),
    )
    .option('--replace', 'delete the existing store, after the backup has been verified')
    .option('-q, --quiet', 'do not show progress')
  add('force-new-group', FORCE_HELP, force)
    .description('Force a new Raft group from a surviving replica.')
    .argument('<dir>', STORE)
    .requiredOption('--voters <list>', 'the voters of the new Raft group, in the form of --peers')
    .option('-y, --yes', 'do not ask for confirmation')
  add('confirm-moved', MOVED_HELP, moved)
    .description('Declare that a store was moved, not rolled back, so that it keeps its vote.')
    .argument('<dir>', STORE)
}

/** These commands append nothing, so no failure of theirs means that a write may be in the log. */
function withoutWrite(error: unknown): unknown {
  if (!(error instanceof LedgerError)) return error
  return Object.defineProperty(error, 'mayStillCommit', { value: false })
}

function ledgerIn(path: string): LedgerOptions {
  const directory = resolve(findStore(path).directory)
  const selfId = /^dledger-(.+)$/.exec(basename(directory))?.[1]
  if (selfId !== undefined) return { directory: dirname(directory), selfId }
  throw new LedgerError('BAD_REQUEST', `${directory} must be named dledger-<id>`)
}

async function withProgress(
  { quiet }: Options,
  io: CommandIo,
  work: (onProgress: (doneBytes: number, totalBytes: number) => void) => Promise<BackupInfo>,
): Promise<BackupInfo> {
  const progress = new PercentLine(io, quiet !== true)
  try {
    return await work((doneBytes, totalBytes) => progress.show(doneBytes, totalBytes))
  } finally {
    progress.end()
  }
}

function describe({ firstIndex, lastIndex, selfId, createdAt }: BackupInfo): string {
  return `entries ${firstIndex} to ${lastIndex}, taken from ${selfId} at ${createdAt}`
}

async function backup(
  path: string,
  options: Options & { readonly to: string },
  io: CommandIo,
): Promise<Outcome> {
  const { to } = options
  const info = await withProgress(options, io, (onProgress) => {
    return backupLedger(ledgerIn(path), { to, onProgress, signal: io.signal })
  })
  if (info.omittedEntries > 0 && options.json !== true) {
    io.stderr.write(
      `ledger: warning: the last ${info.omittedEntries} entries of this replica are not in the ` +
        'backup, because it has not recorded them as committed\n',
    )
  }
  return { json: info, text: `${to}: ${describe(info)}; ${info.sizeBytes} bytes, verified` }
}

async function restore(
  directory: string,
  options: RestoreOptions,
  io: CommandIo,
): Promise<Outcome> {
  const { from, as, id: selfId, replace } = options
  const info = await withProgress(options, io, (onProgress) => {
    return restoreLedger(
      { directory, selfId },
      { from, as, replace, onProgress, signal: io.signal },
    )
  })
  const next =
    as === 'replica'
      ? 'it votes once the leader has admitted it'
      : 'the new Raft group elects a leader once all its --peers are running, restored or empty'
  const start = `start ${selfId} with --segment-bytes ${shellWord(info.segmentBytes)}; ${next}`
  return { json: info, text: `${directory}: restored ${describe(info)}\n${start}` }
}

async function force(path: string, options: ForceOptions, io: CommandIo): Promise<Outcome> {
  const ledger = ledgerIn(path)
  const result = await forceNewGroup(ledger, {
    voters: parsePeers(options.voters, '--voters'),
    confirm: async ({ warning }) => {
      if (options.yes !== true || options.json !== true) io.stderr.write(`${warning}\n`)
      if (options.yes === true) return true
      io.stderr.write('This cannot be undone. Type "yes" to continue: ')
      return (await readResponse(io)) === 'yes'
    },
  })
  if (!result.isForced) {
    throw new LedgerError('ABORTED', 'not confirmed, so nothing was changed; use --yes in scripts')
  }
  const next =
    result.voters.length === 1
      ? 'it becomes the leader as the only voter, and "ledger add" adds replicas'
      : 'the new Raft group elects a leader once all its voters are running, each forced or empty'
  return { json: result, text: `${ledger.selfId} has left its old Raft group. Start it: ${next}` }
}

/** The first line of the input; empty if the user interrupts the command. */
function readResponse({ stdin, signal }: CommandIo): Promise<string> {
  const read = async (): Promise<string> => {
    let text = ''
    for await (const chunk of stdin) {
      text += Buffer.from(chunk).toString()
      if (text.includes('\n') || text.length > MAX_RESPONSE_LENGTH) break
    }
    return signal.aborted ? '' : text.split('\n')[0]!.trim()
  }
  return new Promise((responded, failed) => {
    signal.addEventListener('abort', () => responded(''), { once: true })
    read().then(responded, failed)
  })
}

async function moved(path: string): Promise<Outcome> {
  const ledger = ledgerIn(path)
  await confirmMoved(ledger)
  return { json: ledger, text: `${ledger.selfId} keeps its vote. Never start the old copy again.` }
}
