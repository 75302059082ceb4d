/**
 * Writes what a broker group migrates from earlier brokers to the log: topics, consumer groups,
 * offsets, the ends of expired queues, and deleted topics. The first leader does so before
 * it serves. Invariants: the records count only when they are complete, and a leader that finds
 * only some of them starts again; a queue that has messages keeps its end.
 */
import { join } from 'node:path'
import { type Clock, type EventLog, LedgerError } from '@ringledger/base'
import { type Disk, NodeDisk, readText } from '@ringledger/io/readers'
import {
  isQueueEndRow,
  parseListings,
  parseQueueEnds,
  QUEUE_ENDS_FILE,
  QUEUE_LISTINGS_FILE,
  type QueueListing,
  TAKEN_OVER_FILE,
} from '@ringledger/plain-log'
import { ENTRY_HEADER_BYTES, entryChainCrc, SystemTopic } from '@ringledger/protocol'
import type { LogFiles } from '@ringledger/store'
import {
  encodeStateMessage,
  isCountRow,
  type QueueRow,
  readRecord,
  type StateRecord,
  snapshotParts,
  tableRecords,
} from '@ringledger/store/state'
import type { CorePort } from '../../../shared/core-port-api.ts'
import type { StoreView } from '../../common/context/store-view.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { deletionRecords } from './deleted-topics.ts'

/** Its offset is that of the last finished record, not of the next one. */
const REVIVE_GROUP = 'CID_RMQ_SYS_REVIVE_GROUP'

/** What the first start saved. */
export interface MigratedState {
  /** None in plain mode and for a store of DLedger mode, whose table files stay in use. */
  readonly records: readonly StateRecord[]
  /** Undefined if the log was complete, so that no queue has expired. */
  readonly queueEnds: readonly QueueRow[] | undefined
  /** The queues of the stopped stores. */
  readonly listings?: readonly QueueListing[]
  /** A live migration writes the records instead (`migration-journal.ts`). */
  readonly isLive?: boolean
  /** The Raft log starts at position 0 with an entry that Apache's broker wrote. */
  readonly startsInDLedger?: boolean
}

export interface MigrationDependencies {
  readonly migrated: MigratedState | undefined
  readonly isPlain: boolean
  readonly port: Pick<CorePort, 'append'>
  readonly clock: Clock
  readonly storeHost: Buffer
  readonly store: Pick<
    StoreView,
    'state' | 'queues' | 'reads' | 'applyHere' | 'logFirstPosition' | 'dispatchedPosition'
  >
}

interface Attempt {
  readonly term: number
  readonly records: readonly StateRecord[]
  next: number
  /** Where the last record ends, once it is committed. */
  endPosition: number
}

export class MigrationRecords {
  readonly #dependencies: MigrationDependencies
  #attempt: Attempt | undefined
  #deletions: Attempt | undefined

  constructor(dependencies: MigrationDependencies) {
    this.#dependencies = dependencies
  }

  /** Proposes the remaining records. True once all are in the log and applied. */
  complete(term: number): boolean {
    return this.#completeTables(term) && this.#completeDeletions(term)
  }

  /**
   * Only once the tables are final: the records of a reverted switch are applied too, and would
   * delete a topic that was created again before the seal.
   */
  #completeDeletions(term: number): boolean {
    const { migrated, isPlain, store } = this.#dependencies
    if (migrated === undefined) return true
    if (this.#deletions?.term !== term) {
      const { listings = [], isLive = false } = migrated
      const mode = isLive ? 'live' : isPlain ? 'plain' : 'offline'
      const records = store.reads.blocking('migration', () =>
        deletionRecords(store, listings, mode),
      )
      if (isPlain) for (const record of records.splice(0)) store.applyHere(record)
      this.#deletions = { term, records, next: 0, endPosition: Number.POSITIVE_INFINITY }
    }
    return this.#propose(this.#deletions)
  }

  #completeTables(term: number): boolean {
    const { migrated, isPlain, store } = this.#dependencies
    if (migrated === undefined) return true
    if (migrated.startsInDLedger) return this.#completeDLedgerTables(term)
    if (store.state.takenOver) return true
    if (migrated.isLive) return false
    // A plain log has no records, so every start restores the ends.
    if (isPlain) {
      for (const record of this.queueRecords(migrated, term)) store.applyHere(record)
      return true
    }
    if (this.#attempt?.term !== term) {
      const ends = this.queueRecords(migrated, term)
      const records = [...migrated.records.slice(0, -1), ...ends, ...migrated.records.slice(-1)]
      this.#attempt = { term, records, next: 0, endPosition: Number.POSITIVE_INFINITY }
    }
    return this.#propose(this.#attempt)
  }

  /**
   * Apache's broker kept its tables outside the log. An empty replica that gets the log from
   * position 0 uses no snapshot, so it needs them as records, even if a snapshot exists.
   */
  #completeDLedgerTables(term: number): boolean {
    const tables = this.#dependencies.store.state.content()
    if (tables.takenOver) return true
    if (this.#attempt?.term !== term) {
      const records = tableRecords(tables)
      this.#attempt = { term, records, next: 0, endPosition: Number.POSITIVE_INFINITY }
    }
    return this.#propose(this.#attempt)
  }

  #propose(attempt: Attempt): boolean {
    const { store, port, clock, storeHost } = this.#dependencies
    const { records } = attempt
    for (; attempt.next < records.length; attempt.next++) {
      const isLast = attempt.next === records.length - 1
      const record = records[attempt.next] as StateRecord
      const message = encodeStateMessage(record, storeHost, clock.wallMs())
      const isAccepted = port.append(-1, message, (result) => {
        if (result.ok && isLast) attempt.endPosition = result.endPosition
      })
      // Rejected: this replica is no longer the leader, and the next leader starts again.
      if (!isAccepted) return false
    }
    return records.length === 0 || store.dispatchedPosition >= attempt.endPosition
  }

  /**
   * Parts of a snapshot that is never completed. Replicas raise their
   * queues to the rows of such a part, and ignore it otherwise.
   */
  queueRecords(migrated: MigratedState, term: number): StateRecord[] {
    const { state, logFirstPosition } = this.#dependencies.store
    const rows = this.#queueRows(migrated)
    if (rows.length === 0) return []
    const none = { topics: [], groups: [], offsets: [], delayOffsets: [], users: [], acls: [] }
    const head = { position: Math.max(1, logFirstPosition - 1), term }
    const parts = snapshotParts(head, { ...state.content(), ...none }, rows)
    return Array.from(parts, (part) => ({ ...part, isLast: false }))
  }

  #queueRows({ records, queueEnds }: MigratedState): QueueRow[] {
    if (queueEnds === undefined) return []
    const { queues } = this.#dependencies.store
    const highest = new Map<string, QueueRow>()
    const note = ([topic, queueId, nextOffset]: QueueRow): void => {
      const key = `${topic}/${queueId}`
      // The log of another replica may begin later, so it needs the row even if this one does not.
      const row: QueueRow = [topic, queueId, queues.maxOffset(topic, queueId) || nextOffset]
      if (isQueueEndRow(row) && row[2] > (highest.get(key)?.[2] ?? 0)) highest.set(key, row)
    }
    for (const row of queueEnds) note(row)
    for (const row of this.#consumedEnds(records)) {
      if (queues.maxOffset(row[0], row[1]) === 0) note(row)
    }
    return [...highest.values()]
  }

  /**
   * A queue ends no earlier than its readers' offsets. That is all that is known of a consume queue
   * that was deleted, or kept in RocksDB.
   */
  *#consumedEnds(records: readonly StateRecord[]): Generator<QueueRow> {
    const { state } = this.#dependencies.store
    const { offsets, delayOffsets } = state.content()
    const tables: readonly StateRecord[] =
      records.length > 0
        ? records
        : [
            { kind: 'offsets', entries: [...offsets] },
            { kind: 'delay', entries: [...delayOffsets] },
          ]
    const topics = new Set(state.topics.keys())
    for (const record of tables) {
      if (record.kind === 'topic') topics.add(record.config.topicName)
      if (record.kind === 'delay') {
        for (const [level, next] of record.entries) yield [SystemTopic.SCHEDULE, level - 1, next]
      }
      if (record.kind !== 'offsets') continue
      for (const [topic, group, queueId, offset] of record.entries) {
        if (isCountRow(queueId) || !(topics.has(topic) || isLightTopic(topic))) continue
        yield [topic, queueId, group === REVIVE_GROUP ? offset + 1 : offset]
      }
    }
  }
}

/** @throws LedgerError CORRUPT */
export function readMigratedState(
  rootDirectory: string,
  isPlain: boolean,
  log: EventLog,
  disk: Disk = new NodeDisk(),
): MigratedState {
  const pathOf = (name: string): string => join(rootDirectory, 'config', name)
  const records = isPlain ? [] : readText(disk, pathOf(TAKEN_OVER_FILE), log, parseRecords)
  const queueEnds = readText(disk, pathOf(QUEUE_ENDS_FILE), log, (text) =>
    parseQueueEnds(text, 'the file'),
  )
  const listings = readText(disk, pathOf(QUEUE_LISTINGS_FILE), log, (text) =>
    parseListings(text, 'the file'),
  )
  return { records: records ?? [], queueEnds, listings: listings ?? [] }
}

/** For a Raft log with an entry at position 0. Apache's broker writes no chain checksum. */
export function isDLedgerStart(files: LogFiles): boolean {
  const header = Buffer.alloc(ENTRY_HEADER_BYTES)
  const readBytes = files.read(0, header, 0, header.length)
  // The entry may be uncommitted, and its segment may then be replaced.
  files.forget?.(0)
  if (readBytes < header.length) return false
  return entryChainCrc(new DataView(header.buffer, header.byteOffset), 0) === 0
}

function parseRecords(text: string): StateRecord[] {
  const values = JSON.parse(text) as unknown
  if (!Array.isArray(values)) throw new LedgerError('CORRUPT', 'not a list of records')
  return values.map((value) => {
    const record = readRecord(value)
    if (typeof record === 'string') throw new LedgerError('CORRUPT', record)
    return record
  })
}
