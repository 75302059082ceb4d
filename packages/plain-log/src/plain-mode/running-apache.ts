/**
 * Rejects a store that Apache's broker has open. That broker holds a POSIX lock on the file `lock`.
 * Node.js cannot query such locks, but Linux lists them; on other systems nothing is detected.
 */
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'

const LOCKS_PATH = '/proc/locks'

/** @throws LedgerError BAD_REQUEST naming the process */
export function rejectRunningApache(root: string): void {
  const path = join(root, 'lock')
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined) return
  const holder = holderOf(readLocks(), found.ino)
  if (holder === undefined) return
  throw new LedgerError(
    'BAD_REQUEST',
    `the store is in use: process ${holder} holds ${path}, as a running RocketMQ broker does. ` +
      'Two processes must never open the same store; stop the other one first.',
  )
}

/** The id of the process that holds a lock on the inode. `locks`: the text of /proc/locks. */
export function holderOf(locks: string, inode: number): string | undefined {
  for (const line of locks.split('\n')) {
    const [, kind, , , processId, place] = line.trim().split(/\s+/)
    if (kind === 'POSIX' && place?.split(':')[2] === String(inode)) return processId
  }
  return undefined
}

function readLocks(): string {
  try {
    return readFileSync(LOCKS_PATH, 'utf8')
  } catch {
    return ''
  }
}
