/** Conditions that a store and its disk must meet before anything is written. */
import { existsSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { StoreFiles } from './check/store-files.ts'
import type { MigrationRejected } from './rejected.ts'

type Rejection = new (message: string, advice: string) => MigrationRejected

/** Throws a `Rejected` when a broker runs on the store, or was killed there. */
export function rejectRunning(store: StoreFiles, Rejected: Rejection): void {
  const { root, abort, raftDirectories } = store
  const lock = raftDirectories.map((name) => join(root, name, 'ringledger-lock')).find(existsSync)
  if (!abort && lock === undefined) return
  throw new Rejected(
    `the file "${abort ? 'abort' : lock}" exists: the broker is still running or was killed`,
    'shut the broker down cleanly (mqshutdown broker); if it was killed, restart it first',
  )
}

/** @throws LedgerError DISK_FULL when the disk of `directory` has less free space */
export function rejectSmallDisk(directory: string, neededBytes: number): void {
  const { bavail, bsize } = statfsSync(directory)
  if (bavail * bsize >= neededBytes) return
  throw new LedgerError(
    'DISK_FULL',
    `${directory} needs ${neededBytes} more bytes, but its disk has only ${bavail * bsize} free`,
  )
}
