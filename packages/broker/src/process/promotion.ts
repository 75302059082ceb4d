/**
 * The step of `mqadmin site promote` between a replica's stop and its start. Invariant: only the
 * broker group that the operator saw is superseded, never one that was founded in the meantime.
 */
import { LedgerError } from '@ringledger/base'
import { addressesOf } from '@ringledger/engine/settings'
import { type Disk, forceNewGroup, NodeDisk, readIdentity } from '@ringledger/io'
import type { NodeSettings } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import type { Promotion } from '../shared/broker-group-changes.ts'
import { supersedeWith } from './succession.ts'

/** @throws LedgerError BAD_REQUEST, IN_USE, CORRUPT */
export function promoteStore(
  settings: NodeSettings,
  { groupId, voters }: Promotion,
  disk: Disk = new NodeDisk(),
): void {
  const { store } = ledgerSettingsOf(settings)
  const identity = readIdentity(store, disk)
  if (identity?.groupCommitted && identity.groupId !== groupId) {
    throw new LedgerError('BAD_REQUEST', 'the promotion was skipped: the group id has changed')
  }
  forceNewGroup(store, addressesOf(voters), disk, { ...supersedeWith(settings), groupId })
}
