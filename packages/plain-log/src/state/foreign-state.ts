/**
 * Takes over the state that another broker keeps beside its commit log, before the first start
 * changes anything. Invariant: a store whose state would be lost is rejected and left unchanged.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import type { LogPaths } from '../settings.ts'
import { blockingState } from './inventory.ts'
import { expiredQueueEnds, saveQueueEnds } from './queue-ends.ts'
import { convertTables } from './table-conversion.ts'

/** Whether RingLedger was not the last to run on the store. */
export function isForeign({ root, notes }: Pick<LogPaths, 'root' | 'notes'>): boolean {
  return !notes.some((name) => existsSync(join(root, name)))
}

/** May be repeated. @throws LedgerError BAD_CONFIG for state that blocks the migration */
export function takeOverTables(root: string): void {
  const problems = blockingState(root).map(({ text, advice }) => `${text}: ${advice}`)
  if (problems.length > 0) {
    throw new LedgerError(
      'BAD_CONFIG',
      `${root} cannot be migrated yet, and nothing was changed: ${problems.join('. Also, ')}`,
    )
  }
  convertTables(root)
}

/**
 * Saves the ends that a rebuild of the consume queues would lose. `firstPosition`: where the log
 * begins; at 0 nothing has expired. May be repeated.
 */
export function keepExpiredQueues(root: string, firstPosition: number): void {
  if (firstPosition > 0) saveQueueEnds(join(root, 'config'), expiredQueueEnds(root, firstPosition))
}
