/**
 * Queue locks of orderly consumers, in the leader's memory; `locks` persists them in the
 * log. Invariant: at most one client of a consumer group holds an unexpired lock on a queue.
 */
import { assert, LIMITS } from '@ringledger/base'
import type { BrokerService } from '../../common/context/broker-service.ts'

export interface LockedQueue {
  readonly topic: string
  readonly queueId: number
}

export interface QueueName extends LockedQueue {
  readonly brokerName: string
}

interface Lock {
  readonly queue: LockedQueue
  clientId: string
  /** Of the latest lock request. */
  connectionId: number
  lockedAtMs: number
  /** The grant was sent to the client. */
  isConfirmed: boolean
}

/** A lock that was not renewed for this long may be taken by another client. */
export const LOCK_EXPIRY_MS = 60_000
/** For locks that an earlier leader granted. */
const NO_CONNECTION = -1
/**
 * The same for a lock that an earlier leader granted, whose release may have been lost with that
 * leader. Clients stop consuming 30 s after their last renewal.
 */
export const RESTORED_LOCK_EXPIRY_MS = 33_000
const SCAN_MS = 10_000
const MAX_LOCKS = LIMITS.queueLocks.capacity

export class QueueLocks implements BrokerService {
  readonly runsOn = 'leader'
  readonly #groups = new Map<string, Map<string, Lock>>()
  #count = 0
  nextMs = 0
  /** Called with the queues that were freed without an unlock request. */
  onReleased: (group: string, clientId: string, queues: LockedQueue[]) => void = () => {}

  get size(): number {
    return this.#count
  }

  /** Locks every queue that is free or already locked by `clientId`, and returns them. */
  lock<T extends LockedQueue>(
    group: string,
    clientId: string,
    queues: readonly T[],
    nowMs: number,
    connectionId: number = NO_CONNECTION,
  ): T[] {
    let locks = this.#groups.get(group)
    if (locks === undefined) locks = new Map()
    const granted: T[] = []
    for (const queue of queues) {
      const key = keyOf(queue)
      const held = locks.get(key)
      if (held === undefined) {
        if (this.#count >= MAX_LOCKS) continue
        this.#count += 1
        locks.set(key, { queue, clientId, connectionId, lockedAtMs: nowMs, isConfirmed: false })
      } else if (held.clientId === clientId || expired(held, nowMs)) {
        if (expired(held, nowMs)) held.isConfirmed = false
        held.clientId = clientId
        held.connectionId = connectionId
        held.lockedAtMs = nowMs
      } else {
        continue
      }
      granted.push(queue)
    }
    if (locks.size > 0) this.#groups.set(group, locks)
    return granted
  }

  /** Of these queues, those that the client still holds; their locks now count as confirmed. */
  confirm<T extends LockedQueue>(group: string, clientId: string, queues: readonly T[]): T[] {
    return queues.filter((queue) => {
      const lock = this.#heldBy(group, clientId, queue)
      if (lock !== undefined) lock.isConfirmed = true
      return lock !== undefined
    })
  }

  /** Of these queues, those that the client holds with a confirmed lock. */
  confirmed<T extends LockedQueue>(group: string, clientId: string, queues: readonly T[]): T[] {
    return queues.filter((queue) => this.#heldBy(group, clientId, queue)?.isConfirmed)
  }

  /**
   * Restores locks that an earlier leader granted, replacing any previous holder. The limit does
   * not apply: their holders still consume, and the log also has locks that have since expired.
   */
  restore(group: string, clientId: string, queues: readonly LockedQueue[], atMs: number): void {
    const locks = this.#groups.get(group) ?? new Map<string, Lock>()
    const lockedAtMs = atMs + RESTORED_LOCK_EXPIRY_MS - LOCK_EXPIRY_MS
    const grant = { clientId, connectionId: NO_CONNECTION, lockedAtMs, isConfirmed: true }
    this.#count -= locks.size
    for (const queue of queues) locks.set(keyOf(queue), { queue, ...grant })
    this.#count += locks.size
    if (locks.size > 0) this.#groups.set(group, locks)
  }

  checkInvariants(): void {
    const count = this.#groups.values().reduce((sum, { size }) => sum + size, 0)
    assert(count === this.#count, 'every lock counts against the limit')
  }

  /** Returns the queues that `clientId` had locked. */
  unlock(group: string, clientId: string, queues: readonly LockedQueue[]): LockedQueue[] {
    const locks = this.#groups.get(group)
    if (locks === undefined) return []
    const released = queues.filter(
      (queue) => this.#heldBy(group, clientId, queue) !== undefined && locks.delete(keyOf(queue)),
    )
    this.#count -= released.length
    if (locks.size === 0) this.#groups.delete(group)
    return released
  }

  /**
   * For a consumer that has shut down. Its own unlock request misses a queue that a concurrent
   * rebalance locked, which would stay blocked until the lock expires. Only locks of the same
   * connection are freed: the request to unregister is not authorized for their topics.
   */
  releaseAll(group: string, clientId: string, connectionId: number): void {
    const own = [...(this.#groups.get(group)?.values() ?? [])].filter(
      (lock) => lock.clientId === clientId && lock.connectionId === connectionId,
    )
    const queues = own.map(({ queue }) => queue)
    if (queues.length > 0) this.onReleased(group, clientId, this.unlock(group, clientId, queues))
  }

  /** Frees the locks of a deleted consumer group, or those on the queues of a deleted topic. */
  releaseDeleted({ group, topic }: { group?: string; topic?: string }): void {
    this.releaseWhere(({ queue }) => topic === undefined || queue.topic === topic, group)
  }

  releaseWhere(isMeant: (lock: Readonly<Lock>) => boolean, group?: string): void {
    for (const name of group === undefined ? this.#groups.keys() : [group]) {
      const locks = [...(this.#groups.get(name)?.values() ?? [])].filter(isMeant)
      for (const [clientId, own] of Map.groupBy(locks, (lock) => lock.clientId)) {
        const queues = own.map(({ queue }) => queue)
        this.onReleased(name, clientId, this.unlock(name, clientId, queues))
      }
    }
  }

  #heldBy(group: string, clientId: string, queue: LockedQueue): Lock | undefined {
    const lock = this.#groups.get(group)?.get(keyOf(queue))
    return lock?.clientId === clientId ? lock : undefined
  }

  /** Whether any consumer of the consumer group holds an unexpired lock. */
  anyHeld(group: string, nowMs: number): boolean {
    const locks = this.#groups.get(group)
    if (locks === undefined) return false
    for (const lock of locks.values()) if (!expired(lock, nowMs)) return true
    return false
  }

  /** The topics in which the consumer group has locks, or had them until a moment ago. */
  *topicsOf(group: string): Iterable<string> {
    for (const { queue } of this.#groups.get(group)?.values() ?? []) yield queue.topic
  }

  /** Drops expired locks, so that departed consumer groups do not leak memory. */
  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.nextMs = nowMs + SCAN_MS
    for (const [group, locks] of this.#groups) {
      for (const [key, lock] of locks) {
        if (!expired(lock, nowMs)) continue
        locks.delete(key)
        this.#count -= 1
      }
      if (locks.size === 0) this.#groups.delete(group)
    }
    return false
  }

  stop(): void {
    this.#groups.clear()
    this.#count = 0
  }
}

function expired(lock: Lock, nowMs: number): boolean {
  return nowMs - lock.lockedAtMs > LOCK_EXPIRY_MS
}

/** Without the broker's name: under every name it is the same queue. */
function keyOf(queue: LockedQueue): string {
  return `${queue.topic}@${queue.queueId}`
}
