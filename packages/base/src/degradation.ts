/**
 * Why a replica that is alive should not be the leader. The names are sent between replicas and
 * are values of a metric label, so they never change.
 */

export const DEGRADATIONS = [
  'disk_full',
  'slow_disk',
  'stuck_thread',
  'slow_dispatch',
  'no_name_server',
] as const
export type Degradation = (typeof DEGRADATIONS)[number]

const DESCRIPTIONS: Readonly<Record<Degradation, string>> = {
  disk_full: 'its disk is full',
  slow_disk: 'writes to its disk are slow or hang',
  stuck_thread: 'one of its threads is stuck',
  slow_dispatch: 'it dispatches committed messages too slowly',
  no_name_server: 'it reaches no name server',
}

export function isDegradation(value: unknown): value is Degradation {
  return DEGRADATIONS.includes(value as Degradation)
}

/** The sentence that the log, the probes and the tools share. */
export function describeDegradation(replica: string, cause: Degradation): string {
  return `${replica} is degraded: ${DESCRIPTIONS[cause]}`
}
