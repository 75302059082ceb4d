/** Opens a ledger with a state machine on top of it. Cleans up if the start fails. */
import { isAsyncFunction } from 'node:util/types'
import { LedgerError } from '@ringledger/base'
import { storeLayout } from '@ringledger/io'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { kindOf } from '../importer/arguments.ts'
import { settingsOf } from '../importer/ledger-options.ts'
import { withoutEncoding } from '../importer/ledger-values.ts'
import { IN_MEMORY, inMemory } from '../importer/memory-directory.ts'
import { openUnderState, warnOfErrors } from '../importer/open-ledger.ts'
import { isWitness } from '../shared/settings.ts'
import { formatOf } from './command-format.ts'
import { MachineHandle } from './machine-handle.ts'
import { findSaved, type SavedSnapshot } from './snapshots.ts'
import type { ReplicatedStateMachine, StateMachine, StateMachineOptions } from './state-machine.ts'

/**
 * Opens a log like `openLedger`, and keeps `machine` up to date with it: applies its commands,
 * saves snapshots, trims the log, and fetches another replica's snapshot when necessary. Resolves
 * once the saved snapshot is restored; a single replica has also applied its log by then.
 *
 * @throws as `openLedger`; LedgerError `HALTED` if the state cannot be rebuilt
 */
export async function openStateMachine<Command, Result>(
  options: StateMachineOptions<Command>,
  machine: StateMachine<Command, Result>,
): Promise<ReplicatedStateMachine<Command, Result> & AsyncDisposable> {
  checkArguments(options, machine)
  const format = formatOf(options.valueEncoding ?? 'json')
  const given = withoutEncoding(options)
  const memory = given.directory === IN_MEMORY ? inMemory(given) : undefined
  const ledgerOptions = memory?.options ?? given
  let handle: MachineHandle<Command, Result> | undefined
  let isStarted = false
  const snapshot = (): Uint8Array => {
    if (handle === undefined || !isStarted) throw new Error('it is starting')
    return handle.serveSnapshot()
  }
  try {
    const settings = settingsOf(ledgerOptions)
    if (isWitness(settings)) reject('a witness has no state: open it with openLedger')
    const { directory } = storeLayout(settings.store)
    let saved: SavedSnapshot = {}
    const ledger = await openUnderState({ ...ledgerOptions, snapshot }, ({ tail }) => {
      saved = findSaved(directory, tail, settings.segmentBytes)
      return saved.snapshot?.endPosition ?? 0
    })
    handle = new MachineHandle({
      directory,
      ledger,
      machine,
      format,
      log: options.log ?? warnOfErrors,
      segmentBytes: settings.segmentBytes,
      maxBodyBytes: settings.maxEntryBytes - ENTRY_HEADER_BYTES,
      onClosed: () => memory?.remove(),
    })
    await handle.start(saved)
    // The callbacks would keep its bytes alive.
    saved = {}
    isStarted = true
    return handle
  } catch (error) {
    await handle?.close()
    memory?.remove()
    throw error
  }
}

function checkArguments(options: unknown, machine: StateMachine<never, unknown>): void {
  if (typeof options !== 'object' || options === null) {
    reject(`the options must be an object such as { directory: 'data' }, not ${kindOf(options)}`)
  }
  if ('snapshot' in options) reject('snapshot belongs in the second argument, beside apply')
  for (const name of ['apply', 'snapshot', 'restore'] as const) {
    const method = machine?.[name]
    if (typeof method !== 'function') reject(`${name} must be a function, not ${kindOf(method)}`)
    if (isAsyncFunction(method)) reject(`${name} must be synchronous`)
  }
}

function reject(reason: string): never {
  throw new LedgerError('BAD_CONFIG', reason)
}
