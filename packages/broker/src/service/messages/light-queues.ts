/**
 * Puts messages into light queues (LMQ). A message names them in INNER_MULTI_DISPATCH; here it gets
 * INNER_MULTI_QUEUE_OFFSET, its offset in each, from which every node builds these queues. Owns the
 * invariants: no two messages of a light queue get the same offset; there are never more light
 * queues than the settings allow. An offset whose message could not be stored may stay empty.
 */
import {
  isRetryTopic,
  LIGHT_TOPIC_PREFIX,
  PropertyName,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import { hasLightQueues, type NodeSettings } from '../../settings/node-settings.ts'
import type { StateRecord } from '../../state/records.ts'
import { LIGHT_MARK } from '../../state/timer-marks.ts'
import type { BrokerService } from '../context/broker-service.ts'
import { RequestError } from '../context/request.ts'
import type { StoreView } from '../context/store-view.ts'
import type { Topics } from '../topics/topics.ts'

const SEPARATOR = ','
/** The name becomes a directory, and a part of keys with `@` in them. */
const NAME = /^%LMQ%[^/@\p{Cc}]+$/u
const MAX_NAME_BYTES = 255
/** An offset and a separator. */
const MAX_PLACE_BYTES = 17
const SYSTEM_PREFIX = 'rmq_sys_'

interface Dispatched {
  readonly topic: string
  readonly properties: Map<string, string>
  preparedTransactionOffset?: number
}

/** The next offset of one light queue, as far as this leader has given them. */
interface Counter {
  next: number
  /** Behind the last message that is stored for sure. */
  stored: number
  underWay: number
}

/** The places of one message, which are its own once it was handed to the log. */
export interface LightOffsets {
  take(): void
  /** After `take`: what became of the message. */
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
  readonly #parts: LightQueuesDependencies
  #counters = new Map<string, Counter>()
  /** Deleted queues that have a counter, with the end of the log at their deletion. */
  readonly #deleted = new Map<string, number>()
  /** All light queues there are; undefined: not counted yet. */
  #names: Set<string> | undefined

  constructor(parts: LightQueuesDependencies) {
    this.#parts = parts
  }

  get isOn(): boolean {
    return hasLightQueues(this.#parts.settings)
  }

  /** How many light queues there are. */
  get count(): number {
    this.#names ??= this.#countNames()
    return this.#names.size
  }

  /** Also of those whose first message is on its way. */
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
    const { dispatchedPosition, queues } = this.#parts.store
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
    if (this.#counters.get(record.topic)?.underWay === 0) {
      this.#deleted.set(record.topic, this.#parts.store.appendedPosition)
    }
  }

  onReplaced(): void {
    this.#names = undefined
  }

  /**
   * False: it is no name of a light queue, or there are as many as there may be. While light queues
   * were off, such a name may have become that of an ordinary topic, which it stays.
   */
  admits(name: string): boolean {
    if (!isLightName(name) || this.#parts.topics.get(name) !== undefined) return false
    this.#names ??= this.#countNames()
    if (this.#names.has(name)) return true
    if (this.#names.size >= this.#parts.settings.maxLmqConsumeQueueNum) return false
    this.#names.add(name)
    return true
  }

  /** Whether a message is on its way to this queue. */
  awaitsMessage(name: string): boolean {
    const counter = this.#counters.get(name)
    if (counter === undefined) return false
    return counter.underWay > 0 || counter.stored > this.#parts.store.queues.maxOffset(name, 0)
  }

  /** @throws RequestError when the message needs a light queue more than there may be. */
  check({ topic, properties }: Dispatched): void {
    for (const name of this.#wanted(topic, properties)) {
      if (!isLightName(name) || this.admits(name)) continue
      const { settings, topics } = this.#parts
      const reason =
        topics.get(name) === undefined
          ? `[LMQ_CONSUME_QUEUE_NUM_EXCEEDED] there are ${settings.maxLmqConsumeQueueNum} light queues, as many as maxLmqConsumeQueueNum allows`
          : 'there is an ordinary topic of this name'
      throw new RequestError(
        ResponseCode.SYSTEM_ERROR,
        `${name} cannot be a light queue: ${reason}`,
      )
    }
  }

  /**
   * Writes the message's offsets into its properties. It must be handed to the log before the next
   * call. Undefined when it is in no light queue.
   */
  place(message: Dispatched): LightOffsets | undefined {
    const names = this.#wanted(message.topic, message.properties)
    if (names.length === 0) return undefined
    const counters = names.map((name) => (this.admits(name) ? this.#counterOf(name) : undefined))
    const places = counters.map((counter) => counter?.next ?? '')
    message.properties.set(PropertyName.INNER_MULTI_QUEUE_OFFSET, places.join(SEPARATOR))
    message.preparedTransactionOffset ??= LIGHT_MARK
    return placesIn(new Set(counters.filter((counter) => counter !== undefined)))
  }

  /** Room for the offsets that a message gets when it does not wait any more. */
  laterBytes({ topic, properties }: Dispatched): number {
    const names = properties.get(PropertyName.INNER_MULTI_DISPATCH)
    if (!names || !this.isOn || isShownElsewhere(topic) || isRetryTopic(topic)) return 0
    const count = names.split(SEPARATOR).length
    return PropertyName.INNER_MULTI_QUEUE_OFFSET.length + 2 + count * MAX_PLACE_BYTES
  }

  #wanted(topic: string, properties: ReadonlyMap<string, string>): string[] {
    const names = properties.get(PropertyName.INNER_MULTI_DISPATCH)
    return names && this.isOn && isShownElsewhere(topic) ? names.split(SEPARATOR) : []
  }

  #counterOf(name: string): Counter {
    this.#deleted.delete(name)
    let counter = this.#counters.get(name)
    if (counter === undefined) {
      const next = this.#parts.store.queues.maxOffset(name, 0)
      counter = { next, stored: next, underWay: 0 }
      this.#counters.set(name, counter)
    }
    return counter
  }

  #countNames(): Set<string> {
    const names = new Set(this.#counters.keys())
    this.#parts.store.queues.forEachEnd((topic) => {
      if (topic.startsWith(LIGHT_TOPIC_PREFIX)) names.add(topic)
    })
    return names
  }
}

function placesIn(counters: ReadonlySet<Counter>): LightOffsets {
  const offsets = Array.from(counters, ({ next }) => next)
  return {
    take() {
      for (const counter of counters) {
        counter.next += 1
        counter.underWay += 1
      }
    },
    settle(isStored) {
      let at = 0
      for (const counter of counters) {
        const end = (offsets[at++] as number) + 1
        if (isStored) counter.stored = Math.max(counter.stored, end)
        counter.underWay -= 1
        if (counter.underWay === 0) counter.next = counter.stored
      }
    },
  }
}

function isLightName(name: string): boolean {
  return NAME.test(name) && Buffer.byteLength(name) <= MAX_NAME_BYTES
}

/** As in RocketMQ, a message is not in light queues while it waits, nor when it is tried again. */
function isShownElsewhere(topic: string): boolean {
  const isWaiting = topic === SystemTopic.SCHEDULE || topic === SystemTopic.TRANS_HALF
  return !isWaiting && !isRetryTopic(topic) && !topic.startsWith(SYSTEM_PREFIX)
}
