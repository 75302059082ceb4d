/**
 * When each consumer group last pulled and popped its topics, from which the leader concludes that
 * it has changed between the two. Requests count instead of heartbeats, which a new leader lacks,
 * and which consumers behind a proxy never send. Invariants: the two directions never hold for the
 * same retry queue at once; time without requests changes no conclusion; memory is bounded.
 */
import { isRetryTopic, LIGHT_TOPIC_PREFIX, retryTopicOf } from '@ringledger/protocol'
import type { RoleView } from '../../../common/context/role.ts'

/** A remoting consumer commits the offsets of its queues every 5 s, even while it does not pull. */
export const SWITCHED_AFTER_MS = 15_000
/** No long poll lasts longer. */
const ACTIVE_MS = 120_000
/** A consumer that reads in both ways sends its first requests within this time. */
const STARTING_MS = 1_000
const MAX_ENTRIES = 500_000

/** Monotonic times. A kind of request that was never seen has the time of the group's first one. */
interface Reads {
  pulledMs: number
  poppedMs: number
}

interface GroupReads {
  readonly retryTopic: string
  readonly sinceMs: number
  lastMs: number
  /** The last pull or renewal of a popped message, which no other table ties to a connection. */
  usedMs: number
  usedConnectionId: number
  /** Undefined while it is idle. */
  activeSinceMs: number | undefined
  /** Of any topic. */
  poppedMs: number
  /** By queue id of the retry topic. */
  readonly retryPulledMs: Map<number, number>
  readonly topics: Map<string, Reads>
}

export type ReadModes = Omit<RecentReaders, 'lastPopMs' | 'lastUse' | 'forgetGroup' | 'forgetTopic'>

export class RecentReaders {
  readonly #role: RoleView
  readonly #groups = new Map<string, GroupReads>()
  readonly #active = new Map<string, GroupReads>()
  #entryCount = 0

  constructor(role: RoleView) {
    this.#role = role
  }

  /** For a pull, or an offset commit: the consumer may pull from a follower. */
  notePull(
    topic: string,
    group: string,
    queueId: number,
    nowMs: number,
    connectionId?: number,
  ): void {
    const reads = this.#note(topic, group, nowMs)
    if (reads === undefined) return
    if (connectionId !== undefined) noteUse(reads, connectionId, nowMs)
    if (topic === reads.retryTopic) reads.retryPulledMs.set(queueId, nowMs)
    else {
      const ofTopic = this.#readsOf(reads, topic)
      if (ofTopic !== undefined) ofTopic.pulledMs = nowMs
    }
  }

  notePop(topic: string, group: string, nowMs: number): void {
    const reads = this.#note(topic, group, nowMs)
    const ofTopic = reads && this.#readsOf(reads, topic)
    if (reads !== undefined && ofTopic !== undefined) reads.poppedMs = ofTopic.poppedMs = nowMs
  }

  /** A consumer that is busy with its messages does not pop, but extends their invisibility. */
  noteRenewal(topic: string, group: string, connectionId: number, nowMs: number): void {
    const reads = this.#groups.get(group) ?? this.#note(topic, group, nowMs)
    if (reads !== undefined) noteUse(reads, connectionId, nowMs)
  }

  /** A consumer has unregistered, and its connection may stay open. */
  noteLeft(group: string, connectionId: number): void {
    const reads = this.#groups.get(group)
    if (reads?.usedConnectionId === connectionId) reads.usedMs = Number.NEGATIVE_INFINITY
  }

  lastUse(group: string): Readonly<Pick<GroupReads, 'usedMs' | 'usedConnectionId'>> | undefined {
    return this.#groups.get(group)
  }

  get hasActive(): boolean {
    return this.#active.size > 0
  }

  /** The consumer groups that may be waiting for messages. Lists an idle one a last time. */
  *active(nowMs: number): Generator<string> {
    for (const [group, reads] of this.#active) {
      if (nowMs - (reads.activeSinceMs ?? 0) < STARTING_MS) continue
      if (nowMs - reads.lastMs > ACTIVE_MS) {
        reads.activeSinceMs = undefined
        this.#active.delete(group)
      }
      yield group
    }
  }

  topicsOf(group: string): Iterable<string> {
    return this.#groups.get(group)?.topics.keys() ?? []
  }

  /** No earlier than the consumer group's last pop of the topic at this leader. */
  lastPopMs(group: string, topic: string): number {
    return this.#groups.get(group)?.topics.get(topic)?.poppedMs ?? Number.NEGATIVE_INFINITY
  }

  /** The same for any read of the topic. */
  lastReadMs(group: string, topic: string): number {
    const reads = this.#groups.get(group)?.topics.get(topic)
    return reads ? Math.max(reads.pulledMs, reads.poppedMs) : Number.NEGATIVE_INFINITY
  }

  /** Whether the consumer group pops, and has stopped pulling this queue of its retry topic. */
  hasLeftRetryQueue(group: string, queueId: number): boolean {
    const reads = this.#groups.get(group)
    if (reads === undefined) return false
    return reads.poppedMs - (reads.retryPulledMs.get(queueId) ?? reads.sinceMs) >= SWITCHED_AFTER_MS
  }

  /**
   * If it pulls the topic and has stopped popping it: the queues of its retry topic that it pulls.
   */
  retryQueuesAfterPop(group: string, topic: string): number[] {
    const reads = this.#groups.get(group)
    const ofTopic = reads?.topics.get(topic)
    if (reads === undefined || ofTopic === undefined) return []
    const fromMs = ofTopic.poppedMs + SWITCHED_AFTER_MS
    if (ofTopic.pulledMs < fromMs) return []
    return [...reads.retryPulledMs]
      .filter(([queueId, atMs]) => atMs >= fromMs && !this.hasLeftRetryQueue(group, queueId))
      .map(([queueId]) => queueId)
  }

  forgetTopic(topic: string): void {
    for (const { topics } of this.#groups.values()) if (topics.delete(topic)) this.#entryCount -= 1
  }

  forgetGroup(group: string): void {
    const reads = this.#groups.get(group)
    if (reads !== undefined) this.#entryCount -= 1 + reads.topics.size
    this.#groups.delete(group)
    this.#active.delete(group)
  }

  /** Only delays the conclusions. */
  clear(): void {
    this.#groups.clear()
    this.#active.clear()
    this.#entryCount = 0
  }

  #note(topic: string, group: string, nowMs: number): GroupReads | undefined {
    if (!this.#role.serving) return undefined
    // These are not stored, so no deletion would remove them.
    if (group.startsWith(LIGHT_TOPIC_PREFIX) && topic.startsWith(LIGHT_TOPIC_PREFIX))
      return undefined
    if (this.#entryCount >= MAX_ENTRIES) this.clear()
    let reads = this.#groups.get(group)
    if (reads === undefined) {
      reads = {
        retryTopic: retryTopicOf(group),
        sinceMs: nowMs,
        lastMs: nowMs,
        usedMs: Number.NEGATIVE_INFINITY,
        usedConnectionId: 0,
        activeSinceMs: undefined,
        poppedMs: nowMs,
        retryPulledMs: new Map(),
        topics: new Map(),
      }
      this.#groups.set(group, reads)
      this.#entryCount += 1
    }
    if (reads.activeSinceMs === undefined) this.#active.set(group, reads)
    // After a pause, the first request alone would make it look like a change.
    const starts = reads.activeSinceMs === undefined || nowMs - reads.lastMs >= SWITCHED_AFTER_MS
    if (starts) reads.activeSinceMs = nowMs
    reads.lastMs = nowMs
    return reads
  }

  /** There may be millions of light queues, and a pulled one's retries name another topic. */
  #readsOf({ topics, sinceMs }: GroupReads, topic: string): Reads | undefined {
    let reads = topics.get(topic)
    if (reads !== undefined) return reads
    if (isRetryTopic(topic) || topic.startsWith(LIGHT_TOPIC_PREFIX)) return undefined
    reads = { pulledMs: sinceMs, poppedMs: sinceMs }
    topics.set(topic, reads)
    this.#entryCount += 1
    return reads
  }
}

function noteUse(reads: GroupReads, connectionId: number, nowMs: number): void {
  reads.usedMs = nowMs
  reads.usedConnectionId = connectionId
}
