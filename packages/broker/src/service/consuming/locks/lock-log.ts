/**
 * The log's copy of the queue locks. Every grant, renewal and release is an ordinary message in the
 * revive topic, which replicas of every version store. Invariant: a new leader restores every lock
 * that may still be valid. Wall clocks play no part: a replica counts the age of a record from the
 * moment when it had applied it.
 */

import type { ErrorCode } from '@ringledger/base'
import { asJsonObject, decodeMessage, PropertyName } from '@ringledger/protocol'
import { Join } from '../../common/context/join.ts'
import { TermOwner } from '../../common/context/term.ts'
import type { Needs } from '../context.ts'
import { LOCK_EXPIRY_MS, type LockedQueue } from '../groups/locks.ts'
import { encodeReviveRecord, ReviveQueue, reviveTopicOf } from '../groups/revive-queue.ts'

/** Queue 0 has the checkpoints of POP, queue 1 the subscriptions to lite topics. */
const QUEUE_ID = 2
const TAG = 'lock'
const QUEUES_PER_RECORD = 100
const READ_PER_DUTY = 64
/** Records that arrive within this time share one mark, which bounds the number of marks. */
const MARK_MS = 1_000
const RELEASE_MS = 10_000

export interface LockRecord {
  readonly group: string
  readonly clientId: string
  readonly isLocked: boolean
  readonly queues: readonly LockedQueue[]
}

/** This replica had the records below `endOffset` at the monotonic time `atMs`. */
interface Mark {
  readonly openedAtMs: number
  endOffset: number
  atMs: number
}

type LockLogContext = Needs<
  'clock' | 'locks' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'storeHost' | 'topics'
>

export class LockLog extends TermOwner<ReviveQueue> {
  readonly #context: LockLogContext
  readonly #topic: string
  #marks: Mark[] = []
  /** The locks of all records below this offset have expired. */
  #expiredOffset = 0
  #releaseAtMs = 0

  constructor(context: LockLogContext) {
    super()
    this.#context = context
    this.#topic = reviveTopicOf(context)
  }

  /** This leader has not yet read all locks of earlier leaders. */
  get isRestoring(): boolean {
    return this.leading?.isRead === false
  }

  get nextMs(): number {
    return this.leading?.isRead === false ? this.leading.nextReadMs : Number.POSITIVE_INFINITY
  }

  protected begin(): ReviveQueue {
    return new ReviveQueue(this.#context, QUEUE_ID)
  }

  /** On every replica. */
  duty(nowMs: number): boolean {
    this.#mark(nowMs)
    const queue = this.leading
    if (queue === undefined) return false
    if (!queue.isRead) {
      return queue.readMore(READ_PER_DUTY, (offset, bytes) => this.#restore(offset, bytes))
    }
    if (nowMs >= this.#releaseAtMs) {
      this.#releaseAtMs = nowMs + RELEASE_MS
      queue.release(this.#expiredOffset, nowMs)
    }
    return false
  }

  /** Calls back once, perhaps at once; without a failure the record is committed. */
  write(record: LockRecord, onDone: (failure?: ErrorCode) => void): void {
    const queue = this.leading
    const parts = new Join(Math.ceil(record.queues.length / QUEUES_PER_RECORD), onDone)
    // A store of RocketMQ's with `reviveQueueNum` below 3 lacks the queue.
    if (parts.count === 0 || !queue?.isThere) {
      onDone()
      return
    }
    for (let at = 0; at < record.queues.length; at += QUEUES_PER_RECORD) {
      const some = record.queues.slice(at, at + QUEUES_PER_RECORD)
      const queues = some.map(({ topic, queueId }) => ({ topic, queueId }))
      const body = JSON.stringify({ ...record, queues })
      const message = encodeReviveRecord(this.#context, QUEUE_ID, TAG, body)
      if (!queue.append(message, (result) => parts.done(result.ok ? undefined : result.code))) {
        parts.done('BUSY')
      }
    }
  }

  #mark(nowMs: number): void {
    const endOffset = this.#context.store.queues.maxOffset(this.#topic, QUEUE_ID)
    const last = this.#marks.at(-1)
    const markedOffset = last?.endOffset ?? this.#expiredOffset
    if (endOffset < markedOffset) {
      // The queue was deleted or is being rebuilt.
      this.#marks = [{ openedAtMs: nowMs, endOffset, atMs: nowMs }]
      this.#expiredOffset = 0
    } else if (endOffset > markedOffset) {
      if (last !== undefined && nowMs - last.openedAtMs < MARK_MS) {
        last.endOffset = endOffset
        last.atMs = nowMs
      } else this.#marks.push({ openedAtMs: nowMs, endOffset, atMs: nowMs })
    }
    for (let [first] = this.#marks; first !== undefined; [first] = this.#marks) {
      if (nowMs - first.atMs <= LOCK_EXPIRY_MS) break
      this.#expiredOffset = first.endOffset
      this.#marks.shift()
    }
  }

  #restore(offset: number, bytes: Buffer): void {
    const mark = this.#marks.find(({ endOffset }) => offset < endOffset)
    if (offset < this.#expiredOffset || mark === undefined) return
    const record = readRecord(bytes)
    if (record === undefined) return
    const { group, clientId, isLocked, queues } = record
    if (isLocked) this.#context.locks.restore(group, clientId, queues, mark.atMs)
    else this.#context.locks.unlock(group, clientId, queues)
  }
}

/** Undefined for anything else in the topic: clients may write to it. */
function readRecord(bytes: Buffer): LockRecord | undefined {
  let json: Partial<LockRecord>
  try {
    const { properties, body } = decodeMessage(bytes, 0)
    if (properties.get(PropertyName.TAGS) !== TAG) return undefined
    json = asJsonObject(JSON.parse(body.toString('utf8')), 'record')
  } catch {
    return undefined
  }
  const { group, clientId, isLocked, queues } = json
  if (typeof group !== 'string' || typeof clientId !== 'string') return undefined
  if (typeof isLocked !== 'boolean' || !Array.isArray(queues)) return undefined
  return queues.every(isQueue) ? { group, clientId, isLocked, queues } : undefined
}

function isQueue(queue: Partial<LockedQueue> | null): boolean {
  return typeof queue?.topic === 'string' && Number.isSafeInteger(queue.queueId)
}
