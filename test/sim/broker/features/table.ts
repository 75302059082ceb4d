/**
 * The features that a run of whole brokers can have. Invariant: a list that this file returns has
 * everything that its features need, and no two features that the simulation cannot combine.
 * It imports no product code, so it can be loaded before the simulation.
 */
import type { Random } from '@ringledger/base'

/** `firstSeed`: from there on, seeds have it by default. `seeds.ts` has the exact rules. */
export const FEATURES = {
  stalled: { firstSeed: 20_000, adds: 'stalled clients, and a tiny memory budget' },
  backup: { firstSeed: 50_000, adds: 'a continuous backup' },
  tiered: { firstSeed: 75_000, adds: 'tiered storage' },
  quotas: { firstSeed: 300_000, adds: 'a tenant with quotas' },
  witness: { firstSeed: 400_000, adds: 'two data replicas and a witness' },
  address: { firstSeed: 500_000, adds: 'a group address, and a rolling restart' },
  groups: { firstSeed: 1_000_000, adds: 'several broker groups, and clients that follow routes' },
  scaling: { firstSeed: 1_000_001, adds: 'an operator who runs spread and drain' },
  gray: { firstSeed: 100_000_000, adds: 'one lasting slow disk, thread or link' },
  aged: { firstSeed: 200_000_000, adds: 'counters that pass 2^31 or 2^32' },
  standby: { firstSeed: 300_000_000, adds: 'a standby site' },
  keys: { firstSeed: 400_000_000, adds: 'a consumer group in key order' },
  splice: { firstSeed: 500_000_000, adds: 'followers that splice gRPC connections' },
  calm: { firstSeed: 600_000_000, adds: 'planned operations, and no faults' },
  derived: { firstSeed: 650_000_000, adds: 'a canary lane and broadcasting consumers' },
  names: { firstSeed: 700_000_000, adds: 'file systems that confuse or reject names' },
  unsynced: { firstSeed: 800_000_000, adds: "stalls of the leader's disk" },
  async: { firstSeed: 900_000_000, adds: 'ASYNC_FLUSH, and kills of all replicas' },
} as const
export type Feature = keyof typeof FEATURES
/** In the order of the table. */
export type Features = readonly Feature[]
export const ALL_FEATURES = Object.keys(FEATURES) as Features

/** From here on, `gray` comes with `groups`. */
export const FIRST_GRAY_GROUPS_SEED = 150_000_000
/** From here on, each seed draws a combination. */
export const FIRST_MIXED_SEED = 1_000_000_000

const NEEDS: Partial<Record<Feature, Features>> = {
  tiered: ['backup'],
  scaling: ['groups'],
  standby: ['groups'],
  splice: ['groups'],
  calm: ['groups', 'address'],
  derived: ['calm'],
}

const SCRIPTS: Features = ['scaling', 'gray', 'standby', 'calm', 'unsynced']

/** No feature of the first list combines with another one of the second. */
const CONFLICTS: readonly [Features, Features, reason: string][] = [
  [SCRIPTS, SCRIPTS, 'each decides all faults of a run'],
  [['scaling', 'standby', 'calm'], ['keys', 'names'], 'the first runs only its own clients'],
  [['standby', 'calm'], ['quotas'], 'the first runs only its own clients'],
  [['gray', 'standby', 'calm', 'unsynced'], ['witness'], 'the first chooses its own replicas'],
  [['gray', 'calm'], ['stalled'], 'the bounds on delays assume the default memory budget'],
  [['standby'], ['backup'], 'a bucket beside a standby site is not simulated'],
  [['calm'], ['tiered'], 'the clients of tiered storage run only under faults'],
  [['splice'], ['address'], 'followers splice only without a group address'],
  [['unsynced'], ['groups'], 'an outage of a whole broker group would break its bounds'],
  [['unsynced'], ['async'], 'the first draws the flush mode, and needs power losses'],
  [['unsynced'], ['keys', 'names'], 'the oracles of the second allow no loss at a power failure'],
]

export function inTableOrder(features: Features): Features {
  return ALL_FEATURES.filter((one) => features.includes(one))
}

function withNeeds(features: Features): Features {
  return inTableOrder(features.flatMap((one) => [one, ...withNeeds(NEEDS[one] ?? [])]))
}

/** Undefined if they combine. */
export function conflictOf(features: Features): string | undefined {
  for (const [left, right, reason] of CONFLICTS) {
    const first = left.find((one) => features.includes(one))
    const second = right.find((one) => one !== first && features.includes(one))
    if (first && second) return `${first} and ${second} do not combine: ${reason}`
  }
  return undefined
}

/** Of names with commas between them. @throws Error */
export function parseFeatures(text: string): Features {
  const names = text.split(',') as Feature[]
  const unknown = names.find((name) => !ALL_FEATURES.includes(name))
  if (unknown !== undefined) {
    throw new Error(`"${unknown}" is not one of the features ${ALL_FEATURES.join(', ')}`)
  }
  const features = withNeeds(names)
  const conflict = conflictOf(features)
  if (conflict !== undefined) throw new Error(conflict)
  return features
}

/** Tries some in a random order, and keeps each that combines with the earlier ones. */
export function drawFeatures(random: Random): Features {
  const ranked = ALL_FEATURES.map((feature) => ({ feature, rank: random() }))
  let features: Features = []
  for (const { feature } of ranked.sort((left, right) => left.rank - right.rank).slice(0, 6)) {
    const more = withNeeds([...features, feature])
    if (conflictOf(more) === undefined) features = more
  }
  return features
}

/** The first seed that has all of these, of which none may need another. */
export function firstSeedOf(...features: Features): number {
  return features.reduce((sum, feature) => sum + FEATURES[feature].firstSeed, 0)
}
