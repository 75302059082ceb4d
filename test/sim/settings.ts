/**
 * What a seed decides before a run begins: the group, all sizes, and how frequent the faults are.
 * The same seed gives the same settings.
 */
import { type Random, randomBetween, seededRandom } from '@ringledger/base'

/** How frequent each kind of fault is, relative to the others. */
export interface FaultWeights {
  readonly link: number
  readonly partition: number
  readonly oneWay: number
  readonly pause: number
  readonly skew: number
  readonly power: number
  readonly powerInCall: number
  readonly kill: number
  readonly stop: number
  readonly diskError: number
  readonly fullDisk: number
  readonly slowDisk: number
  readonly slowSocket: number
  readonly gray: number
  readonly transfer: number
  readonly trim: number
  readonly flip: number
  readonly lostDisk: number
  readonly killBeforeSync: number
}

export interface SimSettings {
  readonly seed: number
  readonly ticks: number
  /** Members at the start. */
  readonly members: number
  /** All nodes, with those that may be added later. */
  readonly nodes: number
  /** The numbers of the nodes that are witnesses, from the start or once they are added. */
  readonly witnesses: readonly number[]
  /**
   * If true, single messages are lost, repeated and reordered; else connections break and lose
   * their last messages.
   */
  readonly rawNetwork: boolean
  readonly lossRate: number
  readonly duplicateRate: number
  readonly maxDelaySlots: number
  readonly heartbeatTicks: number
  readonly electionTicksMin: number
  /** The numbers of the preferred leaders, the best first. */
  readonly preferredLeaders: readonly number[]
  /** Whether readers get entries through another thread, also unsynced ones, as in a broker. */
  readonly dispatches: boolean
  /** See `Bandwidth`. */
  readonly payloadScale: number
  readonly arenaBytes: number
  readonly maxEntryBytes: number
  readonly segmentBytes: number
  readonly indexSegmentBytes: number
  readonly zeroAheadBytes: number
  readonly markEveryBytes: number
  readonly maxSyncSlots: number
  /** Block size of direct writes; 0 if the disk has none. */
  readonly directBlockBytes: number
  /** Mean pause between two faults. */
  readonly faultTicks: number
  readonly faults: FaultWeights
  /** The probability that a change of members comes with a fault. */
  readonly changeRate: number
  /** The probability that a fault-free phase is followed by a drill with disks or deleted logs. */
  readonly diskDrillRate: number
  /** The same for a drill with slow faults that last. */
  readonly grayDrillRate: number
  /** Whether a majority of empty replicas founds the group after a wait. */
  readonly foundsByMajority: boolean
  /** Whether faults begin before the group is founded. */
  readonly startsWithFaults: boolean
  /** Mean pause between two batches of a client. */
  readonly appendTicks: number
}

const MEMBERS = [3, 3, 3, 5, 3, 1, 3, 4, 3, 5, 2, 3]
const MEMBERS_WITH_WITNESSES = [3, 3, 5, 3, 4, 3, 5, 2]
/** The second half of each million seeds has witnesses. */
export const FIRST_WITNESS_SEED = 500_000
const KIB = 1024

export function pick<Value>(random: Random, values: readonly Value[]): Value {
  return values[randomBetween(random, 0, values.length)] as Value
}

/**
 * Passes of a check of all files: one finds the corruption, the next one may find more next to it,
 * the last one finds nothing.
 */
export const MAX_PASSES = 4

/** Each kind of fault is off in some runs, to find bugs that show only without it. */
function weights(random: Random): FaultWeights {
  const weight = (high: number): number => (random() < 0.3 ? 0 : random() * high)
  const rots = random() < 0.5
  return {
    link: weight(2),
    partition: weight(2),
    oneWay: weight(1.5),
    pause: weight(2),
    skew: weight(1),
    power: weight(2),
    powerInCall: weight(2),
    kill: weight(1.5),
    stop: weight(1),
    diskError: weight(1),
    fullDisk: weight(1),
    slowDisk: weight(1),
    slowSocket: weight(1),
    gray: weight(2),
    transfer: weight(1.5),
    trim: weight(2),
    flip: rots ? random() * 3 : 0,
    lostDisk: weight(1.5),
    killBeforeSync: weight(1),
  }
}

/** The longest delay of any run. */
export const MAX_DELAY_SLOTS = 8

/** The last of the first members, and some of those that join. */
function witnessesOf(random: Random, size: number, nodes: number): number[] {
  const count = size < 3 ? 0 : size === 5 ? randomBetween(random, 1, 3) : 1
  const numbers = Array.from({ length: nodes }, (_, number) => number)
  return numbers.filter((number) => {
    if (number < size) return number >= size - count
    return random() < 0.4 || (count === 0 && number === size)
  })
}

function preferredOf(random: Random, dataMembers: number): number[] {
  const length = randomBetween(random, 1, 5)
  return [...new Set(Array.from({ length }, () => randomBetween(random, 0, dataMembers)))]
}

export function settingsOf(seed: number, ticks: number, members?: number): SimSettings {
  const random = seededRandom(Math.imul(seed, 0x9e3779b1) ^ 0x5eed)
  const hasWitnesses = seed % (2 * FIRST_WITNESS_SEED) >= FIRST_WITNESS_SEED
  const size = members ?? pick(random, hasWitnesses ? MEMBERS_WITH_WITNESSES : MEMBERS)
  const rawNetwork = random() < 0.25
  const electionTicksMin = pick(random, [16, 24, 24, 32])
  const joining = size === 1 || (hasWitnesses && size === 2) ? 2 : randomBetween(random, 0, 3)
  const witnesses = hasWitnesses ? witnessesOf(random, size, size + joining) : []
  const dataMembers = size - witnesses.filter((number) => number < size).length
  return {
    seed,
    ticks,
    members: size,
    nodes: size + joining,
    witnesses,
    rawNetwork,
    lossRate: rawNetwork ? random() * 0.1 : 0,
    duplicateRate: rawNetwork ? random() * 0.1 : 0,
    maxDelaySlots: pick(random, [1, 2, 4, MAX_DELAY_SLOTS]),
    heartbeatTicks: Math.floor(electionTicksMin / pick(random, [2, 3, 4, 6])),
    electionTicksMin,
    preferredLeaders: random() < 0.25 ? preferredOf(random, dataMembers) : [],
    payloadScale: pick(random, [16, 256, 1024, 4096]),
    arenaBytes: pick(random, [16 * KIB, 16 * KIB, 32 * KIB]),
    maxEntryBytes: 1024,
    segmentBytes: pick(random, [4 * KIB, 8 * KIB, 16 * KIB]),
    indexSegmentBytes: 32 * pick(random, [20, 64, 160]),
    zeroAheadBytes: pick(random, [0, 2 * KIB]),
    markEveryBytes: pick(random, [2 * KIB, 6 * KIB, 16 * KIB]),
    maxSyncSlots: pick(random, [1, 2, 4]),
    faultTicks: pick(random, [60, 120, 200]),
    faults: weights(random),
    appendTicks: pick(random, [30, 60, 120]),
    directBlockBytes: pick(random, [0, 512, 4096]),
    changeRate: pick(random, [0.1, 0.3, 0.6]),
    diskDrillRate: pick(random, [0, 0.2, 0.4]),
    grayDrillRate: pick(random, [0.1, 0.25, 0.5]),
    foundsByMajority: random() < 0.3,
    startsWithFaults: random() < 0.4,
    dispatches: random() < 0.7,
  }
}
