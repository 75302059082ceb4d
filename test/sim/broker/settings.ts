/** What a seed decides before a run begins: the broker group, its settings, and the faults. */
import { type Random, randomBetween, seededRandom } from '@ringledger/base'
import type { Credentials } from '@ringledger/protocol'
import { testSettings } from '../../../packages/broker/src/settings/settings-fake.ts'
import type { FakeFileSystem } from '../../../packages/io/src/disk/names-fake.ts'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import type { PackLimits } from '../../../packages/tier/src/index.ts'
import { type Age, NEW } from './aged/age.ts'
import type { CalmScenario } from './calm/scenario.ts'
import type { Features } from './features/table.ts'
import type { GrayScenario } from './gray/scenario.ts'
import type { KeyScenario } from './keys/scenario.ts'
import {
  drawLimits,
  HISTORY_LIMITS,
  type LimitValues,
  POPS_LIMITS,
  SCRUB_REST,
  WRITER_LIMITS,
} from './limits.ts'
import { groupAddressOf, SITE_NAMES, type StandbyScenario, siteOf } from './standby/scenario.ts'
import type { UnsyncedScenario } from './unsynced/scenario.ts'

const GROUP_PORT = 10_921
const NAME_SERVERS: readonly string[] = ['10.0.1.1:9876', '10.0.1.2:9876']
export const ADMIN: Credentials = { accessKey: 'admin', secretKey: 'admin-password' }
/** The user of producers and consumers. */
export const APPLICATION: Credentials = { accessKey: 'app', secretKey: 'app-password' }
export const DELAY_LEVELS_MS: readonly number[] = [1_000, 2_000]
const KIB = 1024

const FAULT_WEIGHTS = {
  link: 1,
  partition: 2,
  oneWay: 1,
  slowSocket: 0.5,
  cutOff: 1,
  stall: 2,
  stallInDuty: 2,
  skew: 0.5,
  clockStep: 3,
  kill: 2,
  power: 2,
  powerOfAll: 1,
  endInWrite: 2,
  stop: 1,
  diskError: 1,
  fullDisk: 1,
  slowDisk: 1,
  readError: 1,
  transfer: 3,
  retention: 3,
  lagBehindRetention: 1,
  lostDisk: 1,
  lostFiles: 1,
  rot: 2,
  unitRot: 2,
  indexRot: 0.5,
  nameServer: 0.5,
} as const
export type Fault = keyof typeof FAULT_WEIGHTS

const FAVOURITE_KINDS = ['', '', '', 'once', 'once', 'lite', 'commit', 'delayed', 'timer'] as const

/** The topics of the clients that follow routes, by what is special about each. */
const WORKLOADS = ['plain', 'marked', 'listed', 'fifo', 'lite', 'static'] as const
export type Workload = (typeof WORKLOADS)[number]

const DRILLS = [
  'none',
  'outage',
  'fullDisk',
  'skip',
  'wrongBucket',
  'overtake',
  'lostPack',
  'lostExpired',
  'unwritable',
] as const

export interface BackupScenario {
  readonly intervalMs: number
  readonly rewindHours: number
  readonly pageSize: number
  readonly maxDelayMs: number
  /** The share of requests that meet a fault. */
  readonly faultRate: number
  /** All requests fail while the faults last, so that retention can overtake the upload. */
  readonly hasOutage: boolean
}

export interface TieringScenario {
  /** Retention deletes all that it can while the faults last. */
  readonly hasPressure: boolean
  readonly pops: 'never' | 'ordered' | 'unordered'
  /** A gRPC consumer lags too. */
  readonly receives: boolean
  readonly drill: (typeof DRILLS)[number]
  /** The operator lets a restored broker group delete the packs of its predecessors. */
  readonly adopts: boolean
  /** The operator accepts gaps while the faults last. */
  readonly skips: boolean
  readonly packLimits: Partial<PackLimits>
}

export interface Scenario {
  readonly seed: number
  /** The number of the broker group that this scenario describes, and how many there are. */
  readonly group: number
  readonly groups: number
  /** An operator runs `spread` and `drain`, and all clients follow routes. */
  readonly scales: boolean
  /** Besides the clients that follow routes, it has those of a broker group that is alone. */
  readonly hasOwnClients: boolean
  /** Of the clients that follow routes. */
  readonly workloads: readonly Workload[]
  readonly members: number
  /** With one that may be added. */
  readonly nodes: number
  /** It has the number after the last of `nodes`, and is not counted in these two. */
  readonly hasWitness: boolean
  readonly hasQuotas: boolean
  readonly faultPhaseMs: number
  /** Mean pause between two faults. */
  readonly faultMs: number
  readonly faults: Readonly<Record<Fault, number>>
  /** Mean pause between two sends of a producer. */
  readonly sendMs: number
  /** Half of the sends are of this kind, so that they meet each other and the faults. */
  readonly favouriteKind: (typeof FAVOURITE_KINDS)[number]
  readonly invisibleMs: number
  /** The share of requests that go to any replica while faults last, whatever the route says. */
  readonly strayRate: number
  /** Timer messages, sent at once, that outlive the retention period. */
  readonly farTimers: number
  /** A consumer group pops and never acknowledges. */
  readonly hasStuckGroup: boolean
  readonly hasUsers: boolean
  /** Empty: none. With one, a rolling restart follows the faults. */
  readonly groupAddress: string
  /** Without a group address, followers splice gRPC connections, and those clients are Java's. */
  readonly splicesGrpc?: boolean
  /** The clients open a new connection when a broker asks them to, as Java does after 5.3.1. */
  readonly clientsReconnect: boolean
  /** Afterwards an operator follows the manual, with a restore or a forced new group. */
  readonly hasProcedures: boolean
  /** False: the fast paths run in JavaScript. */
  readonly usesWebAssembly: boolean
  readonly rawNetwork: boolean
  readonly lossRate: number
  readonly duplicateRate: number
  readonly maxDelaySlots: number
  readonly directBlockBytes: number
  /** The longest time that a read of the reader thread takes. */
  readonly maxReadMs: number
  /** Of the consumer groups' flow control; 0: none. */
  readonly coldThresholdBytes: number
  readonly flushMs: number
  readonly flushBytes: number
  readonly syncMs: number
  readonly backup: BackupScenario | undefined
  /** Undefined: no topic has a history. */
  readonly tiering: TieringScenario | undefined
  /** In place of `faults`. */
  readonly gray?: GrayScenario
  /** Also in place of `faults`. */
  readonly unsynced?: UnsyncedScenario
  /** No faults, but planned operations. */
  readonly calm?: CalmScenario
  /** A process is killed where its host would lose power. */
  readonly keepsPower?: true
  /** The replicas after `members` are a standby site. */
  readonly standby?: StandbyScenario
  readonly age: Age
  readonly keys?: KeyScenario
  /** Of each replica. With them, one more client uses awkward names. */
  readonly fileSystems?: readonly FakeFileSystem[]
  readonly broker: Partial<NodeSettings>
  readonly limits: LimitValues
}

export function pick<Value>(random: Random, values: readonly Value[]): Value {
  return values[randomBetween(random, 0, values.length)] as Value
}

/** Whether a broker may abandon a transaction, which it does only after its last check. */
export function mayAbandon({ broker }: Scenario): boolean {
  return broker.transactionCheckMax === 3
}

export function addressOf({ group }: Scenario, node: number): string {
  return `10.${group}.0.${node + 1}`
}

export function brokerNameOf({ group }: Scenario): string {
  return `broker-${'abc'[group]}`
}

export function nameServersOf({ groups }: Scenario): readonly string[] {
  return groups > 1 ? NAME_SERVERS : NAME_SERVERS.slice(0, 1)
}

/** One for each broker group. `features/variants.ts` adds the features that this leaves out. */
export function ordinaryScenariosOf(seed: number, features: Features): Scenario[] {
  const groups = !features.includes('groups') ? 1 : seed % 8 < 6 ? 2 : 3
  const all = Array.from({ length: groups }, (_, at) => drawScenario(seed, features, at, groups))
  const first = all[0] as (typeof all)[number]
  // One thread runs all broker groups, and they share their users.
  const { usesWebAssembly, flushMs, flushBytes, syncMs, hasUsers } = first
  const rots = all.some(({ faults }) => faults.unitRot > 0)
  const hasHistory = features.includes('tiered')
  const random = seededRandom(Math.imul(seed, 0x165667b1) ^ 0x71e2ed)
  const popsRandom = seededRandom(Math.imul(seed, 0x27d4eb2f) ^ 0x909)
  // The recorded seeds of planted bugs depend on the limits that follow these two draws.
  popsRandom()
  popsRandom()
  const limits = {
    ...first.limits,
    ...drawLimits(popsRandom, POPS_LIMITS),
    ...drawLimits(popsRandom, WRITER_LIMITS),
    ...(rots && { [SCRUB_REST]: 3_000 }),
    ...(hasHistory && drawLimits(random, HISTORY_LIMITS)),
  }
  const { workloads, busyGroups } = drawClients(seed, groups)
  const intervals = { flushMs, flushBytes, syncMs }
  const common = { usesWebAssembly, ...intervals, hasUsers, limits, workloads }
  return all.map((own) => {
    const hasOwnClients = !own.scales && busyGroups.includes(own.group)
    const scenario = { ...own, ...common, hasOwnClients, tiering: undefined }
    return hasHistory ? withHistory(scenario, random) : scenario
  })
}

/** The clients of the history are a workload of their own, so most such runs have no other. */
function withHistory(scenario: Scenario, random: Random): Scenario {
  const { faults, broker, scales, groups } = scenario
  const hasPressure = faults.rot + faults.unitRot === 0 || scales || random() < 0.6
  const segmentBytes = random() < 0.8 ? 16 * KIB : broker.mappedFileSizeCommitLog
  const hasOwnClients = scenario.hasOwnClients && random() < (groups > 1 ? 0.5 : 0.2)
  return {
    ...scenario,
    hasOwnClients,
    hasProcedures: scenario.hasProcedures && (hasOwnClients || random() < 0.5),
    faults: hasPressure
      ? { ...faults, rot: 0, unitRot: 0, retention: faults.retention + 1 }
      : faults,
    broker: { ...broker, mappedFileSizeCommitLog: segmentBytes as number },
    tiering: {
      hasPressure,
      pops: pick(random, ['never', 'ordered', 'unordered', 'unordered'] as const),
      receives: random() < 0.4,
      drill: hasPressure ? pick(random, DRILLS) : 'none',
      adopts: random() < 0.7,
      skips: groups === 1 && random() < 0.1,
      packLimits: {
        packBytes: pick(random, [6, 16, 256]) * KIB,
        packKeys: pick(random, [12, 1_000]),
        packsPerIndex: pick(random, [1, 2, 3, 4, 64]),
        blockBytes: pick(random, [200, 2 * KIB, 64 * KIB]),
        pageBytes: pick(random, [40, 200, 32 * KIB]),
        cacheBytes: pick(random, [16 * KIB, 1_024 * KIB]),
        readAheadBytes: pick(random, [4, 64]) * KIB,
        maxRequests: pick(random, [4, 32]),
        maxRunningLookups: pick(random, [4, 32]),
      },
    },
  }
}

/** Requests are what a run costs, so only one in 16 has all clients, and the others a sample. */
function drawClients(seed: number, groups: number) {
  const random = seededRandom(Math.imul(seed, 0x27d4eb2f) ^ 0xc11e27)
  const hasAll = random() < 1 / 16
  const sample = [0, 1].map(() => pick(random, WORKLOADS))
  const workloads = WORKLOADS.filter((one) => groups > 1 && (hasAll || sample.includes(one)))
  const busyGroups = hasAll ? [...Array(groups).keys()] : [randomBetween(random, 0, groups)]
  return { workloads, busyGroups }
}

function drawScenario(
  seed: number,
  features: Features,
  group: number,
  groups: number,
): Omit<Scenario, 'hasOwnClients' | 'workloads' | 'tiering'> {
  const random = seededRandom(Math.imul(seed, 0x85ebca6b) ^ 0x5ce7a ^ (group << 24))
  const hasGroupAddress = features.includes('address')
  const scales = features.includes('scaling')
  const hasWitness = features.includes('witness')
  const members = hasWitness ? 2 : pick(random, scales ? [3, 3, 1] : [3, 3, 3, 3, 3, 3, 3, 1, 2, 5])
  const nodes = members + (members < 5 && random() < 0.25 && !scales && !hasWitness ? 1 : 0)
  const toleratesFailure = members >= 3 || hasWitness
  const rawNetwork = random() < 0.15
  const hasUsers = random() < 0.2
  const faults = faultsOf(random, toleratesFailure && nodes === members)
  const broker = brokerSettingsOf(random)
  // A replica falls behind retention only if the others fill and delete segments while it is down.
  const hasStraggler = toleratesFailure && faults.lagBehindRetention > 0 && random() < 0.5
  if (hasStraggler) faults.lagBehindRetention += 500
  return {
    seed,
    group,
    groups,
    scales,
    age: NEW,
    members,
    nodes,
    hasWitness,
    hasQuotas: features.includes('quotas'),
    faultPhaseMs: hasStraggler ? 8_000 : pick(random, [4_000, 6_000, 8_000]),
    faultMs: pick(random, [300, 600, 1_200]),
    faults,
    sendMs: pick(random, [120, 240]),
    favouriteKind: pick(random, FAVOURITE_KINDS),
    invisibleMs: pick(random, [500, 1_500, 3_000]),
    farTimers: pick(random, [0, 0, 3, 14]),
    hasStuckGroup: random() < 0.5,
    hasUsers,
    groupAddress: hasGroupAddress ? `10.${group}.3.1:${GROUP_PORT}` : '',
    clientsReconnect: !hasGroupAddress || seed % 5 < 3,
    // A store with a corrupt entry cannot be forced.
    hasProcedures: (seed + group) % 3 === 0 && nodes === members && faults.rot === 0,
    usesWebAssembly: random() < 0.8,
    rawNetwork,
    lossRate: rawNetwork ? random() * 0.05 : 0,
    duplicateRate: rawNetwork ? random() * 0.05 : 0,
    maxDelaySlots: pick(random, [0, 1, 2]),
    directBlockBytes: pick(random, [0, 0, 512, 4096]),
    flushMs: pick(random, [200, 1_000]),
    flushBytes: [0, 0, 8_192, 2 ** 26][seed % 4] as number,
    syncMs: pick(random, [700, 2_000]),
    broker: hasStraggler ? { ...broker, mappedFileSizeCommitLog: 16 * KIB } : broker,
    limits: drawLimits(random),
    strayRate: pick(random, [0.04, 0.04, 0.4]),
    maxReadMs: pick(random, [0, 20, 100]),
    coldThresholdBytes: pick(random, [0, 0, 0, 64 * KIB]),
    backup: features.includes('backup') ? backupOf(random) : undefined,
  }
}

function backupOf(random: Random): BackupScenario {
  return {
    intervalMs: pick(random, [200, 500, 1_000]),
    rewindHours: pick(random, [0, 0, 24]),
    pageSize: pick(random, [8, 1_000]),
    maxDelayMs: pick(random, [0, 30, 200]),
    faultRate: pick(random, [0.05, 0.2, 0.5]),
    hasOutage: random() < 0.25,
  }
}

/** Some runs have few kinds of faults, to find bugs that others hide or that need repetition. */
function faultsOf(random: Random, mayLoseDisk: boolean): Record<Fault, number> {
  const offRate = pick(random, [0.3, 0.6, 0.85])
  const entries = Object.entries(FAULT_WEIGHTS).map(([name, weight]) => {
    return [name, random() < offRate ? 0 : Math.ceil(random() * weight * 100)]
  })
  const faults = Object.fromEntries(entries) as Record<Fault, number>
  const rots = mayLoseDisk && random() < 0.25
  if (!mayLoseDisk) faults.lostDisk = 0
  if (!rots) faults.rot = 0
  // Corruption is beyond repair once the other replicas have deleted the entry.
  if (rots || random() < 0.3) faults.retention = faults.lagBehindRetention = faults.fullDisk = 0
  // A unit that points into the deleted part of the log looks like that of a deleted message.
  if (faults.retention + faults.lagBehindRetention + faults.fullDisk > 0) faults.unitRot = 0
  faults.transfer += 1
  return faults
}

function brokerSettingsOf(random: Random): Partial<NodeSettings> {
  return {
    threads: pick(random, ['folded', 'folded', 'separate'] as const),
    networkThreads: pick(random, [1, 2]),
    followersTakeSends: random() < 0.85,
    mappedFileSizeCommitLog: pick(random, [16, 32, 64]) * KIB,
    mappedFileSizeConsumeQueue: pick(random, [400, 2_000]),
    maxHashSlotNum: pick(random, [8, 256]),
    maxIndexNum: pick(random, [64, 1_024]),
    maxOpenPops: pick(random, [20, 400_000]),
    enableRetryTopicV2: random() < 0.3,
    transactionCheckMax: pick(random, [3, 1_000]),
    maxTransferCountOnMessageInMemory: pick(random, [3, 32]),
    deleteFileBatchMax: pick(random, [2, 10]),
    readCacheSizeBytes: pick(random, [0, 0, 96 * KIB]),
  }
}

/** The log is written through the page cache, and the reader thread does quick reads itself. */
export function hasCachedLog({ seed, maxReadMs }: Scenario): boolean {
  return seed % 11 === 9 && maxReadMs > 0
}

export function nodeSettingsOf(scenario: Scenario, node: number): NodeSettings {
  const id = `n${node}`
  const { groupAddress, backup } = scenario
  const voters = scenario.members + Number(scenario.hasWitness)
  const joinsGroup = node >= voters
  const known = joinsGroup ? [node] : Array.from({ length: voters }, (_, at) => at)
  const access = {
    authenticationEnabled: true,
    authorizationEnabled: true,
    authenticationWhitelist: [],
    authorizationWhitelist: [],
    firstUsers: [ADMIN],
    innerCredentials: ADMIN,
  }
  return testSettings({
    dLegerSelfId: id,
    dLegerGroup: 'sim',
    brokerName: brokerNameOf(scenario),
    brokerIP1: addressOf(scenario, node),
    peers: known.map((at) => peerOf(scenario, at)),
    joinsGroup,
    nameServers: nameServersOf(scenario),
    storePathRootDir: '/store',
    storePathDLedgerCommitLog: `/store/${node >= scenario.nodes ? 'witness' : 'dledger'}-${id}/data`,
    logArenaSizeBytes: 64 * KIB,
    directLogWrites: !hasCachedLog(scenario),
    maxMessageSize: 4 * KIB,
    minimumFreeDiskBytes: 1,
    // Segments are deleted only when a disk fills up, which the nemesis decides.
    deleteWhen: '',
    cleanFileForciblyEnable: true,
    cleanResourceInterval: 250,
    deleteCommitLogFilesInterval: 10,
    deleteConsumeQueueFilesInterval: 0,
    messageDelayLevel: DELAY_LEVELS_MS.map((delayMs) => `${delayMs / 1000}s`).join(' '),
    transactionTimeOut: 500,
    transactionCheckInterval: 700,
    timerMaxDelaySec: 40 * 24 * 3_600,
    recallMessageEnable: true,
    enablePropertyFilter: true,
    enableLmq: true,
    enableMultiDispatch: true,
    ...(scenario.hasUsers ? { access } : {}),
    ...(groupAddress && { groupAddress, groupListenPort: GROUP_PORT }),
    ...((groupAddress || scenario.splicesGrpc) && { forwardingKey: `key-${id}` }),
    ...(backup && {
      objectStoreBucket: 'fake',
      backupIntervalMs: backup.intervalMs,
      backupRewindHours: backup.rewindHours,
    }),
    ...scenario.broker,
    ...(scenario.standby && siteSettingsOf(scenario, node)),
  })
}

function peerOf(scenario: Scenario, at: number): NodeSettings['peers'][number] {
  const peer = { id: `n${at}`, host: addressOf(scenario, at), port: 40_911 }
  return at >= scenario.nodes ? { ...peer, witness: true } : peer
}

/** Data replicas and witnesses. */
export function replicaCountOf({ nodes, hasWitness, standby }: Scenario): number {
  return nodes + (standby?.witnessSites.length ?? Number(hasWitness))
}

/** Each site lists only its own replicas, and has its own group address. */
function siteSettingsOf(scenario: Scenario, node: number): Partial<NodeSettings> {
  const site = siteOf(scenario, node)
  const own = [...Array(replicaCountOf(scenario)).keys()].filter(
    (at) => siteOf(scenario, at) === site,
  )
  return {
    siteName: SITE_NAMES[site],
    joinsGroup: site === 1,
    peers: own.map((at) => peerOf(scenario, at)),
    groupAddress: groupAddressOf(scenario, site),
  }
}
