/** Empties the store of a superseded Raft group. Invariant: no other store is emptied. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Disk } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import { type StoreConfig, type StoreLayout, storeLayout } from '../files/config.ts'
import { readFence, requireFence } from '../files/fence-file.ts'
import { HardStateFile } from '../files/hard-state.ts'
import { withDiskErrors, writeNewFile } from './copy-file.ts'
import { RESTORE_MARKER } from './offline.ts'
import { type BrokerTarget, withRestoreTarget } from './restore-target.ts'

/** Without it, the emptied replicas of a site would found a third Raft group. */
const JOINS_MARKER = 'ringledger-joins'
/** In the marker of a restore, in place of the backup's name. */
const EMPTYING = 'mqadmin store make-standby'

/** Whether the membership configuration of a stopped store has dropped its replica. */
export function isRemovedReplica(disk: Disk, layout: StoreLayout): boolean {
  const file = new HardStateFile(disk, layout)
  try {
    file.open()
    const { lists } = file.current
    if (lists === undefined) return false
    const members = [...lists.committed.members, ...(lists.latest?.members ?? [])]
    return members.every(({ id }) => id !== layout.selfId)
  } finally {
    file.close()
  }
}

/** Whether the store is fenced, or `emptyFencedStore` was interrupted. */
export function mayEmptyStore(config: StoreConfig): boolean {
  const layout = storeLayout(config)
  const marker = join(layout.directory, RESTORE_MARKER)
  if (existsSync(marker)) return readFileSync(marker, 'utf8').trim() === EMPTYING
  return readFence(new NodeDisk(), layout) !== undefined
}

/** @throws LedgerError BAD_REQUEST, IN_USE, DISK_FAILED */
export function emptyFencedStore(config: StoreConfig, broker?: BrokerTarget): Promise<void> {
  const layout = storeLayout(config)
  return withDiskErrors('emptying the store', () =>
    withRestoreTarget(
      layout,
      { replace: true, ...(broker && { broker }) },
      async ({ disk, clear }) => {
        if (!mayEmptyStore(config)) requireFence(disk, layout)
        await clear(EMPTYING)
        await writeNewFile(join(layout.directory, JOINS_MARKER), Buffer.alloc(0))
        disk.syncDirectory(layout.directory)
      },
    ),
  )
}

/** Whether `emptyFencedStore` has run, so that the replica must wait to be added. */
export function mustJoin(config: StoreConfig): boolean {
  return existsSync(join(storeLayout(config).directory, JOINS_MARKER))
}
