/** Finds a backup among those below a prefix. Invariant: it never chooses among several. */
import { LedgerError } from '@ringledger/base'
import { decodeMessage, ENTRY_HEADER_BYTES, EntryChain, hostText } from '@ringledger/protocol'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { listAll } from '../objects/retries.ts'
import { followEntries, readLogObject, readSource } from './backup-reader.ts'
import { timeOf } from './entry-time.ts'
import {
  type BackupSource,
  GROUP_DIRECTORY,
  LOG_DIRECTORY,
  logKey,
  START_DIRECTORY,
  startsOf,
} from './keys.ts'
import { listNewest } from './newest-objects.ts'

interface Backup extends BackupSource {
  readonly directory: string
}

/**
 * The directory of the only backup of this broker group; empty if the prefix itself is a backup.
 * Every restore leaves another one, and only the operator knows which of them is meant.
 * @throws LedgerError BAD_REQUEST, ObjectStoreError
 */
export async function findBackup(
  store: ObjectStore,
  wanted: Omit<BackupSource, 'segmentBytes'>,
): Promise<string> {
  const names = await listAll(store, '')
  if (names.includes(LOG_DIRECTORY) || names.includes(START_DIRECTORY)) return ''
  const backups: Backup[] = []
  for (const directory of names.filter((name) => GROUP_DIRECTORY.test(name)).sort()) {
    const start = startsOf((await listAll(store, directory + START_DIRECTORY)).sort()).at(-1)
    if (start !== undefined)
      backups.push({ ...(await readSource(store, directory, start)), directory })
  }
  const matches = backups.filter(({ clusterName, brokerName }) => {
    return clusterName === wanted.clusterName && brokerName === wanted.brokerName
  })
  if (matches.length === 1) return (matches[0] as Backup).directory
  const count = matches.length === 0 ? 'no complete backup' : `${matches.length} backups`
  let text = `${store.location} has ${count} of ${wanted.brokerName} of ${wanted.clusterName}`
  if (backups.length > 0) text += '; restore from one of these:'
  for (const backup of backups) {
    const url = `${store.location}/${backup.directory.slice(0, -1)}`
    text += `\n  ${url}  ${backup.brokerName} of ${backup.clusterName}, ${await lastEntryOf(store, backup)}`
  }
  throw new LedgerError('BAD_REQUEST', text)
}

/** A clone has the names of its original, so only the leader's address tells them apart. */
async function lastEntryOf(
  store: ObjectStore,
  { directory, segmentBytes }: Backup,
): Promise<string> {
  const [object] = (await listNewest(store, directory + LOG_DIRECTORY)).newest
  if (object === undefined) return 'no entries'
  const time = `last entry at ${timeOf(object.storedMs)}`
  try {
    const bytes = await readLogObject(store, directory, object)
    const chain = new EntryChain(segmentBytes)
    chain.startAt(object.from)
    followEntries(chain, { url: logKey(object), from: object.from, bytes }, () => {})
    const { storeHost } = decodeMessage(
      bytes,
      chain.entryPosition - object.from + ENTRY_HEADER_BYTES,
    )
    return `${time}, stored by ${hostText(storeHost)}`
  } catch (error) {
    if (!(error instanceof ObjectStoreError || error instanceof LedgerError)) throw error
    return `${time}, which cannot be read: ${error.message}`
  }
}
