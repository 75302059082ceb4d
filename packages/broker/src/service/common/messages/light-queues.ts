/**
 * Assigns offsets in light queues (LMQ). A message names its queues in INNER_MULTI_DISPATCH and
 * gets its offset in each as INNER_MULTI_QUEUE_OFFSET, from which every replica builds the queues.
 * Invariants: offsets in a light queue are unique; a send that would exceed the limit of light
 * queues is rejected. A failed write may leave a gap.
 */

import { assert } from '@ringledger/base'
import type { Properties, ReadonlyProperties } from '@ringledger/protocol'
import {
  isRetryTopic,
  LIGHT_TOPIC_PREFIX,
  PropertyName,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import { hasLightQueues, type NodeSettings } from '@ringledger/settings'
import { LIGHT_MARK, type StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../context/broker-service.ts'
import { RequestError } from '../context/request.ts'
import type { StoreView } from '../context/store-view.ts'
import type { Topics } from '../topics/topics.ts'

const SEPARATOR = ','
/** The name becomes a directory. */
const NAME = /^%LMQ%[^/\\\p{Cc}]+$/u
const MAX_NAME_BYTES = 255
/** An offset and a separator. */
const MAX_OFFSET_BYTES = 17
const SYSTEM_PREFIX = 'rmq_sys_'

interface Dispatched {
  readonly topic: string
  readonly properties: Properties
  preparedTransactionOffset?: number | undefined
}

/** Offset allocation for one light queue on this leader. */
interface Counter {
  next: number
  /** The offset after the last message that is known to be stored. */
  stored: number
  inFlight: number
}

/** The offsets of one message. `take` reserves them once the log has accepted the append. */
export interface LightOffsets {
  take(): void
  /** Reports the outcome of the append, after `take`. */
  settle(isStored: boolean): void
}

export interface LightQueuesDependencies {
  readonly settings: NodeSettings
  readonly store: Pick<StoreView, 'appendedPosition' | 'dispatchedPosition' | 'queues'>
  readonly topics: Pick<Topics, 'get'>
}

export class LightQueues implements BrokerService {
  readonly runsOn = 'leader'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #dependencies: LightQueuesDependencies
  #counters = new Map<string, Counter>()
  /** Deleted queues that have a counter, with the end of the log at their deletion. */
  readonly #deleted = new Map<string, number>()
  /** All existing light queues; undefined until first needed. */
  #names: Set<string> | undefined

  constructor(dependencies: LightQueuesDependencies) {
    this.#dependencies = dependencies
  }

  get isOn(): boolean {
    return hasLightQueues(this.#dependencies.settings)
  }

  /** How many light queues there are. */
  get count(): number {
    this.#names ??= this.#countNames()
    return this.#names.size
  }

  /** Includes queues whose first message is still in flight. */
  names(): Iterable<string> {
    this.#names ??= this.#countNames()
    return this.#names
  }

  /** The queues have everything that earlier leaders wrote. */
  start(): void {
    this.#counters = new Map()
    this.#deleted.clear()
    this.#names = undefined
  }

  /** Frees the quota of deleted queues, unless a message followed the deletion in the log. */
  duty(): boolean {
    if (this.#deleted.size === 0) return false
    const { dispatchedPosition, queues } = this.#dependencies.store
    for (const [name, position] of this.#deleted) {
      if (position > dispatchedPosition) break
      this.#deleted.delete(name)
      if (queues.maxOffset(name, 0) > 0) continue
      this.#counters.delete(name)
      this.#names?.delete(name)
    }
    return false
  }

  onRecord(record: StateRecord): void {
    if (record.kind !== 'deleteTopic') return
    this.#names = undefined
    this.#deleted.delete(record.topic)
    if (this.#counters.get(record.topic)?.inFlight === 0) {
      this.#deleted.set(record.topic, this.#dependencies.store.appendedPosition)
    }
  }

  checkInvariants(): void {
    for (const { next, stored, inFlight } of this.#counters.values()) {
      assert(inFlight >= 0 && stored <= next, 'no offset of a light queue is assigned twice')
      assert(inFlight > 0 || stored === next, 'failed writes give their offsets back')
    }
  }

  onReplaced(): void {
    this.#names = undefined
  }

  /** An ordinary topic that got such a name while light queues were disabled stays ordinary. */
  isValid(name: string): boolean {
    const isName = this.#counters.has(name) || isLightName(name)
    return isName && this.#dependencies.topics.get(name) === undefined
  }

  /** False for an invalid name, or a new one at the limit. Only a message uses up capacity. */
  hasCapacityFor(name: string): boolean {
    if (!this.isValid(name)) return false
    this.#names ??= this.#countNames()
    const { maxLmqConsumeQueueNum } = this.#dependencies.settings
    return this.#names.has(name) || this.#names.size < maxLmqConsumeQueueNum
  }

  /** The same, and counts the queue. */
  admits(name: string): boolean {
    if (!this.hasCapacityFor(name)) return false
    this.#names?.add(name)
    return true
  }

  /** The light queues that this message would create, for `release`. */
  newNames({ properties }: Dispatched): string[] {
    const wanted = this.isOn ? properties.get(PropertyName.INNER_MULTI_DISPATCH) : undefined
    if (!wanted) return []
    this.#names ??= this.#countNames()
    return splitNames(wanted).filter((name) => !this.#names?.has(name))
  }

  /** Their first message was rejected. */
  release(names: readonly string[]): void {
    for (const name of names) {
      const { inFlight = 0, stored = 0 } = this.#counters.get(name) ?? {}
      if (inFlight > 0 || stored > 0) continue
      this.#counters.delete(name)
      this.#names?.delete(name)
    }
  }

  /** Whether a message for this queue is in flight or not dispatched yet. */
  awaitsMessage(name: string): boolean {
    const counter = this.#counters.get(name)
    if (counter === undefined) return false
    return (
      counter.inFlight > 0 || counter.stored > this.#dependencies.store.queues.maxOffset(name, 0)
    )
  }

  /** @throws RequestError when one of the message's light queues cannot be created. */
  check({ topic, properties }: Dispatched): void {
    for (const name of this.#wanted(topic, properties)) {
      if (!name.startsWith(LIGHT_TOPIC_PREFIX) || this.admits(name)) continue
      if (!isLightName(name)) {
        throw new RequestError(
          ResponseCode.MESSAGE_ILLEGAL,
          `${name} cannot be a light queue: a name must continue after ${LIGHT_TOPIC_PREFIX}, with at most ${MAX_NAME_BYTES} bytes in all, and no slash, backslash or control character`,
        )
      }
      const { settings, topics } = this.#dependencies
      const reason =
        topics.get(name) === undefined
          ? `[LMQ_CONSUME_QUEUE_NUM_EXCEEDED] the limit of ${settings.maxLmqConsumeQueueNum} light queues (maxLmqConsumeQueueNum) is reached`
          : 'an ordinary topic with this name exists'
      throw new RequestError(
        ResponseCode.SYSTEM_ERROR,
        `${name} cannot be a light queue: ${reason}`,
      )
    }
  }

  /** The same, but uses up no capacity, because the transaction may be rolled back. */
  checkHalf(message: Dispatched): void {
    const names = this.newNames(message)
    try {
      this.check(message)
    } finally {
      this.release(names)
    }
  }

  /**
   * Writes the message's offsets into its properties. Append the message before the next call.
   * Returns undefined if it is in no light queue.
   */
  place(message: Dispatched): LightOffsets | undefined {
    const names = this.#wanted(message.topic, message.properties)
    if (names.length === 0) return undefined
    const offsets = new ReservedOffsets()
    let text: string | undefined
    for (const name of names) {
      // The limit applied to its send. A message that has waited since then was acknowledged.
      const offset = this.isValid(name) ? offsets.add(this.#counterOf(name)) : ''
      text = text === undefined ? `${offset}` : text + SEPARATOR + offset
    }
    message.properties.set(PropertyName.INNER_MULTI_QUEUE_OFFSET, text ?? '')
    message.preparedTransactionOffset ??= LIGHT_MARK
    return offsets
  }

  /** Bytes to reserve for the offsets that a delayed or half message gets on delivery. */
  laterBytes({ topic, properties }: Dispatched): number {
    const names = properties.get(PropertyName.INNER_MULTI_DISPATCH)
    if (!names || !this.isOn || isShownElsewhere(topic) || isRetryTopic(topic)) return 0
    const count = names.split(SEPARATOR).length
    return PropertyName.INNER_MULTI_QUEUE_OFFSET.length + 2 + count * MAX_OFFSET_BYTES
  }

  #wanted(topic: string, properties: ReadonlyProperties): string[] {
    const names = properties.get(PropertyName.INNER_MULTI_DISPATCH)
    return names && this.isOn && isShownElsewhere(topic) ? splitNames(names) : []
  }

  #counterOf(name: string): Counter {
    this.#deleted.delete(name)
    let counter = this.#counters.get(name)
    if (counter === undefined) {
      const next = this.#dependencies.store.queues.maxOffset(name, 0)
      counter = { next, stored: next, inFlight: 0 }
      this.#counters.set(name, counter)
      this.#names?.add(name)
    }
    return counter
  }

  #countNames(): Set<string> {
    const names = new Set(this.#counters.keys())
    this.#dependencies.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
      if (maxOffset > 0 && topic.startsWith(LIGHT_TOPIC_PREFIX)) names.add(topic)
    })
    return names
  }
}

class ReservedOffsets implements LightOffsets {
  readonly #reserved: { readonly counter: Counter; readonly end: number }[] = []

  /** A queue that is named twice gets the same offset twice. */
  add(counter: Counter): number {
    this.#reserved.push({ counter, end: counter.next + 1 })
    return counter.next
  }

  take(): void {
    for (const { counter, end } of this.#reserved) {
      counter.next = end
      counter.inFlight += 1
    }
  }

  settle(isStored: boolean): void {
    for (const { counter, end } of this.#reserved) {
      if (isStored) counter.stored = Math.max(counter.stored, end)
      counter.inFlight -= 1
      if (counter.inFlight === 0) counter.next = counter.stored
    }
  }
}

/** Most messages name one queue, and `split` is slow even then. */
function splitNames(names: string): string[] {
  return names.includes(SEPARATOR) ? names.split(SEPARATOR) : [names]
}

function isLightName(name: string): boolean {
  return NAME.test(name) && Buffer.byteLength(name) <= MAX_NAME_BYTES
}

/** As in RocketMQ, delayed messages, half messages and retries are not in light queues. */
function isShownElsewhere(topic: string): boolean {
  const isWaiting = topic === SystemTopic.SCHEDULE || topic === SystemTopic.TRANS_HALF
  return !isWaiting && !isRetryTopic(topic) && !topic.startsWith(SYSTEM_PREFIX)
}
