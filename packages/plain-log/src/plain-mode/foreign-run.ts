/**
 * Detects whether Apache's broker has run on a plain store since RingLedger last did. It changes
 * consume queues, key index and tables, and may truncate the log, which invalidates RingLedger's
 * checkpoints. Only Apache writes the file `lock`, at every start, so its timestamp reveals a run.
 */
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { NodeDisk, readText, replaceText } from '@ringledger/io/readers'

/** The time of Apache's last start, as our own last start found it. */
const SEEN = 'ringledger-seen'
const disk: NodeDisk = new NodeDisk()

/** Whether our broker has run here in plain mode. */
export function hasRunPlain(root: string): boolean {
  return existsSync(join(root, SEEN))
}

/**
 * Deletes our notes if Apache's broker has run since they were made, and logs that. `notes`: files
 * below `root`.
 */
export function forgetForeignRun(
  root: string,
  notes: readonly string[],
  log: (line: string) => void,
): void {
  const lockTime = lockTimeOf(root)
  if (seenTime(root) === lockTime) return
  const noted = notes.filter((name) => existsSync(join(root, name)))
  for (const name of noted) disk.removeAll(join(root, name))
  if (noted.length > 0) {
    log(
      'another broker has run on this store: using its metadata, and verifying its consume queues and key index',
    )
  }
  replaceText(disk, join(root, SEEN), `${lockTime}\n`)
}

function seenTime(root: string): string | undefined {
  try {
    return readText(
      disk,
      join(root, SEEN),
      () => {},
      (text) => text.trim(),
    )
  } catch (error) {
    if (error instanceof LedgerError && error.code === 'CORRUPT') return undefined
    throw error
  }
}

function lockTimeOf(root: string): string {
  const found = statSync(join(root, 'lock'), { bigint: true, throwIfNoEntry: false })
  return found === undefined ? 'never' : String(found.mtimeNs)
}
