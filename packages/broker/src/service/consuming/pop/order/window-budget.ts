/**
 * Shares `maxKeyOrderMessages` among the windows of key order. As with open pops, a consumer group
 * may take more while it holds fewer than are free. Invariant: an empty window may always take a
 * message, so a lack of memory costs parallelism and stops no queue.
 */

import type { Needs } from '../../context.ts'

/** The unfinished messages of one window. */
export const MAX_WINDOW_MESSAGES = 16_384
/** A smaller window may use the reserve, however much its consumer group holds. */
const MIN_WINDOW_MESSAGES = 32
/** Part of `maxKeyOrderMessages`, on top of it. */
const RESERVE_RATIO = 1 / 8

export class WindowBudget {
  readonly #context: Needs<'settings'>
  readonly #byGroup = new Map<string, number>()
  #size = 0

  constructor(context: Needs<'settings'>) {
    this.#context = context
  }

  /** The messages in all windows. */
  get size(): number {
    return this.#size
  }

  add(group: string, change: number): void {
    const count = (this.#byGroup.get(group) ?? 0) + change
    if (count === 0) this.#byGroup.delete(group)
    else this.#byGroup.set(group, count)
    this.#size += change
  }

  /** The size up to which a window of this size may grow now. */
  capacityOf(group: string, windowSize: number): number {
    const { maxKeyOrderMessages } = this.#context.settings
    const free = maxKeyOrderMessages - this.#size
    const growth = Math.floor((free - (this.#byGroup.get(group) ?? 0)) / 2)
    const least = free + maxKeyOrderMessages * RESERVE_RATIO > 0 ? MIN_WINDOW_MESSAGES : 1
    return Math.min(MAX_WINDOW_MESSAGES, Math.max(least, windowSize + growth))
  }
}
