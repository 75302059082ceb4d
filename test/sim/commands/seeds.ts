/** Maps seeds to trials. Invariant: `ROUND_SEEDS` consecutive seeds pair each case with each fault. */
import { seededRandom } from '@ringledger/base'
import { pick } from '../broker/settings.ts'
import { Step } from '../model/script.ts'
import { scenariosOf } from '../model/setup.ts'
import { withDrill } from '../remedies/drill.ts'
import type { CommandCase } from './case.ts'
import { CASES as MESSAGES } from './cases/messages.ts'
import { CASES as METADATA } from './cases/metadata.ts'
import { CASES as NEW_BROKERS } from './cases/new-brokers.ts'
import { CASES as PROCEDURES } from './cases/procedures.ts'
import { CASES as RECOVERY } from './cases/recovery.ts'
import { FAULTS } from './faults.ts'
import { KILL, Trial } from './trial.ts'

export const CASES: readonly CommandCase[] = [
  ...METADATA,
  ...MESSAGES,
  ...PROCEDURES,
  ...RECOVERY,
  ...NEW_BROKERS,
]
const FAULT_NAMES = [...Object.keys(FAULTS), KILL]
export const ROUND_SEEDS: number = CASES.length * FAULT_NAMES.length

export interface SeedResult {
  /** Of the command under its fault. */
  readonly outcome: string
  /** Empty if every promise held. */
  readonly failure: string
}

export function trialOf(seed: number) {
  const [at, lap] = [seed % CASES.length, Math.floor(seed / CASES.length)]
  const [own, fault] = [CASES[at], FAULT_NAMES[(at + lap) % FAULT_NAMES.length]]
  return { own, fault, title: `${own.line}, with ${fault}` }
}

export async function runSeed(seed: number, print?: (line: string) => void): Promise<SeedResult> {
  const { own, fault, title } = trialOf(seed)
  const random = seededRandom(Math.imul(seed, 0x2c1b3c6d))
  const { layout = pick(random, ['replicas=3', 'replicas=3 witness']) } = own
  const scenarios = [layout, layout.includes('bucket') ? 'bucket' : ''].map((words, at) => {
    const drawn = scenariosOf(new Step(`cluster ${words} seed=${seed} brokers=2 users configured`))[
      at
    ]
    return { ...drawn, ...own.scenario?.(drawn) }
  })
  let outcome = ''
  try {
    await withDrill(own, scenarios, print, async (drill) => {
      outcome = await new Trial(drill, own).run(fault)
    })
    return { outcome, failure: '' }
  } catch (error) {
    print?.(error.stack)
    return { outcome: 'broke a promise', failure: `${title}: ${error.message}` }
  }
}
