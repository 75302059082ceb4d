/**
 * The migration's part of a broker's start, before any thread runs. Invariant: a store with an
 * unsealed copy never starts as an ordinary replica, which would serve beside the old master.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { NodeDisk, storeLayout } from '@ringledger/io'
import { replaceText } from '@ringledger/io/readers'
import {
  forgetForeignRun,
  hasRunPlain,
  isForeign,
  keepExpiredQueues,
  type LegacyLog,
  migrateLegacyLog,
  NO_LEGACY_LOG,
  plainLogFiles,
  saveOwnListing,
  takeOverTables,
} from '@ringledger/plain-log'
import { rejectHalfAdopted } from './adopt/marker.ts'
import type { LegacyLogAgreement } from './agreement/agreement.ts'
import type { MigratingReplica } from './live/migrating-replica.ts'
import { MIGRATION_FILE, type MigrationBroker, type MigrationSettings } from './settings.ts'

export { type MigratingReplica, type MigrationBroker, rejectHalfAdopted }

export interface Migrated {
  readonly legacyLog: LegacyLog
  /** During a live migration and after it, while `migrationPort` is set. The caller closes it. */
  readonly liveMigration: MigratingReplica | undefined
}

/** @throws LedgerError BAD_CONFIG, BAD_REQUEST, PORT_BUSY, CORRUPT, DISK_FULL, DISK_FAILED */
export async function migrateStore(
  settings: MigrationSettings,
  broker: MigrationBroker,
): Promise<Migrated> {
  rejectHalfAdopted(settings.paths.root)
  const liveMigration = await openMigratingReplica(settings, broker)
  try {
    const copy = await liveMigration?.awaitPlan(() => broker.onAwaitingPlan())
    return { legacyLog: copy ?? (await prepareLegacyLog(settings, broker)), liveMigration }
  } catch (error) {
    await liveMigration?.close()
    throw error
  }
}

async function openMigratingReplica(
  settings: MigrationSettings,
  broker: MigrationBroker,
): Promise<MigratingReplica | undefined> {
  const hasNote = existsSync(join(settings.paths.root, 'config', MIGRATION_FILE))
  if (settings.migrationPort === 0 && !hasNote) return undefined
  // Loaded here, because most brokers never need it.
  const { MigratingReplica } = await import('./live/migrating-replica.ts')
  return await MigratingReplica.open(settings, broker)
}

/** The replicas agree on it at their first start. Every start puts it below the Raft log. */
async function prepareLegacyLog(
  settings: MigrationSettings,
  broker: MigrationBroker,
): Promise<LegacyLog> {
  // In plain mode it is the only log, and the I/O thread opens it.
  if (!settings.enableDLegerCommitLog) return NO_LEGACY_LOG
  const { paths, ledger } = settings
  const layout = storeLayout(ledger.store)
  const agreedPath = join(layout.directory, 'ringledger-agreed')
  const migrate = (): LegacyLog =>
    migrateLegacyLog(paths.commitLog, ledger.store, (level, line, event) =>
      broker.log(level, line, event),
    )
  const isFirst =
    plainLogFiles(layout.dataDirectory).length === 0 &&
    !existsSync(layout.markPath) &&
    !existsSync(agreedPath)
  if (isFirst && hasRunPlain(paths.root)) {
    forgetForeignRun(paths.root, paths.notes, (line) => broker.log('info', line))
  }
  // A store of Apache's DLedger mode has a Raft log already.
  const wasForeign = isForeign(paths)
  if (wasForeign) takeOverTables(paths.root)
  if (wasForeign || isFirst) {
    const [first] = [...plainLogFiles(paths.commitLog), ...plainLogFiles(layout.dataDirectory)]
    keepExpiredQueues(paths.root, first?.position ?? 0)
    if (wasForeign && first !== undefined) saveOwnListing(paths.root)
  }
  if (!isFirst) return migrate()
  // Loaded here, because only a first start needs it.
  const newAgreement = async (): Promise<LegacyLogAgreement> => {
    const { LegacyLogAgreement } = await import('./agreement/agreement.ts')
    return new LegacyLogAgreement(settings, broker)
  }
  const isGroup = ledger.members.length > 1
  if (isGroup) {
    new NodeDisk().makeDirectory(layout.directory)
    await (await newAgreement()).run()
  }
  const legacyLog = migrate()
  if (isGroup) replaceText(new NodeDisk(), agreedPath, `${legacyLog.raftFirstPosition}\n`)
  else if (legacyLog.files.length > 0) (await newAgreement()).recordTables([])
  return legacyLog
}
