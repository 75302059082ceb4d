/**
 * What Amazon's API reference promises of one queue. It imports no product code. Times are those of
 * the event loop, and a promise about a moment holds only beyond `SLACK_MS` from it.
 */
import { ensure } from '../../failure.ts'

const SLACK_MS = 150
const LOG_PERIOD_MS = 72 * 3_600_000
const DEDUPLICATION_MS = 300_000

/** The time from a request to its response. */
export interface Span {
  readonly fromMs: number
  readonly toMs: number
  /** How far the wall clocks have stepped. */
  readonly skippedMs: number
}

export interface Message {
  readonly name: string
  readonly id: string
  readonly broker: string
  /** Only in a FIFO queue, like the next. */
  readonly key: string | undefined
  readonly deduplicationId: string | undefined
  readonly sent: Span
  /** It becomes visible within this time. */
  hiddenUntil: readonly [earliestMs: number, latestMs: number]
  /** Of its receives, oldest first. */
  readonly handles: string[]
  firstReceivedMs?: number
  isDelayed?: boolean
  isDeleted?: boolean
  mayBeExpired?: boolean
  /** It must not be delivered any more. */
  isExpired?: boolean
  /** Set once the broker may have moved it: the number of its handles from before that. */
  agedHandleCount?: number
  /** It was not delivered again after retention, so the accounting must count it. */
  hasVanished?: boolean
  /** A call about it has got no response, so it may have been received or stored once more. */
  isUnsure?: boolean
  /** A receive that a stop has ended may have taken and released it since its last handle. */
  mayBeReleased?: boolean
}

export interface Delivery {
  readonly name: string
  readonly id: string
  readonly handle: string
  readonly attempt: number
  readonly firstReceivedMs: number | undefined
  readonly wallMs: number
}

export class Queue {
  readonly name: string
  readonly isFifo: boolean
  messages: Message[] = []
  periodMs: number | undefined
  delayMs = 0

  constructor(name: string, isFifo: boolean) {
    this.name = name
    this.isFifo = isFifo
  }

  /** Sent and not deleted. */
  open(broker?: string): Message[] {
    return this.messages.filter((one) => !one.isDeleted && (broker ?? one.broker) === one.broker)
  }

  /** A receive that begins now must find these. */
  receivable(broker: string, nowMs: number): Message[] {
    return this.open(broker).filter(
      (one) =>
        isSure(one) &&
        this.#before(one).length === 0 &&
        this.#groupOf(one).every((other) => isVisible(other, nowMs) && !other.isUnsure),
    )
  }

  /** The open messages that share its order. */
  #groupOf(message: Message): Message[] {
    return this.isFifo ? this.open().filter(({ key }) => key === message.key) : [message]
  }

  /** The open messages of its message group that precede it. */
  #before(message: Message): Message[] {
    const open = this.#groupOf(message)
    return open.slice(0, open.indexOf(message))
  }

  /** `storedId`: the message id in the response. */
  onSent(message: Message, storedId: string): void {
    const { name, deduplicationId, sent } = message
    const first = this.messages.findLast((one) => one.deduplicationId === deduplicationId)
    if (deduplicationId !== undefined && first !== undefined) {
      const skippedMs = sent.skippedMs - first.sent.skippedMs
      if (storedId === first.id) {
        const ageMs = sent.fromMs - first.sent.toMs + skippedMs
        ensure(ageMs < DEDUPLICATION_MS, `${name} is dropped ${ageMs} ms after ${first.name}`)
        return
      }
      const ageMs = sent.toMs - first.sent.fromMs + skippedMs
      ensure(ageMs >= DEDUPLICATION_MS, `${name} is stored ${ageMs} ms after ${first.name}`)
    }
    // The gateway repeats a call with the same message id.
    ensure(storedId === message.id, `${name} gets the id ${storedId}`)
    this.messages.push(message)
  }

  /** `preceding`: the names of the messages before it in the response. */
  onReceived(
    delivery: Delivery,
    preceding: readonly string[],
    span: Span,
    timeoutMs: number,
  ): void {
    const { name, attempt, firstReceivedMs } = delivery
    const message = this.messages.find((one) => one.name === name)
    ensure(message?.id === delivery.id, `${this.name} delivers ${name}, which it must not have`)
    ensure(!message.isExpired, `${name} is received after its retention period`)
    const mayRepeat = message.isUnsure && !this.isFifo
    ensure(!message.isDeleted || mayRepeat, `${name} is received after its deletion`)
    const isEarly = span.toMs < message.hiddenUntil[0] - SLACK_MS
    ensure(!isEarly || mayRepeat, `${name} is received while it is invisible`)
    const isOutside = (one: Message): boolean => !preceding.includes(one.name)
    for (const other of this.isFifo ? this.#groupOf(message).filter(isOutside) : []) {
      const isInFlight =
        isSure(other) && !other.isDelayed && span.toMs < other.hiddenUntil[0] - SLACK_MS
      ensure(!isInFlight, `${name} is received while ${other.name} is in flight`)
    }
    for (const earlier of this.#before(message).filter(isOutside)) {
      ensure(earlier.mayBeExpired, `${name} overtakes ${earlier.name}`)
      earlier.isDeleted = earlier.hasVanished = true
    }
    message.handles.push(delivery.handle)
    message.firstReceivedMs ??= delivery.wallMs
    message.hiddenUntil = [span.fromMs + timeoutMs, span.toMs + timeoutMs]
    message.isDelayed = message.mayBeReleased = false
    if (message.isUnsure) return
    const count = message.handles.length
    ensure(attempt === count, `receive ${count} of ${name} counts as ${attempt}`)
    ensure(firstReceivedMs === message.firstReceivedMs, `${name} has another first receive`)
  }

  /** docs/design/pop.md: "A receive that a stop or drain ends empty can invalidate it too." */
  onEndedReceive(broker: string, stoppedMs: number): void {
    for (const one of this.open(broker)) {
      one.mayBeReleased ||= stoppedMs >= one.hiddenUntil[0] - SLACK_MS
    }
  }

  /** A FIFO queue rejects a delete after the timeout, and accepts none without effect. */
  onDeleted(message: Message, handle: string, isAccepted: boolean, span: Span): void {
    const { name, isDeleted, hiddenUntil, mayBeExpired } = message
    if (this.isFifo && !isDeleted) {
      const isLate = isSure(message) && isVisible(message, span.fromMs)
      const isOld = handle !== message.handles.at(-1) && !mayBeExpired
      ensure(!isAccepted || !(isLate || isOld), `a late delete of ${name} is accepted`)
      if (!isAccepted && span.toMs >= hiddenUntil[0] - SLACK_MS) return
    }
    if (this.onUsed(message, handle, isAccepted)) message.isDeleted = true
  }

  /** In a standard queue, an older handle may count too. */
  onExtended(
    message: Message,
    handle: string,
    isAccepted: boolean,
    hiddenUntil: Message['hiddenUntil'],
  ): void {
    const isValid = this.onUsed(message, handle, isAccepted) || !(this.isFifo || message.isDeleted)
    if (isAccepted && isValid) message.hiddenUntil = hiddenUntil
    else ensure(!isAccepted || message.isUnsure, `an old handle extends ${message.name}`)
  }

  /** The log's period has passed. */
  onAged(skippedMs: number): void {
    for (const one of this.open()) {
      one.mayBeExpired ||= skippedMs - one.sent.skippedMs >= (this.periodMs ?? 0)
      if (this.periodMs !== undefined) one.agedHandleCount = one.handles.length
    }
  }

  /** docs/develop/sqs.md: a moved message of a standard queue can expire late. */
  onSwept(skippedMs: number): void {
    const lateMs = this.isFifo ? 0 : LOG_PERIOD_MS
    for (const one of this.open()) {
      one.isExpired = skippedMs - one.sent.skippedMs >= (this.periodMs ?? Infinity) + lateMs
    }
  }

  /** A handle counts until its message is received again or deleted. */
  onUsed(message: Message, handle: string, isAccepted: boolean): boolean {
    const isValid = handle === message.handles.at(-1) && !message.isDeleted
    const isRejected = isValid && !isAccepted && isSure(message) && !message.mayBeReleased
    ensure(!isRejected, `the last handle of ${message.name} is rejected`)
    return isValid && isAccepted
  }

  /** After a failover, the new leader takes the timeouts from the wall clock. */
  onSkipped(): void {
    for (const one of this.messages) one.hiddenUntil = [0, one.hiddenUntil[1]]
  }

  checkCounts(broker: string, span: Span, counts: Record<string, number>): void {
    const open = this.open(broker)
    const sure = open.filter(isSure)
    const isHidden = (one: Message): boolean => span.toMs < one.hiddenUntil[0] - SLACK_MS
    const mayBeHidden = (one: Message): boolean => !isVisible(one, span.fromMs)
    const bounds = {
      ready: [sure.filter((one) => !mayBeHidden(one)), open.filter((one) => !isHidden(one))],
      inflight: [sure.filter(isHidden), open.filter(mayBeHidden)].map((all) =>
        all.filter(({ isDelayed }) => !isDelayed),
      ),
      retrying: [[], []],
    }
    const isBounded = !this.messages.some(({ isUnsure }) => isUnsure)
    for (const [kind, [least = [], most = []]] of Object.entries(bounds)) {
      const count = counts[kind] ?? 0
      const isRight = count >= least.length && (count <= most.length || !isBounded)
      const expected = `${least.length} to ${most.length}`
      ensure(isRight, `${this.name} on ${broker} counts ${count} ${kind} instead of ${expected}`)
    }
  }
}

export function isSure({ isUnsure, mayBeExpired }: Message): boolean {
  return !isUnsure && !mayBeExpired
}

export function isVisible({ hiddenUntil }: Message, nowMs: number): boolean {
  return nowMs > hiddenUntil[1] + SLACK_MS
}
