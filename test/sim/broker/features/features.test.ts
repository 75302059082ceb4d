import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadWorld } from '../loader.ts'
import { ALL_FEATURES, FIRST_MIXED_SEED, firstSeedOf, parseFeatures } from './table.ts'

const { defaultFeaturesOf, groupScenariosOf } = await loadWorld('')
const MIXED_SEEDS = Array.from({ length: 2_000 }, (_, at) => FIRST_MIXED_SEED + at)

/** How each feature shows in the scenario of the first broker group. */
const SIGNS = {
  stalled: ({ broker }) => broker.clientMemorySizeBytes,
  backup: ({ backup }) => backup,
  tiered: ({ tiering }) => tiering,
  quotas: ({ hasQuotas }) => hasQuotas,
  witness: ({ hasWitness }) => hasWitness,
  address: ({ groupAddress }) => groupAddress,
  groups: ({ groups }) => groups > 1,
  scaling: ({ scales }) => scales,
  gray: ({ gray }) => gray,
  aged: ({ age }) => age.position,
  standby: ({ standby }) => standby,
  keys: ({ keys }) => keys,
  splice: ({ splicesGrpc }) => splicesGrpc,
  calm: ({ calm }) => calm,
  derived: ({ calm }) => calm?.hasDerivedGroups,
  names: ({ fileSystems }) => fileSystems,
  unsynced: ({ unsynced }) => unsynced,
  async: ({ keepsPower }) => keepsPower,
}

function combines(features) {
  try {
    return parseFeatures(features.join()).length > 0
  } catch {
    return false
  }
}

test('named features bring what they need, and a conflict or a typo is rejected', () => {
  assert.deepEqual(parseFeatures('keys,splice,backup'), ['backup', 'groups', 'keys', 'splice'])
  assert.deepEqual(parseFeatures('derived'), ['address', 'groups', 'calm', 'derived'])
  assert.throws(() => parseFeatures('derived,splice'), /splice and address do not combine: \w/)
  assert.throws(() => parseFeatures('gray,calm'), /gray and calm do not combine: \w/)
  assert.throws(() => parseFeatures('key'), /"key" is not one of the features stalled, /)
})

test('the default features of a seed can be named', () => {
  for (const feature of ALL_FEATURES) {
    assert.ok(defaultFeaturesOf(firstSeedOf(feature)).includes(feature), feature)
    for (let seed = firstSeedOf(feature), count = 0; count < 200; count++, seed += 12_347) {
      const features = defaultFeaturesOf(seed)
      if (features.length > 0) assert.deepEqual(parseFeatures(features.join()), features, `${seed}`)
    }
  }
})

test('a scenario has exactly its features', () => {
  for (const seed of MIXED_SEEDS.slice(0, 300)) {
    const features = defaultFeaturesOf(seed)
    const [scenario] = groupScenariosOf(seed)
    // These two draw a witness, and leave out tiered storage where it cannot work.
    const drawn = scenario.gray || scenario.unsynced ? ['witness', 'tiered'] : []
    for (const feature of ALL_FEATURES.filter((one) => !drawn.includes(one))) {
      assert.equal(!!SIGNS[feature](scenario), features.includes(feature), `${feature} of ${seed}`)
    }
  }
})

test('the mixed seeds have every pair of features that combine, and no other', () => {
  const drawn = MIXED_SEEDS.map(defaultFeaturesOf)
  for (const pair of ALL_FEATURES.flatMap((one) => ALL_FEATURES.map((other) => [one, other]))) {
    const isDrawn = drawn.some((features) => pair.every((one) => features.includes(one)))
    assert.equal(isDrawn, combines(pair), pair.join())
  }
})
