/**
 * Snapshots of the replicated tables, stored in the log. The leader periodically writes one as a
 * sequence of records. Earlier records may then be deleted, and a replica whose log starts after
 * them still gets all tables. A snapshot is fuzzy: rows may be newer than its position, and
 * replaying the records from that position corrects them. Invariant: only a gapless sequence of
 * parts is valid.
 */

import { type AclRow, readAcl, readUser, type UserRow } from './access-rows.ts'
import { readRows } from './access-tables.ts'
import type { ConsumerGroupConfig, DataVersion, TopicConfig } from './configs.ts'
import {
  isCount,
  isObject,
  readConsumerGroupConfig,
  readDataVersion,
  readTopicConfig,
} from './configs.ts'
import { type HistoryRow, readHistoryRow } from './history-rows.ts'
import { readUserQuota, type UserQuotaRow } from './quotas.ts'
import type { OpenSnapshot, StateContent } from './state-content.ts'
import type { DeletionRow } from './topic-deletions.ts'

export type OffsetRow = [topic: string, group: string, queueId: number, offset: number]
export type QueueRow = [topic: string, queueId: number, nextOffset: number]
export type DelayRow = [level: number, offset: number]

export interface SnapshotRows {
  readonly topics: TopicConfig[]
  readonly groups: ConsumerGroupConfig[]
  readonly offsets: OffsetRow[]
  readonly delay: DelayRow[]
  /** The next offset of each consume queue. */
  readonly queues: QueueRow[]
  /** `users` and `acls` are present only if there are users. */
  readonly users: UserRow[]
  readonly acls: AclRow[]
  /** As of the snapshot's position. Present only once a topic has had a history. */
  readonly history: HistoryRow[]
  /** Snapshots that were stored before 0.4.0 lack these two. */
  readonly deletions: DeletionRow[]
  readonly quotas: UserQuotaRow[]
}

export interface SnapshotVersions {
  readonly topics: DataVersion
  readonly groups: DataVersion
  readonly offsets: DataVersion
  readonly delay: DataVersion
}

export interface SnapshotPart extends Partial<SnapshotRows> {
  readonly kind: 'snapshot'
  /** The end of an entry. The snapshot contains every record below it. */
  readonly position: number
  /** Counts from 0. */
  readonly part: number
  readonly isLast: boolean
  /** The term of the leader that writes it. */
  readonly term: number
  /** In the last part: that leader's address, because retention deletes the barrier that has it. */
  readonly address?: string
  readonly versions: SnapshotVersions
}

type SnapshotHead = Pick<SnapshotPart, 'position' | 'term'>

/** Length of a part's rows as JSON text; a longer row gets a part of its own. */
const PART_CHARACTERS: number = 32 * 1024

/**
 * Yields the parts lazily, so that a snapshot never blocks the thread. The tables may change
 * between parts.
 */
export function* snapshotParts(
  head: SnapshotHead,
  content: StateContent,
  queues: Iterable<QueueRow>,
): Generator<SnapshotPart> {
  const versions: SnapshotVersions = {
    topics: content.topicsVersion,
    groups: content.groupsVersion,
    offsets: content.offsetsVersion,
    delay: content.delayVersion,
  }
  const address = content.term === head.term ? content.leaderAddress : ''
  let rows: Partial<SnapshotRows> = {}
  let characters = 0
  let part = 0
  for (const [table, row] of allRows(content, queues)) {
    const { length } = JSON.stringify(row)
    if (characters > 0 && characters + length > PART_CHARACTERS) {
      yield { kind: 'snapshot', ...head, part: part++, isLast: false, versions, ...rows }
      rows = {}
      characters = 0
    }
    const ofTable = (rows[table] ?? []) as unknown[]
    ofTable.push(row)
    if (ofTable.length === 1) rows = { ...rows, [table]: ofTable }
    characters += length
  }
  const leader = address === '' ? {} : { address }
  yield { kind: 'snapshot', ...head, ...leader, part, isLast: true, versions, ...rows }
}

function* allRows(
  content: StateContent,
  queues: Iterable<QueueRow>,
): Generator<[keyof SnapshotRows, unknown]> {
  for (const row of content.topics) yield ['topics', row]
  for (const row of content.groups) yield ['groups', row]
  for (const row of content.offsets) yield ['offsets', row]
  for (const row of content.delayOffsets) yield ['delay', row]
  for (const row of queues) yield ['queues', row]
  for (const row of content.users) yield ['users', row]
  for (const row of content.acls) yield ['acls', row]
  for (const row of content.history) yield ['history', row]
  for (const row of content.deletions ?? []) yield ['deletions', row]
  for (const row of content.quotas ?? []) yield ['quotas', row]
}

/** Follows the parts of snapshots in log order. */
export class SnapshotTracker {
  /** Saved with the tables: a restart applies only the remaining parts. */
  open: OpenSnapshot | undefined

  /** The position of the snapshot that this part completes; -1 when it completes none. */
  see({ position, term, part, isLast }: SnapshotPart): number {
    const { open } = this
    const isValid = part === 0 || (open?.[0] === position && open[1] === term && open[2] === part)
    this.open = isValid && !isLast ? [position, term, part + 1] : undefined
    return isValid && isLast ? position : -1
  }
}

/** Returns the part in `value`, or an error text. */
export function readSnapshotPart(value: Record<string, unknown>): SnapshotPart | string {
  const { position, part, term, address, versions } = value
  if (!isCount(position) || !isCount(part) || !isCount(term)) {
    return 'a snapshot requires position, part and term'
  }
  if (!isObject(versions)) return 'a snapshot requires versions'
  const rows: Partial<SnapshotRows> = {}
  for (const [table, read] of Object.entries(READERS)) {
    if (value[table] === undefined) continue
    const known = readRows(value[table], read)
    if (typeof known === 'string') return `${table}: ${known}`
    Object.assign(rows, { [table]: known })
  }
  return {
    kind: 'snapshot',
    position,
    part,
    isLast: value.isLast === true,
    term,
    ...(typeof address === 'string' && { address }),
    versions: {
      topics: readDataVersion(versions.topics),
      groups: readDataVersion(versions.groups),
      offsets: readDataVersion(versions.offsets),
      delay: readDataVersion(versions.delay),
    },
    ...rows,
  }
}

const READERS: Readonly<Record<keyof SnapshotRows, (row: unknown) => unknown>> = {
  topics: readTopicConfig,
  groups: readConsumerGroupConfig,
  offsets: (row) => rowOf(row, ['name', 'name', 'count', 'count']),
  delay: (row) => rowOf(row, ['count', 'count']),
  queues: (row) => rowOf(row, ['name', 'count', 'count']),
  users: readUser,
  acls: readAcl,
  quotas: readUserQuota,
  history: readHistoryRow,
  deletions: (row) => rowOf(row, ['name', 'count']),
}

function rowOf(row: unknown, kinds: readonly ('name' | 'count')[]): unknown {
  const fits =
    Array.isArray(row) &&
    row.length === kinds.length &&
    kinds.every((kind, at) => {
      const field: unknown = row[at]
      return kind === 'count' ? isCount(field) : typeof field === 'string' && field !== ''
    })
  return fits ? row : `a row must be [${kinds.join(', ')}]`
}
