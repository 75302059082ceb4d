/**
 * Term, vote, membership configuration and identity in a backup. Invariant: a restored store never
 * inherits the voting status of the disk from which the backup was taken.
 */
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { LedgerError, NO_IDENTITY, Standing } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import type { StoreLayout } from '../files/config.ts'
import { IdentityFile, peekIdentity } from '../files/identity-file.ts'
import { newestPayload } from '../files/slot-file.ts'
import { ifPresent } from './open-segments.ts'

/** Empty if the store has none. */
export function readGroupId(layout: StoreLayout): string {
  return peekIdentity(new NodeDisk(), layout)?.groupId ?? ''
}

/** By file name. A store of an older release has no identity. @throws LedgerError CORRUPT */
export function readStateFiles(layout: StoreLayout): Map<string, Buffer> {
  const files = new Map<string, Buffer>()
  for (const path of [layout.hardStatePath, layout.identityPath]) {
    const bytes = ifPresent(() => readFileSync(path))
    if (bytes === undefined) continue
    if (newestPayload(bytes) === undefined) {
      throw new LedgerError('CORRUPT', `${path} is corrupt; back up another replica`)
    }
    files.set(basename(path), bytes)
  }
  return files
}

/**
 * Marks a restored store as a new disk in its Raft group. Startup would not always detect the copy:
 * older releases save no fingerprint, and a file system may reuse the inode of the deleted store.
 */
export function markAsNewDisk(layout: StoreLayout, disk: Disk): void {
  const file = new IdentityFile(disk, layout)
  try {
    file.open()
    const { identity = NO_IDENTITY, origin = { selfId: '', address: '' } } = file.record ?? {}
    file.replace({
      identity: { ...identity, diskId: disk.uniqueId(), standing: Standing.new },
      origin: { ...origin, fingerprint: disk.fingerprint(layout.hardStatePath) },
    })
  } finally {
    file.close()
  }
}
