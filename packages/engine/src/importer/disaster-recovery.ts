/**
 * Backup, restore and forced reconfiguration of a ledger's directory. Each function takes the
 * options with which the ledger is opened. See docs/operate/disaster-recovery.md.
 */
import { LedgerError } from '@ringledger/base'
import {
  type BackupInfo,
  backupStore,
  confirmStoreMoved,
  type ForceResult,
  forceStore,
  type RestoreMode,
  restoreStore,
  type SurvivorReport,
  type TransferOptions,
} from '@ringledger/io'
import type { LedgerMember, LedgerOptions } from '../shared/ledger.ts'
import type { LedgerSettings } from '../shared/settings.ts'
import { kindOf, wrongSignal } from './arguments.ts'
import { settingsOf } from './ledger-options.ts'
import { withoutEncoding } from './ledger-values.ts'
import { IN_MEMORY } from './memory-directory.ts'
import { errorWithOptionNames } from './option-names.ts'

export interface BackupOptions extends TransferOptions {
  /** A directory that is empty or does not exist. */
  readonly to: string
}

export interface RestoreOptions extends TransferOptions {
  /** The directory of a backup. */
  readonly from: string
  readonly as: RestoreMode
  /** Deletes the existing store, after the backup has been verified. Default false. */
  readonly replace?: boolean | undefined
}

export interface ForceOptions {
  /** The voters of the new Raft group, including this replica. Default: only this replica. */
  readonly voters?: readonly LedgerMember[] | undefined
  /** Called before anything is changed. The operation proceeds only if it returns true. */
  readonly confirm?: ((report: SurvivorReport) => boolean | Promise<boolean>) | undefined
}

/**
 * Writes a verified copy of the committed log. The ledger may be open, in this process or another.
 * The backup contains every entry that was committed and on this replica's disk at the time of the
 * call, unless the result reports `omittedEntries`.
 *
 * @throws LedgerError `BAD_REQUEST`; `BUSY` while the replica is catching up; `CORRUPT`;
 * `DISK_FULL`, `DISK_FAILED`, `ABORTED`. No partial backup is left.
 */
export function backupLedger(ledger: LedgerOptions, options: BackupOptions): Promise<BackupInfo> {
  return withSettings(ledger, ({ store }) => {
    checkArguments('backupLedger', options, { to: 'string', ...TRANSFER })
    requirePath('to', options.to)
    return backupStore(store, options)
  })
}

/**
 * Restores a backup into the directory of a ledger that is not open, under any `selfId`. After an
 * interruption the ledger does not open until the call has been repeated.
 *
 * @throws LedgerError `BAD_REQUEST`, also if the store is open or not empty; `BAD_CONFIG`;
 * `CORRUPT` if the backup is; `DISK_FULL`, `DISK_FAILED`, `ABORTED`
 */
export function restoreLedger(ledger: LedgerOptions, options: RestoreOptions): Promise<BackupInfo> {
  return withSettings(ledger, ({ store }) => {
    const types = { from: 'string', as: 'string', replace: 'boolean', ...TRANSFER }
    checkArguments('restoreLedger', options, types)
    requirePath('from', options.from)
    if (options.as !== 'replica' && options.as !== 'new-group') {
      reject("as must be 'replica' (of the running Raft group) or 'new-group'")
    }
    const { segmentBytes: _, ...anySize } = store
    return restoreStore(ledger.segmentBytes === undefined ? anySize : store, options)
  })
}

/**
 * Starts a new Raft group from a surviving replica, which must not be open, after the majority was
 * lost permanently. **Acknowledged entries that this replica is missing are lost.** The replicas of
 * the old Raft group are rejected from then on.
 *
 * @throws LedgerError `BAD_REQUEST`, also if the store is open; `BAD_CONFIG`; `CORRUPT`;
 * `DISK_FULL`, `DISK_FAILED`
 */
export function forceNewGroup(
  ledger: LedgerOptions,
  options: ForceOptions = {},
): Promise<ForceResult> {
  return withSettings(ledger, ({ store, selfId, members }) => {
    checkArguments('forceNewGroup', options, { voters: 'object', confirm: 'function' })
    const { voters = members.filter(({ id }) => id === selfId), confirm } = options
    // Voters must pass the same checks as `members`.
    settingsOf({ directory: ledger.directory, selfId, members: voters })
    const listed = voters.map(({ id, host, port }) => ({ id, address: `${host}:${port}` }))
    return forceStore(store, { voters: listed.length === 0 ? undefined : listed, confirm })
  })
}

/**
 * Declares that a store was moved here while it was closed, and is not an older copy, so that its
 * replica keeps its vote. Call it before the ledger is first opened here.
 *
 * @throws LedgerError `BAD_REQUEST`, also if the store is open; `CORRUPT`; `DISK_FAILED`
 */
export function confirmMoved(ledger: LedgerOptions): Promise<void> {
  return withSettings(ledger, ({ store }) => confirmStoreMoved(store))
}

const TRANSFER = { onProgress: 'function', signal: 'object' } as const

async function withSettings<Result>(
  ledger: LedgerOptions,
  work: (settings: LedgerSettings) => Promise<Result>,
): Promise<Result> {
  try {
    const isObject = typeof ledger === 'object' && ledger !== null
    const settings = settingsOf(isObject ? withoutEncoding(ledger) : ledger)
    if (ledger.directory === IN_MEMORY) reject(`a ledger in ${IN_MEMORY} has no directory`)
    return await work(settings)
  } catch (error) {
    throw errorWithOptionNames(error)
  }
}

/** Rejects unknown names: a misspelt `confirm` must not let a destructive call proceed. */
function checkArguments(caller: string, options: object, types: Record<string, string>): void {
  if (typeof options !== 'object' || options === null) {
    reject(`the second argument of ${caller} must be an object, not ${kindOf(options)}`)
  }
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(types, name)) {
      reject(`${caller} has no option "${name}"; its options are ${Object.keys(types).join(', ')}`)
    }
    if (value !== undefined && typeof value !== types[name]) {
      reject(`${name} must be of type ${types[name]}, not ${kindOf(value)}`)
    }
  }
  const wrong = wrongSignal((options as TransferOptions).signal)
  if (wrong !== undefined) reject(wrong.message)
}

function requirePath(name: string, path: string | undefined): void {
  if (path === undefined || path === '')
    reject(`${name} is missing: specify the backup's directory`)
}

function reject(reason: string): never {
  throw new LedgerError('BAD_REQUEST', reason)
}
