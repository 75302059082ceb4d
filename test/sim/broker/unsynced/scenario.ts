/** The seeds whose leader delivers messages that its own disk does not have yet. */
import type { Random } from '@ringledger/base'

/** Seeds from here on have one broker group whose leader's disk stalls. Odd ones use ASYNC_FLUSH. */
export const FIRST_UNSYNCED_SEED = 800_000_000
/** Seeds from here on run the clients and faults of the others with ASYNC_FLUSH. */
export const FIRST_ASYNC_SEED = 900_000_000

/** What happens to the leader during a stall. `fill`: its sends reach the limit of the arena. */
export const OUTCOMES = ['fill', 'wait', 'power', 'kill', 'stop', 'transfer', 'isolation'] as const
export type Outcome = (typeof OUTCOMES)[number]
const STALLS = 6

export interface UnsyncedScenario {
  readonly isAsync: boolean
  /** False: the I/O thread does not even write. True: it writes, and its sync does not return. */
  readonly stallsInSync: boolean
  readonly outcomes: readonly Outcome[]
}

export function drawUnsynced(seed: number, random: Random): UnsyncedScenario {
  const outcomeOf = (): Outcome => OUTCOMES[Math.floor(random() * OUTCOMES.length)] as Outcome
  return {
    isAsync: seed % 2 === 1,
    stallsInSync: random() < 0.5,
    outcomes: Array.from({ length: STALLS }, outcomeOf),
  }
}
