/**
 * The messages of the clients that follow routes. Owns the promises across broker groups: every
 * acknowledged message reaches every consumer group, a key keeps its order and, except
 * during scaling, its queue, and a broker group that `drain` has called empty delivers nothing new.
 */
import { ensure } from '../../failure.ts'
import type { BrokerGroup } from '../broker-group.ts'
import type { Model, Shared } from '../environment.ts'
import { ROUTED } from '../history.ts'
import { mayAbandon } from '../settings.ts'

/** Each is ordered in another way, except the first. */
export const Routed = {
  PLAIN: 'Plain',
  MARKED: 'Marked',
  LISTED: 'Listed',
  FIFO: 'Sequenced',
  LITE: 'Chats',
} as const
/** In the seeds that have a history. */
export const WITH_HISTORY: readonly string[] = Object.values(Routed).filter(
  (one) => one !== Routed.LITE,
)
/** Has its own clients and deliveries, because scaling must never move its keys. */
export const STATIC_TOPIC = 'Fixed'
export const Readers = {
  PULL: 'Pulling',
  POP: 'Popping',
  GRPC: 'Receiving',
  FIFO: 'InSequence',
  LITE: 'Chatting',
  LOCKING: 'InTurn',
} as const
export const READERS_OF: Readonly<Record<string, readonly string[]>> = {
  [Routed.PLAIN]: [Readers.PULL, Readers.POP, Readers.GRPC],
  [Routed.MARKED]: [Readers.PULL],
  [Routed.LISTED]: [Readers.PULL],
  [Routed.FIFO]: [Readers.FIFO],
  [Routed.LITE]: [Readers.LITE],
  [STATIC_TOPIC]: [Readers.LOCKING, Readers.GRPC],
}
const UNORDERED_READERS: readonly string[] = [Readers.POP, Readers.GRPC]
const FAR_AHEAD_MS = 60_000

export interface Message {
  /** Also its body. */
  readonly name: string
  readonly topic: string
  readonly kind: string
  /** The message of the same key that was acknowledged before this one was sent. */
  readonly previous: Message | undefined
  /** By broker group: it is stored behind this position, if at all. */
  readonly floors: readonly number[]
  /** The value of `switches` before it was sent. */
  readonly switches: number
  readonly reached: Set<string>
  /** The readers that may have started behind it. */
  readonly precedes: Set<string>
  /** Where it was first delivered from. */
  queue?: string
  isAcknowledged: boolean
  /** An attempt had no definite outcome, and can take effect much later. */
  isUncertain: boolean
  /** Its producer had an outdated route, or one that lacked a broker group: no order is promised. */
  hadBadRoute: boolean
  /** `tried`: it may or may not be delivered. */
  recall?: 'tried' | 'done'
  /** A broker whose clock was far ahead may have scheduled it for after the end of the run. */
  isPostponed?: boolean
}

export class Deliveries implements Model {
  /** The names of the broker groups that `drain` has called empty. */
  readonly drained: Set<string> = new Set()
  /** Counts the starts and ends of scaling steps, so it is odd while keys may move. */
  switches = 0
  /** Messages whose move to the dead-letter queue of `Readers.GRPC` was acknowledged. */
  deadLetters = 0
  readonly #world: Shared
  readonly #groups: readonly BrokerGroup[]
  readonly #messages = new Map<string, Message>()
  /** The readers for which a gRPC receive was served, each with the topic. */
  readonly #started = new Set<string>()

  constructor(world: Shared, groups: readonly BrokerGroup[]) {
    this.#world = world
    this.#groups = groups
  }

  create(topic: string, kind: string, previous?: Message): Message {
    const name = `${ROUTED}${topic}-${kind}-${this.#messages.size}`
    const floors = this.#groups.map(({ history }) => history.appliedPosition)
    const outcome = { isAcknowledged: false, isUncertain: false, hadBadRoute: false }
    const message = {
      name,
      topic,
      kind,
      previous,
      floors,
      switches: this.switches,
      reached: new Set<string>(),
      precedes: new Set<string>(),
      ...outcome,
    }
    this.#messages.set(name, message)
    return message
  }

  named(name: string): Message {
    const message = this.#messages.get(name)
    ensure(message !== undefined, `nobody has sent ${name}`)
    return message
  }

  /** A relative delay counts from the broker's clock. Call when the send is acknowledged. */
  onDelayStored(message: Message, sentMs: number): void {
    message.isPostponed = this.#groups.some(({ clocks }) => clocks.aheadMs(sentMs) > FAR_AHEAD_MS)
  }

  onDelivered(reader: string, name: string, brokerName: string, queueId = 0): void {
    const message = this.named(name)
    ensure(READERS_OF[message.topic]?.includes(reader) === true, `${reader} gets ${name}`)
    ensure(message.kind !== 'rollback', `${name} is delivered although it was rolled back`)
    ensure(message.recall !== 'done', `${name} is delivered although it was recalled`)
    if (message.reached.has(reader)) return
    message.reached.add(reader)
    this.#world.say(reader, `gets ${name} from ${brokerName}`)
    this.#world.count('routedDeliveries')
    // docs/concepts/delivery.md: "While a broker group has no leader, remoting producers leave it
    // out and move keys"
    // docs/operate/grow.md: "or for a producer that does not refresh its route within 30 s"
    if (message.hadBadRoute) return
    // docs/concepts/delivery.md: "timeout, connection reset, `SYSTEM_ERROR` (1), or the remark
    // `LEADERSHIP_LOST` | unknown"
    const isLate = this.drained.has(brokerName) && !message.isUncertain
    ensure(!isLate, `${reader} gets ${name} from ${brokerName}, which drain has called empty`)
    // docs/concepts/delivery.md: "The consumer is orderly"
    if (UNORDERED_READERS.includes(reader)) return
    if (message.previous !== undefined) this.#world.count('orderChecks')
    message.queue = `${brokerName}/${queueId}`
    this.#checkQueue(message)
    for (let earlier = message.previous; earlier !== undefined; earlier = earlier.previous) {
      const isOvertaken = !earlier.hadBadRoute && this.#isOwed(earlier, reader)
      ensure(!isOvertaken, `${name} overtakes ${earlier.name} in ${message.topic}`)
    }
  }

  /**
   * docs/concepts/delivery.md: without an offset, a consumer group "starts at the first message if
   * the queue ... has only recent messages", and otherwise at its end.
   */
  onServed(reader: string, topic: string, brokerName: string): void {
    if (reader === Readers.LITE || this.#started.has(`${reader} ${topic}`)) return
    this.#started.add(`${reader} ${topic}`)
    if (this.#groups.find(({ name }) => name === brokerName)?.history.deletedBelow === 0) return
    for (const one of this.#messages.values()) if (one.topic === topic) one.precedes.add(reader)
  }

  missing(): string | undefined {
    for (const message of this.#messages.values()) {
      const reader = READERS_OF[message.topic]?.find((one) => this.#isOwed(message, one))
      if (reader) return `${message.name} was acknowledged, but never reaches ${reader}`
    }
    const stored = this.#groups.reduce((sum, { history }) => {
      return sum + history.unitsOf(`%DLQ%${Readers.GRPC}`, 0).length
    }, 0)
    return stored < this.deadLetters
      ? `${this.deadLetters - stored} dead letters are lost`
      : undefined
  }

  /** A key that moves is an error even if its consumers happen to be fast enough. */
  #checkQueue({ name, queue, previous }: Message): void {
    // A key must return to its queue after the messages that had a bad route.
    while (previous !== undefined && previous.queue === undefined) previous = previous.previous
    if (previous === undefined || previous.switches !== this.switches) return
    // docs/operate/grow.md: "`--ordered` moves the ordered ones"
    const mayMove = this.switches % 2 === 1
    ensure(mayMove || previous.queue === queue, `${name} moves from ${previous.queue} to ${queue}`)
  }

  #isOwed(message: Message, reader: string): boolean {
    const { name, isAcknowledged, kind, reached, floors, recall, isPostponed } = message
    // docs/concepts/delivery.md: "a producer can cancel (recall) a scheduled message"
    // docs/guarantees.md: "are due at a time of day, fixed by the leader's clock when they were
    // sent"
    if (!isAcknowledged || kind === 'rollback' || recall || isPostponed) return false
    if (reached.has(reader) || message.precedes.has(reader)) return false
    return this.#groups.every(({ history, scenario }, at) => {
      // docs/concepts/delivery.md: "After 15 checks (`transactionCheckMax`) the message moves to
      // `TRANS_CHECK_MAX_TIME_TOPIC`"
      if (history.abandoned.has(name) && mayAbandon(scenario)) return false
      // docs/operate/history.md: "Pending delayed messages, open transactions and retries that are
      // not due yet must fit the local disk."
      const needsLog = kind === 'commit'
      if (scenario.tiering && WITH_HISTORY.includes(message.topic) && !needsLog) return true
      // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
      // period"
      return history.deletedBelow <= (floors[at] as number)
    })
  }
}
