/**
 * Keeps stale commits from undoing an offset reset that a pull has announced. Java's 4.x push
 * consumer commits its old offset for another 10 s, and a lite pull consumer until its next
 * message. Invariant: a commit of an offset that pulls have reached since the reset always counts.
 */
import { offsetsDeletedBy, type StateRecord } from '@ringledger/store/state'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import { QueueMap } from '../../../common/context/queue-map.ts'

/** Afterwards a higher offset counts, because the consumer may be pulling from a follower. */
export const STALE_COMMITS_MS = 30_000

interface AnnouncedReset extends GroupQueue {
  readonly offset: number
  readonly connectionId: number
  readonly announcedMs: number
  /** How far pulls have read from `offset` on. */
  pulledTo: number
}

export class AnnouncedResets {
  /** At most one for each stored consumer offset. */
  readonly #resets = new QueueMap<AnnouncedReset>()

  add(queue: GroupQueue, offset: number, connectionId: number, announcedMs: number): void {
    const { topic, group, queueId } = queue
    const reset = { topic, group, queueId, offset, connectionId, announcedMs, pulledTo: offset }
    this.#resets.set(topic, group, queueId, reset)
  }

  /** A consumer that pulls elsewhere has chosen its own position, and may commit it. */
  notePull({ topic, group, queueId }: GroupQueue, fromOffset: number, toOffset: number): void {
    const reset = this.#resets.get(topic, group, queueId)
    if (reset === undefined) return
    if (isReached(reset, fromOffset)) reset.pulledTo = Math.max(reset.pulledTo, toOffset)
    else this.#resets.delete(topic, group, queueId)
  }

  /** Whether the commit counts. The first one that moves the offset ends the queue's checks. */
  admitCommit(queue: GroupQueue, offset: number, connectionId: number, nowMs: number): boolean {
    const { topic, group, queueId } = queue
    const reset = this.#resets.get(topic, group, queueId)
    if (reset === undefined || offset === reset.offset) return true
    const isRecent = nowMs - reset.announcedMs < STALE_COMMITS_MS
    const undoesSkip = offset < reset.offset && connectionId === reset.connectionId
    if (!isReached(reset, offset) && (isRecent || undoesSkip)) return false
    this.#resets.delete(topic, group, queueId)
    return true
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic') this.#resets.deleteTopic(record.topic)
    else if (record.kind === 'resetOffset') {
      for (const [id] of record.entries) this.#resets.delete(record.topic, record.group, id)
    } else {
      const isDeleted = offsetsDeletedBy(record)
      if (isDeleted === undefined) return
      for (const { topic, group, queueId } of this.#resets.values()) {
        if (isDeleted({ topic, group })) this.#resets.delete(topic, group, queueId)
      }
    }
  }

  /** The next leader announces a reset again if no commit has followed it. */
  clear(): void {
    this.#resets.clear()
  }
}

function isReached(reset: AnnouncedReset, offset: number): boolean {
  return offset >= reset.offset && offset <= reset.pulledTo
}
