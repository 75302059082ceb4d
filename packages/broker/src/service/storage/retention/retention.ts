/**
 * Deletes the oldest log segments by RocketMQ's rules: at the hour `deleteWhen`, when the disk
 * fills up, or on an administrator's request. It then deletes the corresponding consume queue and
 * key index files. Each replica decides by its own clock and disk, up to the kept position that the
 * leader has found. Invariants: unless a setting or an administrator says so, no unfinished message
 * is deleted; nothing is deleted that recovery, a topic's history or a replica with a reset log
 * needs; the active segment is never deleted; a segment is hidden from readers before it
 * is deleted.
 */

import type { Clock, EventLog } from '@ringledger/base'
import { MAX_PENDING_REMOVALS } from '@ringledger/io/readers'
import type { DeletionObstacle, RetentionHolder } from '@ringledger/protocol'
import { keepsUnconsumed, type NodeSettings } from '@ringledger/settings'
import { isKeptPositionMaintained, keptPositionIn, type StateRecord } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { RoleName } from '../../../shared/core-port-api.ts'
import { diskUsageOf } from '../../../shared/disk-state.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { entryStoreTime, type StoreView } from '../../common/context/store-view.ts'
import {
  type FoundHolds,
  growthBytesPerMs,
  holdersOf,
  holderText,
  timeUntilFullMs,
  unexpiredText,
} from './hold-report.ts'
import type { Mover } from './holds.ts'
import type { LogSegment, LogSegments } from './log-segments.ts'
import { QueueCleaner } from './queue-cleaner.ts'

/** How many rounds one request of an administrator lasts. */
const MANUAL_ROUNDS = 20
/** The first round waits for this many intervals: a minute by default. */
const INTERVALS_BEFORE_FIRST = 6
const AWAIT_SPACE_MS = 100
const NOT_COUNTED = -1
const HOUR_MS = 60 * 60 * 1000

/** The complete segments that are still on the disk, without those that the snapshot keeps. */
interface SegmentsLeft {
  readonly endPositions: readonly number[]
  readonly expiredCount: number
}

export interface RetentionDependencies {
  readonly settings: NodeSettings
  readonly store: StoreView
  readonly segments: LogSegments
  readonly clock: Clock
  /** Used part of the log's disk and of that of the rest of the store, 0 to 1. */
  usedRatios(): { readonly log: number; readonly rest: number }
  diskFull(kind: 'message' | 'copy'): boolean
  /** The position of the oldest possibly open transaction; Infinity if there is none. */
  openTransactionPosition(): number
  /** The same for the record of a pop whose messages may be in a history. */
  openPopPosition(): number
  log: EventLog
}

/** Consecutive segments that are due for deletion, the first of which is still needed. */
export interface BlockedSegments {
  readonly fromPosition: number
  readonly endPositions: readonly number[]
  /** The disk is above `diskSpaceCleanForciblyRatio`. */
  readonly isUrgent: boolean
}

export class Retention implements BrokerService {
  readonly runsOn = 'every node'
  obstacle: DeletionObstacle = ''
  /** The last round wanted to delete the log below this position, but it was not packed yet. */
  awaitedPackPosition = 0
  readonly #dependencies: RetentionDependencies
  readonly #movers: Mover[] = []
  readonly #cleaner: QueueCleaner
  #nextRoundMs: number
  #manualRounds = 0
  #left: SegmentsLeft | undefined
  #isCountWanted = false
  /** An administrator's request to delete the log below a position, expired or not. */
  #consumed = { position: 0, rounds: 0 }
  /** End positions of the segments that this round deletes. */
  #ends: number[] = []
  #nextEndMs = 0
  /** The disk usage may still include segments that the last round has deleted. */
  #awaitsSpace = false
  #why = ''
  #loggedStuck = false
  #blocked: BlockedSegments | undefined
  #isHeldByTransaction = false
  #isHeldByPop = false
  /** The first segment that was due in the last round has an unfinished message. */
  #isUnconsumed = false
  /** This round wants space, or an administrator has asked for it. */
  #isPressed = false
  /** Another replica is the leader. */
  #isLed = false
  #lastFound: FoundHolds | undefined
  #holders: readonly RetentionHolder[] = []
  #growthBytesPerMs = 0

  constructor(dependencies: RetentionDependencies) {
    this.#dependencies = dependencies
    this.#cleaner = new QueueCleaner(
      dependencies.store,
      dependencies.segments,
      dependencies.settings,
    )
    const firstMs = INTERVALS_BEFORE_FIRST * dependencies.settings.cleanResourceInterval
    this.#nextRoundMs = dependencies.clock.monotonicMs() + firstMs
  }

  get nextMs(): number {
    if (this.#isCountWanted) return 0
    if (this.#ends.length > 0) return this.#nextEndMs
    return Math.min(this.#nextRoundMs, this.#cleaner.nextMs)
  }

  /** Deletes expired segments from the next duty on, at any hour. */
  deleteExpiredNow(): void {
    this.#manualRounds = MANUAL_ROUNDS
    this.#left = undefined
    this.#nextRoundMs = this.#dependencies.clock.monotonicMs()
  }

  /**
   * The number of expired segments that were left after the previous call; -1 if a deletion was
   * requested since. The next duty counts again, because a request must not wait for the disk.
   */
  pollExpiredCount(): number {
    this.#isCountWanted = true
    return this.#left?.expiredCount ?? NOT_COUNTED
  }

  /** The same for the segments below a position. */
  pollCountBelow(position: number): number {
    this.#isCountWanted = true
    return this.#left?.endPositions.filter((end) => end <= position).length ?? NOT_COUNTED
  }

  /** Deletes the segments below a position up to which the leader has found the log consumed. */
  deleteConsumedNow(position: number): void {
    this.#consumed = { position, rounds: MANUAL_ROUNDS }
    this.#left = undefined
    this.#nextRoundMs = this.#dependencies.clock.monotonicMs()
  }

  /** A reset makes consumed messages unconsumed again. */
  onRecord({ kind }: StateRecord): void {
    if (kind !== 'resetOffset') return
    this.#lastFound &&= { ...this.#lastFound, keptPosition: 0, consumedPosition: 0 }
    if (this.#consumed.position === 0) return
    this.#consumed = { position: 0, rounds: 0 }
    this.#ends = []
  }

  onFound(found: FoundHolds): void {
    this.#lastFound = found
  }

  onRole(role: RoleName, _term: number, leaderId: string): void {
    this.#isLed = role !== 'leader' && leaderId !== ''
  }

  stop(): void {
    this.#lastFound = undefined
  }

  /** Undefined unless this replica is the leader, and has searched in this term. */
  get #found(): FoundHolds | undefined {
    return keepsUnconsumed(this.#dependencies.settings) ? this.#lastFound : undefined
  }

  /** On the leader: who kept expired segments in the last round, oldest first. */
  get holders(): readonly RetentionHolder[] {
    return this.#found === undefined ? [] : this.#holders
  }

  /** Undefined unless expired segments are kept and the log grows. */
  get diskFullInMs(): number | undefined {
    if (this.holders.length === 0) return undefined
    const { settings } = this.#dependencies
    const usage = diskUsageOf(settings.storePathDLedgerCommitLog)
    return timeUntilFullMs(usage, this.#growthBytesPerMs, settings)
  }

  /** For a rejected send: why retention does not free the disk, and what does. */
  get fullDiskAdvice(): string {
    const [holder] = this.holders
    if (holder !== undefined) return holderText(holder)
    if (this.obstacle !== 'unexpired') return 'run "mqadmin doctor" for the cause'
    const { settings, store } = this.#dependencies
    const hold = this.#found?.holds.find(({ position }) => position <= store.logFirstPosition)
    return unexpiredText(settings.brokerClusterName, hold)
  }

  measure(samples: MetricSamples): void {
    for (const { kind, group, topic, keptBytes, command } of this.holders) {
      samples.add('ringledger_retention_kept_bytes', keptBytes, kind, group, topic, command)
    }
    const leftMs = this.diskFullInMs
    if (leftMs !== undefined) samples.add('ringledger_retention_disk_full_seconds', leftMs / 1_000)
  }

  /**
   * Under a leader that deletes unconsumed messages, the kept position stalls. A follower
   * then keeps them only while it has the space.
   */
  get #keeps(): boolean {
    const { settings, store } = this.#dependencies
    const isOverruled = this.#isLed && this.#isPressed && !isKeptPositionMaintained(store.state)
    return keepsUnconsumed(settings) && !isOverruled
  }

  /** Unfinished messages allow deletion up to here. */
  get #keptPosition(): number {
    if (!this.#keeps) return Number.POSITIVE_INFINITY
    const position = this.#found?.keptPosition ?? keptPositionIn(this.#dependencies.store.state)
    return Math.max(position, this.#consumed.position)
  }

  /** The whole segments below a position. `isAll`: only the one that is being written follows. */
  segmentsBelow(position: number): { endPosition: number; sizeBytes: number; isAll: boolean } {
    const { segments, store } = this.#dependencies
    const { logFirstPosition, dispatchedPosition } = store
    // The segment of the last dispatched byte may still be written.
    const lastEnd = segments.endAtOrBelow(dispatchedPosition - 1)
    const end = Math.min(segments.endAtOrBelow(position), lastEnd)
    const endPosition = Math.max(logFirstPosition, end)
    return { endPosition, sizeBytes: endPosition - logFirstPosition, isAll: endPosition >= lastEnd }
  }

  get openTransactionPosition(): number {
    return this.#dependencies.openTransactionPosition()
  }

  get usedRatios(): { readonly log: number; readonly rest: number } {
    return this.#dependencies.usedRatios()
  }

  /** Deletes the files of consume queues and key index that only point to deleted messages. */
  cleanQueuesNow(): void {
    this.#cleaner.begin(this.#dependencies.clock.monotonicMs())
  }

  /** For the leader, which moves pending messages out of them. Each round makes a new object. */
  get blocked(): BlockedSegments | undefined {
    return this.#blocked
  }

  get movers(): readonly Mover[] {
    return this.#movers
  }

  addMover(mover: Mover): void {
    this.#movers.push(mover)
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    return this.#dependencies.store.reads.blocking('retention', () => this.#work(nowMs))
  }

  #work(nowMs: number): boolean {
    if (this.#isCountWanted) {
      this.#isCountWanted = false
      this.#left = this.#listLeft()
      return true
    }
    if (this.#ends.length > 0) return this.#deleteNext(nowMs)
    if (nowMs < this.#nextRoundMs) return this.#cleaner.duty(nowMs)
    this.#awaitsSpace &&= this.#dependencies.segments.pendingRemovals() > 0
    if (this.#awaitsSpace) {
      this.#nextRoundMs = nowMs + AWAIT_SPACE_MS
      return false
    }
    this.#nextRoundMs = nowMs + this.#dependencies.settings.cleanResourceInterval
    this.#beginRound()
    return true
  }

  #beginRound(): void {
    const { settings, clock } = this.#dependencies
    this.#blocked = undefined
    this.#isHeldByTransaction = false
    this.#isHeldByPop = false
    this.#isUnconsumed = false
    this.obstacle = ''
    this.awaitedPackPosition = 0
    const { log, rest } = this.#dependencies.usedRatios()
    const usedRatio = Math.max(log, rest)
    const isUrgent = usedRatio > settings.diskSpaceCleanForciblyRatio / 100
    // A small disk can be full by `minimumFreeDiskBytes` below every ratio.
    const lacksSpace =
      isUrgent ||
      this.#dependencies.diskFull('message') ||
      usedRatio < 0 ||
      usedRatio > settings.diskMaxUsedSpaceRatio / 100
    const hour = new Date(clock.wallMs()).getHours()
    const isManual = this.#manualRounds > 0
    if (isManual) this.#manualRounds -= 1
    if (this.#consumed.rounds > 0) this.#consumed.rounds -= 1
    else this.#consumed.position = 0
    this.#isPressed = lacksSpace || isManual
    this.#reviewHolds(isUrgent, lacksSpace)
    // Paused consumers cannot catch up, so only a lack of space is a reason to delete.
    const isDaily = isHour(settings.deleteWhen, hour) && !settings.pauseConsumption
    const deletesExpired = lacksSpace || isManual || isDaily
    if (lacksSpace) this.#why = `disk usage is ${Math.round(usedRatio * 100)}%`
    else if (isManual || this.#consumed.position > 0) this.#why = 'requested by an administrator'
    else if (deletesExpired) this.#why = `deleteWhen hour ${hour}`
    else return
    this.#choose(isUrgent, deletesExpired)
    if (this.#ends.length > 0 || !lacksSpace) return
    this.obstacle = this.#findObstacle()
    this.#logStuck()
  }

  /**
   * At any hour, so that operators learn of a holder early, and so that messages have moved when a
   * follower wants to delete.
   */
  #reviewHolds(isUrgent: boolean, lacksSpace: boolean): void {
    const { clock, log, store } = this.#dependencies
    const found = this.#found
    const [before] = this.holders
    this.#holders = []
    if (found === undefined || this.segmentsBelow(found.keptPosition).isAll) return
    const { complete, expiredMs } = this.#ages()
    this.#holders = holdersOf(found.holds, complete, expiredMs, lacksSpace)
    this.#growthBytesPerMs = growthBytesPerMs(complete, store.dispatchedPosition, clock.wallMs())
    const [holder] = this.#holders
    if (holder !== undefined && holder.command !== before?.command) {
      log(`retention: ${holderText(holder)}`, 'retention.held', { position: found.keptPosition })
    }
    const { packedTo } = store.state.history
    const movable = this.#dueEnds(isUrgent, true).filter(
      (end) => end <= Math.min(found.consumedPosition, packedTo),
    )
    this.#block(movable, Math.min(store.deletableTo, found.keptPosition), isUrgent)
  }

  #block(ends: readonly number[], limit: number, isUrgent: boolean): void {
    const fromPosition =
      ends.findLast((end) => end <= limit) ?? this.#dependencies.store.logFirstPosition
    const endPositions = ends.filter((end) => end > limit)
    if (endPositions.length > 0) this.#blocked = { fromPosition, endPositions, isUrgent }
  }

  #findObstacle(): DeletionObstacle {
    const { store, segments } = this.#dependencies
    if (this.#isUnconsumed) return 'unconsumed'
    if (this.#isHeldByPop) return 'pops'
    if (this.#isHeldByTransaction) return 'transactions'
    const blockedEnd = this.#blocked?.endPositions[0]
    if (blockedEnd === undefined && this.awaitedPackPosition > 0) return 'history'
    if (blockedEnd === undefined) return segments.list().length > 1 ? 'unexpired' : 'lastSegment'
    const oldestPosition = Math.min(store.timers.oldestPosition, store.oldestDelayedPosition)
    return oldestPosition < blockedEnd ? 'timers' : 'snapshot'
  }

  /** Oldest first, up to the first segment that must stay. */
  #choose(isUrgent: boolean, deletesExpired: boolean): void {
    const { settings, store, diskFull, openTransactionPosition } = this.#dependencies
    const wanted = this.#dueEnds(isUrgent, deletesExpired)
    const keptPosition = this.#keptPosition
    const due = wanted.filter((end) => end <= keptPosition)
    this.#isUnconsumed = due.length === 0 && wanted.length > 0
    const consumed = due.filter((end) => end <= this.#consumed.position)
    const maxCount = Math.max(settings.deleteFileBatchMax, consumed.length)
    // Moving timer messages out of the other segments would only fill the disk.
    const expired = due.filter((end) => end <= store.state.history.packedTo)
    if (expired.length < due.length) this.awaitedPackPosition = due.at(-1) as number
    const limit = store.deletableTo
    const batch = expired.filter((end) => end <= limit).slice(0, maxCount)
    if (batch.length < Math.min(expired.length, maxCount)) {
      store.syncSoon()
      // The review has covered these segments, and those that movable messages keep.
      if (this.#blocked === undefined) this.#block(expired, limit, isUrgent)
    }
    // Without space for the copy of a half message, waiting for it would never end.
    const rollsBack = !this.#keeps && diskFull('copy')
    const openPosition = rollsBack ? Number.POSITIVE_INFINITY : openTransactionPosition()
    const ends = batch.filter((end) => end <= openPosition)
    this.#isHeldByTransaction = ends.length < batch.length
    if (this.#isHeldByTransaction && !this.#keeps) this.#block(expired, openPosition, isUrgent)
    // Also on a full disk: the leader keeps these records within about a segment of the log's end.
    const popPosition = ends.length === 0 ? 0 : this.#dependencies.openPopPosition()
    this.#ends = ends.filter((end) => end <= popPosition)
    this.#isHeldByPop = this.#ends.length < ends.length
  }

  #listLeft(): SegmentsLeft {
    const { keptForSnapshotFrom } = this.#dependencies.store
    const { complete, expiredMs } = this.#ages()
    const left = complete.filter(({ endPosition }) => endPosition <= keptForSnapshotFrom)
    const keptPosition = this.#keptPosition
    const firstKept = left.findIndex(
      ({ endPosition, modifiedMs }) => modifiedMs > expiredMs || endPosition > keptPosition,
    )
    return {
      endPositions: left.map(({ endPosition }) => endPosition),
      expiredCount: firstKept < 0 ? left.length : firstKept,
    }
  }

  /** The segments that are no longer written. Those modified by `expiredMs` have expired. */
  #ages(): { complete: LogSegment[]; expiredMs: number } {
    const { settings, segments, clock } = this.#dependencies
    const wallMs = clock.wallMs()
    const complete = withPastTimes(segments.list(), wallMs).slice(0, -1)
    return { complete, expiredMs: wallMs - settings.fileReservedTime * HOUR_MS }
  }

  /** The end positions of the oldest segments that are due by age, disk usage or request. */
  #dueEnds(isUrgent: boolean, deletesExpired: boolean): number[] {
    const { settings, store, segments } = this.#dependencies
    const { complete, expiredMs } = this.#ages()
    const atOnce = isUrgent && settings.cleanFileForciblyEnable
    const ends: number[] = []
    for (const { endPosition, modifiedMs } of complete) {
      if (endPosition <= store.logFirstPosition) {
        // An earlier request to delete it is still pending, or was rejected.
        segments.removeBelow(endPosition)
        continue
      }
      const from = ends.at(-1) ?? store.logFirstPosition
      const mayRead = isUrgent && ends.length < settings.deleteFileBatchMax
      const isDue =
        atOnce ||
        endPosition <= this.#consumed.position ||
        (deletesExpired && modifiedMs <= expiredMs) ||
        (mayRead && isStoredBy(store, from, endPosition, expiredMs))
      if (!isDue) break
      ends.push(endPosition)
    }
    return ends
  }

  #deleteNext(nowMs: number): boolean {
    const { settings, store, segments, log, openTransactionPosition } = this.#dependencies
    if (segments.pendingRemovals() >= MAX_PENDING_REMOVALS) {
      this.#nextEndMs = nowMs + AWAIT_SPACE_MS
      return false
    }
    const position = this.#ends.shift()
    if (position === undefined) return false
    if (position > Math.min(store.deletableTo, this.#keptPosition)) return false
    this.#nextEndMs = nowMs + settings.deleteCommitLogFilesInterval
    this.#loggedStuck = false
    if (openTransactionPosition() < position) {
      log(
        `the disk is full: rolling back open transactions below position ${position}`,
        'transaction.rolled_back',
        { position },
      )
    }
    store.logFirstPosition = Math.max(store.logFirstPosition, position)
    segments.removeBelow(position)
    this.#awaitsSpace = true
    log(`retention: the log is deleted below position ${position} (${this.#why})`)
    if (this.#ends.length === 0) this.#cleaner.begin(nowMs)
    return true
  }

  #logStuck(): void {
    if (this.#loggedStuck) return
    this.#loggedStuck = true
    const { store, log } = this.#dependencies
    let cause = ''
    if (this.obstacle === 'unconsumed') cause = ': the oldest one contains unfinished messages'
    else if (this.obstacle === 'transactions')
      cause = ': the leader must move open transactions first'
    else if (this.obstacle === 'timers') {
      cause = ': the oldest one contains pending timer messages or delayed messages'
    } else if (this.obstacle === 'pops') {
      cause = ': the oldest one contains the record of an unacknowledged pop'
    } else if (this.obstacle === 'history') {
      cause = ': the oldest one contains history that is not in the bucket yet'
    }
    log(`retention: ${this.#why}, but no segment can be deleted yet${cause}`, 'retention.blocked', {
      position: store.logFirstPosition,
    })
  }
}

/**
 * A segment with a future timestamp was written while the clock was ahead, and would block all
 * deletion until then. It is at least as old as the next segment.
 */
function withPastTimes(segments: readonly LogSegment[], wallMs: number): LogSegment[] {
  let laterMs = wallMs
  return segments
    .toReversed()
    .map(({ endPosition, modifiedMs }) => {
      if (modifiedMs <= wallMs) laterMs = modifiedMs
      return { endPosition, modifiedMs: laterMs }
    })
    .reverse()
}

/**
 * A replica that has copied its log has old messages in new files, which would keep its disk full.
 * Both ends count, so that one entry from a wrong clock deletes nothing.
 */
function isStoredBy(store: StoreView, from: number, to: number, timeMs: number): boolean {
  const lastMs = entryStoreTime(store, to)
  return lastMs > 0 && lastMs <= timeMs && entryStoreTime(store, from) <= timeMs
}

/** `deleteWhen`: hours of the day, separated by ";". */
function isHour(text: string, hour: number): boolean {
  return text.split(';').some((part) => part.trim() !== '' && Number(part) === hour)
}
