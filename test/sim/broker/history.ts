/**
 * What producers have sent, and what the replicas have stored. Every replica's consume queues are
 * read after each of its duties, from the beginning after a restart. Checks that an offset always
 * has the same message on all replicas, and that only what may be stored is stored.
 */
import { DiskError } from '@ringledger/io'
import {
  decodeMessage,
  LIGHT_TOPIC_PREFIX,
  PropertyName,
  type RemotingCommand,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import { tagSubscription } from '../../../packages/broker/src/service/consuming/groups/members/subscription.ts'
import { PullScan } from '../../../packages/broker/src/service/consuming/scan/pull-scan.ts'
import { CARRIED_DELAY } from '../../../packages/store/src/state/carried-delays.ts'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import type { ConsumeQueue } from '../../../packages/store/src/store/queues/consume-queue.ts'
import { ensure } from '../failure.ts'
import type { Clocks } from './clocks.ts'
import type { EventLoop } from './event-loop.ts'
import { DELAY_LEVELS_MS } from './settings.ts'

/** The topics that producers send to. */
export const Topic = { MIXED: 'T', ONCE: 'Once', ORDERED: 'Fifo', LITE: 'Lite' } as const
export const QUEUE_IDS: readonly number[] = [0, 1]
/** Topics that an operator creates and deletes begin with it. Their offsets start again. */
export const PASSING = 'Passing'
/** The names of the messages of clients that follow routes begin with it. They have own checks. */
export const ROUTED = 'routed-'
/** Clocks are read in whole milliseconds, and at different moments of a slot. */
export const TOLERANCE_MS = 10
/** No timer message of a producer is due this late, apart from those of several weeks. */
const POSTPONED_MS = 30_000
const DAY_MS = 24 * 3_600_000
const MAX_DELAY_MS = Math.max(...DELAY_LEVELS_MS) + TOLERANCE_MS
const SENT_TO: ReadonlySet<string> = new Set(Object.values(Topic))
const ENDS_IN = /^(%RETRY%Pull|%DLQ%Pull|%LMQ%)/

/** Where a response to a send says that the message is. */
export interface Receipt {
  readonly queueId: number
  readonly queueOffset: number
  readonly position: number
}

export interface Sent {
  /** The first word of its body. */
  readonly name: string
  readonly kind: string
  readonly topic: string
  readonly body: string
  readonly properties: Record<string, string>
  readonly sentMs: number
  /** It must not be in its queue before. */
  dueMs: number
  /** Attempts that the broker has not definitely rejected. */
  attempts: number
  /** When the last attempt got its response. Infinity: one has got none, and may be in flight. */
  settledMs: number
  /** The messages that are sent together with it, itself included. */
  batch: readonly Sent[]
  readonly receipts: Receipt[]
  readonly copies: Unit[]
  /** Why it must never be in its queue. */
  forbidden: string | undefined
  /** Other topics in which it was found. */
  readonly alsoIn: string[]
}

export interface Unit {
  readonly queueId: number
  readonly queueOffset: number
  readonly position: number
  readonly sizeBytes: number
  readonly tagsCode: number
  /** Absent in the broker's own topics. */
  readonly sent: Sent | undefined
}

/** A client's request. Without a response it may or may not have taken effect. */
export interface Exchange {
  readonly client: string
  readonly request: {
    readonly code: number
    readonly ext?: Readonly<Record<string, string | number | boolean>>
  }
  readonly about: string
  readonly target: string | undefined
  readonly askedMs: number
  endedMs: number
  response: RemotingCommand | undefined
}

export function nameOf({ body }: { readonly body: Buffer }): string {
  return body.toString('latin1').split(' ', 1)[0] as string
}

export class History {
  readonly sent: Map<string, Sent> = new Map()
  readonly exchanges: Exchange[] = []
  /** The names of routed messages whose transactions the broker has abandoned. */
  readonly abandoned: Set<string> = new Set()
  /** Of the topics whose queues do not begin at 0. */
  readonly firstOffsets: Map<string, number> = new Map()
  /** Retention has deleted the log below this position on some replica. */
  deletedBelow = 0
  /** When the newest leader began to serve, and `deletedBelow` at that time. */
  lastFailover = { atMs: 0, deletedBelow: 0 }
  /** Some replica has applied the log up to here. */
  appliedPosition = 0
  /** With no reserve, retention drops open transactions, and locks are granted without a record. */
  hasFilledDisk = false
  /** During a rolling restart no send may time out. */
  isRestarting = false
  readonly #queues = new Map<string, Unit[]>()
  /** Due times, by the name of the message and the topic that it is for. */
  readonly #postponed = new Map<string, number>()
  readonly #loop: EventLoop
  readonly #clocks: Clocks
  readonly #windowKeys: number

  constructor(loop: EventLoop, clocks: Clocks, windowKeys: number) {
    this.#windowKeys = windowKeys
    this.#loop = loop
    this.#clocks = clocks
  }

  onLeader(): void {
    this.lastFailover = { atMs: this.#loop.nowMs, deletedBelow: this.deletedBelow }
  }

  firstOffsetOf(topic: string): number {
    return this.firstOffsets.get(topic) ?? 0
  }

  /** The place of an offset in the list of its queue. Offsets can be too large for an array. */
  indexOf(topic: string, queueOffset: number): number {
    return Math.max(0, queueOffset - this.firstOffsetOf(topic))
  }

  unitAt(topic: string, queueId: number, queueOffset: number): Unit | undefined {
    return this.unitsOf(topic, queueId)[queueOffset - this.firstOffsetOf(topic)]
  }

  endOffsetOf(topic: string, queueId: number): number {
    return this.firstOffsetOf(topic) + this.unitsOf(topic, queueId).length
  }

  /** By `indexOf`. */
  unitsOf(topic: string, queueId: number): Unit[] {
    const key = `${topic} ${queueId}`
    const units = this.#queues.get(key) ?? []
    if (units.length === 0) this.#queues.set(key, units)
    return units
  }

  allUnits(): { readonly topic: string; readonly unit: Unit }[] {
    return [...this.#queues].flatMap(([key, units]) => {
      return units.flatMap((unit) => ({ topic: key.split(' ', 1)[0] as string, unit }))
    })
  }

  /** A restore has lost the log from here on, so its offsets will be used again. */
  forgetFrom(position: number): void {
    for (const [key, units] of this.#queues) {
      const first = units.findIndex((unit) => unit !== undefined && unit.position >= position)
      for (const unit of first < 0 ? [] : units.splice(first)) {
        const { copies = [], alsoIn = [] } = unit?.sent ?? {}
        if (copies.includes(unit)) copies.splice(copies.indexOf(unit), 1)
        else alsoIn.splice(alsoIn.lastIndexOf(key.split(' ', 1)[0] as string), 1)
      }
    }
  }

  isDeleted(
    { position }: { readonly position: number },
    below: number = this.deletedBelow,
  ): boolean {
    // Every exemption for a deleted message rests on these two, which need a setting.
    // docs/concepts/overview.md: "expired segments are deleted, consumed or not"
    // docs/operate/full-disk.md: "the oldest segments are deleted, even if they are neither expired
    // nor consumed"
    return position < below
  }

  /**
   * Retention has moved this delayed message for `topic` to the timer topic while a clock was far
   * ahead. It is due by that clock (docs/guarantees.md), which is after the run.
   */
  isPostponed({ name }: Sent, topic: string): boolean {
    // docs/guarantees.md: "Once moved by retention, as timer messages"
    // docs/guarantees.md: "are due at a time of day, fixed by the leader's clock when they were
    // sent"
    return (this.#postponed.get(`${name} ${topic}`) ?? 0) > this.#loop.wallMs()
  }

  /** True for a timer message that is due after the run, but not weeks later. */
  isDueLate(dueWallMs: number): boolean {
    const leftMs = dueWallMs - this.#loop.wallMs()
    return leftMs > POSTPONED_MS && leftMs < DAY_MS
  }

  onLateTimer(message: StoredMessage, dueWallMs: number): void {
    if (!message.properties.has(CARRIED_DELAY) || !this.sent.has(nameOf(message))) return
    const { name, sentMs } = this.sentAs(message)
    const latestMs = this.#loop.wallMs() + this.#clocks.aheadMs(sentMs) + MAX_DELAY_MS
    ensure(dueWallMs <= latestMs, `${name} is postponed by more than any clock was ahead`)
    this.#postponed.set(`${name} ${message.properties.get(PropertyName.REAL_TOPIC)}`, dueWallMs)
  }

  /** What a consumer got must be what was sent. */
  sentAs(message: StoredMessage): Sent {
    const sent = this.sent.get(nameOf(message))
    ensure(sent !== undefined, `nobody has sent ${nameOf(message)}`)
    ensure(message.body.toString() === sent.body, `${sent.name} has another body`)
    return sent
  }

  /** The first replica has put the message into a queue that consumers read. */
  onStored(topic: string, unit: Unit, sent: Sent): void {
    const { name, copies } = sent
    if (!SENT_TO.has(topic)) {
      sent.alsoIn.push(topic)
      return
    }
    ensure(topic === sent.topic, `${name} is in ${topic}`)
    ensure(sent.forbidden === undefined, `${name} is delivered although it ${sent.forbidden}`)
    const isRepeated = topic === Topic.ONCE && this.#mustBeRemembered(sent)
    ensure(!isRepeated, `${name} is stored twice despite store.once`)
    copies.push(unit)
    this.checkCount(sent)
    // docs/guarantees.md: "early by up to the step"
    const earlyMs = sent.dueMs - this.#loop.nowMs - this.#clocks.spreadMs(sent.sentMs)
    ensure(earlyMs <= TOLERANCE_MS, `${name} is delivered ${Math.round(earlyMs)} ms early`)
  }

  /** A batch is compared as a whole, by the key of its first message. */
  #mustBeRemembered(sent: Sent): boolean {
    // docs/operate/topics.md: "At least the last 1,000,000 messages to such topics of one broker
    // group, as long as the log has them."
    // docs/operate/topics.md: "A batch is dropped only if all of its messages are duplicates."
    const isKept = ({ copies }: Sent): boolean => copies.some((copy) => !this.isDeleted(copy))
    if (sent !== sent.batch[0] || !sent.batch.every(isKept)) return false
    const since = [...this.sent.values()].filter((other) => {
      return other.topic === Topic.ONCE && other !== sent && other.settledMs >= sent.sentMs
    })
    return since.length < this.#windowKeys
  }

  checkCount({ name, copies, attempts }: Sent): void {
    // docs/concepts/delivery.md: "a producer retries a send whose response was lost"
    if (copies.length <= attempts) return
    ensure(false, `${name} is stored ${copies.length} times after ${attempts} accepted sends`)
  }
}

/** Reads the queues of one process. */
export class QueueReader {
  readonly #name: string
  readonly #store: BrokerStore
  readonly #history: History
  readonly #corruptUnits: ReadonlySet<Unit>
  /** By topic, then by queue id. */
  readonly #nextOffsets = new Map<string, number[]>()
  #readPosition = -1

  constructor(name: string, store: BrokerStore, history: History, corruptUnits: ReadonlySet<Unit>) {
    this.#corruptUnits = corruptUnits
    this.#name = name
    this.#store = store
    this.#history = history
  }

  /** Leaves the queues that a start has not opened to their first use by the broker. */
  skipKnown(): void {
    this.#store.queues.forEachEnd((topic, queueId, maxOffset) => {
      const known = this.#history.endOffsetOf(topic, queueId)
      this.#nextOffsetsOf(topic)[queueId] = Math.min(known, maxOffset)
    })
  }

  readNew(): void {
    const store = this.#store
    const history = this.#history
    history.deletedBelow = Math.max(history.deletedBelow, store.logFirstPosition)
    if (store.dispatchedPosition === this.#readPosition) return
    this.#readPosition = store.dispatchedPosition
    history.appliedPosition = Math.max(history.appliedPosition, store.dispatchedPosition)
    try {
      store.queues.forEachEnd(this.#readIfLonger)
    } catch (error) {
      if (!(error instanceof DiskError) && error !== store.queues.corruption) throw error
      this.#readPosition = -1
    }
  }

  #nextOffsetsOf(topic: string): number[] {
    return this.#nextOffsets.getOrInsertComputed(topic, () => [])
  }

  readonly #readIfLonger = (topic: string, queueId: number, maxOffset: number): void => {
    const readOffset = this.#nextOffsetsOf(topic)[queueId] ?? 0
    if (readOffset >= maxOffset || topic.includes(PASSING)) return
    this.#readQueue(this.#store.queues.find(topic, queueId) as ConsumeQueue, readOffset)
  }

  #readQueue(queue: ConsumeQueue, readOffset: number): void {
    const { topic, queueId, maxOffset } = queue
    const history = this.#history
    let next = Math.max(readOffset, queue.localMinOffset)
    const found: Omit<Unit, 'sent'>[] = []
    queue.read(next, maxOffset - next, (queueOffset, position, sizeBytes, tagsCode) => {
      return found.push({ queueId, queueOffset, position, sizeBytes, tagsCode }) > 0
    })
    const where = (): string => `offset ${next} of ${topic}/${queueId} on ${this.#name}`
    // docs/guarantees.md: "A light queue or lite topic has a gap where a send was rejected while a
    // later one was in flight."
    const mayHaveGaps = topic.startsWith(LIGHT_TOPIC_PREFIX)
    const isShort = found.length < maxOffset - next
    if (isShort && !mayHaveGaps) ensure(false, `units are missing from ${where()}`)
    for (const unit of found) {
      for (; next < unit.queueOffset; next++) {
        if (history.unitAt(topic, queueId, next) === undefined) continue
        ensure(false, `the message is missing from ${where()}`)
      }
      const known = history.unitAt(topic, queueId, next) ?? this.#add(topic, unit)
      if (known === undefined) {
        this.#readPosition = -1
        break
      }
      const isSame =
        known.position === unit.position &&
        known.sizeBytes === unit.sizeBytes &&
        known.tagsCode === unit.tagsCode
      // docs/design/damage.md: "Until the scrub has repaired it, a corrupt unit can hide its
      // message"
      if (!isSame && !this.#corruptUnits.has(known)) {
        ensure(false, `${where()} is the message at ${unit.position}, and was ${known.position}`)
      }
      if (known.tagsCode !== unit.tagsCode)
        ensure(!isHidden(queue, known), `a filter skips ${where()}`)
      next++
    }
    this.#nextOffsetsOf(topic)[queueId] = next
  }

  /** Undefined: this replica cannot read the message now. */
  #add(topic: string, found: Omit<Unit, 'sent'>): Unit | undefined {
    const isOfClients =
      SENT_TO.has(topic) || ENDS_IN.test(topic) || topic === SystemTopic.TRANS_CHECK_MAX_TIME
    let sent: Sent | undefined
    const isLateTimer = topic === SystemTopic.TIMER && this.#history.isDueLate(found.tagsCode)
    if (isOfClients || isLateTimer) {
      const bytes = Buffer.allocUnsafe(found.sizeBytes)
      try {
        if (!this.#store.reader.read(found.position, bytes.length, bytes, 0)) return undefined
      } catch {
        return undefined
      }
      const message = decodeMessage(bytes, 0)
      if (isLateTimer) this.#history.onLateTimer(message, found.tagsCode)
      else if (!nameOf(message).startsWith(ROUTED)) sent = this.#history.sentAs(message)
      else if (topic === SystemTopic.TRANS_CHECK_MAX_TIME)
        this.#history.abandoned.add(nameOf(message))
    }
    const unit = { ...found, sent }
    const index = this.#history.indexOf(topic, unit.queueOffset)
    this.#history.unitsOf(topic, unit.queueId)[index] = unit
    if (sent !== undefined) this.#history.onStored(topic, unit, sent)
    return unit
  }
}

/** Few consumers reach a corrupt unit before the scrub does, so its scan is tried at once. */
function isHidden(queue: ConsumeQueue, { queueOffset, tagsCode, sent }: Unit): boolean {
  const selector = tagSubscription(queue.topic, sent?.properties.TAGS, 0)?.selector
  if (!selector?.codes?.has(tagsCode)) return false
  const scan = new PullScan()
  scan.run(queue, queueOffset, selector, { maxMessages: 1, maxBytes: 1 })
  return scan.unverified[0]?.queueOffset !== queueOffset
}
