/** How much work the published measurements do. The page states the same amounts. */
import { type CatchUpLoad, catchUpLoad } from '../../load/flow/catch-up.ts'
import type { Conditions } from './results.ts'

export type Effort = Pick<Conditions, 'seconds' | 'quick'>

/** Seconds of load before the measurements. */
export const WARM = {
  ours: 12,
  kind: 4,
  nats: 3,
  apacheGroup: 120,
  apacheFirstKind: 60,
  apacheKind: 15,
  javaClients: 30,
  apacheProxy: 90,
  elasticMq: 40,
  threads: 8,
} as const
/** Longer than the 5 s between a remoting consumer's offset commits. */
export const THREAD_SECONDS = 8
/** Each round starts a server and a process, and runs several loads. */
export const JOB_SECONDS = 2
export const KILLS = 3
/** Writing it takes most of a round. The first round also pays for compilation. */
const BACKLOG_MIB = 768

export function backlogOf({ quick, seconds }: Effort): CatchUpLoad {
  const context = { quick, seconds, logMib: BACKLOG_MIB, consumer: 'pull', readers: 1 } as const
  return { ...catchUpLoad('dense', context), skipsSolo: true }
}

/** Shortens what a smoke test shortens. */
export function scaled(seconds: number, { quick }: Effort): number {
  return quick ? Math.min(seconds, 0.5) : seconds
}
