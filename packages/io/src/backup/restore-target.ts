/**
 * The stopped store that a restore replaces. Invariants: it is deleted only on request, and no
 * replica starts on it from `clear` until the restore has succeeded.
 */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { isWithin, LedgerError, pushAll } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from '../files/config.ts'
import { writeNewFile } from './copy-file.ts'
import { RESTORE_MARKER, withStoppedStore } from './offline.ts'
import { namesIn } from './open-segments.ts'

/** The locations of a broker's data outside its Raft log. */
export interface BrokerTarget {
  readonly brokerName: string
  readonly tablesDirectory: string
  readonly oldLogDirectories: readonly string[]
  /** Files and directories that the broker rebuilds from the log. */
  readonly derivedPaths: readonly string[]
}

export interface TargetRequest {
  /** Delete the store that is there. */
  readonly replace?: boolean | undefined
  readonly broker?: BrokerTarget
}

export interface RestoreTarget {
  readonly disk: Disk
  /** The content of the store. Its directories are kept, because they may be mount points. */
  readonly existing: readonly string[]
  /** False if there is nothing, or only what an interrupted restore has left. */
  readonly deletesStore: boolean
  /** Deletes `existing`. `from` names the backup. */
  clear(from: string): Promise<void>
}

/** The store can start once `restore` has succeeded. @throws LedgerError BAD_REQUEST, IN_USE */
export function withRestoreTarget<Result>(
  layout: StoreLayout,
  { replace, broker }: TargetRequest,
  restore: (target: RestoreTarget) => Promise<Result>,
): Promise<Result> {
  const directories = [layout.dataDirectory]
  if (broker !== undefined)
    pushAll(directories, [broker.tablesDirectory, ...broker.oldLogDirectories])
  return withStoppedStore(layout, directories, async (disk) => {
    const marker = join(layout.directory, RESTORE_MARKER)
    const existing = existingPaths(layout, directories, broker?.derivedPaths ?? [])
    const isResumed = existsSync(marker)
    const deletesStore = existing.length > 0 && !isResumed
    if (deletesStore && replace !== true) {
      throw new LedgerError(
        'BAD_REQUEST',
        `the store is not empty: ${existing[0]} exists. Move the store away, or use the option ` +
          '"replace" to delete it; nothing was changed',
      )
    }
    const clear = async (from: string): Promise<void> => {
      if (!isResumed) await writeNewFile(marker, Buffer.from(`${from}\n`))
      disk.syncDirectory(layout.directory)
      for (const path of existing) await rm(path, { recursive: true, force: true })
      for (const parent of new Set(existing.map(dirname))) disk.syncDirectory(parent)
    }
    const result = await restore({ disk, existing, deletesStore, clear })
    disk.remove(marker)
    disk.syncDirectory(layout.directory)
    return result
  })
}

function existingPaths(
  { directory, indexDirectory, lockPath }: StoreLayout,
  directories: readonly string[],
  derivedPaths: readonly string[],
): string[] {
  const kept = [directory, indexDirectory, ...directories]
  const isKept = (path: string): boolean =>
    kept.some((one) => isWithin(one, path)) ||
    path.startsWith(lockPath) ||
    [RESTORE_MARKER, 'lost+found'].includes(basename(path))
  const inside = kept.flatMap((one) => namesIn(one).map((name) => join(one, name)))
  return [...inside, ...derivedPaths].filter((path) => existsSync(path) && !isKept(path))
}
