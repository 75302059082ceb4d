/**
 * Syncs that take time. A simulated thread cannot block, so it does its step at once and then
 * stalls for as long as the syncs of that step take.
 */
import type { FakeDisk } from '@ringledger/io'
import { type LogArena, SpscRing } from 'sharedarraybuffer-ringbuffer'
import type { EventLoop } from '../event-loop.ts'

export interface SlowSyncs {
  readonly syncMs: number
  /** Then the disk recovers, and the pending sync returns. */
  readonly untilMs: number
  readonly includesStore: boolean
}

/** Runs `step`, and stalls the present thread for its syncs. */
export function chargeSyncs(loop: EventLoop, disk: FakeDisk, slow: SlowSyncs, step: () => void) {
  const { trace } = disk
  const leftMs = Math.max(0, slow.untilMs - loop.nowMs)
  disk.trace = (operation, path) => {
    if (operation.includes('sync')) loop.blockedMs = Math.min(loop.blockedMs + slow.syncMs, leftMs)
    trace(operation, path)
  }
  try {
    step()
  } finally {
    disk.trace = trace
    loop.current.stalledUntilMs = loop.nowMs + loop.blockedMs
    loop.blockedMs = 0
  }
}

/** Runs a duty of the I/O thread. Other threads see its results only after the returned call. */
export function withholdResults(arena: LogArena, duty: () => void): () => void {
  const { publish } = SpscRing.prototype
  const rings = new Set<SpscRing>()
  const before = arena.durable
  const shadow = { value: before, writable: true, configurable: true }
  Object.defineProperty(arena, 'durable', shadow)
  SpscRing.prototype.publish = function (this: SpscRing) {
    rings.add(this)
    return false
  }
  try {
    duty()
  } finally {
    SpscRing.prototype.publish = publish
  }
  return () => {
    const { durable } = arena
    Reflect.deleteProperty(arena, 'durable')
    // A core thread that has started meanwhile has set it too.
    if (durable !== before) arena.durable = durable
    for (const ring of rings) ring.publish()
  }
}
