/** `mqadmin store`: disaster recovery on the files of the broker on this host. */
import { existsSync } from 'node:fs'
import {
  type BackupInfo,
  backupBroker,
  bucketArgumentsOf,
  confirmBrokerMoved,
  forceBroker,
  restoreBroker,
  topicsWithHistory,
} from '@ringledger/broker/offline'
import { loadBrokerGroupConfigs } from '@ringledger/config'
import { systemEnvironment } from '@ringledger/config/environment'
import { readOverrides } from '@ringledger/config/source'
import type { NodeSettings } from '@ringledger/settings'
import { parsePeers } from '@ringledger/settings'
import { type Command, Option } from 'commander'
import { AdminError, UsageError } from '../client/errors.ts'
import { type AdminIo, type Section, show, type View } from '../client/view.ts'
import { listed } from '../scaling/progress.ts'
import { asAdminError } from '../upgrade/failures.ts'
import { type BucketArguments, restoreFromBucket } from './bucket-restore.ts'
import { confirm, notConfirmed } from './confirmation.ts'
import { exportFenced, makeStandby } from './fenced-store.ts'
import { withProgress } from './with-progress.ts'

interface StoreArguments {
  readonly config: string
  readonly brokerName?: string
  readonly json?: boolean
}

interface BackupArguments extends StoreArguments {
  readonly to: string
}

interface RestoreArguments extends StoreArguments, BucketArguments {
  readonly as: 'replica' | 'new-group'
}

interface ForceArguments extends StoreArguments {
  readonly voters?: string
  readonly supersede?: boolean
  readonly yes?: boolean
}

const BACKUP_HELP = `
The broker may be running. The backup has the committed log, an old commit log, topics, consumer
groups, offsets and users. It is complete once it has a manifest.json. The history of topics
is not copied: it stays in the bucket.

Example:
  mqadmin store backup -c /etc/ringledger/broker.conf --to /backup/monday`

const RESTORE_HELP = `
The broker must be stopped. Its id and addresses are those of the configuration file.
  --as replica     it rejoins the running broker group from which the backup was taken
  --as new-group   it starts a new broker group with the replicas in dLegerPeers, each of which must
                   be restored likewise or be empty. It never contacts the original.
After an interruption the broker does not start until the command has been repeated.
A continuous backup is restored as a new broker group, with the endpoint and the credentials of the
configuration file.

Examples:
  mqadmin store restore -c /etc/ringledger/broker.conf --from /backup/monday --as new-group
  mqadmin store restore -c /etc/ringledger/broker.conf --from s3://backups/mq --as new-group`

const FORCE_HELP = `
Only for a broker group whose majority is lost permanently: acknowledged messages that this replica
lacks are lost. The broker must be stopped. The command shows what may be lost, then prompts.

Example:
  mqadmin store force-new-group -c /etc/ringledger/broker.conf`

const MOVED_HELP = `
A replica whose files were copied does not vote until a leader has admitted it. Run this command
before its first start at the new location, and only if the files are the replica's newest.
With an older copy, acknowledged messages can be lost.

Example:
  mqadmin store confirm-moved -c /etc/ringledger/broker.conf`

const EXPORT_HELP = `
Writes one JSON document per line, for all broker groups of the file. The broker may be running.
Replicas can differ in their last messages, so keep the largest export of each broker group.

Example:
  mqadmin store export-fenced -c /etc/ringledger/broker.conf --to /backup/fenced.jsonl`

const STANDBY_HELP = `
Deletes the fenced stores of all broker groups of the file, after a prompt. Stop the broker first.
After its next start it waits to be added, as with joinsGroup=true.

Example:
  mqadmin store make-standby -c /etc/ringledger/broker.conf`

const SUPERSEDE = 'fence the former broker group permanently, in case its replicas return'

function addSubcommand<Arguments>(
  store: Command,
  io: AdminIo,
  name: string,
  help: string,
  run: (all: NodeSettings[], options: Arguments, io: AdminIo) => Promise<View>,
): Command {
  return store
    .command(name)
    .argument('[key=value...]', "the broker's arguments that override its file")
    .requiredOption('-c, --config <broker.conf>', 'the configuration file of the broker')
    .option('--brokerName <name>', 'which broker group, if the file lists several')
    .option('--json', 'print one JSON document')
    .addHelpText('after', help)
    .action(async (overrides: string[], options: Arguments & StoreArguments) => {
      try {
        show(
          await run(settingsOf(options, overrides), options, io),
          io.stdout,
          options.json === true,
        )
      } catch (error) {
        throw asAdminError(error)
      }
    })
}

export function addStore(program: Command, io: AdminIo): void {
  const store = program
    .command('store')
    .description(
      'Disaster recovery on this host: backup, restore, force-new-group, confirm-moved, export-fenced, make-standby.',
    )
  const add = <Arguments extends StoreArguments>(
    name: string,
    help: string,
    run: (settings: NodeSettings, options: Arguments, io: AdminIo) => Promise<View>,
  ): Command =>
    addSubcommand(store, io, name, help, (all, options: Arguments) => {
      const [settings] = all
      if (settings === undefined || all.length > 1) throw chooseOne(options, all)
      if (name !== 'restore') requireStore(settings)
      return run(settings, options, io)
    })
  add('backup', BACKUP_HELP, backup)
    .description('Write a consistent, verified backup of a running or stopped replica.')
    .requiredOption('--to <directory>', 'a directory that is empty or does not exist')
  add('restore', RESTORE_HELP, restore)
    .description('Restore a backup, as a replica of its broker group or as a new broker group.')
    .requiredOption('--from <backup>', 'backup directory, or s3://BUCKET[/PREFIX]')
    .addOption(
      new Option('--as <mode>', 'role of the restored store')
        .choices(['replica', 'new-group'])
        .makeOptionMandatory(),
    )
    .option(
      '--until <time>',
      'from a bucket: omit what was stored later (ms, ISO 8601 or yyyy-MM-dd#HH:mm:ss:SSS)',
    )
    .option(
      '--until-position <position>',
      'from a bucket: omit the log from this physical offset on',
    )
    .option(
      '--dry-run',
      'from a bucket: show and verify what would be restored, and change nothing',
    )
    .option('--replace', 'delete the existing store, after the backup has been verified')
    .option('--supersede', `with --as new-group: ${SUPERSEDE}`)
  add('force-new-group', FORCE_HELP, force)
    .description('Force a new broker group from a surviving replica.')
    .option('--voters <list>', 'as in dLegerPeers (default: this replica alone)')
    .option('--supersede', SUPERSEDE)
    .option('-y, --yes', 'do not ask for confirmation')
  add('confirm-moved', MOVED_HELP, confirmMoved).description(
    'Declare that a store was moved, not rolled back, so that its replica keeps its vote.',
  )
  addSubcommand(store, io, 'export-fenced', EXPORT_HELP, exportFenced)
    .description('Export the messages of a fenced replica that its successor lacks.')
    .requiredOption('--to <file>', 'a file that does not exist')
  addSubcommand(store, io, 'make-standby', STANDBY_HELP, makeStandby)
    .description('Empty the store of a fenced replica, so that it can join its successor.')
    .option('-y, --yes', 'do not ask for confirmation')
}

function settingsOf(options: StoreArguments, overrides: string[]): NodeSettings[] {
  const { config, brokerName } = options
  const environment = { ...systemEnvironment(), startsNoServer: true }
  const all = loadBrokerGroupConfigs([config], readOverrides(overrides), environment).map(
    ({ settings }) => settings,
  )
  const chosen = all.filter((one) => (brokerName ?? one.brokerName) === one.brokerName)
  if (chosen.length === 0) throw chooseOne(options, all)
  return chosen
}

function chooseOne({ config }: StoreArguments, all: readonly NodeSettings[]): UsageError {
  const names = all.map((one) => one.brokerName).join(', ')
  return new UsageError(`${config} configures ${names}; choose one with --brokerName`)
}

function requireStore({ storePathRootDir }: NodeSettings): void {
  if (existsSync(storePathRootDir)) return
  throw new AdminError(
    `there is no store in ${storePathRootDir}`,
    "if the broker's command line overrides its file, repeat that here: storePathRootDir=/data",
  )
}

async function backup(settings: NodeSettings, { to }: BackupArguments, io: AdminIo): Promise<View> {
  const info = await withProgress(to, io, (onProgress) =>
    backupBroker(settings, { to, onProgress }),
  )
  if (info.omittedEntries > 0) {
    io.stderr.write(
      `mqadmin: warning: the last ${info.omittedEntries} entries of this replica are not in the ` +
        'backup, because it has not recorded them as committed\n',
    )
  }
  const text = `The backup in ${to} is complete and verified.`
  return { json: info, sections: [fieldsOf(info), { kind: 'text', text }] }
}

async function restore(
  settings: NodeSettings,
  options: RestoreArguments,
  io: AdminIo,
): Promise<View> {
  const { from, as, replace, supersede } = options
  if (supersede && as !== 'new-group') throw new UsageError('--supersede needs --as new-group')
  if (from.startsWith('s3:')) {
    if (as === 'new-group')
      return await restoreFromBucket(settings, options, io, nextStepOf(settings, as))
    throw new UsageError(
      'a bucket is restored --as new-group; to replace one replica, start it with an empty store',
    )
  }
  const asBucket = bucketArgumentsOf(settings, from)
  if (asBucket !== undefined) {
    throw new AdminError(`${from} has a continuous backup`, `restore it as a bucket: ${asBucket}`)
  }
  if ((options.until ?? options.untilPosition ?? options.dryRun) !== undefined) {
    throw new UsageError('--until, --until-position and --dry-run need --from s3://BUCKET[/PREFIX]')
  }
  const info = await withProgress(from, io, (onProgress) => {
    return restoreBroker(settings, { from, as, replace, supersede, onProgress })
  })
  const topics = topicsWithHistory(settings.storePathRootDir)
  if (topics.length > 0) {
    io.stderr.write(
      `mqadmin: warning: the history of ${listed(topics, 'topic')} is not in the backup. The broker ` +
        "needs the original's objectStoreBucket and objectStorePrefix: see docs/operate/history.md\n",
    )
  }
  return { json: info, sections: [fieldsOf(info), nextStepOf(settings, as)] }
}

function nextStepOf(settings: NodeSettings, as: RestoreArguments['as']): Section {
  const ids = settings.peers.map(({ id }) => id).join(', ')
  const next =
    as === 'replica'
      ? 'It votes once the leader has admitted it.'
      : `The new broker group elects a leader once these replicas are running, restored or empty: ${ids}.`
  const text = `Restored to ${settings.storePathRootDir} as ${settings.dLegerSelfId}. Start the broker. ${next}`
  return { kind: 'text', text }
}

function fieldsOf(info: BackupInfo): Section {
  return {
    kind: 'fields',
    fields: [
      ['Taken from', `${info.brokerName}, replica ${info.selfId}`],
      ['Taken at', info.createdAt],
      ['Entries', `${info.firstIndex} to ${info.lastIndex}`],
      ['Bytes', info.sizeBytes],
    ],
  }
}

async function force(settings: NodeSettings, options: ForceArguments, io: AdminIo): Promise<View> {
  const voters = options.voters === undefined ? undefined : parsePeers(options.voters)
  if (typeof voters === 'string') throw new UsageError(`--voters: ${voters}`)
  const result = await forceBroker(
    settings,
    voters,
    ({ warning }) => confirm(warning, options, io),
    options,
  )
  if (!result.isForced) throw notConfirmed()
  const next =
    result.voters.length === 1
      ? 'It is the only voter; add replicas with "mqadmin addMember".'
      : 'The new broker group elects a leader once all its voters are running, each forced or empty.'
  const text = `${settings.dLegerSelfId} has left its old broker group. Start the broker. ${next}`
  return { json: result, sections: [{ kind: 'text', text }] }
}

async function confirmMoved(settings: NodeSettings): Promise<View> {
  await confirmBrokerMoved(settings)
  const { storePathRootDir: store, dLegerSelfId: selfId } = settings
  const text = `${selfId} keeps its vote with the store in ${store}. Never start the old copy again.`
  return { json: { store, selfId }, sections: [{ kind: 'text', text }] }
}
