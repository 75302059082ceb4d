/**
 * Decides whether a starting replica takes part in a live migration. Invariant: a store with an
 * unsealed copy never starts as an ordinary replica, which would serve beside the old master.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { LogSink } from '@ringledger/base'
import type { NodeSettings } from '../settings/node-settings.ts'
import { STANDBY_NOTE } from '../settings/plain-log-settings.ts'
import type { Standby } from './standby/standby.ts'

/** @throws LedgerError BAD_CONFIG, PORT_BUSY, CORRUPT */
export async function openStandby(
  settings: NodeSettings,
  log: LogSink,
): Promise<Standby | undefined> {
  const hasNote = existsSync(join(settings.storePathRootDir, 'config', STANDBY_NOTE))
  if (settings.migrationPort === 0 && !hasNote) return undefined
  // Loaded here, because most brokers never need it.
  const { Standby } = await import('./standby/standby.ts')
  return await Standby.open(settings, log)
}
