/**
 * Proposes state records and reports when they take effect. Invariant: a change is complete only
 * after its record has committed and this replica has applied it. A plain log has no state records:
 * there a change takes effect in the next duty, and is saved with the tables as in Apache RocketMQ.
 */

import { assert, type Clock, type ErrorCode, indivisible, LedgerError } from '@ringledger/base'
import { isDlqTopic } from '@ringledger/protocol'
import {
  encodeStateMessage,
  hasMovedLetters,
  hasRemovedRanges,
  isHistoryRecord,
  isKeptPositionRecord,
  type LatestTables,
  offsetsDeletedBy,
  type PairFilter,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import type { AppendResult, CorePort } from '../../../shared/core-port-api.ts'
import type { BrokerService } from './broker-service.ts'

/** Undefined if applied. After LEADERSHIP_LOST or CLOSED the change may still take effect. */
export type ChangeFailure = { readonly code: ErrorCode; readonly message: string } | undefined
export type OnChange = (failure: ChangeFailure) => void

interface WrittenChange {
  /** Where the record ends in the log. */
  readonly endPosition: number
  /** With a plain log: the record to apply. */
  readonly record?: StateRecord
  readonly onDone: OnChange
}

/** Changes that may be in flight at once. */
const MAX_IN_FLIGHT = 10_000
/** Like the progress of packing, these must be in the log before some segment may be deleted. */
const FREES_SPACE: ReadonlySet<StateRecord['kind']> = new Set([
  'delay',
  'snapshot',
  'deleteTopic',
  'deleteGroup',
  'deleteOffsets',
  'resetOffset',
])
const URGENT_OFFSETS_MS = 10_000
const BUSY: ChangeFailure = { code: 'BUSY', message: 'too many changes are in flight' }

/** Pending dead letters keep the log until they are removed from their topic. */
function releasesDeadLetters(record: StateRecord): boolean {
  if (record.kind !== 'topic' || !isDlqTopic(record.config.topicName)) return false
  const { attributes } = record.config
  return hasRemovedRanges(attributes) || hasMovedLetters(attributes)
}

export interface StateChangesDependencies {
  readonly port: CorePort
  readonly clock: Clock
  readonly storeHost: Buffer
  readonly latest: LatestTables
  /** Throws for a record that would exceed a limit. */
  check(record: StateRecord): void
  /** With a plain log: the record takes effect now. */
  applyHere?: ((record: StateRecord) => void) | undefined
  /** Position up to which this replica has applied the log. */
  dispatchedPosition(): number
}

export class StateChanges implements BrokerService {
  readonly runsOn = 'every node'
  /** The tables after the changes in flight. A change of a row must start from these. */
  readonly latest: LatestTables
  readonly #dependencies: StateChangesDependencies
  /** Written, but perhaps not applied here; in log order, as appends complete in that order. */
  #written: WrittenChange[] = []
  #inFlight = 0
  #offsetsUrgentUntilMs = Number.NEGATIVE_INFINITY
  /** By consumer group: the deletions in flight that remove its offsets. */
  readonly #groupDeletions = new Map<string, Set<PairFilter>>()

  constructor(dependencies: StateChangesDependencies) {
    this.#dependencies = dependencies
    this.latest = dependencies.latest
  }

  get nextMs(): number {
    const isDue = this.#dependencies.applyHere !== undefined && this.#written.length > 0
    return isDue ? 0 : Number.POSITIVE_INFINITY
  }

  /** The number of changes in flight. */
  get size(): number {
    return this.#inFlight
  }

  /** For a short time, consumer offsets are written even if the disk's reserve is used up. */
  urgeOffsets(): void {
    this.#offsetsUrgentUntilMs = this.#dependencies.clock.monotonicMs() + URGENT_OFFSETS_MS
  }

  /** Topics whose deletion is in flight or not applied here yet. */
  topicsBeingDeleted(): Set<string> {
    return this.latest.topics.namesBeingDeleted()
  }

  /** The topic's configuration after the changes in flight, if it is `applied` now. */
  latestTopic(topic: string, applied: TopicConfig | undefined): TopicConfig | undefined {
    return this.latest.topics.get(topic, applied)
  }

  /**
   * A failure that is returned means that nothing was written and `onDone` will not be called.
   * Otherwise `onDone` is called once, during a later duty.
   */
  propose(record: StateRecord, onDone: OnChange): ChangeFailure {
    // Offsets that follow a deletion in the log would apply to a new topic or consumer group.
    if (record.kind === 'offsets' && this.#heldCount > 0) {
      const entries = record.entries.filter(([topic, group]) => !this.#losesOffsets(topic, group))
      return this.#propose({ ...record, entries }, onDone)
    }
    if (record.kind === 'resetOffset' && this.#losesOffsets(record.topic, record.group)) {
      const message = `the topic ${record.topic}, the consumer group ${record.group} or its offset there is being deleted`
      return { code: 'BAD_REQUEST', message }
    }
    if (record.kind === 'deleteGroup' || record.kind === 'deleteOffsets') {
      return this.#deleteOfGroup(record, onDone)
    }
    return this.#propose(record, onDone)
  }

  /**
   * What is appended to it now follows the deletion, and so belongs to a new topic of that name.
   */
  isBeingDeleted(topic: string): boolean {
    return this.latest.topics.isBeingDeleted(topic)
  }

  checkInvariants(): void {
    assert(this.#inFlight <= MAX_IN_FLIGHT, 'state changes are bounded')
    assert(this.#written.length <= this.#inFlight, 'a written change is in flight until it applies')
    assert(
      this.#heldCount <= this.#inFlight,
      'only a change in flight holds a topic or consumer group',
    )
  }

  get #heldCount(): number {
    return this.latest.topics.changingCount + this.#groupDeletions.size
  }

  #losesOffsets(topic: string, group: string): boolean {
    if (this.isBeingDeleted(topic)) return true
    const deletions = this.#groupDeletions.get(group)
    return deletions?.values().some((isDeleted) => isDeleted({ topic, group })) === true
  }

  #deleteOfGroup(record: StateRecord & { group: string }, onDone: OnChange): ChangeFailure {
    const isDeleted = offsetsDeletedBy(record)
    if (isDeleted === undefined) return this.#propose(record, onDone)
    const inFlight = this.#groupDeletions.get(record.group) ?? new Set()
    const rejection = this.#propose(record, (failure) => {
      inFlight.delete(isDeleted)
      if (inFlight.size === 0) this.#groupDeletions.delete(record.group)
      onDone(failure)
    })
    if (rejection === undefined) this.#groupDeletions.set(record.group, inFlight.add(isDeleted))
    return rejection
  }

  #propose(record: StateRecord, onDone: OnChange): ChangeFailure {
    const rejection = this.#write(record, (failure) => {
      for (const release of releases) release()
      onDone(failure)
    })
    const releases =
      rejection === undefined
        ? indivisible('noting a change in flight', () => this.latest.hold(record))
        : []
    return rejection
  }

  #write(record: StateRecord, onDone: OnChange): ChangeFailure {
    const { port, clock, storeHost, applyHere } = this.#dependencies
    const rejection = this.rejectionOf(record)
    if (rejection !== undefined) return rejection
    if (this.#inFlight >= MAX_IN_FLIGHT) return BUSY
    if (applyHere !== undefined) {
      this.#inFlight += 1
      this.#written.push({ endPosition: 0, record, onDone })
      return undefined
    }
    const message = encodeStateMessage(record, storeHost, clock.wallMs())
    const isForRetention =
      FREES_SPACE.has(record.kind) ||
      (record.kind === 'offsets' && clock.monotonicMs() < this.#offsetsUrgentUntilMs) ||
      isKeptPositionRecord(record) ||
      releasesDeadLetters(record) ||
      isHistoryRecord(record)
    const onAppended = (result: AppendResult): void => this.#onAppended(result, onDone)
    if (!port.append(-1, message, onAppended, isForRetention ? 'retention' : 'record')) return BUSY
    this.#inFlight += 1
    return undefined
  }

  /** Calls back for every record that has been applied here. */
  duty(): boolean {
    if (this.#written.length === 0) return false
    const position = this.#dependencies.dispatchedPosition()
    let count = 0
    for (const { endPosition } of this.#written) {
      if (endPosition > position) break
      count += 1
    }
    if (count === 0) return false
    const applied = this.#written.slice(0, count)
    this.#written = this.#written.slice(count)
    this.#inFlight -= count
    for (const { record, onDone } of applied) {
      if (record !== undefined) this.#dependencies.applyHere?.(record)
      onDone(undefined)
    }
    return true
  }

  #onAppended(result: AppendResult, onDone: OnChange): void {
    if (result.ok) {
      this.#written.push({ endPosition: result.endPosition, onDone })
      return
    }
    this.#inFlight -= 1
    // The new leader's log may have a record that was appended before leadership moved.
    const lost = result.code === 'LEADERSHIP_LOST' || result.code === 'CLOSED'
    const message = lost
      ? `leadership moved during the change; it may or may not take effect: ${result.code}`
      : `the change was not written: ${result.code}`
    onDone({ code: result.code, message })
  }

  /** Why the record would be rejected now. It changes nothing. */
  rejectionOf(record: StateRecord): ChangeFailure {
    try {
      this.#dependencies.check(record)
    } catch (error) {
      if (error instanceof LedgerError) return { code: error.code, message: error.message }
      throw error
    }
    return undefined
  }
}
