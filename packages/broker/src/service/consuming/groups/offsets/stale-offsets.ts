/**
 * Detects the offsets that consumers still hold from before a restore (docs/design/restore.md).
 * The restored broker group reuses queue offsets, so a consumer that continued at such an offset
 * would skip new messages. Invariant: while a queue is checked, a pull or commit beyond the stored
 * offset is accepted only as far as this leader has delivered that queue to that client.
 */

import { assert } from '@ringledger/base'
import { isRetryTopic, isSystemGroup } from '@ringledger/protocol'
import { CHECK_ALL_MS, type Count, countRowId, type StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { Needs } from '../../../common/context/context.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import type { Ticket } from '../../../common/context/request.ts'
import { BROADCASTING } from '../members/consumer-groups.ts'
import type { Consumers } from '../members/consumers.ts'
import { ReusedOffsets } from './reused-offsets.ts'
import { UncleanStop } from './unclean-stop.ts'

/** After `CHECK_ALL_MS`, only consumer groups that have committed no new message are checked. */
export const CHECK_IDLE_MS: number = 72 * 3_600_000
/** Forgetting a position only rewinds its consumer. */
const MAX_POSITIONS = 500_000

export interface StaleOffsetsEnvironment
  extends Needs<'clock' | 'connections' | 'role' | 'settings' | 'store'> {
  readonly consumers: Consumers
  /** Whether every consumer group without an offset starts at this queue's first message. */
  beginsAtFirst(topic: string, queueId: number): boolean
}

export type Lookup = 'end' | 'time'

type Use = 'pull' | 'commit'

interface StoredOffsets {
  query(topic: string, group: string, queueId: number): number
  count(topic: string, group: string, kind: 'staleTo', queueId: number): number
  mayStore(topic: string, group: string): boolean
  updateCounts(topic: string, group: string, rows: readonly Count[], nowMs: number): void
}

/** The last pull of a queue that this leader has served on a connection. */
interface ServedPull {
  readonly ticket: Ticket
  readonly offset: number
  readonly nextOffset: number
  /** How far all pulls of the connection have read. */
  readonly highestOffset: number
  /** It was accepted only as the sequel of a pull from the same host, and validates nothing. */
  readonly isProvisional: boolean
}

export class StaleOffsets implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: StaleOffsetsEnvironment
  readonly #offsets: StoredOffsets
  /** Of the restore point; -1 without one. */
  #position = -1
  #pointAtMs = -1
  /** Monotonic, so that a later step of the wall clock does not end the checks. */
  #restoredMs = Number.NEGATIVE_INFINITY
  #isRecent = false
  #reused: ReusedOffsets
  readonly #uncleanStop: UncleanStop
  /** By queue and consumer group, and then by connection, by client id and by host. */
  readonly #pulls = new Map<string, ServedPull>()
  /** By connection, queue and kind: the response to the last offset lookup. */
  readonly #lookedUp = new Map<string, number>()

  constructor(context: StaleOffsetsEnvironment, offsets: StoredOffsets) {
    this.#offsets = offsets
    this.#context = context
    this.#reused = new ReusedOffsets(context.store, -1)
    this.#uncleanStop = new UncleanStop(context)
    this.onReplaced()
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'barrier') this.onReplaced()
    if (record.kind === 'deleteTopic') {
      forget(this.#pulls, 0, record.topic)
      forget(this.#lookedUp, 1, record.topic)
    }
    if (record.kind === 'deleteGroup' && record.cleanOffset) forget(this.#pulls, 2, record.group)
  }

  onReplaced(): void {
    const { clock, store } = this.#context
    const point = store.state.restorePoint
    if (point === undefined) return
    if (point.position === this.#position && point.atMs === this.#pointAtMs) return
    this.#pointAtMs = point.atMs
    this.#position = point.position
    this.#restoredMs = clock.monotonicMs() - Math.max(0, clock.wallMs() - point.atMs)
    this.#reused = new ReusedOffsets(store, point.position)
    this.#isRecent = true
    this.#forgetReaders()
    this.duty(clock.monotonicMs())
  }

  duty(nowMs: number): boolean {
    if (!this.#isRecent && !this.#uncleanStop.isRecent) return false
    this.#uncleanStop.duty(nowMs)
    this.#isRecent &&= nowMs - this.#restoredMs < CHECK_IDLE_MS
    if (!this.#isRecent && !this.#uncleanStop.isRecent) this.#forgetReaders()
    return false
  }

  #forgetReaders(): void {
    this.#pulls.clear()
    this.#lookedUp.clear()
  }

  checkInvariants(): void {
    const mayNote = this.#position >= 0 || this.#uncleanStop.isRecent
    assert(mayNote || this.#pulls.size === 0, 'pulls are noted only after a possible loss')
    for (const { nextOffset, highestOffset } of this.#pulls.values()) {
      assert(nextOffset <= highestOffset, 'a connection has read as far as its last pull')
    }
  }

  /** Whether the broker group was restored within `CHECK_IDLE_MS`. */
  get isRecent(): boolean {
    return this.#isRecent
  }

  /** Infinite if the broker group was never restored. */
  get sinceRestoreMs(): number {
    return this.#context.clock.monotonicMs() - this.#restoredMs
  }

  /** The offset at which the consumer must continue; -1 if its own is valid. */
  correctionOf(consumer: GroupQueue, offset: number, ticket: Ticket, use: Use): number {
    const correction = this.#check(consumer, offset, ticket.connectionId, use)
    return correction < 0 || this.#continuesSinglePull(consumer, offset, ticket) ? -1 : correction
  }

  #check(consumer: GroupQueue, offset: number, connectionId: number, use: Use): number {
    const { topic, group, queueId } = consumer
    const isChecked = this.#isChecked(consumer, offset)
    if (!isChecked && (!this.#uncleanStop.isRecent || isSystemGroup(group))) return -1
    const queue = this.#context.store.queues.find(topic, queueId)
    const maySeek = this.#maySeek(group, connectionId, use)
    const isSuspected = this.#uncleanStop.suspects(queue, offset, maySeek)
    if (!isChecked && !isSuspected) return -1
    const firstNew = (isChecked ? this.#reused : this.#uncleanStop.reused).firstIn(queue)
    const stored = this.mayBroadcast(consumer) ? -1 : this.#offsets.query(topic, group, queueId)
    // Not the restore point: retries of the messages before it may be among what was lost.
    let start = stored
    if (stored < 0) start = this.#startsOver(consumer, use) ? (queue?.minOffset ?? 0) : firstNew
    if (offset <= start || offset <= (queue?.minOffset ?? 0)) return -1
    if (offset <= (queue?.maxOffset ?? 0)) {
      const isIdle = stored >= 0 && stored <= firstNew
      const needsProof = isSuspected || isIdle || this.#checksAll
      if (!needsProof && !this.#mayBeInFile(consumer, offset)) return -1
      if (this.#hasReceived(consumer, offset, connectionId, use)) return -1
      if (this.#hasLookedUp(consumer, offset, connectionId)) return -1
    }
    return start
  }

  /**
   * A broadcasting consumer never lowers the offset in its file, and returns to it at its next
   * start. So the log must have a stale offset before the consumer is rewound, and stops naming it.
   * Leader only. False: it is being written.
   */
  saveStale({ topic, group, queueId }: GroupQueue, offset: number): boolean {
    const { clock, consumers, store } = this.#context
    const offsets = this.#offsets
    if (!consumers.of(group).isBroadcasting || !offsets.mayStore(topic, group)) return true
    if (!Number.isSafeInteger(offset)) return true
    if (offset > offsets.count(topic, group, 'staleTo', queueId)) {
      offsets.updateCounts(topic, group, [['staleTo', queueId, offset]], clock.monotonicMs())
    }
    return offset <= store.state.offset(topic, group, countRowId('staleTo', queueId))
  }

  /**
   * Where a consumer group without an offset starts instead of at the end of the queue; -1 if it
   * may start there. Its offsets may have been lost with everything else after the backup.
   */
  startOffsetOf(topic: string, queueId: number): number {
    if (!this.#checksAll) return -1
    return this.#reused.firstIn(this.#context.store.queues.find(topic, queueId))
  }

  /** Only the leader notes pulls, because only it can accept the commits that follow. */
  notePull(consumer: GroupQueue, offset: number, nextOffset: number, ticket: Ticket): void {
    const isNoted = this.#uncleanStop.knowsAllReaders || this.#isChecked(consumer, offset)
    if (!isNoted || !this.#context.role.serving) return
    const { connectionId } = ticket
    const pulls = this.#pulls
    const key = this.#connectionKey(consumer, connectionId)
    const last = pulls.get(key)
    const readTo = last === undefined || last.isProvisional ? 0 : last.highestOffset
    const highestOffset = Math.max(nextOffset, readTo)
    const isProvisional = this.#check(consumer, offset, connectionId, 'pull') >= 0
    const pull = { ticket, offset, nextOffset, highestOffset, isProvisional }
    remember(pulls, key, pull)
    const clientKey = this.#clientKey(consumer, connectionId)
    const isOnlyPull = last === undefined || last.ticket === ticket
    if (clientKey !== undefined) remember(pulls, clientKey, pull)
    else if (isOnlyPull) remember(pulls, this.#hostKey(consumer, connectionId), pull)
    else pulls.delete(this.#hostKey(consumer, connectionId))
  }

  /**
   * Java clients up to 4.4.0 commit on a second connection, the VIP channel. A push consumer also
   * commits with its pulls, but a pull consumer can be recognized only by its host.
   */
  admitsVipCommit(consumer: GroupQueue, offset: number, connectionId: number): boolean {
    const known = this.#context.consumers.registered(consumer.group)
    if (known?.consumeType !== 'CONSUME_ACTIVELY' || known.members.has(connectionId)) return false
    const host = this.#hostOf(connectionId)
    const ids = known.members.keys().filter((id) => this.#hostOf(id) === host)
    return ids.some((id) => this.#hasReceived(consumer, offset, id, 'commit'))
  }

  /** New consumers and resets by tools continue at an offset that they have looked up. */
  noteLookup(by: Lookup, topic: string, queueId: number, offset: number, connection: number): void {
    if (!this.#isRecent && !this.#uncleanStop.knowsAllReaders) return
    remember(this.#lookedUp, `${connection} ${topic} ${queueId} ${by}`, offset)
  }

  /** Pulls can precede the first heartbeat. Only a stored offset then shows a clustering group. */
  mayBroadcast({ topic, group, queueId }: GroupQueue): boolean {
    const known = this.#context.consumers.registered(group)
    if (known !== undefined) return known.messageModel === BROADCASTING
    return this.#offsets.query(topic, group, queueId) < 0
  }

  #isChecked(consumer: GroupQueue, offset: number): boolean {
    if (this.#position < 0 || isSystemGroup(consumer.group)) return false
    return this.#isRecent || this.#mayBeInFile(consumer, offset)
  }

  /** A push consumer does not. Its commit can precede its heartbeat, and would validate its pull. */
  #maySeek(group: string, connectionId: number, use: Use): boolean {
    const { consumers } = this.#context
    const known = consumers.registered(group)
    if (known !== undefined) return known.consumeType !== 'CONSUME_PASSIVELY'
    return use === 'pull' && consumers.registration.reportOf(connectionId, group) === undefined
  }

  #mayBeInFile({ topic, group, queueId }: GroupQueue, offset: number): boolean {
    const isLow = offset <= this.#offsets.count(topic, group, 'staleTo', queueId)
    return isLow && this.#context.consumers.of(group).isBroadcasting
  }

  /** What another consumer has received proves nothing: it drops its prefetch at a rebalance. */
  #hasReceived(consumer: GroupQueue, offset: number, connectionId: number, use: Use): boolean {
    const { connections, consumers } = this.#context
    const { group } = consumer
    // Without PULL_OFFSET_MOVED, which awaits its heartbeat, it still commits its stale offset.
    const awaitsHeartbeat = consumers.registration.reportOf(connectionId, group) !== undefined
    if (use === 'commit' && awaitsHeartbeat && this.mayBroadcast(consumer)) return false
    const own = this.#pulls.get(this.#connectionKey(consumer, connectionId))
    const mayBeInFile = this.#mayBeInFile(consumer, offset)
    if (own?.isProvisional) return false
    if (own !== undefined) {
      // A push consumer goes back only when it has dropped its prefetch and reloaded its file.
      const isExact = mayBeInFile && consumers.registered(group)?.consumeType !== 'CONSUME_ACTIVELY'
      return isExact
        ? offset === own.nextOffset || offset === own.offset
        : offset <= own.highestOffset
    }
    // A client id outlives a restart, and two running processes can share one.
    const former = this.#pulls.get(this.#clientKey(consumer, connectionId) ?? '')
    if (former === undefined || mayBeInFile) return false
    return !connections.has(former.ticket.connectionId) && offset <= former.highestOffset
  }

  /**
   * A reader that connects for every request has no identity, and would never pass the restore
   * point. A consumer that is mistaken for it keeps its connection, and its next pull is rewound.
   */
  #continuesSinglePull(consumer: GroupQueue, offset: number, ticket: Ticket): boolean {
    const { connections, consumers } = this.#context
    const { connectionId } = ticket
    const { group } = consumer
    if (
      consumers.registered(group) !== undefined ||
      consumers.registration.reportOf(connectionId, group)
    )
      return false
    const own = this.#pulls.get(this.#connectionKey(consumer, connectionId))
    // A long poll is checked again when it resumes.
    if (own !== undefined) return own.ticket === ticket
    const former = this.#pulls.get(this.#hostKey(consumer, connectionId))
    return former?.nextOffset === offset && !connections.has(former.ticket.connectionId)
  }

  #hasLookedUp(consumer: GroupQueue, offset: number, connectionId: number): boolean {
    const { topic, group, queueId } = consumer
    const queue = `${connectionId} ${topic} ${queueId}`
    if (offset === this.#lookedUp.get(`${queue} time`)) return true
    if (offset !== this.#lookedUp.get(`${queue} end`)) return false
    // A consumer that asked for its lost offset before its heartbeat got none, and chose the end.
    const broadcasts = this.#context.consumers.registered(group)?.messageModel === BROADCASTING
    return broadcasts || this.#offsets.query(topic, group, queueId) >= 0
  }

  /** Whether it is a push consumer that, without an offset, would start at the first message. */
  #startsOver({ topic, group, queueId }: GroupQueue, use: Use): boolean {
    const known = this.#context.consumers.registered(group)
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
    return this.sinceRestoreMs < CHECK_ALL_MS
  }

  /** A heartbeat that shows a consumer to be clustering voids its pulls, so it is rewound as one. */
  #connectionKey(consumer: GroupQueue, connectionId: number): string {
    return keyOf(consumer, `${connectionId} ${this.mayBroadcast(consumer)}`)
  }

  #clientKey(consumer: GroupQueue, connectionId: number): string | undefined {
    const member = this.#context.consumers.registered(consumer.group)?.members.get(connectionId)
    return member && keyOf(consumer, `client ${member.clientId}`)
  }

  #hostKey(consumer: GroupQueue, connectionId: number): string {
    return keyOf(consumer, `host ${this.#hostOf(connectionId)}`)
  }

  #hostOf(connectionId: number): string {
    const address = this.#context.connections.addressOf(connectionId)
    return address.slice(0, address.lastIndexOf(':'))
  }
}

function keyOf({ topic, group, queueId }: GroupQueue, reader: string): string {
  return `${topic} ${queueId} ${group} ${reader}`
}

/** Removes the positions whose key has the name as this word. */
function forget(positions: Map<string, unknown>, word: number, name: string): void {
  for (const key of positions.keys()) {
    if (key.includes(name) && key.split(' ')[word] === name) positions.delete(key)
  }
}

function remember<Value>(positions: Map<string, Value>, key: string, value: Value): void {
  if (positions.size >= MAX_POSITIONS && !positions.has(key)) positions.clear()
  positions.set(key, value)
}
