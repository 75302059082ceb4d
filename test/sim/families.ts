/**
 * The kinds of worlds that the simulations make, and the seeds that belong to each. Invariant: no
 * family has a seed that another one of its simulation has, or that a suite runs.
 */

import { FIRST_GRAY_GROUPS_SEED, FIRST_MIXED_SEED, firstSeedOf } from './broker/features/table.ts'
import { FIRST_DEFAULTS_SEED } from './model/defaults/generate.ts'
import { FIRST_DEPLOYMENTS_SEED } from './model/deployments/generate.ts'
import { FIRST_DERIVED_SEED } from './model/derived/generate.ts'
import { FIRST_QUEUES_SEED } from './model/queues/generate.ts'
import { FIRST_SHAPES_SEED } from './model/shapes/generate.ts'

export interface Family {
  readonly name: string
  readonly script: 'sim' | 'sim:broker' | 'sim:model' | 'sim:commands' | 'sim:values'
  /** Its seed at this position; undefined when all are used. */
  seedAt(position: number): number | undefined
}

const MILLION = 1_000_000
const BLOCK_SEEDS = 100_000
/** The last block of each half million has a witness. */
const BLOCKS_IN_HALF = MILLION / 2 / BLOCK_SEEDS - 1
/** The part of each block that has this kind of bucket (`broker/features/seeds.ts`). */
const BUCKETS = [
  { bucket: '', first: 0, count: 50_000 },
  { bucket: 'backup', first: 50_000, count: 25_000 },
  { bucket: 'history', first: 75_000, count: 25_000 },
] as const

function brokerFamily(
  isCluster: boolean,
  hasGroupAddress: boolean,
  { bucket, first, count }: (typeof BUCKETS)[number],
): Family {
  const parts = [isCluster ? 'cluster' : 'broker', hasGroupAddress ? 'address' : '', bucket]
  const seedAt = (position: number): number | undefined => {
    // The suites and the planted bugs use the first block of each half million.
    const block = Math.floor(position / count) + 1
    const million = Math.floor(block / BLOCKS_IN_HALF) + (isCluster ? 1 : 0)
    if (!isCluster && million > 0) return undefined
    const half = million * MILLION + (hasGroupAddress ? MILLION / 2 : 0)
    if (half >= firstSeedOf('gray')) return undefined
    return half + (block % BLOCKS_IN_HALF) * BLOCK_SEEDS + first + (position % count)
  }
  return { name: parts.filter(Boolean).join('-'), script: 'sim:broker', seedAt }
}

/** Alternates between one and several broker groups, with and without a group address and bucket. */
function witnessSeedAt(position: number): number | undefined {
  const [half, inBlock] = [position % 4, Math.floor(position / 4)]
  if (inBlock >= BLOCK_SEEDS) return undefined
  const quarter = ((inBlock % 4) * BLOCK_SEEDS) / 4
  return (half * MILLION) / 2 + BLOCKS_IN_HALF * BLOCK_SEEDS + quarter + Math.floor(inBlock / 4)
}

/** The suites use the first million. */
function familyFrom(firstSeed: number, name: string): Family {
  return { name, script: 'sim:broker', seedAt: (position) => firstSeed + MILLION + position }
}

export const FAMILIES: readonly Family[] = [
  { name: 'log', script: 'sim', seedAt: (position) => MILLION + position },
  { name: 'log-witness', script: 'sim', seedAt: (position) => 1.5 * MILLION + position },
  { name: 'model', script: 'sim:model', seedAt: (position) => MILLION + position },
  { name: 'commands', script: 'sim:commands', seedAt: (position) => MILLION + position },
  { name: 'values', script: 'sim:values', seedAt: (position) => MILLION + position },
  ...[false, true].flatMap((isCluster) =>
    [false, true].flatMap((hasGroupAddress) =>
      BUCKETS.map((bucket) => brokerFamily(isCluster, hasGroupAddress, bucket)),
    ),
  ),
  { name: 'broker-witness', script: 'sim:broker', seedAt: witnessSeedAt },
  { ...familyFrom(firstSeedOf('keys'), 'model-keys'), script: 'sim:model' },
  { ...familyFrom(FIRST_DERIVED_SEED, 'model-derived'), script: 'sim:model' },
  { ...familyFrom(FIRST_SHAPES_SEED, 'model-shapes'), script: 'sim:model' },
  { ...familyFrom(FIRST_DEPLOYMENTS_SEED, 'model-deployments'), script: 'sim:model' },
  { ...familyFrom(FIRST_QUEUES_SEED, 'model-queues'), script: 'sim:model' },
  { ...familyFrom(FIRST_DEFAULTS_SEED, 'model-defaults'), script: 'sim:model' },
  familyFrom(firstSeedOf('gray'), 'broker-gray'),
  familyFrom(FIRST_GRAY_GROUPS_SEED, 'cluster-gray'),
  familyFrom(firstSeedOf('derived'), 'calm-derived'),
  ...(['keys', 'aged', 'standby', 'splice', 'calm', 'names', 'unsynced', 'async'] as const).map(
    (feature) => familyFrom(firstSeedOf(feature), feature),
  ),
  familyFrom(FIRST_MIXED_SEED, 'mixed'),
]
