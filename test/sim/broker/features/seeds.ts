/**
 * Turns a seed and its features into scenarios. Invariant: only `defaultFeaturesOf` derives
 * features from a seed's number, so naming a seed's default features gives the same run.
 */
import { seededRandom } from '@ringledger/base'
import { withRetentionMode } from '../retention-modes.ts'
import { ordinaryScenariosOf, type Scenario } from '../settings.ts'
import { withTinyBudget } from '../stalled-clients.ts'
import {
  ALL_FEATURES,
  conflictOf,
  drawFeatures,
  type Feature,
  type Features,
  FIRST_GRAY_GROUPS_SEED,
  FIRST_MIXED_SEED,
  firstSeedOf,
  inTableOrder,
} from './table.ts'
import { outermostVariantOf } from './variants.ts'

export function defaultFeaturesOf(seed: number): Features {
  if (seed >= FIRST_MIXED_SEED) return drawFeatures(seededRandom(Math.imul(seed, 0x2c1b3c6d)))
  const features = numberedFeaturesOf(seed)
  // `sim:new` walks the second block of each half million from its start.
  const isSampled = Math.floor(seed / 100_000) % 5 === 1 && seed % 7 === 3
  const stalls = isSampled || seed % 25_000 >= firstSeedOf('stalled')
  const stalled = inTableOrder([...features, 'stalled'])
  return stalls && conflictOf(stalled) === undefined ? stalled : features
}

/** A variant has the features of its base seed. Below the variants, the ranges repeat. */
function numberedFeaturesOf(seed: number): Features {
  const own = variantFeaturesOf(seed)
  const variant = outermostVariantOf(seed, own)
  if (variant !== undefined) {
    const inherited = numberedFeaturesOf(variant.baseSeed)
    return inTableOrder([...own, ...inherited.filter((one) => one !== variant.draws)])
  }
  const reaches = (feature: Feature, period: number) => seed % period >= firstSeedOf(feature)
  const groups = seed >= firstSeedOf('groups')
  const witness = reaches('witness', 500_000)
  const has: Partial<Record<Feature, boolean>> = {
    backup: reaches('backup', 100_000),
    tiered: reaches('tiered', 100_000),
    quotas: witness ? seed % 7 > 0 : reaches('quotas', 500_000),
    witness,
    address: reaches('address', 1_000_000),
    groups,
    scaling: groups && seed % 2 === 1,
  }
  return ALL_FEATURES.filter((feature) => has[feature])
}

function variantFeaturesOf(seed: number): Features {
  if (seed < firstSeedOf('gray')) return []
  const last = ALL_FEATURES.findLast((feature) => seed >= firstSeedOf(feature)) as Feature
  if (last === 'derived') return ['calm', 'derived']
  return last === 'gray' && seed >= FIRST_GRAY_GROUPS_SEED ? ['groups', 'gray'] : [last]
}

/** One for each broker group. */
export function groupScenariosOf(seed: number, features = defaultFeaturesOf(seed)): Scenario[] {
  const scenarios = variedScenariosOf(seed, features).map((one) => withRetentionMode(one, features))
  return features.includes('stalled') ? scenarios.map(withTinyBudget) : scenarios
}

/** Of the first broker group. */
export function scenarioOf(seed: number, features?: Features): Scenario {
  return groupScenariosOf(seed, features)[0] as Scenario
}

function variedScenariosOf(seed: number, features: Features): Scenario[] {
  const variant = outermostVariantOf(seed, features)
  if (variant === undefined) return ordinaryScenariosOf(seed, features)
  const { feature, baseSeed, draws, apply } = variant
  const drawn = numberedFeaturesOf(baseSeed).filter((one) => one === draws)
  const bases = variedScenariosOf(baseSeed, [
    ...features.filter((one) => one !== feature),
    ...drawn,
  ])
  return apply(bases).map((scenario) => ({ ...scenario, seed }))
}
