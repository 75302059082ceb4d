/**
 * The file `ringledger-fenced`: the claim that has superseded the store's Raft group. Invariant: it
 * applies only while the store has that group id, so forcing a new Raft group lifts the fence.
 */
import { join } from 'node:path'
import { LedgerError, parseSuccessions, type Succession } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'
import { peekIdentity } from './identity-file.ts'
import { peekPayload, SlotFile } from './slot-file.ts'

const NAME = 'ringledger-fenced'
const FENCE_MAGIC = 0x52_4c_46_45

/** Undefined unless the store is fenced. It may be in use. */
export function readFence(disk: Disk, layout: StoreLayout): Succession | undefined {
  const saved = parseSuccessions(peekPayload(disk, join(layout.directory, NAME))?.toString())
  return saved.find(({ groupId }) => groupId === peekIdentity(disk, layout)?.groupId)
}

/** @throws LedgerError BAD_REQUEST */
export function requireFence(disk: Disk, layout: StoreLayout): Succession {
  const succession = readFence(disk, layout)
  if (succession !== undefined) return succession
  const how = 'a superseded replica is fenced when it runs and reaches a name server'
  throw new LedgerError('BAD_REQUEST', `the store in ${layout.directory} is not fenced: ${how}`)
}

/** Durable on return. @throws DiskError */
export function saveFence(disk: Disk, { directory }: StoreLayout, succession: Succession): void {
  const file = new SlotFile(disk, join(directory, NAME), FENCE_MAGIC)
  try {
    file.create(Buffer.from(JSON.stringify([succession])), directory)
  } finally {
    file.close()
  }
}
