/**
 * Stores, backups and state files hold messages and secret keys. Invariant: only their owner can
 * read them, whatever the umask. Windows ignores modes: see windows-access.ts.
 */
import { chmodSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

export const PRIVATE_FILE = 0o600
export const PRIVATE_DIRECTORY = 0o700

const GROUP_AND_OTHERS = 0o077
const STICKY = 0o1000
/** It belongs to another user, or its file system has no modes or is read-only. */
const UNCHANGEABLE_CODES: ReadonlySet<string> = new Set(['EPERM', 'ENOTSUP', 'ENOSYS', 'EROFS'])

type ChangeMode = (path: string, mode: number) => void

/**
 * Closes an existing file or directory to other users, and with it everything below. The root of a
 * volume, as in Kubernetes, belongs to another user and cannot be changed, so the entries in it are
 * closed instead, except foreign ones such as lost+found. A directory that is made for sharing,
 * such as /tmp, stays as it is.
 */
export function makePrivate(path: string, changeMode: ChangeMode = chmodSync): void {
  if (restrict(path, changeMode) || !statSync(path).isDirectory()) return
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (!entry.isSymbolicLink()) restrict(join(path, entry.name), changeMode)
  }
}

/** False if the mode cannot be changed. */
function restrict(path: string, changeMode: ChangeMode): boolean {
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0
  if ((mode & GROUP_AND_OTHERS) === 0 || (mode & STICKY) !== 0) return true
  try {
    changeMode(path, mode & 0o7700)
    return true
  } catch (error) {
    if (!UNCHANGEABLE_CODES.has((error as NodeJS.ErrnoException).code ?? '')) throw error
    return false
  }
}
