/**
 * The replicated tables on disk: Apache's four config files, compatible in both directions, and
 * `ringledger-state.json`, which records their versions and applied position. Invariant: the tables
 * on disk are at least as new as that `appliedPosition`; records from there on may be reapplied.
 */
import { join } from 'node:path'
import type { LogPoint } from '@ringledger/base'
import { type EventLog, LedgerError } from '@ringledger/base'
import { type Disk, NodeDisk, readText, replaceTextInSteps } from '@ringledger/io/readers'
import { fromStoredName, parseLenientJson, toStoredName } from '@ringledger/protocol'
import { TABLES_NOTE } from '../constants.ts'
import { type AccessContent, readAccessFile } from './access-tables.ts'
import { ChecksummedText, verifyChecksummed } from './checksummed-json.ts'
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
import { type HistoryRow, readHistoryRow } from './history-rows.ts'
import type { FrozenOffsets } from './offset-table.ts'
import type { ReplicatedState } from './replicated-state.ts'
import type { OpenSnapshot, StateContent } from './state-content.ts'
import type { DeletionRow } from './topic-deletions.ts'
import { type GrowthRow, isGrowthRow } from './topic-growths.ts'

const TOPICS = 'topics.json'
const GROUPS = 'subscriptionGroup.json'
const OFFSETS = 'consumerOffset.json'
/** With enableLmq, Apache writes this file instead of the one above. */
const LMQ_OFFSETS = 'lmqConsumerOffset.json'
const DELAY = 'delayOffset.json'
/** Users with their secrets. RocketMQ has them in a database. */
const USERS = 'ringledger-users.json'
const HISTORY = 'ringledger-history.json'
const TABLE_FILES: Readonly<Record<VersionName, string>> = {
  topicsVersion: TOPICS,
  groupsVersion: GROUPS,
  offsetsVersion: OFFSETS,
  delayVersion: DELAY,
  accessVersion: USERS,
  historyVersion: HISTORY,
}
const DISCARDED = 'discarded'
const APPLIED = 'appliedPosition'
/** The name of that field in the stored files, once a topic has had a history. */
const APPLIED_WITH_HISTORY = 'appliedPositionWithHistory'
const ROWS_PER_STEP = 100

export const VERSION_NAMES = [
  'topicsVersion',
  'groupsVersion',
  'offsetsVersion',
  'delayVersion',
  'accessVersion',
  'historyVersion',
] as const
type VersionName = (typeof VERSION_NAMES)[number]
type Versions = Record<VersionName, DataVersion>
type Fields = Record<string, unknown>
type Steps = Generator<undefined, void>
/** A file's JSON without its last brace, with at most one row of a table in each text. */
type Texts = Iterable<string>

/** Replaces files durably, in the order of the calls. */
export interface TextWriter {
  replace(path: string, pieces: Pieces, onDone?: () => void): void
}
type Pieces = readonly [Uint8Array, ...Uint8Array[]]

/** For tools. */
function blockingWriter(disk: Disk): TextWriter {
  return {
    replace(path, pieces, onDone) {
      for (const _ of replaceTextInSteps(disk, path, pieces));
      onDone?.()
    },
  }
}

const NO_RECORDS = { term: 0, leaderAddress: '', snapshotPosition: 0, takenOver: false } as const

export class StateFiles {
  /**
   * The newest entry of a Raft log that the tables may contain. Every file records it, because a
   * crash can leave a table ahead of `appliedPosition`.
   */
  derivedFrom: { position: number; term?: number | undefined } = { position: 0 }
  readonly #disk: Disk
  readonly #directory: string
  readonly #log: EventLog
  readonly #writer: TextWriter
  /** What the writer has got. */
  #saved: Versions | undefined
  #passedPosition = 0
  #pendingSaves = 0
  #savedPosition = 0
  /** The loaded versions, until `ringledger-state.json` records them. */
  #unnoted: Versions | undefined
  #loadedHistory = false

  /** `directory`: `<storePathRootDir>/config` */
  constructor(
    directory: string,
    log: EventLog = () => {},
    disk: Disk = new NodeDisk(),
    writer: TextWriter = blockingWriter(disk),
  ) {
    this.#writer = writer
    this.#disk = disk
    this.#directory = directory
    this.#log = log
  }

  /** Records that end here or below need not be applied again after a restart. */
  get savedPosition(): number {
    return this.#savedPosition
  }

  /** The writer has not finished the last save. */
  get isPending(): boolean {
    return this.#pendingSaves > 0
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
    const points = new Map<string, LogPoint>()
    const found = readTables((name) => {
      const fields = this.#read(name)
      points.set(name, pointOf(fields))
      return fields
    })
    this.#loadedHistory = found.history.length > 0
    const ours = this.#read(TABLES_NOTE)
    const recorded = ours === undefined ? undefined : versionsOf(ours)
    const isWhole = recorded !== undefined && isAtLeast(found, recorded)
    const appliedPosition = isWhole ? countOf(appliedPositionOf(ours)) : 0
    this.#savedPosition = this.#passedPosition = appliedPosition
    const deletions =
      isWhole && Array.isArray(ours?.deletions) ? ours.deletions.filter(isDeletion) : []
    if (filesAreAuthoritative) {
      return { ...found, ...NO_RECORDS, deletions, appliedPosition: isWhole ? appliedPosition : -1 }
    }
    // Other tables are covered by the note, or were copied from another store.
    this.derivedFrom = VERSION_NAMES.filter(
      (name) => recorded !== undefined && found[name].counter > recorded[name].counter,
    )
      .flatMap((name) => points.get(TABLE_FILES[name]) ?? [])
      .reduce((left, right) => (right.position > left.position ? right : left), pointOf(ours))
    this.#unnoted = isWhole ? undefined : versionsIn(found)
    return {
      ...found,
      appliedPosition,
      term: isWhole ? countOf(ours?.term) : 0,
      leaderAddress: isWhole && typeof ours?.leaderAddress === 'string' ? ours.leaderAddress : '',
      snapshotPosition: isWhole ? countOf(ours?.snapshotPosition) : 0,
      ...(isWhole && isOpenSnapshot(ours?.openSnapshot) && { openSnapshot: ours.openSnapshot }),
      deletions,
      takenOver: isWhole && ours?.takenOver === true,
      // Versions continue from the recorded ones, so that records which are applied again lead to
      // the same versions again.
      ...(isWhole ? recorded : {}),
      historyVersion: found.historyVersion,
    }
  }

  /**
   * Durably moves the files into a directory, and returns its path. The note goes last, so that the
   * next start repeats an interrupted call.
   */
  discard(): string {
    const disk = this.#disk
    const target = join(this.#directory, DISCARDED)
    disk.makeDirectory(target)
    const names = [LMQ_OFFSETS, ...Object.values(TABLE_FILES), TABLES_NOTE]
    for (const name of names.flatMap((one) => [`${one}.bak`, one])) {
      const path = join(this.#directory, name)
      if (!disk.exists(path)) continue
      disk.rename(path, join(target, name))
      disk.syncDirectory(target)
      disk.syncDirectory(this.#directory)
    }
    return target
  }

  isSaved(state: ReplicatedState): boolean {
    const saved = this.#saved
    return (
      saved !== undefined &&
      state.appliedPosition === this.#passedPosition &&
      VERSION_NAMES.every((name) => saved[name] === state[name])
    )
  }

  /** Writes what changed since the last call; true if anything did. */
  save(state: ReplicatedState): boolean {
    if (this.isSaved(state)) return false
    for (const _ of this.saveInSteps(state));
    return true
  }

  /**
   * Writes the tables as they are at the first step; they may change between steps. Ending it early
   * with `return` leaves the files as a crash would. Only one save may be in progress.
   */
  *saveInSteps(state: ReplicatedState): Steps {
    const content = state.content()
    const point = { ...this.derivedFrom }
    const differs = (name: VersionName): boolean => this.#saved?.[name] !== content[name]
    // Rows are replaced and never modified, so a copy of their list does not change.
    const files: [name: string, texts: Texts][] = []
    if (differs('topicsVersion')) {
      files.push([TOPICS, topicsFile(content, [...content.topics], [...(content.growths ?? [])])])
    }
    if (differs('groupsVersion')) files.push([GROUPS, groupsFile(content, [...content.groups])])
    const offsets = differs('offsetsVersion') ? state.freezeOffsets() : undefined
    try {
      if (offsets !== undefined) files.push([OFFSETS, offsetsFile(content, offsets)])
      if (differs('delayVersion')) files.push([DELAY, delayFile(content)])
      // No file for a broker that never had users.
      if (differs('accessVersion') && content.accessVersion.counter > 0) {
        const { users, acls, quotas = [] } = content
        files.push([USERS, usersFile(content, [...users], [...acls], [...quotas])])
      }
      if (differs('historyVersion') && this.#hasHistory(content)) {
        files.push([HISTORY, historyFile(content)])
      }
      yield* this.#noteLoaded()
      for (const file of files) {
        yield* this.#write(point, ...file)
        yield
      }
    } finally {
      offsets?.release()
    }
    const { appliedPosition, term, leaderAddress, snapshotPosition, takenOver } = content
    const versions = versionsIn(content)
    const applied = {
      [this.#hasHistory(content) ? APPLIED_WITH_HISTORY : APPLIED]: appliedPosition,
    }
    const progress = { ...applied, term, leaderAddress, snapshotPosition, takenOver }
    const { openSnapshot } = content
    const deletions = [...(content.deletions ?? [])]
    const optional = { ...(openSnapshot && { openSnapshot }), ...(deletions[0] && { deletions }) }
    const note = { ...progress, ...optional, ...versions }
    const pieces = yield* piecesOf([opened(note)], point)
    this.#pendingSaves++
    this.#writer.replace(join(this.#directory, TABLES_NOTE), pieces, () => {
      this.#pendingSaves--
      this.#savedPosition = appliedPosition
    })
    this.#saved = versions
    this.#passedPosition = appliedPosition
  }

  /** No file for a broker that never had a history, unless it replaces one from a lost log. */
  #hasHistory({ historyVersion }: Versions): boolean {
    return historyVersion.counter > 0 || this.#loadedHistory
  }

  /**
   * Versions continue from the recorded ones. Without this first note, a crash between a table and
   * the note would count the records that are in the table twice.
   */
  *#noteLoaded(): Steps {
    if (this.#unnoted === undefined) return
    const note = { appliedPosition: 0, ...NO_RECORDS, ...this.#unnoted }
    yield* this.#write(this.derivedFrom, TABLES_NOTE, [opened(note)])
    this.#unnoted = undefined
  }

  *#write(point: LogPoint, name: string, texts: Texts): Steps {
    this.#writer.replace(join(this.#directory, name), yield* piecesOf(texts, point))
  }

  #read(name: string): Fields | undefined {
    return readText(this.#disk, join(this.#directory, name), this.#log, parseTableFile)
  }
}

function* piecesOf(texts: Texts, derivedFrom: LogPoint): Generator<undefined, Pieces> {
  const whole = new ChecksummedText()
  let count = 0
  for (const text of texts) {
    whole.add(text)
    if (++count % ROWS_PER_STEP === 0) yield
  }
  if (derivedFrom.position > 0) whole.add(`,${member('derivedFrom', derivedFrom)}`)
  return whole.finish()
}

function pointOf(file: Fields | undefined): LogPoint {
  const point = file?.derivedFrom
  if (!isObject(point)) return { position: countOf(appliedPositionOf(file)) }
  return { position: countOf(point.position), term: countOf(point.term) }
}

/** Only Apache's files need the lenient parser, which has limits that our writer lacks. */
export function parseTableFile(text: string): Fields {
  const value: unknown = verifyChecksummed(text) ? JSON.parse(text) : parseLenientJson(text)
  if (!isObject(value)) throw new LedgerError('CORRUPT', 'not an object')
  return value
}

/** Of a parsed `ringledger-state.json`; not validated. */
export function appliedPositionOf(note: Fields | undefined): unknown {
  return note?.[APPLIED] ?? note?.[APPLIED_WITH_HISTORY]
}

/** The content of the table files. */
export interface TableContent extends Versions, Omit<AccessContent, 'accessVersion'> {
  readonly topics: TopicConfig[]
  readonly growths?: GrowthRow[]
  readonly groups: ConsumerGroupConfig[]
  readonly offsets: [topic: string, group: string, queueId: number, offset: number][]
  readonly delayOffsets: [level: number, offset: number][]
  readonly history: HistoryRow[]
}

/** `read` returns a parsed file, or undefined if it is missing. @throws LedgerError CORRUPT */
export function readTables(read: (name: string) => Fields | undefined): TableContent {
  const topics = read(TOPICS)
  const groups = read(GROUPS)
  const offsets = read(OFFSETS) ?? read(LMQ_OFFSETS)
  const delay = read(DELAY)
  const history = read(HISTORY)
  return {
    topicsVersion: readDataVersion(topics?.dataVersion),
    groupsVersion: readDataVersion(groups?.dataVersion),
    offsetsVersion: readDataVersion(offsets?.dataVersion),
    delayVersion: readDataVersion(delay?.dataVersion),
    topics: readTable(TOPICS, topics?.topicConfigTable, readTopicConfig),
    ...(Array.isArray(topics?.growths) && { growths: topics.growths.filter(isGrowthRow) }),
    groups: readTable(GROUPS, groups?.subscriptionGroupTable, readConsumerGroupConfig),
    offsets: readOffsets(offsets?.offsetTable),
    delayOffsets: readDelayOffsets(delay?.offsetTable),
    historyVersion: readDataVersion(history?.dataVersion),
    history: readTable(HISTORY, { ...(history?.rows as object) }, readHistoryRow),
    ...readAccessFile(read(USERS) ?? {}),
  }
}

function opened(fields: object): string {
  return JSON.stringify(fields).slice(0, -1)
}

/** A further field of the file, whose value has one member or element for each row. */
function* table<Row>(
  name: string,
  [open, close]: '{}' | '[]',
  rows: Iterable<Row>,
  textOf: (row: Row) => string,
): Texts {
  yield `,"${name}":${open}`
  let separator = ''
  for (const row of rows) {
    yield separator + textOf(row)
    separator = ','
  }
  yield `${close}`
}

function member(name: string, value: unknown): string {
  return `${JSON.stringify(name)}:${JSON.stringify(value)}`
}

function* topicsFile(
  { topicsVersion }: Versions,
  topics: readonly TopicConfig[],
  growths: readonly GrowthRow[],
): Texts {
  yield opened({ dataVersion: topicsVersion })
  yield* table('topicConfigTable', '{}', topics, (config) => member(config.topicName, config))
  if (growths.length > 0) yield* table('growths', '[]', growths, JSON.stringify)
}

function* groupsFile({ groupsVersion }: Versions, groups: readonly ConsumerGroupConfig[]): Texts {
  yield opened({ dataVersion: groupsVersion, forbiddenTable: {} })
  yield* table('subscriptionGroupTable', '{}', groups, (config) => member(config.groupName, config))
}

function* offsetsFile({ offsetsVersion }: Versions, { pairs, offsetsOf }: FrozenOffsets): Texts {
  yield opened({ dataVersion: offsetsVersion })
  const topicsOf = new Map<string, string[]>()
  for (const { topic, group } of pairs) {
    const topics = topicsOf.get(group)
    if (topics === undefined) topicsOf.set(group, [topic])
    else topics.push(topic)
    // It counts as a row.
    yield ''
  }
  yield* table('groupTopicMap', '{}', topicsOf, (row) => member(...row))
  yield* table('offsetTable', '{}', pairs, (pair) =>
    member(
      `${toStoredName(pair.topic)}@${toStoredName(pair.group)}`,
      Object.fromEntries(offsetsOf(pair)),
    ),
  )
}

function delayFile({ delayVersion, delayOffsets }: StateContent): Texts {
  return [opened({ dataVersion: delayVersion, offsetTable: Object.fromEntries(delayOffsets) })]
}

function* usersFile(
  { accessVersion }: Versions,
  users: object[],
  acls: object[],
  quotas: object[],
): Texts {
  yield opened({ dataVersion: accessVersion })
  yield* table('users', '[]', users, JSON.stringify)
  yield* table('acls', '[]', acls, JSON.stringify)
  if (quotas.length > 0) yield* table('quotas', '[]', quotas, JSON.stringify)
}

function* historyFile({ historyVersion, history }: StateContent): Texts {
  yield opened({ dataVersion: historyVersion })
  yield* table('rows', '[]', history, JSON.stringify)
}

function versionsIn(content: Versions): Versions {
  return Object.fromEntries(VERSION_NAMES.map((name) => [name, content[name]])) as Versions
}

function versionsOf(ours: Fields): Versions {
  return {
    topicsVersion: readDataVersion(ours.topicsVersion),
    groupsVersion: readDataVersion(ours.groupsVersion),
    offsetsVersion: readDataVersion(ours.offsetsVersion),
    delayVersion: readDataVersion(ours.delayVersion),
    accessVersion: readDataVersion(ours.accessVersion),
    historyVersion: readDataVersion(ours.historyVersion),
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
    // Apache's 5.x broker notes there how far the slowest broadcasting consumer is. Those consumers
    // have offsets of their own.
    if (more.length === 1 && more[0] === 'broadcast') continue
    if (topic === '' || group === '' || more.length > 0) {
      throw new LedgerError('CORRUPT', `config/${OFFSETS}: "${key}" is not topic@group`)
    }
    for (const [queueId, offset] of numberPairs(OFFSETS, ofPair)) {
      offsets.push([fromStoredName(topic), fromStoredName(group), queueId, offset])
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

function isDeletion(row: unknown): row is DeletionRow {
  return Array.isArray(row) && row.length === 2 && typeof row[0] === 'string' && isCount(row[1])
}

function isOpenSnapshot(value: unknown): value is OpenSnapshot {
  return Array.isArray(value) && value.length === 3 && value.every((field) => isCount(field))
}
