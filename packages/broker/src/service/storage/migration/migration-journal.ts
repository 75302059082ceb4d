/**
 * The journal of a live migration, in the Raft log of the new broker group. Dispatch does
 * not reach that log before the seal, so it is scanned here. An entry is the field `live` of a
 * `takeOver` record, and the record `end` is the seal. Invariants: only committed entries are
 * reported; records are appended only in the term for which they were meant.
 */

import {
  type JournalCommand,
  type JournalNote,
  MigrationWords,
  type QueueEnd,
} from '@ringledger/migration/journal-messages'
import {
  type BrokerStore,
  EntryPlan,
  type LogFiles,
  LogWalk,
  orWhenCorrupt,
  PlanKind,
} from '@ringledger/store'
import { encodeStateMessage, type StateRecord } from '@ringledger/store/state'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { Needs } from '../context.ts'
import { MigrationRecords } from './migration-records.ts'

export interface MigrationJournalDependencies {
  readonly memory: SharedArrayBuffer
  readonly arena: LogArena
  readonly files: LogFiles
  readonly store: BrokerStore
  readonly context: Needs<'clock' | 'log' | 'port' | 'role' | 'storeHost'>
  note(note: JournalNote): void
}

interface Append {
  readonly id: number
  readonly term: number
  readonly records: readonly StateRecord[]
  sent: number
  committed: number
  endPosition: number
  error: string | undefined
}

export class MigrationJournal {
  readonly #dependencies: MigrationJournalDependencies
  readonly #words: MigrationWords
  readonly #plan: EntryPlan
  readonly #walk: LogWalk
  readonly #commands: JournalCommand[] = []
  /** Topics in the tables of all attempts so far. */
  readonly #topics = new Set<string>()
  #appends: Append[] = []
  #lastCommandId = 0
  #position: number
  #term = 0
  #entry: unknown
  #isSealed = false
  #isCorrupt = false

  constructor(dependencies: MigrationJournalDependencies) {
    this.#dependencies = dependencies
    this.#words = new MigrationWords(dependencies.memory)
    this.#plan = new EntryPlan(dependencies.store.queues, [])
    this.#walk = new LogWalk(dependencies.files, this.#plan, dependencies.context.log)
    this.#position = dependencies.files.plain?.raftFirstPosition ?? 0
  }

  /** Replaces the broker thread's test for undispatched entries. */
  get hasWork(): boolean {
    const { arena, store, files } = this.#dependencies
    const { copiedPosition, lastCommandId } = this.#words
    const end = copiedPosition === files.plain?.raftFirstPosition ? arena.committed : copiedPosition
    const isScanned = this.#isSealed || this.#isCorrupt || this.#position >= arena.committed
    const isDispatched = arena.dispatched >= end || !store.mayDispatch
    const hasOutcome = this.#appends.some((append) => this.#hasEnded(append))
    return !isScanned || !isDispatched || hasOutcome || lastCommandId > this.#lastCommandId
  }

  onCommand(command: JournalCommand): void {
    this.#commands.push(command)
  }

  /** `done`: the tables are applied, and this object is no longer needed. */
  duty(): 'done' | undefined {
    const { store, note } = this.#dependencies
    this.#isCorrupt = store.reads.blocking('migration', () =>
      orWhenCorrupt(true, () => this.#scan()),
    )
    for (const command of this.#commands.splice(0)) this.#begin(command)
    for (const append of this.#appends) this.#send(append)
    this.#appends = this.#appends.filter((append) => {
      if (!this.#hasEnded(append)) return true
      const { id, error } = append
      note({ kind: 'liveMigration', event: 'reply', id, ...(error !== undefined && { error }) })
      return false
    })
    if (!this.#isSealed || !store.state.takenOver) return undefined
    note({ kind: 'liveMigration', event: 'applied' })
    return 'done'
  }

  #hasEnded({ records, committed, endPosition, error }: Append): boolean {
    const isScanned = this.#isSealed || this.#position >= endPosition
    return error !== undefined || (committed === records.length && isScanned)
  }

  #scan(): false {
    const { arena, note } = this.#dependencies
    const { committed } = arena
    const before = { term: this.#term, entry: this.#entry }
    try {
      while (!this.#isSealed && this.#position < committed) {
        this.#parse(committed)
        if (this.#plan.kind === PlanKind.STATE) this.#take(JSON.parse(this.#plan.stateText))
        this.#position += this.#plan.entryBytes
      }
    } finally {
      if (this.#term !== before.term || this.#entry !== before.entry) {
        note({ kind: 'liveMigration', event: 'journal', term: this.#term, entry: this.#entry })
      }
    }
    return false
  }

  #parse(committed: number): void {
    const { arena } = this.#dependencies
    const { bytes, view } = arena
    const position = this.#position
    if (arena.holds(position)) {
      const offset = arena.offsetOf(position)
      const problem = this.#plan.parse(bytes, view, offset, bytes.length, position, committed, true)
      if (problem === '' && arena.holds(position)) return
    }
    this.#walk.look(position, Math.min(committed, arena.durable), true)
  }

  #take(record: StateRecord & { live?: unknown }): void {
    if (record.kind === 'barrier') this.#term = record.term
    if (record.kind === 'topic') this.#topics.add(record.config.topicName)
    if (record.kind !== 'takeOver' || record.live === undefined) return
    this.#entry = record.live
    this.#isSealed = record.step === 'end'
  }

  #begin(command: JournalCommand): void {
    const { id } = command
    this.#lastCommandId = id
    if (command.action === 'queueEnds') {
      const ends: QueueEnd[] = []
      this.#dependencies.store.queues.forEachEnd((...end) => ends.push(end))
      this.#dependencies.note({ kind: 'liveMigration', event: 'reply', id, ends })
      return
    }
    const { term, queueEnds } = command
    const given = command.records as readonly StateRecord[]
    const records = given.length > 1 ? this.#withQueues(given, queueEnds, term) : given
    const progress = { sent: 0, committed: 0, endPosition: 0, error: undefined }
    this.#appends.push({ id, term, records, ...progress })
  }

  /** The tables of a reverted attempt are applied too, and may have topics that are gone now. */
  #withQueues(
    records: readonly StateRecord[],
    queueEnds: readonly QueueEnd[] | undefined,
    term: number,
  ): StateRecord[] {
    const gone = new Set(this.#topics)
    for (const record of records) if (record.kind === 'topic') gone.delete(record.config.topicName)
    const migrated = { records, queueEnds }
    const { context, store } = this.#dependencies
    const writer = new MigrationRecords({ ...context, store, migrated, isPlain: false })
    return [
      ...records,
      ...Array.from(gone, (topic) => ({ kind: 'deleteTopic', topic }) as const),
      ...writer.queueRecords(migrated, term),
    ]
  }

  #send(append: Append): void {
    const { role, port, storeHost, clock } = this.#dependencies.context
    const { term, records } = append
    if (append.error !== undefined || append.sent === records.length) return
    if (role.role !== 'leader' || role.term !== term || this.#term !== term || this.#isSealed) {
      append.error = `this replica is not the leader of term ${term}`
      return
    }
    port.caughtUp(term)
    for (; append.sent < records.length; append.sent++) {
      const record = records[append.sent] as StateRecord
      const isAccepted = port.append(
        -1,
        encodeStateMessage(record, storeHost, clock.wallMs()),
        (result) => {
          if (result.ok) {
            append.committed++
            append.endPosition = result.endPosition
          } else append.error ??= `the Raft log rejected a record: ${result.code}`
        },
      )
      if (!isAccepted) return
    }
  }
}
