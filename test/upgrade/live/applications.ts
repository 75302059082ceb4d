/** The Java applications of a live migration, which send and consume every type of message. */
import type { Consumer, Load, Sender } from '../../harness/load.ts'
import { KEYS } from './tally.ts'

const TRANSACTING = { topic: 'Plain', group: 'Transacting' }
const SENDERS: readonly Sender[] = [
  { kind: 'sync', topic: 'Plain', pauseMs: 20 },
  { kind: 'keyed', topic: 'Keyed', mode: 'keyed', pauseMs: 20 },
  { kind: 'batch', topic: 'Plain', mode: 'batch', pauseMs: 200 },
  { kind: 'async', topic: 'Plain', mode: 'async', pauseMs: 50 },
  { kind: 'oneway', topic: 'Plain', mode: 'oneway', pauseMs: 50 },
  { kind: 'delayed', topic: 'Plain', mode: 'delayed', pauseMs: 100 },
  { kind: 'retried', topic: 'Plain', pauseMs: 200 },
  { kind: 'dead', topic: 'Rejected', pauseMs: 500 },
  { kind: 'committed', ...TRANSACTING, mode: 'commit', pauseMs: 100 },
  { kind: 'rollback', ...TRANSACTING, mode: 'rollback', pauseMs: 500 },
  { kind: 'checked', ...TRANSACTING, mode: 'check', pauseMs: 500 },
]
const SENDERS_OF_5: readonly Sender[] = [
  { kind: 'timer', topic: 'Plain', mode: 'timer', pauseMs: 100 },
  { kind: 'popped', topic: 'Popped', pauseMs: 100 },
  { kind: 'retried-pop', topic: 'Popped', pauseMs: 500 },
]
const POPPING: Consumer = { group: 'Popping', topic: 'Popped', mode: 'pop', instance: 'c' }

export const GRPC_APPLICATIONS: Load = {
  consumers: [
    { group: 'GrpcSimple', topic: 'GrpcSimple', mode: 'simple' },
    { group: 'GrpcPush', topic: 'GrpcPush' },
  ],
  senders: [
    { kind: 'grpc-simple', topic: 'GrpcSimple', pauseMs: 100 },
    { kind: 'grpc-push', topic: 'GrpcPush', pauseMs: 100 },
  ],
}

/** `isFive` adds timers and pops. `refreshMs`: how often the clients refresh their routes. */
export function remotingApplications(isFive: boolean, refreshMs: number): Load {
  // Each instance refreshes its routes on a schedule of its own, so they move at different times.
  const afterMs = Math.round(refreshMs / 10)
  const consumers: Consumer[] = [
    { group: 'Concurrent', topic: 'Plain', instance: 'a' },
    { group: 'Orderly', topic: 'Keyed', mode: 'orderly', instance: 'a' },
    { group: 'Concurrent', topic: 'Plain', instance: 'b', afterMs },
    { group: 'Orderly', topic: 'Keyed', mode: 'orderly', instance: 'b' },
    { group: 'Rejecting', topic: 'Rejected', mode: 'rejecting', instance: 'a', afterMs },
    { group: 'DeadLetters', topic: '%DLQ%Rejecting', instance: 'a' },
  ]
  if (!isFive) return { consumers, senders: SENDERS, keys: KEYS }
  return { consumers: [...consumers, POPPING], senders: [...SENDERS, ...SENDERS_OF_5], keys: KEYS }
}
