/**
 * Reads `config/` of a broker that may be running, for a backup. Owns the invariant that the tables
 * are exactly those that `ringledger-state.json` describes: a newer one could hold a consumer
 * offset beyond the end of the backup's log, and consumers would skip messages after a restore.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { TableSnapshot } from '@ringledger/io'
import { parseLenientJson } from '@ringledger/protocol'
import { TABLES_NOTE, TIMERS_NOTE } from '../settings/plain-log-settings.ts'
import { verifyChecksummed } from './checksummed-json.ts'
import { isCount, isObject, readDataVersion } from './configs.ts'
import { readTables, VERSION_NAMES } from './state-files.ts'

/** @throws LedgerError BUSY while the tables are being saved, CORRUPT */
export function readTableSnapshot(directory: string): TableSnapshot {
  const busy = new LedgerError(
    'BUSY',
    `the tables in ${directory} are not completely saved; let the broker run and try again, ` +
      'or back up another replica',
  )
  let files: Map<string, Buffer>
  try {
    files = readFiles(directory)
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === 'ENOENT' ? busy : error
  }
  const read = (name: string): Record<string, unknown> | undefined => {
    const bytes = files.get(name)
    return bytes === undefined ? undefined : parse(join(directory, name), bytes.toString())
  }
  const note = read(TABLES_NOTE)
  if (note === undefined || !isCount(note.appliedPosition)) throw busy
  const tables = readTables(read)
  for (const name of VERSION_NAMES) {
    if (tables[name].counter !== readDataVersion(note[name]).counter) throw busy
  }
  const { appliedPosition, snapshotPosition } = note
  // Queues are rebuilt from the log. Only a snapshot has the next offset of one that is empty now.
  const hasSnapshot = isCount(snapshotPosition) && snapshotPosition > 0
  return {
    files,
    appliedPosition,
    neededPosition: hasSnapshot ? snapshotPosition : appliedPosition,
  }
}

/** Leaves out the progress of timers, which is saved at other positions and follows from the log. */
function readFiles(directory: string): Map<string, Buffer> {
  const names = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => name)
    .filter((name) => name !== TIMERS_NOTE && !/\.(tmp|bak)$/.test(name))
  return new Map(names.map((name) => [name, readFileSync(join(directory, name))]))
}

function parse(path: string, text: string): Record<string, unknown> {
  try {
    verifyChecksummed(text)
    const value = parseLenientJson(text)
    if (isObject(value)) return value
    throw new LedgerError('CORRUPT', 'not an object')
  } catch (error) {
    const found = `${path} is corrupt (${(error as Error).message})`
    throw new LedgerError('CORRUPT', `${found}; back up another replica`, { cause: error })
  }
}
