/**
 * On the leader, writes a snapshot of the tables to the log once per segment, so that every replica
 * can independently delete all but the newest segments. Only a few parts are in flight at once, and
 * snapshots take a bounded fraction of the log. Invariant: no part contains a queue's state from
 * before a topic deletion that precedes the part in the log; replicas would resurrect that queue
 * with its former end offset.
 */
import { keepsUnconsumed } from '@ringledger/settings'
import {
  keptPositionRecord,
  type QueueRow,
  type SnapshotPart,
  type StateRecord,
  snapshotParts,
} from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Needs } from '../../common/context/context.ts'

const MAX_PARTS_IN_FLIGHT = 2
/** Between two snapshots the log grows by at least this many times the size of one. */
const SHARE = 16
const RETRY_MS = 1_000

export interface SnapshotWriterDependencies
  extends Needs<'changes' | 'clock' | 'role' | 'settings' | 'store'> {
  /** mappedFileSizeCommitLog */
  readonly segmentBytes: number
}

export class SnapshotWriter implements BrokerService {
  readonly runsOn = 'leader'
  /** No timer is needed: log growth makes a snapshot due, and also wakes the thread. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #dependencies: SnapshotWriterDependencies
  #rows: Generator<SnapshotPart> | undefined
  /** A part whose proposal was rejected and will be retried. */
  #next: SnapshotPart | undefined
  /** Topics that were deleted since this snapshot was begun. */
  readonly #deleted = new Set<string>()
  #inFlight = 0
  /** The position of the last snapshot that this replica wrote. */
  #position = -1
  #sizeBytes = 0
  #notBeforeMs = 0

  constructor(dependencies: SnapshotWriterDependencies) {
    this.#dependencies = dependencies
  }

  /** The next leader begins a snapshot of its own. */
  stop(): void {
    this.#rows = undefined
    this.#next = undefined
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic' && this.#rows !== undefined) this.#deleted.add(record.topic)
  }

  duty(nowMs: number): boolean {
    if (this.#rows === undefined) {
      if (nowMs < this.#notBeforeMs || this.#inFlight > 0 || !this.#isDue()) return false
      if (!this.#confirmKeptPosition()) return false
      this.#begin()
    }
    return this.#writeSome(nowMs)
  }

  #isDue(): boolean {
    const { store, segmentBytes } = this.#dependencies
    const { dispatchedPosition } = store
    const newest = Math.max(store.state.snapshotPosition, this.#position)
    if (store.lacksState && this.#position < store.logFirstPosition) return true
    if (
      Math.max(0, newest) < store.snapshotWantedFrom &&
      store.snapshotWantedFrom <= dispatchedPosition
    )
      return true
    const inNewSegment =
      Math.floor(dispatchedPosition / segmentBytes) > Math.floor(newest / segmentBytes)
    return inNewSegment && dispatchedPosition - newest >= SHARE * this.#sizeBytes
  }

  /** See `isKeptPositionMaintained`. Returns false if the record was rejected. */
  #confirmKeptPosition(): boolean {
    const { changes, settings, store } = this.#dependencies
    if (!keepsUnconsumed(settings)) return true
    const record = keptPositionRecord(store.dispatchedPosition)
    if (changes.propose(record, (failure) => this.#onDone(failure))) return false
    this.#inFlight += 1
    return true
  }

  #begin(): void {
    const { store, role } = this.#dependencies
    this.#position = store.dispatchedPosition
    this.#sizeBytes = 0
    this.#deleted.clear()
    const head = { position: this.#position, term: role.term }
    this.#rows = snapshotParts(head, store.state.content(), queueRows(store))
  }

  #writeSome(nowMs: number): boolean {
    let wrote = false
    while (this.#inFlight < MAX_PARTS_IN_FLIGHT) {
      this.#next ??= this.#rows?.next().value
      const part = this.#next && this.#withoutDeleted(this.#next)
      if (part === undefined) break
      if (
        this.#dependencies.changes.propose(part, (failure) => this.#onDone(failure)) !== undefined
      ) {
        return wrote
      }
      this.#inFlight += 1
      this.#sizeBytes += JSON.stringify(part).length
      this.#next = undefined
      wrote = true
      if (!part.isLast) continue
      this.#rows = undefined
      this.#notBeforeMs = nowMs + RETRY_MS
    }
    return wrote
  }

  /** Undefined: the part has to wait for the outcome of a deletion. */
  #withoutDeleted(part: SnapshotPart): SnapshotPart | undefined {
    if (part.queues === undefined) return part
    const deleting = this.#dependencies.changes.topicsBeingDeleted()
    const queues = part.queues.filter(([topic]) => !this.#deleted.has(topic))
    return queues.some(([topic]) => deleting.has(topic)) ? undefined : { ...part, queues }
  }

  /** When a part is lost the others are worthless, so a new snapshot is begun a little later. */
  #onDone(failure: object | undefined): void {
    this.#inFlight -= 1
    if (failure === undefined) return
    this.#rows = undefined
    this.#next = undefined
    this.#position = -1
    this.#notBeforeMs = this.#dependencies.clock.monotonicMs() + RETRY_MS
  }
}

function* queueRows(store: SnapshotWriterDependencies['store']): Generator<QueueRow> {
  const queues: QueueRow[] = []
  store.queues.forEachEnd((topic, queueId, maxOffset) => {
    if (maxOffset > 0) queues.push([topic, queueId, maxOffset])
  })
  yield* queues
}
