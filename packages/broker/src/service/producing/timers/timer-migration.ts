/**
 * Migrates the pending timer messages of an Apache RocketMQ store: the first leader rewrites them
 * to the timer topic with this broker's waiting mark. Those that are pop records become checkpoints
 * instead. A first message records what is to be scanned, and a final one records completion.
 * Invariant: nothing is delivered twice, neither a message that RocketMQ delivered nor one that an
 * earlier leader rewrote before it failed.
 */

import { firstNotBefore } from '@ringledger/base'
import {
  type ConsumeQueueUnit,
  decodeMessage,
  MessageView,
  PropertyName,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import { isAlone } from '@ringledger/settings'
import { messagesWithKey, orWhenCorrupt, PENDING, type ReadWait } from '@ringledger/store'
import { isCount, timerMark } from '@ringledger/store/state'
import { addToCount, countIn } from '../../../shared/counts.ts'
import { RequestError } from '../../common/context/request.ts'
import type { TermScope, TermService } from '../../common/context/term.ts'
import {
  type MigratedPops,
  REVIVE_GROUP,
  type ReviveRange,
} from '../../common/messages/migrated-pops.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import type { Needs } from '../context.ts'
import { type ApacheTimers, readApacheTimers } from './apache-timers.ts'
import { timerTombstoneMessage } from './timer-copy.ts'

/** RocketMQ rolls (rewrites) a message that has waited this long. */
const LONGEST_WAIT_MS = 7 * 24 * 3_600_000
const READ_PER_DUTY = 256
const MAX_BATCH_MESSAGES = 64
const MAX_BATCH_BYTES = 512 * 1024
const MAX_CANCELLED = 1_000_000
const RETRY_MS = 100
/** A client may have put something else between messages of this broker. */
const NEIGHBOURS = 16
const BEGUN_KEY = 'RINGLEDGER_TIMERS_BEGUN'
const DONE_KEY = 'RINGLEDGER_TIMERS_TAKEN_OVER'

/** What Apache's broker left. */
interface Plan {
  /** Its messages in the timer topic are within [from, end). */
  readonly from: number
  readonly end: number
  readonly revived: readonly ReviveRange[]
  /** Where migrated checkpoints begin in `MigratedPops.ownQueue`. */
  readonly ownFrom: number
}

interface Migration {
  readonly apache: ApacheTimers
  readonly pops: MigratedPops
  readonly plan: Plan
  isPlanStored: boolean
  /** These remain to be scanned: Apache's pop records, and those of earlier leaders. */
  readonly revived: ReviveRange[]
  readonly own: ReviveRange[]
  /** Offsets of the timer topic from here on remain to be scanned. */
  at: number
  /** Queue offsets of messages that may be pending. */
  readonly found: number[]
  /** Cancelled messages, by time, topic and unique key. */
  readonly cancelled: Set<string>
  /** By queue offset: when to repeat a copy that has thrown. */
  readonly stuck: Map<number, number>
  /** The index in `found` of the next message to write. */
  next: number
}

type TimerMigrationContext = Needs<
  'clock' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'storeHost' | 'stuck' | 'topics'
>

export class TimerMigration implements TermService {
  readonly #wait: ReadWait
  readonly #context: TimerMigrationContext
  readonly #newPops: () => MigratedPops
  readonly #onPopsMigrated: () => void
  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  /** Undefined: there is nothing to do. */
  #migration: Migration | 'not begun' | undefined = 'not begun'
  #isInFlight = false
  #retryAtMs = 0
  readonly #scope: TermScope
  readonly #endAtStart: number

  /** `onPopsMigrated` is called in every term, also if there are none, and may be repeated. */
  constructor(
    context: TimerMigrationContext,
    scope: TermScope,
    newPops: () => MigratedPops,
    onPopsMigrated: () => void,
  ) {
    this.#onPopsMigrated = onPopsMigrated
    this.#newPops = newPops
    this.#context = context
    this.#wait = context.store.reads.newWait()
    this.#scope = scope
    this.#endAtStart = context.store.queues.maxOffset(SystemTopic.TIMER, 0)
    context.offsets.pinnedGroup = REVIVE_GROUP
  }

  get nextMs(): number {
    const waits = this.#migration === undefined || this.#isInFlight || this.#wait.isWaiting
    return waits ? Number.POSITIVE_INFINITY : this.#retryAtMs
  }

  duty(nowMs: number): boolean {
    if (this.#migration === undefined || this.#isInFlight || nowMs < this.#retryAtMs) return false
    const { reads } = this.#context.store
    const advance = (): boolean => orWhenCorrupt(false, () => this.#advance(this.#migration))
    // Every new leader checks whether there is anything to migrate.
    const hasWorked =
      this.#migration === 'not begun'
        ? reads.attempt(this.#wait, advance)
        : reads.blocking('migration', advance)
    if (hasWorked === PENDING) return false
    // An unreadable message must count neither as delivered nor as written by RocketMQ.
    if (!hasWorked) this.#retryAtMs = nowMs + RETRY_MS
    return hasWorked
  }

  /** False: nothing can be done now. */
  #advance(migration: Migration | 'not begun' | undefined): boolean {
    if (migration === undefined || migration === 'not begun') {
      this.#migration = this.#begin()
      if (this.#migration?.isPlanStored !== false) this.#context.offsets.pinnedGroup = undefined
      if (this.#migration === undefined) this.#onPopsMigrated()
      // Clients must not write to the timer topic before the plan is there.
      return this.#migration === undefined || this.#advance(this.#migration)
    }
    const { pops, plan, revived, own } = migration
    if (!migration.isPlanStored) this.#storePlan(migration)
    else if (pops.isFull) return this.#writePops(pops)
    else if (revived.length > 0)
      this.#scanRevived(revived, (message) => pops.take(decodeMessage(message.bytes, 0)))
    else if (migration.at < plan.end) this.#scan(migration)
    else if (migration.next < migration.found.length) this.#write(migration)
    else if (own.length > 0)
      this.#scanRevived(own, (message) => pops.takeOwn(decodeMessage(message.bytes, 0)))
    else if (!pops.isEmpty) return this.#writePops(pops)
    else if (migration.stuck.size > 0) return this.#repeatStuck(migration)
    else this.#finish(migration)
    return true
  }

  #begin(): Migration | undefined {
    const { store, settings } = this.#context
    const queue = store.queues.find(SystemTopic.TIMER, 0)
    const endAtStart = this.#endAtStart
    if (queue === undefined || endAtStart <= queue.minOffset) return undefined
    const apache = readApacheTimers(settings.storePathRootDir)
    const done = this.#newestWithKey(DONE_KEY)
    const begun = this.#newestWithKey(BEGUN_KEY)
    const handledTo = Math.max(done?.queueOffset ?? -1, begun?.queueOffset ?? -1) + 1
    // The store went back to Apache's broker in between, as after a trial in plain mode.
    const hasApacheRun =
      apache.readTo > Math.max(handledTo, queue.minOffset) &&
      this.#read(endAtStart - 1)?.preparedTransactionOffset === 0
    const isInterrupted = !hasApacheRun && begun?.queueOffset === handledTo - 1
    if (!hasApacheRun && !isInterrupted && done !== undefined) return undefined
    const pops = this.#newPops()
    const [topic, queueId] = pops.ownQueue
    const ownEnd = store.queues.maxOffset(topic, queueId)
    let plan = isInterrupted ? readPlan(begun.body) : undefined
    const isPlanStored = plan !== undefined
    if (plan === undefined) {
      const end = hasApacheRun ? endAtStart : this.#firstOfOurs(queue.minOffset, endAtStart)
      if (end <= queue.minOffset || !queue.unitAt(end - 1, this.#unit)) return undefined
      const timeOf = (physicalOffset: number, sizeBytes: number): number =>
        store.reader.storeTimestampAt(physicalOffset, sizeBytes)
      const newestMs = timeOf(this.#unit.physicalOffset, this.#unit.sizeBytes)
      const oldest = queue.offsetByTime(newestMs - LONGEST_WAIT_MS, 'lower', timeOf)
      const from = Math.max(oldest, done?.queueOffset ?? 0)
      plan = { from, end, revived: pops.unrevived(), ownFrom: ownEnd }
    }
    return {
      ...{ apache, pops, plan, isPlanStored, at: plan.from, revived: [...plan.revived] },
      own: [[topic, queueId, plan.ownFrom, ownEnd]],
      ...{ found: [], cancelled: new Set(), stuck: new Map(), next: 0 },
    }
  }

  /** Clients can use the key, but cannot set the mark. */
  #newestWithKey(key: string): StoredMessage | undefined {
    for (const message of messagesWithKey(this.#context, SystemTopic.TIMER, key)) {
      if (message.preparedTransactionOffset !== 0) return message
    }
    return undefined
  }

  /** This broker moves the offsets of the revive queues, so the next leader needs the old ones. */
  #storePlan(migration: Migration): void {
    const { plan } = migration
    const tombstone = timerTombstoneMessage(
      this.#context,
      plan.end - 1,
      BEGUN_KEY,
      JSON.stringify(plan),
    )
    this.#append(tombstone, () => {
      migration.isPlanStored = true
      this.#context.offsets.pinnedGroup = undefined
    })
  }

  /** Visits the next records of the first range, and removes them from `ranges`. */
  #scanRevived(ranges: ReviveRange[], visit: (message: MessageView) => void): void {
    const [topic, queueId, from, end] = ranges[0] as ReviveRange
    const first = Math.max(from, this.#context.store.queues.minOffset(topic, queueId))
    const to = Math.min(end, first + READ_PER_DUTY)
    for (let at = first; at < to; at++) {
      const message = this.#read(at, topic, queueId)
      if (message !== undefined) visit(message)
      ranges[0] = [topic, queueId, at + 1, end]
    }
    if (to === end) ranges.shift()
  }

  #writePops(pops: MigratedPops): boolean {
    let hasEnded = false
    const isAccepted = pops.writeSome((ok) => {
      hasEnded = true
      this.#isInFlight = false
      if (!ok) this.#retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
    })
    this.#isInFlight = isAccepted && !hasEnded
    return isAccepted
  }

  #finish({ plan, found, pops }: Migration): void {
    this.#onPopsMigrated()
    this.#append(timerTombstoneMessage(this.#context, plan.end - 1, DONE_KEY), () => {
      this.#migration = undefined
      this.#context.log(
        `migration: scanned ${found.length} timer messages of RocketMQ's broker, and found ` +
          `${pops.openCount} popped messages without an acknowledgement`,
      )
    })
  }

  /** Finds the first message that this broker wrote. RocketMQ's messages all precede it. */
  #firstOfOurs(first: number, end: number): number {
    const nextOfOurs = (from: number): number => {
      for (let at = from; at < Math.min(from + NEIGHBOURS, end); at++) {
        if ((this.#read(at)?.preparedTransactionOffset ?? 0) !== 0) return at
      }
      return end
    }
    return nextOfOurs(firstNotBefore(first, end, (offset) => nextOfOurs(offset) >= end))
  }

  #scan(migration: Migration): void {
    const end = Math.min(migration.at + READ_PER_DUTY, migration.plan.end)
    for (; migration.at < end; migration.at++) {
      const message = this.#read(migration.at)
      const outMs = message?.properties.get(PropertyName.TIMER_OUT_MS)
      if (message?.preparedTransactionOffset !== 0 || outMs === undefined) continue
      const cancelled = message.properties.get(PropertyName.TIMER_DEL_UNIQKEY)
      if (cancelled !== undefined) {
        if (migration.cancelled.size < MAX_CANCELLED) migration.cancelled.add(outMs + cancelled)
      } else if (!migration.apache.hasDelivered(migration.at, Number(outMs))) {
        if (!migration.pops.take(decodeMessage(message.bytes, 0)))
          migration.found.push(migration.at)
      }
    }
  }

  /** Writes the next batch of copies. */
  #write(migration: Migration): void {
    const { found } = migration
    const copies: Buffer[] = []
    let sizeBytes = 0
    let { next } = migration
    while (next < found.length && copies.length < MAX_BATCH_MESSAGES) {
      const copy = this.#copyOf(found[next] as number, migration)
      next += 1
      if (copy === undefined) continue
      copies.push(copy)
      sizeBytes += copy.length
      if (sizeBytes >= MAX_BATCH_BYTES) break
    }
    const onStored = (): void => {
      migration.next = next
    }
    if (copies.length === 0) onStored()
    else this.#append(Buffer.concat(copies), onStored)
  }

  #append(messages: Buffer, onStored: () => void): void {
    const { port, topics, clock } = this.#context
    const slot = topics.slotOf(SystemTopic.TIMER, 0)
    const tryLater = (): void => {
      this.#retryAtMs = clock.monotonicMs() + RETRY_MS
    }
    const isAccepted =
      slot >= 0 &&
      port.appendBatch(slot, messages, (results) => {
        if (this.#scope.isOver) return
        this.#isInFlight = false
        if (results.every(({ ok }) => ok)) onStored()
        else tryLater()
      })
    this.#isInFlight = isAccepted
    if (!isAccepted) tryLater()
  }

  #copyOf(queueOffset: number, { cancelled, stuck }: Migration): Buffer | undefined {
    const message = this.#read(queueOffset)
    stuck.delete(queueOffset)
    if (message === undefined) return undefined
    const copy = message.copyTo(SystemTopic.TIMER, 0)
    const { properties } = copy
    const outMs = properties.get(PropertyName.TIMER_OUT_MS) ?? ''
    const key = properties.get(PropertyName.UNIQ_KEY) ?? ''
    const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
    if (cancelled.has(`${outMs}${topic}+${key}`) || cancelled.has(outMs + key)) return undefined
    const isWrittenAgain = (): boolean => key !== '' && this.#isWrittenAgain(message, topic, key)
    if (this.#unlessLost(false, isWrittenAgain)) return undefined
    try {
      properties.set(PropertyName.TIMER_ROLL_TIMES, String(addToCount(rollTimesOf(message), 1)))
      copy.preparedTransactionOffset = timerMark(true, -1)
      const bytes = Buffer.from(encodeCopy(this.#context, copy))
      this.#context.stuck.onSuccess('timerMigration', message)
      return bytes
    } catch (error) {
      if (error instanceof RequestError) {
        const line = `dropped timer message ${queueOffset}: ${error.message}`
        this.#context.log(line, 'timer.message_dropped', { queueOffset })
        return undefined
      }
      const retryAtMs = this.#context.stuck.onFailure(error, 'timerMigration', message, {
        // Only the final message records that one was given up.
        isPending: () => this.#migration !== undefined,
        giveUp: () => stuck.delete(queueOffset),
      })
      stuck.set(queueOffset, retryAtMs)
      return undefined
    }
  }

  /** False: none is due. The migration ends after the last one. */
  #repeatStuck({ found, stuck }: Migration): boolean {
    const nowMs = this.#context.clock.monotonicMs()
    const due = [...stuck].filter(([, retryAtMs]) => retryAtMs <= nowMs)
    this.#onPopsMigrated()
    for (const [queueOffset] of due) {
      stuck.delete(queueOffset)
      found.push(queueOffset)
    }
    return due.length > 0
  }

  /** Whether the message was delivered, rolled or already migrated. */
  #isWrittenAgain(message: MessageView, topic: string, key: string): boolean {
    const { physicalOffset } = message
    for (const other of messagesWithKey(this.#context, SystemTopic.TIMER, key)) {
      const isLater = other.physicalOffset > physicalOffset
      if (isLater && rollTimesOf(other) > rollTimesOf(message)) return true
    }
    for (const other of messagesWithKey(this.#context, topic, key)) {
      if (other.physicalOffset > physicalOffset) return true
    }
    return false
  }

  /**
   * Undefined if the message is no longer in the log.
   * @throws CorruptLogError
   */
  #read(
    queueOffset: number,
    topic: string = SystemTopic.TIMER,
    queueId = 0,
  ): MessageView | undefined {
    const { queues, reader } = this.#context.store
    const unit = this.#unit
    if (!queues.find(topic, queueId)?.unitAt(queueOffset, unit)) return undefined
    const { physicalOffset, sizeBytes } = unit
    return this.#unlessLost(undefined, () => {
      const bytes = Buffer.allocUnsafe(sizeBytes)
      return reader.read(physicalOffset, sizeBytes, bytes, 0) ? new MessageView(bytes) : undefined
    })
  }

  /** A single replica has no peer to repair corruption from. */
  #unlessLost<T>(otherwise: T, read: () => T): T {
    return isAlone(this.#context.settings) ? orWhenCorrupt(otherwise, read) : read()
  }
}

function rollTimesOf({ properties }: Pick<MessageView, 'properties'>): number {
  return countIn(properties.get(PropertyName.TIMER_ROLL_TIMES))
}

/** Undefined for anything but a plan. */
function readPlan(body: Buffer): Plan | undefined {
  const isRange = (range: unknown): boolean =>
    Array.isArray(range) &&
    range.length === 4 &&
    range.every((field, at) => (at === 0 ? typeof field === 'string' : isCount(field)))
  try {
    const plan = JSON.parse(body.toString('utf8')) as Plan
    const hasOffsets = [plan.from, plan.end, plan.ownFrom].every((offset) => isCount(offset))
    return hasOffsets && plan.revived.every(isRange) ? plan : undefined
  } catch {
    return undefined
  }
}
