/**
 * Migrates the pending timer messages of an Apache RocketMQ store: the first leader rewrites them
 * to the timer topic with this broker's waiting mark, and a final message records completion.
 * Invariant: nothing is delivered twice, neither a message that RocketMQ delivered nor one that an
 * earlier leader rewrote before it failed.
 */
import {
  type ConsumeQueueUnit,
  decodeMessage,
  PropertyName,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import { isAlone } from '../../settings/node-settings.ts'
import { timerMark } from '../../state/timer-marks.ts'
import { orWhenCorrupt } from '../../store/log/log-files.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { Needs } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import { encodeAgain } from '../messages/put-message.ts'
import { messagesWithKey } from '../messages/read-message.ts'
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
const DONE_KEY = 'RINGLEDGER_TIMERS_TAKEN_OVER'

interface Migration {
  readonly apache: ApacheTimers
  /** Offsets of the timer topic from here to `end` remain to be scanned. */
  at: number
  readonly end: number
  /** Queue offsets of messages that may be pending. */
  readonly found: number[]
  /** Cancelled messages, by time, topic and unique key. */
  readonly cancelled: Set<string>
  /** The index in `found` of the next message to write. */
  next: number
}

type TimerMigrationContext = Needs<
  'clock' | 'log' | 'port' | 'settings' | 'store' | 'storeHost' | 'topics'
>

export class TimerMigration implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: TimerMigrationContext
  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  /** Undefined: there is nothing to do. */
  #migration: Migration | 'not begun' | undefined
  #isInFlight = false
  #retryAtMs = 0
  #epoch = 0

  constructor(context: TimerMigrationContext) {
    this.#context = context
  }

  start(): void {
    this.#epoch += 1
    this.#isInFlight = false
    this.#migration = 'not begun'
    this.#retryAtMs = 0
  }

  stop(): void {
    this.#epoch += 1
    this.#migration = undefined
  }

  get nextMs(): number {
    const waits = this.#migration === undefined || this.#isInFlight
    return waits ? Number.POSITIVE_INFINITY : this.#retryAtMs
  }

  duty(nowMs: number): boolean {
    if (this.#migration === undefined || this.#isInFlight || nowMs < this.#retryAtMs) return false
    const hasWorked = orWhenCorrupt(false, () => this.#advance(this.#migration))
    // An unreadable message must count neither as delivered nor as written by RocketMQ.
    if (!hasWorked) this.#retryAtMs = nowMs + RETRY_MS
    return hasWorked
  }

  #advance(migration: Migration | 'not begun' | undefined): true {
    if (migration === undefined || migration === 'not begun') this.#migration = this.#begin()
    else if (migration.at < migration.end) this.#scan(migration)
    else this.#write(migration)
    return true
  }

  #begin(): Migration | undefined {
    const { store, settings } = this.#context
    const queue = store.queues.find(SystemTopic.TIMER, 0)
    if (queue === undefined) return undefined
    const end = this.#firstOfOurs(queue.minOffset, queue.maxOffset)
    if (end <= queue.minOffset || !queue.unitAt(end - 1, this.#unit)) return undefined
    for (const _ of messagesWithKey(this.#context, SystemTopic.TIMER, DONE_KEY)) return undefined
    const timeOf = (physicalOffset: number, sizeBytes: number): number =>
      store.reader.storeTimestampAt(physicalOffset, sizeBytes)
    const newestMs = timeOf(this.#unit.physicalOffset, this.#unit.sizeBytes)
    const at = queue.offsetByTime(newestMs - LONGEST_WAIT_MS, 'lower', timeOf)
    const apache = readApacheTimers(settings.storePathRootDir)
    return { apache, at, end, found: [], cancelled: new Set(), next: 0 }
  }

  /** Finds the first message that this broker wrote. RocketMQ's messages all precede it. */
  #firstOfOurs(first: number, end: number): number {
    const nextOfOurs = (from: number): number => {
      for (let at = from; at < Math.min(from + NEIGHBOURS, end); at++) {
        if ((this.#read(at)?.preparedTransactionOffset ?? 0) !== 0) return at
      }
      return end
    }
    let low = first
    let high = end
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (nextOfOurs(middle) < end) high = middle
      else low = middle + 1
    }
    return nextOfOurs(low)
  }

  #scan(migration: Migration): void {
    const end = Math.min(migration.at + READ_PER_DUTY, migration.end)
    for (; migration.at < end; migration.at++) {
      const message = this.#read(migration.at)
      const outMs = message?.properties.get(PropertyName.TIMER_OUT_MS)
      if (message === undefined || outMs === undefined) continue
      const cancelled = message.properties.get(PropertyName.TIMER_DEL_UNIQKEY)
      if (cancelled !== undefined) {
        if (migration.cancelled.size < MAX_CANCELLED) migration.cancelled.add(outMs + cancelled)
      } else if (!migration.apache.hasDelivered(migration.at, Number(outMs))) {
        migration.found.push(migration.at)
      }
    }
  }

  /** Writes the next batch of copies, or the completion message. */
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
    const isLast = copies.length === 0 && next >= found.length
    if (isLast) copies.push(timerTombstoneMessage(this.#context, migration.end - 1, DONE_KEY))
    if (copies.length === 0) {
      migration.next = next
      return
    }
    this.#append(Buffer.concat(copies), () => {
      migration.next = next
      if (!isLast) return
      this.#migration = undefined
      this.#context.log(`migration: scanned ${found.length} timer messages of RocketMQ's broker`)
    })
  }

  #append(messages: Buffer, onStored: () => void): void {
    const { port, topics, clock } = this.#context
    const slot = topics.slotOf(SystemTopic.TIMER, 0)
    const epoch = this.#epoch
    const tryLater = (): void => {
      this.#retryAtMs = clock.monotonicMs() + RETRY_MS
    }
    const isAccepted =
      slot >= 0 &&
      port.appendBatch(slot, messages, (results) => {
        if (epoch !== this.#epoch) return
        this.#isInFlight = false
        if (results.every(({ ok }) => ok)) onStored()
        else tryLater()
      })
    this.#isInFlight = isAccepted
    if (!isAccepted) tryLater()
  }

  #copyOf(queueOffset: number, { cancelled }: Migration): Buffer | undefined {
    const message = this.#read(queueOffset)
    if (message === undefined) return undefined
    const properties = new Map(message.properties)
    const outMs = properties.get(PropertyName.TIMER_OUT_MS) ?? ''
    const key = properties.get(PropertyName.UNIQ_KEY) ?? ''
    const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
    if (cancelled.has(`${outMs}${topic}+${key}`) || cancelled.has(outMs + key)) return undefined
    const isWrittenAgain = (): boolean => key !== '' && this.#isWrittenAgain(message, topic, key)
    if (this.#unlessLost(false, isWrittenAgain)) return undefined
    properties.set(PropertyName.TIMER_ROLL_TIMES, String(rollTimesOf(message) + 1))
    try {
      return encodeAgain(this.#context, {
        ...message,
        topic: SystemTopic.TIMER,
        queueId: 0,
        properties,
        preparedTransactionOffset: timerMark(true, -1),
      })
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      this.#context.log(
        `dropped timer message ${queueOffset}: ${error.message}`,
        'timer.message_dropped',
        { queueOffset },
      )
      return undefined
    }
  }

  /** Whether the message was delivered, rolled or already migrated. */
  #isWrittenAgain(message: StoredMessage, topic: string, key: string): boolean {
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
  #read(queueOffset: number): StoredMessage | undefined {
    const { queues, reader } = this.#context.store
    const unit = this.#unit
    if (!queues.find(SystemTopic.TIMER, 0)?.unitAt(queueOffset, unit)) return undefined
    const { physicalOffset, sizeBytes } = unit
    return this.#unlessLost(undefined, () => {
      const bytes = Buffer.allocUnsafe(sizeBytes)
      return reader.read(physicalOffset, sizeBytes, bytes, 0) ? decodeMessage(bytes, 0) : undefined
    })
  }

  /** A single replica has no peer to repair corruption from. */
  #unlessLost<T>(otherwise: T, read: () => T): T {
    return isAlone(this.#context.settings) ? orWhenCorrupt(otherwise, read) : read()
  }
}

function rollTimesOf({ properties }: StoredMessage): number {
  return Number(properties.get(PropertyName.TIMER_ROLL_TIMES) ?? 0)
}
