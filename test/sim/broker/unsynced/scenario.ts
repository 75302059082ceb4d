/** The seeds whose leader delivers messages that its own disk does not have yet. */
import type { Random } from '@ringledger/base'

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
