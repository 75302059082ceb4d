/** The first step of every start. */
import { join } from 'node:path'
import { type LogSink, logEvent } from '@ringledger/base'
import { rejectPartialRestore, storeLayout, waitForHolder } from '@ringledger/io'
import { isPlain, type NodeSettings } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import type { TellProgress } from '../shared/start-progress.ts'

/**
 * Waits while another container or host may still hold the store.
 * @throws LedgerError BAD_CONFIG if the store is partly restored
 */
export async function waitForStore(
  settings: NodeSettings,
  log: LogSink,
  tellProgress: TellProgress,
): Promise<void> {
  if (!isPlain(settings)) rejectPartialRestore(ledgerSettingsOf(settings).store)
  const path = isPlain(settings)
    ? join(settings.storePathRootDir, 'ringledger-lock')
    : storeLayout(ledgerSettingsOf(settings).store).lockPath
  await waitForHolder(path, (line) => {
    logEvent(log, line, 'disk.store_locked', { path })
    tellProgress('waiting for the store lock')
  })
}
