/**
 * Backup, restore and forced reconfiguration of a broker's store. A backup has the Raft log, the
 * old commit log and the tables; consume queues and key index are rebuilt from them.
 */

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, witnessProblem } from '@ringledger/base'
import { addressesOf } from '@ringledger/engine/settings'
import {
  type BackupInfo,
  type BackupRequest,
  backupStore,
  confirmStoreMoved,
  type ForceRequest,
  type ForceResult,
  forceStore,
  type RestoreRequest,
  restoreStore,
  type StoreConfig,
} from '@ringledger/io'
import { rejectHalfAdopted } from '@ringledger/migration'
import {
  isPlain,
  isWitness,
  type NodeSettings,
  type PeerAddress,
  withWitnesses,
} from '@ringledger/settings'
import { DISPATCH_NOTE, QUEUE_LIST } from '@ringledger/store/shared'
import { readTableSnapshot, topicsWithHistoryIn } from '@ringledger/store/state'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { makeNewStorePrivate } from './private-store.ts'
import { supersedeWith } from './succession.ts'

const PLAIN_LOCK = 'ringledger-lock'
/** Below storePathRootDir. They describe the log that a restore replaces. */
export const DERIVED: readonly string[] = [
  DISPATCH_NOTE,
  `${QUEUE_LIST}-0`,
  `${QUEUE_LIST}-1`,
  'consumequeue',
  'consumequeue.deleted',
  'batchconsumequeue',
  'index',
  'checkpoint',
  'abort',
  'ringledger-unread',
]

export interface SupersedeOption {
  /** The new broker group fences the one whose log it continues. */
  readonly supersede?: boolean | undefined
}

export async function backupBroker(
  settings: NodeSettings,
  request: Omit<BackupRequest, 'broker'>,
): Promise<BackupInfo> {
  const broker = {
    brokerName: settings.brokerName,
    oldLogDirectories: settings.storePathCommitLog.split(','),
    readTables: () => readTableSnapshot(join(settings.storePathRootDir, 'config')),
  }
  return await backupStore(storeOf(settings), { ...request, broker })
}

export async function restoreBroker(
  settings: NodeSettings,
  request: Omit<RestoreRequest, 'broker' | 'supersede'> & SupersedeOption,
): Promise<BackupInfo> {
  const { config, broker } = restoreTargetOf(settings)
  const supersede = request.supersede ? supersedeWith(settings) : undefined
  return await restoreStore(config, { ...request, broker, supersede })
}

export function restoreTargetOf(settings: NodeSettings): {
  config: StoreConfig
  broker: NonNullable<RestoreRequest['broker']>
} {
  const config = storeOf(settings)
  rejectOtherStore(settings)
  makeNewStorePrivate(settings)
  const root = settings.storePathRootDir
  const broker = {
    brokerName: settings.brokerName,
    tablesDirectory: join(root, 'config'),
    oldLogDirectories: settings.storePathCommitLog.split(','),
    derivedPaths: DERIVED.map((name) => join(root, name)),
  }
  return { config, broker }
}

/** Of a stopped store. @throws LedgerError CORRUPT */
export function topicsWithHistory(storePathRootDir: string): string[] {
  return topicsWithHistoryIn(join(storePathRootDir, 'config'))
}

/** Without `voters`, this replica is the only one. */
export async function forceBroker(
  settings: NodeSettings,
  voters: readonly PeerAddress[] | undefined,
  confirm: ForceRequest['confirm'],
  options: SupersedeOption = {},
): Promise<ForceResult> {
  const { members, selfId } = ledgerSettingsOf(settings)
  const chosen = voters ?? members.filter(({ id }) => id === selfId)
  if (!chosen.some(({ id }) => id === selfId)) {
    throw new LedgerError('BAD_CONFIG', `the voters must include this replica, ${selfId}`)
  }
  const listed = addressesOf(
    voters === undefined ? chosen : withWitnesses(voters, settings.dLegerWitnesses),
  )
  const problem = witnessProblem(listed.length, listed.filter(({ witness }) => witness).length)
  if (problem !== '') throw new LedgerError('BAD_CONFIG', problem)
  const supersede = options.supersede ? supersedeWith(settings) : undefined
  return await forceStore(storeOf(settings), { voters: listed, confirm, supersede })
}

export async function confirmBrokerMoved(settings: NodeSettings): Promise<void> {
  await confirmStoreMoved(storeOf(settings))
}

/** @throws LedgerError BAD_CONFIG unless it is a data replica with a Raft log */
export function storeOf(settings: NodeSettings): StoreConfig {
  if (isPlain(settings)) {
    throw new LedgerError(
      'BAD_CONFIG',
      'this broker runs in plain mode and has no Raft log; stop it and copy its store instead',
    )
  }
  if (isWitness(settings)) {
    const remedy = 'use a data replica. A witness needs no backup, and rejoins with an empty store'
    throw new LedgerError(
      'BAD_CONFIG',
      `${settings.dLegerSelfId} is a witness, which has only the newest entries: ${remedy}`,
    )
  }
  rejectHalfAdopted(settings.storePathRootDir)
  return ledgerSettingsOf(settings).store
}

/** Tables and queues are shared with any broker in the same root, which this lock does not stop. */
function rejectOtherStore({ storePathRootDir: root, dLegerSelfId }: NodeSettings): void {
  const other = (existsSync(root) ? readdirSync(root) : []).find((name) => {
    return name.startsWith('dledger-') ? name !== `dledger-${dLegerSelfId}` : name === PLAIN_LOCK
  })
  if (other === undefined) return
  throw new LedgerError(
    'BAD_REQUEST',
    `${join(root, other)} belongs to another broker than replica ${dLegerSelfId}; stop that ` +
      `broker and move the contents of ${root} away. Nothing was changed`,
  )
}
