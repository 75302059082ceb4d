/** Shared by the operations on a stopped store: locking it and preserving file ownership. */
import { existsSync, lchownSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { LedgerError, makePrivateOnWindows } from '@ringledger/base'
import type { Disk, StoreLock } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import { LOCK_REFRESH_MS } from '../disk/lock.ts'
import { type StoreConfig, type StoreLayout, storeLayout } from '../files/config.ts'

/** Exists in the replica's directory from the first change of a restore to its last. */
export const RESTORE_MARKER = 'ringledger-restoring'

/** To be called before a replica starts. @throws LedgerError BAD_CONFIG */
export function rejectPartialRestore(config: StoreConfig): void {
  const { directory } = storeLayout(config)
  if (!existsSync(join(directory, RESTORE_MARKER))) return
  throw new LedgerError(
    'BAD_CONFIG',
    `a restore into ${directory} is in progress or was interrupted (${RESTORE_MARKER} exists); ` +
      'if it was interrupted, run it again',
  )
}

/** For code that would take the lock that its caller holds. */
class LockedDisk extends NodeDisk {
  readonly #held: StoreLock

  constructor(held: StoreLock) {
    super()
    this.#held = held
  }

  override lock(): StoreLock {
    this.#held.refresh()
    return { refresh: () => this.#held.refresh(), release: () => {} }
  }
}

/**
 * Runs `work` under the store's lock. When run as root, changes the owner of the files in
 * `directories` to the store's owner afterwards, so that a replica running as that user can open
 * them.
 * @throws LedgerError IN_USE
 */
export async function withStoppedStore<Result>(
  layout: StoreLayout,
  directories: readonly string[],
  work: (disk: Disk) => Promise<Result>,
): Promise<Result> {
  const disk = new NodeDisk()
  const { uid, gid } = statSync(nearestExisting(layout.directory))
  const created = [layout.directory, ...directories].flatMap(missingAncestors)
  makePrivateOnWindows(layout.directory)
  disk.makeDirectory(layout.directory)
  const lock = disk.lock(layout.lockPath)
  const refreshes = setInterval(() => {
    try {
      lock.refresh()
    } catch {
      // The next use of the lock reports it.
    }
  }, LOCK_REFRESH_MS)
  try {
    return await work(new LockedDisk(lock))
  } finally {
    clearInterval(refreshes)
    lock.release()
    if (process.getuid?.() === 0 && uid !== 0) {
      const files = [layout.directory, ...directories].filter(existsSync).flatMap(treeOf)
      for (const path of [...created.filter(existsSync), ...files]) lchownSync(path, uid, gid)
    }
  }
}

function nearestExisting(path: string): string {
  return existsSync(path) ? path : nearestExisting(dirname(path))
}

function missingAncestors(path: string): string[] {
  return existsSync(path) ? [] : [path, ...missingAncestors(dirname(path))]
}

/** Does not follow symbolic links. */
function treeOf(directory: string): string[] {
  const below = readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name)
    return entry.isDirectory() ? treeOf(path) : [path]
  })
  return [directory, ...below]
}
