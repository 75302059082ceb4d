/**
 * The replicated tables on disk: Apache's four config files, compatible in both directions, and
 * `ringledger-state.json`, which records their versions and applied position. Invariant: the tables
 * on disk are at least as new as that `appliedPosition`; records from there on may be reapplied.
 */
import { join } from 'node:path'
import { type EventLog, LedgerError } from '@ringledger/base'
import { type Disk, NodeDisk, readText, replaceText } from '@ringledger/io/readers'
import { parseLenientJson } from '@ringledger/protocol'
import { TABLES_NOTE } from '../settings/plain-log-settings.ts'
import { type AccessContent, readAccessFile } from './access-tables.ts'
import { formatChecksummed, verifyChecksummed } from './checksummed-json.ts'
import {
  type ConsumerGroupConfig,
  type DataVersion,
  isCount,
  isObject,
  readConsumerGroupConfig,
  readDataVersion,
  readTopicConfig,
  type TopicConfig,
} from './configs.ts'
import type { ReplicatedState } from './replicated-state.ts'
import type { StateContent } from './state-content.ts'

const TOPICS = 'topics.json'
const GROUPS = 'subscriptionGroup.json'
const OFFSETS = 'consumerOffset.json'
/** With enableLmq, Apache writes this file instead of the one above. */
const LMQ_OFFSETS = 'lmqConsumerOffset.json'
const DELAY = 'delayOffset.json'
/** Users with their secrets. RocketMQ has them in a database. */
const USERS = 'ringledger-users.json'
const OWNER_ONLY = 0o600

export const VERSION_NAMES = [
  'topicsVersion',
  'groupsVersion',
  'offsetsVersion',
  'delayVersion',
  'accessVersion',
] as const
type VersionName = (typeof VERSION_NAMES)[number]
type Versions = Record<VersionName, DataVersion>
type Fields = Record<string, unknown>

const NO_RECORDS = { term: 0, leaderAddress: '', snapshotPosition: 0, takenOver: false } as const

export class StateFiles {
  readonly #disk: Disk
  readonly #directory: string
  readonly #log: EventLog
  #saved: Versions | undefined
  #savedPosition = 0
  /** The loaded versions, until `ringledger-state.json` records them. */
  #unnoted: Versions | undefined

  /** `directory`: `<storePathRootDir>/config` */
  constructor(directory: string, log: EventLog = () => {}, disk: Disk = new NodeDisk()) {
    this.#disk = disk
    this.#directory = directory
    this.#log = log
  }

  /** Records that end here or below need not be applied again after a restart. */
  get savedPosition(): number {
    return this.#savedPosition
  }

  /**
   * Loads the tables; they are empty if there are no files. `filesAreAuthoritative`: the log has no
   * state records, and `appliedPosition` is -1 if the files do not record it. Throws LedgerError
   * `CORRUPT` if neither a file nor its `.bak` is readable. That needs an operator, because older
   * records may be gone from the log.
   */
  load(filesAreAuthoritative = false): StateContent {
    // A killed process may have replaced files without syncing their names.
    if (this.#disk.exists(this.#directory)) this.#disk.syncDirectory(this.#directory)
    const found = readTables((name) => this.#read(name))
    const ours = this.#read(TABLES_NOTE)
    const recorded = ours === undefined ? undefined : versionsOf(ours)
    const isWhole = recorded !== undefined && isAtLeast(found, recorded)
    const appliedPosition = isWhole ? countOf(ours?.appliedPosition) : 0
    this.#savedPosition = appliedPosition
    if (filesAreAuthoritative) {
      return { ...found, ...NO_RECORDS, appliedPosition: isWhole ? appliedPosition : -1 }
    }
    this.#unnoted = isWhole ? undefined : versionsIn(found)
    return {
      ...found,
      appliedPosition,
      term: isWhole ? countOf(ours?.term) : 0,
      leaderAddress: isWhole && typeof ours?.leaderAddress === 'string' ? ours.leaderAddress : '',
      snapshotPosition: isWhole ? countOf(ours?.snapshotPosition) : 0,
      takenOver: isWhole && ours?.takenOver === true,
      // Versions continue from the recorded ones, so that records which are applied again lead to
      // the same versions again.
      ...(isWhole ? recorded : {}),
    }
  }

  isSaved(state: ReplicatedState): boolean {
    const saved = this.#saved
    return (
      saved !== undefined &&
      state.appliedPosition === this.#savedPosition &&
      VERSION_NAMES.every((name) => saved[name] === state[name])
    )
  }

  /** Writes what changed since the last call; true if anything did. Durable when it returns. */
  save(state: ReplicatedState): boolean {
    if (this.isSaved(state)) return false
    this.#noteLoaded()
    const content = state.content()
    const saved = this.#saved
    const differs = (name: VersionName): boolean => saved?.[name] !== content[name]
    if (differs('topicsVersion')) this.#write(TOPICS, topicsFile(content))
    if (differs('groupsVersion')) this.#write(GROUPS, groupsFile(content))
    if (differs('offsetsVersion')) this.#write(OFFSETS, offsetsFile(content))
    if (differs('delayVersion')) this.#write(DELAY, delayFile(content))
    if (differs('accessVersion')) this.#saveAccess(content)
    const { appliedPosition, term, leaderAddress, snapshotPosition, takenOver } = content
    const versions = versionsIn(content)
    const progress = { appliedPosition, term, leaderAddress, snapshotPosition, takenOver }
    this.#write(TABLES_NOTE, { ...progress, ...versions })
    this.#saved = versions
    this.#savedPosition = appliedPosition
    return true
  }

  /** No file for a broker that never had users. */
  #saveAccess({ accessVersion, users, acls }: StateContent): void {
    if (accessVersion.counter === 0) return
    const rows = { dataVersion: accessVersion, users: [...users], acls: [...acls] }
    replaceText(this.#disk, join(this.#directory, USERS), formatChecksummed(rows), OWNER_ONLY)
  }

  /**
   * Versions continue from the recorded ones. Without this first note, a crash between a table and
   * the note would count the records that are in the table twice.
   */
  #noteLoaded(): void {
    if (this.#unnoted === undefined) return
    this.#write(TABLES_NOTE, { appliedPosition: 0, ...NO_RECORDS, ...this.#unnoted })
    this.#unnoted = undefined
  }

  #write(name: string, value: object): void {
    replaceText(this.#disk, join(this.#directory, name), formatChecksummed(value))
  }

  #read(name: string): Fields | undefined {
    return readText(this.#disk, join(this.#directory, name), this.#log, (text) => {
      verifyChecksummed(text)
      const value = parseLenientJson(text)
      if (!isObject(value)) throw new LedgerError('CORRUPT', 'not an object')
      return value
    })
  }
}

/** The content of the table files. */
export interface TableContent extends Versions, Omit<AccessContent, 'accessVersion'> {
  readonly topics: TopicConfig[]
  readonly groups: ConsumerGroupConfig[]
  readonly offsets: [topic: string, group: string, queueId: number, offset: number][]
  readonly delayOffsets: [level: number, offset: number][]
}

/** `read` returns a parsed file, or undefined if it is missing. @throws LedgerError CORRUPT */
export function readTables(read: (name: string) => Fields | undefined): TableContent {
  const topics = read(TOPICS)
  const groups = read(GROUPS)
  const offsets = read(OFFSETS) ?? read(LMQ_OFFSETS)
  const delay = read(DELAY)
  return {
    topicsVersion: readDataVersion(topics?.dataVersion),
    groupsVersion: readDataVersion(groups?.dataVersion),
    offsetsVersion: readDataVersion(offsets?.dataVersion),
    delayVersion: readDataVersion(delay?.dataVersion),
    topics: readTable(TOPICS, topics?.topicConfigTable, readTopicConfig),
    groups: readTable(GROUPS, groups?.subscriptionGroupTable, readConsumerGroupConfig),
    offsets: readOffsets(offsets?.offsetTable),
    delayOffsets: readDelayOffsets(delay?.offsetTable),
    ...readAccessFile(read(USERS) ?? {}),
  }
}

function topicsFile(content: StateContent): object {
  const table = Object.fromEntries([...content.topics].map((config) => [config.topicName, config]))
  return { dataVersion: content.topicsVersion, topicConfigTable: table }
}

function groupsFile(content: StateContent): object {
  const table = Object.fromEntries([...content.groups].map((config) => [config.groupName, config]))
  return {
    dataVersion: content.groupsVersion,
    forbiddenTable: {},
    subscriptionGroupTable: table,
  }
}

function offsetsFile(content: StateContent): object {
  const offsetTable: Record<string, Record<string, number>> = {}
  const topicsOf = new Map<string, Set<string>>()
  for (const [topic, group, queueId, offset] of content.offsets) {
    const ofPair = (offsetTable[`${topic}@${group}`] ??= {})
    ofPair[queueId] = offset
    const topics = topicsOf.get(group)
    if (topics === undefined) topicsOf.set(group, new Set([topic]))
    else topics.add(topic)
  }
  const groupTopicMap = Object.fromEntries(
    Array.from(topicsOf, ([group, topics]) => [group, [...topics]]),
  )
  return { dataVersion: content.offsetsVersion, groupTopicMap, offsetTable }
}

function delayFile(content: StateContent): object {
  return {
    dataVersion: content.delayVersion,
    offsetTable: Object.fromEntries(content.delayOffsets),
  }
}

function versionsIn({
  topicsVersion,
  groupsVersion,
  offsetsVersion,
  delayVersion,
  accessVersion,
}: Versions): Versions {
  return { topicsVersion, groupsVersion, offsetsVersion, delayVersion, accessVersion }
}

function versionsOf(ours: Fields): Versions {
  return {
    topicsVersion: readDataVersion(ours.topicsVersion),
    groupsVersion: readDataVersion(ours.groupsVersion),
    offsetsVersion: readDataVersion(ours.offsetsVersion),
    delayVersion: readDataVersion(ours.delayVersion),
    accessVersion: readDataVersion(ours.accessVersion),
  }
}

/** False when a file is older than recorded: it is missing, or its `.bak` was read. */
function isAtLeast(found: Versions, recorded: Versions): boolean {
  return (Object.keys(recorded) as VersionName[]).every(
    (name) => found[name].counter >= recorded[name].counter,
  )
}

function countOf(value: unknown): number {
  return isCount(value) ? value : 0
}

function readTable<Config>(
  file: string,
  table: unknown,
  read: (value: unknown) => Config | string,
): Config[] {
  return Object.values(isObject(table) ? table : {}).map((value) => {
    const config = read(value)
    if (typeof config === 'string') throw new LedgerError('CORRUPT', `config/${file}: ${config}`)
    return config
  })
}

function readOffsets(table: unknown): [string, string, number, number][] {
  const offsets: [string, string, number, number][] = []
  for (const [key, ofPair] of Object.entries(isObject(table) ? table : {})) {
    const [topic = '', group = '', ...more] = key.split('@')
    if (topic === '' || group === '' || more.length > 0) {
      throw new LedgerError('CORRUPT', `config/${OFFSETS}: "${key}" is not topic@group`)
    }
    for (const [queueId, offset] of numberPairs(OFFSETS, ofPair)) {
      offsets.push([topic, group, queueId, offset])
    }
  }
  return offsets
}

function readDelayOffsets(table: unknown): [number, number][] {
  return [...numberPairs(DELAY, table ?? {})]
}

function* numberPairs(file: string, table: unknown): Generator<[number, number]> {
  for (const [name, offset] of Object.entries(isObject(table) ? table : {})) {
    const number = Number(name)
    if (!isCount(number) || !isCount(offset)) {
      throw new LedgerError(
        'CORRUPT',
        `config/${file}: ${name}:${String(offset)} is not a valid offset`,
      )
    }
    yield [number, offset]
  }
}
