/**
 * The queues whose next message a consumer has left to one with another filter, for reports and for
 * waking that consumer. Invariant: it decides no delivery, so a forgotten entry loses nothing.
 */
import { setNewest } from '@ringledger/base'
import type { Subscription } from './subscription.ts'

/** A consumer that waits scans its queue again after this time, because its rival may have gone. */
export const RECHECK_MS = 1_000
/** Without a scan for so long, the queue may no longer wait. */
const CURRENT_MS = 5 * RECHECK_MS
const FORGOTTEN_MS = 60_000
const MAX_GROUPS = 1_000
const MAX_QUEUES = 1_024

/** The filter for which a message is left. */
export interface Claimant {
  /** Empty for a consumer that this replica may not know. Only the topic applies then. */
  readonly key: string
  readonly subscription: Subscription
}

export interface QueueWait {
  readonly offset: number
  readonly sinceMs: number
  claimant: Claimant
  lastMs: number
  /** When a long poll of the claimant was woken for it. */
  wokenMs: number
}

interface Queue {
  readonly topic: string
  readonly queueId: number
}

export class WaitingQueues {
  /** By consumer group, then by topic and queue id. */
  readonly #groups = new Map<string, Map<string, QueueWait>>()

  note(group: string, queue: Queue, offset: number, claimant: Claimant, nowMs: number): QueueWait {
    const waits = this.#groups.get(group) ?? new Map<string, QueueWait>()
    const key = `${queue.topic} ${queue.queueId}`
    const known = waits.get(key)
    const wokenMs = Number.NEGATIVE_INFINITY
    const wait =
      known?.offset === offset
        ? known
        : { offset, claimant, sinceMs: nowMs, lastMs: nowMs, wokenMs }
    wait.claimant = claimant
    wait.lastMs = nowMs
    setNewest(waits, key, wait, MAX_QUEUES)
    setNewest(this.#groups, group, waits, MAX_GROUPS)
    return wait
  }

  /** The claimant of each queue that waits. A message that its claimant takes at once is no wait. */
  claimantsIn(group: string, nowMs: number): Claimant[] {
    return [...(this.#groups.get(group)?.values() ?? [])]
      .filter(
        ({ sinceMs, lastMs }) => lastMs - sinceMs >= RECHECK_MS && nowMs - lastMs < CURRENT_MS,
      )
      .map(({ claimant }) => claimant)
  }

  expire(nowMs: number): void {
    for (const [group, waits] of this.#groups) {
      for (const [key, { lastMs }] of waits) if (nowMs - lastMs >= FORGOTTEN_MS) waits.delete(key)
      if (waits.size === 0) this.#groups.delete(group)
    }
  }
}
