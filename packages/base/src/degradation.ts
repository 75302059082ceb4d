/**
 * Why a replica that is alive should not be the leader. The names are sent between replicas and
 * are values of a metric label, so they never change.
 */

/** Those of a broker. */
export const DEGRADATIONS = [
  'disk_full',
  'slow_disk',
  'stuck_thread',
  'slow_dispatch',
  'no_name_server',
  'blocked_dispatch',
] as const
/** `restoring` is only for a state machine of the library. */
export type Degradation = (typeof DEGRADATIONS)[number] | 'restoring'
export const ALL_DEGRADATIONS: readonly Degradation[] = [...DEGRADATIONS, 'restoring']

const DESCRIPTIONS: Readonly<Record<Degradation, string>> = {
  disk_full: 'its disk is full',
  slow_disk: 'writes to its disk are slow or hang',
  stuck_thread: 'one of its threads is stuck',
  slow_dispatch: 'it dispatches committed messages too slowly',
  no_name_server: 'its registration fails at every name server',
  blocked_dispatch: 'an unreadable entry blocks its dispatch',
  restoring: 'its state machine is restoring a snapshot or replaying its log',
}

/** The lag from which on a replica is degraded: 3 s, unless its operator expects longer pauses. */
export function lagLimitMs(electionTimeoutMs: number): number {
  return Math.max(3_000, 5 * electionTimeoutMs)
}

export function isDegradation(value: unknown): value is Degradation {
  return ALL_DEGRADATIONS.includes(value as Degradation)
}

/** Whether the replica responds late or never. With the other causes it still serves reads. */
export function isSlow(cause: Degradation | undefined): boolean {
  return cause !== undefined && cause !== 'disk_full' && cause !== 'no_name_server'
}

/** The sentence that the log, the probes and the tools share. */
export function describeDegradation(replica: string, cause: Degradation, thread = ''): string {
  const why = thread === '' ? DESCRIPTIONS[cause] : `its ${thread} thread is stuck`
  return `${replica} is degraded: ${why}`
}
