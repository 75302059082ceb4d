/** The metrics of a ledger. */
import type { LedgerMetric, LedgerStatus } from '../shared/ledger.ts'

/** Name and help as Prometheus shows them, and the value. */
const METRICS: readonly (readonly [string, string, (status: LedgerStatus) => number])[] = [
  ['ringledger_is_leader', '1 while this replica is the serving leader', ({ serving }) => +serving],
  ['ringledger_term', 'Raft term; it increases with each election', ({ term }) => term],
  [
    'ringledger_first_index',
    'Index of the oldest entry retained on this replica',
    ({ first }) => first.index,
  ],
  [
    'ringledger_committed_index',
    'Index of the last entry visible to reads',
    ({ committed }) => committed.index,
  ],
  ['ringledger_end_index', 'Index of the last entry, committed or not', ({ end }) => end.index],
  ['ringledger_log_bytes', 'Size of the log', ({ first, end }) => end.position - first.position],
  ['ringledger_disk_ok', '0 when the disk is full or has failed', ({ disk }) => +(disk === 'ok')],
  [
    'ringledger_damaged_entries',
    'Corrupt entries that are not repaired yet',
    ({ damagedEntries }) => damagedEntries,
  ],
  [
    'ringledger_degraded',
    '1 while the disk is full or too slow for a leader',
    ({ degraded }) => +(degraded !== undefined),
  ],
  [
    'ringledger_pending_write_seconds',
    'Age of the oldest write that is not synced',
    ({ pendingWriteMs = 0 }) => pendingWriteMs / 1_000,
  ],
]

export function metricsOf(status: () => LedgerStatus): LedgerMetric[] {
  return METRICS.map(([name, help, metric]) => ({ name, help, read: () => metric(status()) }))
}
