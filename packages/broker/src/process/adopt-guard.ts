/** Prevents a broker from starting on a store whose old commit log is being replaced. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'

/**
 * `mqadmin upgrade adopt` writes it before it begins, and removes it when everything is in place.
 */
const MARKER = 'upgrade-adopt.json'

/** @throws LedgerError BAD_CONFIG */
export function rejectHalfAdopted(rootDirectory: string): void {
  const path = join(rootDirectory, MARKER)
  if (!existsSync(path)) return
  throw new LedgerError(
    'BAD_CONFIG',
    `${path} exists: "mqadmin upgrade adopt" did not complete. Run it again to finish it, or ` +
      'with --cancel to leave the store as it was; then start the broker',
  )
}
