/**
 * Most seeds run RocketMQ's retention, under which a filling disk deletes the most. A range of
 * seeds draws the two other modes, in which the nemesis must let segments expire.
 */
import { seededRandom } from '@ringledger/base'
import type { Features } from './features/table.ts'
import type { Scenario } from './settings.ts'

const [FIRST_SEED, END_SEED, PERIOD] = [15_000, 20_000, 25_000]
/** The scripts and drills of the others wait for forced deletion. */
const COMBINES: Features = ['backup', 'quotas', 'witness', 'keys']

/** It has its own random numbers, so the seed's other draws are those of any mode. */
export function withRetentionMode(scenario: Scenario, features: Features): Scenario {
  const { seed, broker } = scenario
  const isInRange = seed % PERIOD >= FIRST_SEED && seed % PERIOD < END_SEED
  if (!isInRange || !features.every((one) => COMBINES.includes(one))) return scenario
  const deleteUnconsumedEnable = seededRandom(Math.imul(seed, 0x2545f491) ^ 0x4e7)() < 0.25
  const mode = { cleanFileForciblyEnable: false, deleteUnconsumedEnable }
  return { ...scenario, broker: { ...broker, ...mode } }
}

/** Then no deletion excuses a message that a consumer misses. */
export function hasDefaultRetention({ broker }: Scenario): boolean {
  return broker.cleanFileForciblyEnable === false && !broker.deleteUnconsumedEnable
}
