/**
 * What a broker does about an old commit log before anything else starts. At its first start it
 * agrees on the log with the other members. Then, as at every start, it takes the log over. Owns
 * the note that the members have agreed.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { NodeDisk, storeLayout } from '@ringledger/io'
import { replaceText } from '@ringledger/io/readers'
import type { OldLogAgreement } from '../agreement/agreement.ts'
import { plainLogFiles } from '../files/file-list.ts'
import { forgetForeignRun, hasRunPlain } from '../plain-mode/foreign-run.ts'
import type { OldLogBroker, OldLogSettings } from '../settings.ts'
import { migrateOldLog, type OldLog } from './migration.ts'

/** @throws LedgerError BAD_CONFIG, BAD_REQUEST, PORT_BUSY, CORRUPT, DISK_FULL, DISK_FAILED */
export async function prepareOldLog(
  settings: OldLogSettings,
  broker: OldLogBroker,
): Promise<OldLog> {
  const { paths, ledger } = settings
  const layout = storeLayout(ledger.store)
  const agreedPath = join(layout.directory, 'ringledger-agreed')
  const takeOver = (): OldLog =>
    migrateOldLog(paths.commitLog, ledger.store, (level, line, event) =>
      broker.log(level, line, event),
    )
  const isFirst =
    plainLogFiles(layout.dataDirectory).length === 0 &&
    !existsSync(layout.markPath) &&
    !existsSync(agreedPath)
  if (!isFirst) return takeOver()
  if (hasRunPlain(paths.root)) {
    forgetForeignRun(paths.root, paths.notes, (line) => broker.log('info', line))
  }
  // Loaded here, because only a first start needs it.
  const newAgreement = async (): Promise<OldLogAgreement> => {
    const { OldLogAgreement } = await import('../agreement/agreement.ts')
    return new OldLogAgreement(settings, broker)
  }
  const isGroup = ledger.members.length > 1
  if (isGroup) {
    new NodeDisk().makeDirectory(layout.directory)
    await (await newAgreement()).run()
  }
  const oldLog = takeOver()
  if (isGroup) replaceText(new NodeDisk(), agreedPath, `${oldLog.raftFirstPosition}\n`)
  else if (oldLog.files.length > 0) (await newAgreement()).noteTables([])
  return oldLog
}
