/**
 * State records: table changes that go through the log, so that every replica has the same tables
 * (docs/design/replicated-state.md). Each is a message in a reserved topic, with a transaction type
 * that keeps it out of all consume queues, including Apache's. Invariant: replaying the records
 * from any earlier point produces the same tables.
 */

import { LedgerError } from '@ringledger/base'
import {
  encodeMessage,
  fromStoredName,
  LIGHT_TOPIC_PREFIX,
  MessageSysFlag,
  messageParts,
  messageSize,
  SystemTopic,
  toStoredName,
} from '@ringledger/protocol'
import { ACCESS_KINDS, type AccessRecord, readAccessRecord } from './access-tables.ts'
import {
  type ConsumerGroupConfig,
  isCount,
  isObject,
  readConsumerGroupConfig,
  readTopicConfig,
  type TopicConfig,
} from './configs.ts'
import { MAX_LEVELS } from './delay-levels.ts'
import { type LaneChange, MAX_SPANS } from './derived-groups.ts'
import { checkHistoryRecord, type HistoryRecord, isHistoryRecord } from './history-rows.ts'
import type { LogLoss } from './restore-point.ts'
import { type RosterRows, readRosterRows } from './roster-rows.ts'
import { type OffsetRow, readSnapshotPart, type SnapshotPart } from './snapshot.ts'

export const STATE_TOPIC: string = SystemTopic.STATE

export type StateRecord =
  /** `address`: where clients of the new leader connect. */
  | ({ kind: 'barrier'; term: number; nodeId: string; address?: string } & LogLoss)
  | { kind: 'topic'; config: TopicConfig }
  /** `wasUnused`: no message was ever sent to the topic. */
  | { kind: 'deleteTopic'; topic: string; wasUnused?: true }
  | { kind: 'group'; config: ConsumerGroupConfig }
  | { kind: 'deleteGroup'; group: string; cleanOffset: boolean }
  /** It is stored as an `offsets` record without entries. */
  | { kind: 'deleteOffsets'; group: string; topics: string[] }
  /** Its own position bounds a span. It is stored likewise. */
  | ({ kind: 'lane' } & LaneChange)
  /** Committed offsets; at most MAX_OFFSETS_PER_RECORD entries. Or none, and a `roster`. */
  | {
      kind: 'offsets'
      entries: [topic: string, group: string, queueId: number, offset: number][]
      roster?: RosterRows
    }
  /** Next queue offset of SCHEDULE_TOPIC_XXXX per delay level, 1 and up. */
  | { kind: 'delay'; entries: [level: number, offset: number][] }
  /** An administrator's offset reset. The next pull gets the response OFFSET_RESET. */
  | {
      kind: 'resetOffset'
      topic: string
      group: string
      entries: [queueId: number, offset: number][]
    }
  /** A part of a snapshot of all tables. Records before a complete snapshot may be deleted. */
  | (SnapshotPart & { kind: 'snapshot' })

  /** The migrated tables lie between `begin` and `end`. `begin` clears the tables. */
  | { kind: 'takeOver'; step: 'begin' | 'end' }
  | AccessRecord
  | HistoryRecord

export const MAX_OFFSETS_PER_RECORD = 4096
/** More than the headers of an entry and of a message, and the fields of a snapshot's part. */
const PART_OVERHEAD_BYTES = 2_048

export type PairFilter = (pair: { readonly topic: string; readonly group: string }) => boolean

/** Undefined if the record deletes no consumer offsets. */
export function offsetsDeletedBy(record: StateRecord): PairFilter | undefined {
  switch (record.kind) {
    case 'deleteTopic':
      return ({ topic }) => topic === record.topic
    case 'deleteGroup':
      return record.cleanOffset ? ({ group }) => group === record.group : undefined
    case 'deleteOffsets':
      return ({ topic, group }) => group === record.group && record.topics.includes(topic)
    default:
      return undefined
  }
}

/**
 * A row that fits only into its own record would fail every later snapshot, and so stop retention.
 * @throws LedgerError BAD_REQUEST
 */
export function checkFitsSnapshot(record: StateRecord, maxEntryBytes: number): void {
  if (record.kind !== 'topic' && record.kind !== 'group' && record.kind !== 'rights') return
  const sizeBytes = Buffer.byteLength(JSON.stringify(record))
  const maxBytes = maxEntryBytes - PART_OVERHEAD_BYTES
  if (sizeBytes <= maxBytes) return
  const what = record.kind === 'rights' ? 'ACL' : 'configuration'
  throw new LedgerError(
    'BAD_REQUEST',
    `the ${what} would take ${sizeBytes} bytes, and at most ${maxBytes} can be stored: shorten it, or raise maxMessageSize on all replicas`,
  )
}

/**
 * The record as a stored message. `storeHost`: 8 bytes (IPv4) or 20; it is the born host, too. The
 * append fills in physical offset and store timestamp; the queue offset stays 0.
 */
export function encodeStateMessage(record: StateRecord, storeHost: Buffer, nowMs: number): Buffer {
  const parts = messageParts({
    topic: STATE_TOPIC,
    body: storedText(record),
    sysFlag: MessageSysFlag.TRANSACTION_ROLLBACK_TYPE,
    bornTimestampMs: nowMs,
    storeTimestampMs: nowMs,
    bornHost: storeHost,
    storeHost,
  })
  const message = Buffer.alloc(messageSize(parts))
  encodeMessage(message, 0, parts)
  return message
}

/** Throws LedgerError `CORRUPT`, also for a kind that only newer versions know. */
export function decodeStateRecord(text: string): StateRecord {
  const record = readRecord(parse(text))
  if (typeof record === 'string') throw new LedgerError('CORRUPT', `state record: ${record}`)
  return text.includes(LIGHT_TOPIC_PREFIX) ? withNames(record, fromStoredName) : record
}

function storedText(record: StateRecord): string {
  if (record.kind === 'deleteOffsets') {
    const { kind: _, ...deleted } = withNames(record, toStoredName)
    return JSON.stringify({ kind: 'offsets', entries: [], deleted })
  }
  if (record.kind === 'lane') {
    const { kind: _, ...lane } = record
    return JSON.stringify({ kind: 'offsets', entries: [], lane })
  }
  const text = JSON.stringify(record)
  return text.includes('@') ? JSON.stringify(withNames(record, toStoredName)) : text
}

/** Converts the names that become keys of the offset table. */
function withNames(record: StateRecord, convert: (name: string) => string): StateRecord {
  const converted = (rows: readonly OffsetRow[]): OffsetRow[] =>
    rows.map(([topic, group, queueId, offset]) => [convert(topic), convert(group), queueId, offset])
  switch (record.kind) {
    case 'offsets':
      return { ...record, entries: converted(record.entries) }
    case 'resetOffset':
      return { ...record, topic: convert(record.topic), group: convert(record.group) }
    case 'deleteTopic':
      return { ...record, topic: convert(record.topic) }
    case 'deleteGroup':
      return { ...record, group: convert(record.group) }
    case 'deleteOffsets':
      return { ...record, group: convert(record.group), topics: record.topics.map(convert) }
    case 'snapshot':
      return record.offsets ? { ...record, offsets: converted(record.offsets) } : record
    default:
      return record
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new LedgerError('CORRUPT', 'state record: not JSON', { cause: error })
  }
}

/** Returns the record in `value`, or an error text. */
export function readRecord(value: unknown): StateRecord | string {
  if (!isObject(value)) return 'not an object'
  const accessKind = ACCESS_KINDS.find((kind) => kind === value.kind)
  if (accessKind !== undefined) return readAccessRecord(accessKind, value)
  if (isHistoryRecord(value)) return checkHistoryRecord(value)
  switch (value.kind) {
    case 'barrier':
      return readBarrier(value)
    case 'topic': {
      const config = readTopicConfig(value.config)
      return typeof config === 'string' ? config : { kind: 'topic', config }
    }
    case 'deleteTopic':
      return isName(value.topic)
        ? {
            kind: 'deleteTopic',
            topic: value.topic,
            ...(value.wasUnused === true && { wasUnused: true }),
          }
        : 'deleteTopic requires a valid topic name'
    case 'group': {
      const config = readConsumerGroupConfig(value.config)
      return typeof config === 'string' ? config : { kind: 'group', config }
    }
    case 'deleteGroup':
      return isName(value.group)
        ? { kind: 'deleteGroup', group: value.group, cleanOffset: value.cleanOffset === true }
        : 'deleteGroup requires a valid consumer group name'
    case 'takeOver':
      return value.step === 'begin' || value.step === 'end'
        ? { kind: 'takeOver', step: value.step }
        : 'the step of takeOver must be begin or end'
    case 'deleteOffsets':
      return readOffsetDeletion(value)
    case 'lane':
      return readLaneChange(value)
    case 'offsets':
      if ('lane' in value) return readLaneChange(value.lane)
      return 'deleted' in value ? readOffsetDeletion(value.deleted) : readOffsets('offsets', value)
    case 'delay':
    case 'resetOffset':
      return readOffsets(value.kind, value)
    case 'snapshot':
      return readSnapshotPart(value)
    default:
      return `unknown kind "${String(value.kind)}"; was it written by a newer version?`
  }
}

function readBarrier(value: Record<string, unknown>): StateRecord | string {
  const { term, nodeId, address, restored, powerLossAtMs } = value
  if (!isCount(term) || typeof nodeId !== 'string') return 'barrier requires term and nodeId'
  const barrier = {
    kind: 'barrier',
    term,
    nodeId,
    ...(typeof address === 'string' ? { address } : {}),
    ...(isCount(powerLossAtMs) && { powerLossAtMs }),
  } as const
  if (restored === undefined) return barrier
  if (!isObject(restored) || !isCount(restored.groupNumber) || !isCount(restored.atMs)) {
    return 'restored requires groupNumber and atMs'
  }
  return { ...barrier, restored: { groupNumber: restored.groupNumber, atMs: restored.atMs } }
}

function readOffsetDeletion(value: unknown): StateRecord | string {
  if (!isObject(value)) return 'a deletion of offsets must be an object'
  const { group, topics } = value
  return isName(group) && Array.isArray(topics) && topics.every(isName)
    ? { kind: 'deleteOffsets', group, topics }
    : 'a deletion of offsets requires valid topic and consumer group names'
}

function readLaneChange(value: unknown): StateRecord | string {
  const { group, topic, span, step } = isObject(value) ? value : ({} as Record<string, unknown>)
  const isStep = step === 'open' || step === 'close' || step === 'forget'
  return isName(group) && isName(topic) && isCount(span, MAX_SPANS - 1) && isStep
    ? { kind: 'lane', group, topic, span, step }
    : 'the change of a lane requires a consumer group, a topic, a span and a step'
}

function readOffsets(
  kind: 'offsets' | 'delay' | 'resetOffset',
  value: Record<string, unknown>,
): StateRecord | string {
  const { entries, topic, group } = value
  if (!Array.isArray(entries) || entries.length > MAX_OFFSETS_PER_RECORD) {
    return `${kind} requires a list of at most ${MAX_OFFSETS_PER_RECORD} entries`
  }
  switch (kind) {
    case 'offsets': {
      const roster = readRosterRows(value.roster)
      return entries.every(isOffsetEntry)
        ? { kind, entries, ...(roster && { roster }) }
        : 'an entry must be [topic, group, queueId, offset]'
    }
    case 'delay':
      return entries.every((entry) => isPair(entry, MAX_LEVELS))
        ? { kind, entries }
        : 'an entry must be [level, offset]'
    case 'resetOffset':
      if (!isName(topic) || !isName(group))
        return 'resetOffset requires valid topic and consumer group names'
      return entries.every((entry) => isPair(entry, Number.MAX_SAFE_INTEGER))
        ? { kind, topic, group, entries }
        : 'an entry must be [queueId, offset]'
  }
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && !toStoredName(value).includes('@')
}

function isOffsetEntry(entry: unknown): boolean {
  return (
    Array.isArray(entry) &&
    entry.length === 4 &&
    isName(entry[0]) &&
    isName(entry[1]) &&
    isCount(entry[2]) &&
    isCount(entry[3])
  )
}

function isPair(entry: unknown, largest: number): boolean {
  return (
    Array.isArray(entry) && entry.length === 2 && isCount(entry[0], largest) && isCount(entry[1])
  )
}
