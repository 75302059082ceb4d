/**
 * What consumers in key order have seen of one queue. Owns the promises that a key has one holder,
 * that its messages arrive in order, and that an acknowledged one does not return.
 */
import { ensure } from '../../failure.ts'
import type { Environment } from '../environment.ts'
import { TOLERANCE_MS } from '../history.ts'

export interface Keyed {
  /** Its first letter is its key. */
  readonly name: string
  readonly offset: number
  readonly deliveries: Delivery[]
  /** An operator has asked to make it a dead letter. */
  isGivenUp?: true
}

export interface Delivery {
  readonly askedMs: number
  readonly receivedMs: number
  /** Nobody else may get its key before. */
  heldUntilMs: number
  /** `sent`: it may have taken effect. `timely`: it has. */
  ack?: 'sent' | 'timely'
  /** Its consumer has given it back, so its key only waits for the retry. */
  hasFailed?: true
  /** When the broker confirmed its acknowledgement or its failure. */
  endedMs?: number
}

export class KeyLedger {
  readonly queueId: number
  readonly #world: Environment
  readonly #topic: string
  readonly #messages = new Map<number, Keyed>()
  /** Deliveries that were received before the last successful reset began must be repeated. */
  #replayedFromMs = 0
  /** No reset takes effect after this time. */
  #stableFromMs = 0
  #hasUnansweredReset = false

  constructor(world: Environment, topic: string, queueId: number) {
    this.#world = world
    this.#topic = topic
    this.queueId = queueId
  }

  /** From the response to its send, or from a delivery. */
  note(name: string, offset: number): Keyed {
    const message = this.#messages.getOrInsert(offset, { name, offset, deliveries: [] })
    ensure(message.name === name, `${name} has the offset of ${message.name}`)
    return message
  }

  /** The messages that must still be delivered. */
  open(sinceMs: number = this.#replayedFromMs): Keyed[] {
    return [...this.#messages.values()].filter((message) => {
      const isSettled = message.deliveries.some((one) => one.ack && one.receivedMs >= sinceMs)
      return !isSettled && !message.isGivenUp && !this.#isDeleted(message)
    })
  }

  onDelivered(message: Keyed, delivery: Delivery): void {
    const { name, offset } = message
    const { askedMs } = delivery
    const isOfKey = (other: Keyed): boolean => other.name[0] === name[0]
    const passed = this.open(askedMs > this.#stableFromMs ? this.#replayedFromMs : 0).find(
      (other) => isOfKey(other) && other.offset < offset,
    )
    ensure(!passed, `${name} is delivered before ${passed?.name} is acknowledged`)
    for (const other of this.#messages.values().filter(isOfKey)) {
      for (const earlier of other.deliveries) {
        if (earlier.askedMs <= this.#stableFromMs || earlier.receivedMs > askedMs) continue
        if (other.offset > offset && this.#isRestored(message, earlier)) continue
        const isBack = other.offset > offset || (other === message && earlier.ack === 'timely')
        ensure(!isBack, `${name} returns after its acknowledgement`)
        if (other !== message && this.#isReleased(other, earlier)) continue
        const isHeld = !earlier.ack && !other.isGivenUp && this.isInTime(earlier)
        ensure(!isHeld, `${name} is delivered while a consumer holds ${other.name}`)
      }
    }
    message.deliveries.push(delivery)
  }

  isInTime({ askedMs, heldUntilMs }: Delivery): boolean {
    const { loop, clocks } = this.#world
    // docs/guarantees.md: "after a failover they may be redelivered early"
    return loop.nowMs + TOLERANCE_MS < heldUntilMs - clocks.spreadMs(askedMs)
  }

  /** A replica may report an offset from before a reset. */
  onConsumerOffset(offset: number): void {
    const passed = this.open(0).find((message) => message.offset < offset)
    ensure(!passed, `the consumer offset ${offset} has passed ${passed?.name}`)
  }

  /** `request` resets the queue to its first message, and tells whether that has succeeded. */
  async reset(request: () => Promise<boolean>): Promise<void> {
    const { loop } = this.#world
    const askedMs = loop.nowMs
    this.#stableFromMs = Number.POSITIVE_INFINITY
    if (await request()) this.#replayedFromMs = askedMs
    else this.#hasUnansweredReset = true
    if (!this.#hasUnansweredReset) this.#stableFromMs = loop.nowMs
  }

  /** Whether retention lets the key continue before this delivery has timed out. */
  #isReleased(message: Keyed, delivery: Delivery): boolean {
    // docs/design/pop.md: "A deleted message releases its key as soon as no consumer holds it"
    if (delivery.hasFailed) return this.#isDeleted(message)
    // docs/design/pop.md: "Its key may continue while a consumer still has it"
    return this.#isDeletedAtFailover(message, delivery)
  }

  /** Whether a new leader may have a message that the old one had deleted before `later`. */
  #isRestored(message: Keyed, later: Delivery): boolean {
    // docs/design/pop.md: "The next leader may still have an unfinished message that the old one
    // had deleted. It can deliver that message after later ones of its key, if a consumer held an
    // even older message of the queue."
    if (!this.#isDeletedAtFailover(message, later)) return false
    return this.#messages.values().some(({ offset, deliveries }) => {
      const last = deliveries.findLast(({ askedMs }) => askedMs <= later.receivedMs)
      if (last === undefined || offset >= message.offset) return false
      return last.endedMs === undefined || last.endedMs >= later.askedMs
    })
  }

  /** A failover has followed both the delivery and the message's deletion on some replica. */
  #isDeletedAtFailover(message: Keyed, { askedMs }: Delivery): boolean {
    const { atMs, deletedBelow } = this.#world.history.lastFailover
    return atMs >= askedMs && this.#isDeleted(message, deletedBelow)
  }

  #isDeleted({ offset }: Keyed, below?: number): boolean {
    const { history, scenario } = this.#world
    const unit = history.unitAt(this.#topic, this.queueId, offset)
    return scenario.tiering === undefined && unit !== undefined && history.isDeleted(unit, below)
  }
}
