/**
 * Detects the offsets that consumers still hold from before a restore (docs/design/restore.md).
 * The restored broker group reuses queue offsets, so a consumer that continued at such an offset
 * would skip new messages. Invariant: while a queue is checked, a pull or commit beyond the stored
 * offset is accepted only as far as this leader has delivered that queue.
 */
import type { Clock } from '@ringledger/base'
import { isRetryTopic, isSystemGroup } from '@ringledger/protocol'
import { findOldestReadable } from '@ringledger/store'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../context/broker-service.ts'
import type { RoleView } from '../context/role.ts'
import type { QueueView, StoreView } from '../context/store-view.ts'
import { BROADCASTING, type ConsumerGroups } from './consumer-groups.ts'

/** For so long after a restore, every offset is checked. Each failover then rewinds consumers. */
export const CHECK_ALL_MS: number = 30 * 60_000
/** Until then, only consumer groups that have committed no new message yet. */
export const CHECK_IDLE_MS: number = 72 * 3_600_000
/** Forgetting a position only rewinds its consumer. */
const MAX_POSITIONS = 500_000

export interface ConsumerQueue {
  readonly topic: string
  readonly group: string
  readonly queueId: number
}

export interface StaleOffsetsEnvironment {
  readonly clock: Clock
  readonly connections: { has(id: number): boolean; addressOf(id: number): string }
  readonly groups: ConsumerGroups
  readonly role: RoleView
  readonly store: StoreView
  /** Whether every consumer group without an offset starts at this queue's first message. */
  beginsAtFirst(topic: string, queueId: number): boolean
}

export type Lookup = 'end' | 'time'

interface StoredOffsets {
  query(topic: string, group: string, queueId: number): number
}

export class StaleOffsets implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: StaleOffsetsEnvironment
  readonly #offsets: StoredOffsets
  /** Of the restore point; -1 without one, and when the checks have ended. */
  #position = -1
  /** Monotonic, so that a later step of the wall clock does not end the checks. */
  #restoredMs = 0
  #firstNewOffsets = new WeakMap<QueueView, number>()
  /** By consumer group, or by client if it broadcasts: how far pulls have read a queue. */
  readonly #pulledTo = new Map<string, number>()
  /** By queue, consumer group and host: the connection of the last pull without a heartbeat. */
  readonly #pulledBy = new Map<string, number>()
  /** By connection, queue and kind: the response to the last offset lookup. */
  readonly #lookedUp = new Map<string, number>()

  constructor(context: StaleOffsetsEnvironment, offsets: StoredOffsets) {
    this.#offsets = offsets
    this.#context = context
    this.onReplaced()
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'barrier') this.onReplaced()
    if (record.kind === 'deleteTopic') {
      forget(this.#pulledTo, 0, record.topic)
      forget(this.#lookedUp, 1, record.topic)
    }
    if (record.kind === 'deleteGroup' && record.cleanOffset) forget(this.#pulledTo, 2, record.group)
  }

  onReplaced(): void {
    const { clock, store } = this.#context
    const point = store.state.restorePoint
    if (point === undefined || point.position === this.#position) return
    this.#position = point.position
    this.#restoredMs = clock.monotonicMs() - Math.max(0, clock.wallMs() - point.atMs)
    this.#firstNewOffsets = new WeakMap()
    this.#pulledTo.clear()
    this.#pulledBy.clear()
    this.#lookedUp.clear()
    this.duty(clock.monotonicMs())
  }

  duty(nowMs: number): boolean {
    if (this.#position < 0 || nowMs - this.#restoredMs < CHECK_IDLE_MS) return false
    this.#position = -1
    this.#pulledTo.clear()
    this.#pulledBy.clear()
    this.#lookedUp.clear()
    return false
  }

  /** The offset at which the consumer must continue; -1 if its own is valid. */
  correctionOf(
    consumer: ConsumerQueue,
    offset: number,
    connectionId: number,
    use: 'pull' | 'commit',
  ): number {
    if (this.#position < 0 || isSystemGroup(consumer.group)) return -1
    const { topic, group, queueId } = consumer
    const { store } = this.#context
    const queue = store.queues.find(topic, queueId)
    const firstNew = this.#firstNewOffset(queue)
    const stored = this.mayBroadcast(consumer) ? -1 : this.#offsets.query(topic, group, queueId)
    // Not the restore point: retries of the messages before it may be among what was lost.
    let start = stored
    if (stored < 0) start = this.#startsOver(consumer, use) ? (queue?.minOffset ?? 0) : firstNew
    if (offset <= start || offset <= (queue?.minOffset ?? 0)) return -1
    if (offset <= (queue?.maxOffset ?? 0)) {
      const isIdle = stored >= 0 && stored <= firstNew
      const isKnown =
        offset <= (this.#pulledTo.get(this.#keyOf(consumer, connectionId)) ?? -1) ||
        this.#hasReconnected(consumer, offset, connectionId) ||
        this.#hasLookedUp(consumer, offset, connectionId)
      if (isKnown || !(isIdle || this.#checksAll)) return -1
    }
    return start
  }

  /**
   * Where a consumer group without an offset starts instead of at the end of the queue; -1 if it
   * may start there. Its offsets may have been lost with everything else after the backup.
   */
  startOffsetOf(topic: string, queueId: number): number {
    if (!this.#checksAll) return -1
    return this.#firstNewOffset(this.#context.store.queues.find(topic, queueId))
  }

  /** Only the leader notes pulls, because only it can accept the commits that follow. */
  notePull(consumer: ConsumerQueue, nextOffset: number, connectionId: number): void {
    if (this.#position < 0 || !this.#context.role.serving) return
    const key = this.#keyOf(consumer, connectionId)
    remember(this.#pulledTo, key, Math.max(nextOffset, this.#pulledTo.get(key) ?? 0))
    if (this.#context.groups.get(consumer.group) === undefined)
      remember(this.#pulledBy, this.#hostKeyOf(consumer, connectionId), connectionId)
  }

  /** New consumers and resets by tools continue at an offset that they have looked up. */
  noteLookup(by: Lookup, topic: string, queueId: number, offset: number, connection: number): void {
    if (this.#position < 0) return
    remember(this.#lookedUp, `${connection} ${topic} ${queueId} ${by}`, offset)
  }

  /** Pulls can precede the first heartbeat. Only a stored offset then shows a clustering group. */
  mayBroadcast({ topic, group, queueId }: ConsumerQueue): boolean {
    const known = this.#context.groups.get(group)
    if (known !== undefined) return known.messageModel === BROADCASTING
    return this.#offsets.query(topic, group, queueId) < 0
  }

  /**
   * A reader without heartbeats has no id, so each new connection would return it to the restore
   * point. It is recognized if it continues exactly where a closed connection of its host ended.
   */
  #hasReconnected(consumer: ConsumerQueue, offset: number, connectionId: number): boolean {
    const { connections, groups } = this.#context
    const formerId = this.#pulledBy.get(this.#hostKeyOf(consumer, connectionId))
    if (formerId === undefined || connections.has(formerId)) return false
    if (groups.get(consumer.group) !== undefined) return false
    return offset === this.#pulledTo.get(this.#keyOf(consumer, formerId))
  }

  #hostKeyOf({ topic, group, queueId }: ConsumerQueue, connectionId: number): string {
    const address = this.#context.connections.addressOf(connectionId)
    return `${topic} ${queueId} ${group} ${address.slice(0, address.lastIndexOf(':'))}`
  }

  #hasLookedUp(consumer: ConsumerQueue, offset: number, connectionId: number): boolean {
    const { topic, group, queueId } = consumer
    const queue = `${connectionId} ${topic} ${queueId}`
    if (offset === this.#lookedUp.get(`${queue} time`)) return true
    if (offset !== this.#lookedUp.get(`${queue} end`)) return false
    // A consumer that asked for its lost offset before its heartbeat got none, and chose the end.
    const broadcasts = this.#context.groups.get(group)?.messageModel === BROADCASTING
    return broadcasts || this.#offsets.query(topic, group, queueId) >= 0
  }

  /** Whether it is a push consumer that, without an offset, would start at the first message. */
  #startsOver({ topic, group, queueId }: ConsumerQueue, use: 'pull' | 'commit'): boolean {
    const known = this.#context.groups.get(group)
    // A commit can precede the first heartbeat, and would settle the question.
    if (known === undefined) return use === 'commit'
    const { messageModel, consumeType, consumeFromWhere } = known
    if (messageModel === BROADCASTING || consumeType !== 'CONSUME_PASSIVELY') return false
    return (
      consumeFromWhere === 'CONSUME_FROM_FIRST_OFFSET' ||
      isRetryTopic(topic) ||
      this.#context.beginsAtFirst(topic, queueId)
    )
  }

  get #checksAll(): boolean {
    const ageMs = this.#context.clock.monotonicMs() - this.#restoredMs
    return this.#position >= 0 && ageMs < CHECK_ALL_MS
  }

  #keyOf(consumer: ConsumerQueue, connectionId: number): string {
    const { topic, group, queueId } = consumer
    const key = `${topic} ${queueId} ${group}`
    if (!this.mayBroadcast(consumer)) return key
    const member = this.#context.groups.get(group)?.members.get(connectionId)
    return `${key} ${member?.clientId ?? connectionId}`
  }

  /** The offset of the first message after the restore point that can still be read. */
  #firstNewOffset(queue: QueueView | undefined): number {
    if (queue === undefined) return 0
    let offset = this.#firstNewOffsets.get(queue)
    if (offset === undefined) {
      const search = (): number => findOldestReadable(queue, this.#position)
      offset = this.#context.store.reads.mayBlock('first offset', search)
      this.#firstNewOffsets.set(queue, offset)
    }
    return Math.max(offset, queue.minOffset)
  }
}

/** Removes the positions whose key has the name as this word. */
function forget(positions: Map<string, number>, word: number, name: string): void {
  for (const key of positions.keys()) {
    if (key.includes(name) && key.split(' ')[word] === name) positions.delete(key)
  }
}

function remember(positions: Map<string, number>, key: string, offset: number): void {
  if (positions.size >= MAX_POSITIONS && !positions.has(key)) positions.clear()
  positions.set(key, offset)
}
