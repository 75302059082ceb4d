/**
 * The rows and records of the history table (docs/design/history.md), and their validation.
 * Invariant: a row is replaced and never modified, so a list of rows stays a consistent copy.
 */
import { isCount, isObject } from './configs.ts'

/** The packs from `firstPack` up to the next writer's are below this group id, with this term. */
export interface PackWriter {
  readonly firstPack: number
  readonly groupId: string
  readonly term: number
}

/** Topics whose retention periods are within a factor of two share packs. */
export interface HistoryClass {
  readonly id: number
  /** The class's messages below this log position are in recorded packs. */
  readonly cursor: number
  readonly nextPack: number
  readonly writers: readonly PackWriter[]
  /** The packs [first, end) whose loss an operator has accepted. */
  readonly lost?: Pairs
}

/** A topic's messages between two log positions, which are in the packs of one class. */
export interface HistorySpan {
  readonly fromPosition: number
  /** Absent in the topic's last span. */
  readonly toPosition?: number
  readonly classId: number
  readonly firstPack: number
  /** Excluded. Absent until the class's cursor has passed `toPosition`. */
  readonly endPack?: number
}

export interface HistoryTopic {
  readonly name: string
  /** The position of the record that set the attribute. Earlier messages are in no pack. */
  readonly id: number
  readonly retentionMs: number
  readonly spans: readonly HistorySpan[]
  /**
   * The period at the last expiry, which reveals a shortened one. 0 until the leader has recorded
   * the first offsets; no cursor passes the topic's id before that.
   */
  readonly trimmedRetentionMs: number
  /** By queue id; 0 for a queue that is missing. */
  readonly firstOffsets: ReadonlyMap<number, number>
  /** `mqadmin tier skip` or `tier lost` has left messages out. */
  readonly hasGap: boolean
  /** Of its messages in packs, uncompressed. Expired ones are deducted with the mean size. */
  readonly messageCount: number
  readonly sizeBytes: number
}

export interface PackRange {
  readonly classId: number
  readonly firstPack: number
  readonly endPack: number
}

/** Packs that no span has needed since `position`, but that a restore to an earlier time needs. */
export interface SealedPacks {
  readonly position: number
  /** The leader's wall time. */
  readonly atMs: number
  readonly ranges: readonly PackRange[]
}

export interface HistoryRoot {
  /** The end of the last record that changed the table; 0 if no topic ever had a history. */
  readonly position: number
  /** Packs that spans have given up since `sealed`; at most one range per class. */
  readonly dropped: readonly PackRange[]
  readonly sealed: SealedPacks
  /** Only the group `adopterId` may delete below these group ids; a clone of it may not. */
  readonly adopterId: string
  readonly adoptedIds: readonly string[]
}

export interface HistoryContent extends HistoryRoot {
  readonly classes: readonly HistoryClass[]
  readonly topics: readonly HistoryTopic[]
}

type Pairs = readonly (readonly [number, number])[]

export type HistoryRecord =
  /** Changes nothing. Only logs that were stored up to 0.7.0 have it. */
  | { kind: 'tier' }
  /** `pack`: the class's next pack is uploaded, and has its messages up to `cursor`. */
  | { kind: 'tierClass'; classId: number; cursor: number; pack?: PackWriter; lost?: Pairs[number] }
  /** Raises first offsets, by queue id, and first packs, by the `fromPosition` of their span. */
  | {
      kind: 'tierTopic'
      topic: string
      id: number
      firstOffsets: Pairs
      firstPacks: Pairs
      trimmedRetentionMs?: number
      hasGap?: true
    }
  /** A pack has added this number of messages and bytes to each span, by its `fromPosition`. */
  | { kind: 'tierSize'; sizes: readonly (readonly [number, number, number])[] }
  /** Messages below `position` that are in no pack yet may never get into one. */
  | { kind: 'tierSkip'; position: number }
  | { kind: 'tierAdopt'; adopterId: string; adoptedIds: readonly string[] }
  /** The sealed packs become garbage, and the dropped ones are sealed. */
  | { kind: 'tierRelease'; atMs: number }

/** The table as files and snapshots have it. First offsets follow their topic in short rows. */
export type HistoryRow =
  | ({ row: 'root' } & HistoryRoot)
  | ({ row: 'class' } & HistoryClass)
  | ({ row: 'topic' } & Omit<HistoryTopic, 'firstOffsets'>)
  | { row: 'offsets'; name: string; firstOffsets: Pairs }

export const MAX_FIRST_OFFSETS_PER_RECORD = 1024

type Check = (value: unknown) => boolean
type Shape = Readonly<Record<string, Check>>

const count: Check = (value) => isCount(value)
const text: Check = (value) => typeof value === 'string'
const groupId: Check = (value) => typeof value === 'string' && /^[0-9a-f]+$/.test(value)
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check)
const objectOf =
  (shape: Shape): Check =>
  (value) =>
    wrongField(shape, value) === undefined
const tuples = (length: number): Check =>
  listOf((tuple) => Array.isArray(tuple) && tuple.length === length && tuple.every(count))
const pairs = tuples(2)
const writer = objectOf({ firstPack: count, groupId, term: count })
const ranges = listOf(objectOf({ classId: count, firstPack: count, endPack: count }))
const span = objectOf({
  fromPosition: count,
  toPosition: optional(count),
  classId: count,
  firstPack: count,
  endPack: optional(count),
})

const RECORDS: Readonly<Record<HistoryRecord['kind'], Shape>> = {
  tier: {},
  tierClass: {
    classId: count,
    cursor: count,
    pack: optional(writer),
    lost: optional((pair) => pairs([pair])),
  },
  tierTopic: {
    topic: text,
    id: count,
    firstOffsets: pairs,
    firstPacks: pairs,
    trimmedRetentionMs: optional(count),
    hasGap: optional((value) => value === true),
  },
  tierSize: { sizes: tuples(3) },
  tierSkip: { position: count },
  tierAdopt: { adopterId: groupId, adoptedIds: listOf(groupId) },
  tierRelease: { atMs: count },
}

const ROWS: Readonly<Record<HistoryRow['row'], Shape>> = {
  root: {
    position: count,
    dropped: ranges,
    sealed: objectOf({ position: count, atMs: count, ranges }),
    adopterId: text,
    adoptedIds: listOf(groupId),
  },
  class: {
    id: count,
    cursor: count,
    nextPack: count,
    writers: listOf(writer),
    lost: optional(pairs),
  },
  topic: {
    name: text,
    id: count,
    retentionMs: count,
    trimmedRetentionMs: count,
    spans: listOf(span),
    hasGap: (value) => typeof value === 'boolean',
    messageCount: count,
    sizeBytes: count,
  },
  offsets: { name: text, firstOffsets: pairs },
}

export const HISTORY_KINDS: readonly string[] = Object.keys(RECORDS)

function wrongField(shape: Shape, value: unknown): string | undefined {
  const fields = isObject(value) ? value : {}
  return Object.entries(shape).find(([name, check]) => !check(fields[name]))?.[0]
}

export function isHistoryRecord(record: { kind?: unknown }): record is HistoryRecord {
  return HISTORY_KINDS.includes(record.kind as string)
}

/** Returns a decoded record if its fields are valid, or else an error text. */
export function checkHistoryRecord(record: HistoryRecord): HistoryRecord | string {
  const wrong = wrongField(RECORDS[record.kind], record)
  return wrong === undefined ? record : `${record.kind} has an invalid ${wrong}`
}

/** Returns the row in `value`, or an error text. */
export function readHistoryRow(value: unknown): HistoryRow | string {
  if (!isObject(value) || !Object.hasOwn(ROWS, String(value.row))) return 'unknown kind of row'
  const row = value as HistoryRow
  const wrong = wrongField(ROWS[row.row], row)
  return wrong === undefined ? row : `a ${row.row} row has an invalid ${wrong}`
}

/** No rows if no topic ever had a history. */
export function* historyRows({ classes, topics, ...root }: HistoryContent): Generator<HistoryRow> {
  if (root.position === 0) return
  yield { row: 'root', ...root }
  for (const one of classes) yield { row: 'class', ...one }
  for (const { firstOffsets, ...topic } of topics) {
    yield { row: 'topic', ...topic }
    for (const piece of piecesOf([...firstOffsets])) {
      yield { row: 'offsets', name: topic.name, firstOffsets: piece }
    }
  }
}

/** Splits first offsets or sizes into lists that fit into a record. */
export function* piecesOf<Item>(items: readonly Item[]): Generator<Item[]> {
  for (let at = 0; at < items.length; at += MAX_FIRST_OFFSETS_PER_RECORD) {
    yield items.slice(at, at + MAX_FIRST_OFFSETS_PER_RECORD)
  }
}
