/**
 * The features that change a finished scenario. Each draws a base seed, and changes the scenarios
 * that the remaining features give for it. Invariant: the order of a variant's draws is part of the
 * meaning of its seeds, on which the stored seeds of planted bugs depend.
 */
import { type Random, randomBetween, seededRandom } from '@ringledger/base'
import type { NodeSettings } from '../../../../packages/settings/src/node-settings.ts'
import { drawAge } from '../aged/age.ts'
import { drawCalm } from '../calm/scenario.ts'
import { drawGray, LARGE_MESSAGE_BYTES } from '../gray/scenario.ts'
import type { KeyScenario } from '../keys/scenario.ts'
import {
  drawLimits,
  ENTRY_EXTRA,
  FULL_THROUGHPUT,
  KEY_LIMITS,
  KEY_WINDOW,
  LOCK_RELEASE,
  RING_RESERVE,
  SCRUB_REST,
  SHIPPED_GRPC_PERIODS,
} from '../limits.ts'
import { fileSystemsOf } from '../names/scenario.ts'
import { pick, type Scenario } from '../settings.ts'
import { drawStandby, withClientsAndWitnesses } from '../standby/scenario.ts'
import { drawUnsynced } from '../unsynced/scenario.ts'
import { type Feature, type Features, firstSeedOf } from './table.ts'

interface Variant {
  /** Decides the rest of the scenario, and the other default features. */
  readonly baseSeed: number
  /** Nobody can select this feature: the base has it if the base seed has it by default. */
  readonly draws?: Feature
  apply(bases: Scenario[]): Scenario[]
}

type DrawVariant = (random: Random, seed: number, features: Features) => Variant

const KIB = 1024
const BLOCK_SEEDS = 100_000
const RELIABLE_NETWORK = { rawNetwork: false, lossRate: 0, duplicateRate: 0 }
const KEY_CONSUMERS: readonly KeyScenario['consumers'][] = [
  ['remoting', 'remoting'],
  ['push', 'push'],
  ['remoting', 'simple', 'push'],
]

/** An earlier one changes the result of the later ones. */
const VARIANTS: readonly [Feature, salt: number, DrawVariant][] = [
  ['async', 0xa5f1, asyncFlush],
  ['names', 0xca5e, names],
  ['aged', 0xa9ed, aged],
  ['calm', 0xca1a, calm],
  ['standby', 0x517e, standby],
  ['unsynced', 0xa51c, unsynced],
  ['gray', 0x62a7, gray],
  ['splice', 0x5b11, splice],
  ['keys', 0x6e75, keys],
]

/** Undefined if none of the features is a variant. */
export function outermostVariantOf(
  seed: number,
  features: Features,
): (Variant & { readonly feature: Feature }) | undefined {
  const found = VARIANTS.find(([feature]) => features.includes(feature))
  if (found === undefined) return undefined
  const [feature, salt, draw] = found
  return { feature, ...draw(seededRandom(Math.imul(seed, 0x2c1b3c6d) ^ salt), seed, features) }
}

function each(change: (base: Scenario) => Scenario): Variant['apply'] {
  return (bases) => bases.map(change)
}

/** Of one broker group, mostly without a bucket. */
function drawOrdinarySeed(random: Random): number {
  const block = randomBetween(random, 0, firstSeedOf('groups') / BLOCK_SEEDS)
  const inBlock = randomBetween(random, 0, random() < 0.3 ? BLOCK_SEEDS : firstSeedOf('backup'))
  return block * BLOCK_SEEDS + inBlock
}

/** Such a seed has two broker groups if it has several, and does not scale by default. */
function multipleOf8(seed: number): number {
  return seed & ~7
}

function onlyRetention({ faults }: Scenario, hasRetention: boolean): Scenario['faults'] {
  const none = Object.fromEntries(Object.keys(faults).map((name) => [name, 0]))
  return { ...none, retention: Number(hasRetention) } as Scenario['faults']
}

/**
 * All replicas are often killed at once, and the oracles are those of SYNC_FLUSH. By default, of
 * four seeds one has several broker groups, and one a gray failure.
 */
function asyncFlush(random: Random, seed: number): Variant {
  const first = [0, 0, firstSeedOf('groups'), firstSeedOf('gray')][seed % 4] as number
  const apply = each((base) => {
    const powerOfAll = base.gray ? 0 : Math.max(1, ...Object.values(base.faults))
    return {
      ...base,
      keepsPower: true,
      // Only a start after a power loss checks the key index.
      faults: { ...base.faults, powerOfAll, indexRot: 0 },
      broker: { ...base.broker, flushDiskType: 'ASYNC_FLUSH' },
    }
  })
  return { baseSeed: first + drawOrdinarySeed(random), apply }
}

function names(random: Random, seed: number): Variant {
  const apply = each((base) => ({ ...base, fileSystems: fileSystemsOf(seed, base.nodes) }))
  return { baseSeed: drawOrdinarySeed(random), apply }
}

/** By default, every fourth has several broker groups. */
function aged(random: Random, seed: number): Variant {
  const first = seed % 4 === 3 ? firstSeedOf('groups') : 0
  const apply = each((base) => {
    return { ...base, age: drawAge(random, base.broker.mappedFileSizeCommitLog as number) }
  })
  return { baseSeed: first + randomBetween(random, 0, firstSeedOf('groups')), apply }
}

/** Two broker groups. By default, every third has a continuous backup. */
function calm(random: Random, seed: number, features: Features): Variant {
  const first = firstSeedOf('groups', 'address') + (seed % 3 ? 0 : firstSeedOf('backup'))
  const hasUsers = random() < 0.6
  const apply = each((base) => {
    const calm = { ...drawCalm(random, hasUsers), hasDerivedGroups: features.includes('derived') }
    return {
      ...{ ...base, calm, hasUsers, sendMs: 400, hasOwnClients: false },
      ...{ members: 3, nodes: calm.operations.includes('replacement') ? 4 : 3 },
      ...{ ...RELIABLE_NETWORK, clientsReconnect: true },
      broker: { ...base.broker, followersTakeSends: true, maxOpenPops: 400_000 },
      limits: { ...base.limits, ...FULL_THROUGHPUT, ...SHIPPED_GRPC_PERIODS },
    }
  })
  return { baseSeed: first + 8 * randomBetween(random, 0, 3_000), apply }
}

/** Two broker groups. Replicas are what a run costs, so most sites of the second have one. */
function standby(random: Random): Variant {
  const common = { standby: drawStandby(random), hasUsers: random() < 0.5, sendMs: 150 }
  const first = firstSeedOf('groups') + pick(random, [0, firstSeedOf('address')])
  const withSites = (base: Scenario): Scenario => {
    const sizes = base.group === 0 ? [1, 3, 3] : [1, 1, 1, 1, 2]
    const members = pick(random, sizes)
    return {
      ...{ ...base, ...common, members, nodes: members + pick(random, sizes) },
      ...{ rawNetwork: false, strayRate: 0.01, maxReadMs: 0 },
      broker: { ...base.broker, transactionCheckMax: 1_000, maxOpenPops: 400_000 },
      limits: { ...base.limits, ...FULL_THROUGHPUT },
    }
  }
  return {
    baseSeed: first + multipleOf8(randomBetween(random, 0, firstSeedOf('backup'))),
    apply: (bases) =>
      bases.map(withSites).map((one) => (one.group ? one : withClientsAndWitnesses(one, random))),
  }
}

/** Only ASYNC_FLUSH commits without the disk of a single replica. Its power loss loses messages. */
function unsynced(random: Random, seed: number): Variant {
  const apply = each((base) => {
    const unsynced = drawUnsynced(seed, random)
    const members = pick(random, unsynced.isAsync ? [1, 1, 2, 3, 3, 3] : [2, 3, 3, 3])
    const tiering = members === 1 ? undefined : base.tiering
    return {
      ...base,
      ...{ unsynced, members, nodes: members, hasWitness: members === 2, sendMs: 600 },
      ...{ ...RELIABLE_NETWORK, hasProcedures: false },
      hasOwnClients: members > 1 && tiering === undefined && random() < 0.3,
      faults: onlyRetention(base, tiering?.hasPressure === true),
      tiering: tiering && { ...tiering, drill: 'none' },
      broker: { ...base.broker, flushDiskType: unsynced.isAsync ? 'ASYNC_FLUSH' : 'SYNC_FLUSH' },
      // The arena stays small, and the scrub of the queues often meets the end of the log.
      limits: { ...base.limits, ...FULL_THROUGHPUT, [ENTRY_EXTRA]: 8 * KIB, [SCRUB_REST]: 300 },
    }
  })
  return { baseSeed: drawOrdinarySeed(random), draws: 'witness', apply }
}

/** Each broker group has a fault of its own. Half of the seeds with several have users. */
function gray(random: Random, seed: number, features: Features): Variant {
  const turn = seed - firstSeedOf('gray')
  if (!features.includes('groups')) {
    const apply = each((base) => withGrayFault(base, turn, random))
    return { baseSeed: drawOrdinarySeed(random), draws: 'witness', apply }
  }
  const hasUsers = random() < 0.5
  const apply = (bases: Scenario[]): Scenario[] => {
    const all = bases.map((base) => {
      return withGrayFault(base, turn + base.group * randomBetween(random, 0, 1_000), random)
    })
    // One thread runs all, so they share their limits, which must suit large messages.
    const { limits } = all.find((one) => one.gray?.kind === 'largeMessages') ?? (all[0] as Scenario)
    return all.map((own) => ({ ...own, hasUsers, limits }))
  }
  const baseSeed = firstSeedOf('groups') + multipleOf8(drawOrdinarySeed(random))
  return { baseSeed, draws: 'witness', apply }
}

/** The fault lasts long, so few runs have all clients. */
function withGrayFault(base: Scenario, turn: number, random: Random): Scenario {
  const voters = pick(random, [3, 3, 5])
  const hasWitness = random() < 0.35
  const members = voters - Number(hasWitness)
  const gray = drawGray(turn, random, voters, hasWitness)
  const isLarge = gray.kind === 'largeMessages'
  // Segments that hold large messages would never be deleted and read from the history.
  const tiering = isLarge ? undefined : base.tiering
  const broker: Partial<NodeSettings> = {
    ...base.broker,
    ...{ maxOpenPops: 400_000, maxTransferCountOnMessageInMemory: 32 },
    preferredLeaderIds: pick(random, [[], [], ['n0'], ['n1', 'n0']]),
    ...(gray.kind === 'networkThread' && { threads: 'separate' }),
    ...(isLarge && {
      maxMessageSize: LARGE_MESSAGE_BYTES,
      mappedFileSizeCommitLog: 1_024 * KIB,
      logArenaSizeBytes: 2_048 * KIB,
    }),
  }
  return {
    ...base,
    ...{ gray, members, nodes: members, hasWitness, broker },
    ...{ ...RELIABLE_NETWORK, hasProcedures: false, sendMs: 600 },
    hasOwnClients: tiering === undefined && random() < 0.25,
    faults: onlyRetention(base, gray.hasRetention || tiering?.hasPressure === true),
    tiering: tiering && { ...tiering, drill: 'none' },
    limits: {
      ...base.limits,
      ...FULL_THROUGHPUT,
      ...(isLarge && { [RING_RESERVE]: 512 * KIB }),
      // Lock records expire within so long a run. At the shipped period, brokers rest in between.
      [LOCK_RELEASE]: 10_000,
    },
  }
}

/** Half of them have users. */
function splice(random: Random): Variant {
  const hasUsers = random() < 0.5
  const baseSeed = firstSeedOf('groups') + (drawOrdinarySeed(random) % firstSeedOf('address'))
  return { baseSeed, apply: each((base) => ({ ...base, splicesGrpc: true, hasUsers })) }
}

/**
 * Few have all other clients. By default, every fifth has two broker groups, and every fourth
 * tiered storage. The second half of each block has a new consumer group, or a new tag.
 */
function keys(random: Random, seed: number): Variant {
  const block = randomBetween(random, 0, 10) * BLOCK_SEEDS
  const first =
    (seed % 5 === 4 ? firstSeedOf('groups') : 0) + (seed % 4 === 3 ? firstSeedOf('tiered') : 0)
  const limits = drawLimits(random, KEY_LIMITS)
  const isDeployed = seed % BLOCK_SEEDS >= BLOCK_SEEDS / 2
  const apply = each((base) => {
    const maxKeyOrderMessages = pick(random, [24, 400_000, 400_000, 400_000])
    const keys = {
      consumers: pick(random, KEY_CONSUMERS),
      hasSmallWindows: Math.min(maxKeyOrderMessages, limits[KEY_WINDOW] as number) < 100,
      resets: random() < 0.4,
      startsAtCreation: isDeployed && seed % 3 === 0,
      addsTag: isDeployed && seed % 3 > 0,
    }
    return {
      ...base,
      keys,
      hasOwnClients: base.hasOwnClients && random() < 0.1,
      hasProcedures: false,
      tiering: base.tiering && { ...base.tiering, drill: 'none', skips: false },
      broker: { ...base.broker, maxKeyOrderMessages },
      limits: { ...base.limits, ...limits },
    }
  })
  return { baseSeed: first + block + 8 * randomBetween(random, 0, 3_000), apply }
}
