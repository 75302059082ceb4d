/**
 * Timer messages that RocketMQ's broker left waiting in a store: the first leader here writes them
 * into the timer topic once more, with the mark by which they wait here. A last message says that
 * this is done. Owns the rule that nothing is delivered twice: neither what RocketMQ delivered, nor
 * what an earlier leader here had written again when it died.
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
import type { BrokerContext } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import { encodeAgain } from '../messages/put-message.ts'
import { messagesWithKey } from '../messages/read-message.ts'
import { type ApacheTimers, readApacheTimers } from './apache-timers.ts'
import { timerTombstoneMessage } from './timer-copy.ts'

/** RocketMQ writes a message again when it has waited for so long. */
const LONGEST_WAIT_MS = 7 * 24 * 3_600_000
const READ_PER_DUTY = 256
const MAX_BATCH_MESSAGES = 64
const MAX_BATCH_BYTES = 512 * 1024
const MAX_TAKEN_BACK = 1_000_000
const RETRY_MS = 100
/** A client may have put something else between messages of this broker. */
const NEIGHBOURS = 16
const DONE_KEY = 'RINGLEDGER_TIMERS_TAKEN_OVER'

interface TakeOver {
  readonly apache: ApacheTimers
  /** Messages of the timer topic from here to `end` are still to be looked at. */
  at: number
  readonly end: number
  /** Queue offsets of those that may wait. */
  readonly found: number[]
  /** What was taken back: its time, topic and unique key. */
  readonly takenBack: Set<string>
  /** Up to here `found` is written. */
  next: number
}

export class TimerMigration implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: BrokerContext
  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  /** Undefined: there is nothing to do. */
  #takeOver: TakeOver | 'not begun' | undefined
  #isUnderWay = false
  #retryAtMs = 0
  #epoch = 0

  constructor(context: BrokerContext) {
    this.#context = context
  }

  start(): void {
    this.#epoch += 1
    this.#isUnderWay = false
    this.#takeOver = 'not begun'
    this.#retryAtMs = 0
  }

  stop(): void {
    this.#epoch += 1
    this.#takeOver = undefined
  }

  get nextMs(): number {
    const waits = this.#takeOver === undefined || this.#isUnderWay
    return waits ? Number.POSITIVE_INFINITY : this.#retryAtMs
  }

  duty(nowMs: number): boolean {
    if (this.#takeOver === undefined || this.#isUnderWay || nowMs < this.#retryAtMs) return false
    const hasWorked = orWhenCorrupt(false, () => this.#goOn(this.#takeOver))
    // What cannot be read now must not count as delivered, nor as a message of RocketMQ.
    if (!hasWorked) this.#retryAtMs = nowMs + RETRY_MS
    return hasWorked
  }

  #goOn(takeOver: TakeOver | 'not begun' | undefined): true {
    if (takeOver === undefined || takeOver === 'not begun') this.#takeOver = this.#begin()
    else if (takeOver.at < takeOver.end) this.#look(takeOver)
    else this.#write(takeOver)
    return true
  }

  #begin(): TakeOver | undefined {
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
    return { apache, at, end, found: [], takenBack: new Set(), next: 0 }
  }

  /** RocketMQ's messages come first. */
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

  #look(takeOver: TakeOver): void {
    const end = Math.min(takeOver.at + READ_PER_DUTY, takeOver.end)
    for (; takeOver.at < end; takeOver.at++) {
      const message = this.#read(takeOver.at)
      const outMs = message?.properties.get(PropertyName.TIMER_OUT_MS)
      if (message === undefined || outMs === undefined) continue
      const takenBack = message.properties.get(PropertyName.TIMER_DEL_UNIQKEY)
      if (takenBack !== undefined) {
        if (takeOver.takenBack.size < MAX_TAKEN_BACK) takeOver.takenBack.add(outMs + takenBack)
      } else if (!takeOver.apache.hasDelivered(takeOver.at, Number(outMs))) {
        takeOver.found.push(takeOver.at)
      }
    }
  }

  /** The next ones in one piece, or the message that ends it all. */
  #write(takeOver: TakeOver): void {
    const { found } = takeOver
    const copies: Buffer[] = []
    let sizeBytes = 0
    let { next } = takeOver
    while (next < found.length && copies.length < MAX_BATCH_MESSAGES) {
      const copy = this.#copyOf(found[next] as number, takeOver)
      next += 1
      if (copy === undefined) continue
      copies.push(copy)
      sizeBytes += copy.length
      if (sizeBytes >= MAX_BATCH_BYTES) break
    }
    const isLast = copies.length === 0 && next >= found.length
    if (isLast) copies.push(timerTombstoneMessage(this.#context, takeOver.end - 1, DONE_KEY))
    if (copies.length === 0) {
      takeOver.next = next
      return
    }
    this.#append(Buffer.concat(copies), () => {
      takeOver.next = next
      if (!isLast) return
      this.#takeOver = undefined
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
        this.#isUnderWay = false
        if (results.every(({ ok }) => ok)) onStored()
        else tryLater()
      })
    this.#isUnderWay = isAccepted
    if (!isAccepted) tryLater()
  }

  #copyOf(queueOffset: number, { takenBack }: TakeOver): Buffer | undefined {
    const message = this.#read(queueOffset)
    if (message === undefined) return undefined
    const properties = new Map(message.properties)
    const outMs = properties.get(PropertyName.TIMER_OUT_MS) ?? ''
    const key = properties.get(PropertyName.UNIQ_KEY) ?? ''
    const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
    if (takenBack.has(`${outMs}${topic}+${key}`) || takenBack.has(outMs + key)) return undefined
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

  /** Delivered, or in the timer topic once more because it waits for long or was taken over. */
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

  /** Undefined: the log does not have it any more. @throws CorruptLogError */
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

  /** Nobody repairs what is damaged on a node that is alone. */
  #unlessLost<T>(otherwise: T, read: () => T): T {
    return isAlone(this.#context.settings) ? orWhenCorrupt(otherwise, read) : read()
  }
}

function rollTimesOf({ properties }: StoredMessage): number {
  return Number(properties.get(PropertyName.TIMER_ROLL_TIMES) ?? 0)
}
