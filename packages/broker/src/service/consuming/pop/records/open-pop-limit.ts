/**
 * Counts the open checkpoints of each consumer group, ordered ones included, and shares the
 * leader's memory for them. A consumer group may open another one while it holds fewer than are
 * free: alone it gets half of `maxOpenPops`, and stuck consumer groups leave capacity for the
 * others. Invariant: no pop is admitted once `maxOpenPops` and the reserve are used up.
 */

import { assert } from '@ringledger/base'
import type { Needs } from '../../context.ts'
import type { Checkpoint } from '../model/checkpoint.ts'

/**
 * A consumer group with fewer than these may use the reserve, however many consumer groups are
 * stuck.
 */
const MIN_SHARE = 100
/** Part of `maxOpenPops`, on top of it. */
const RESERVE_RATIO = 1 / 8
const LOG_INTERVAL_MS = 60_000

interface Share {
  count: number
  loggedAtMs: number
}

export class OpenPopLimit {
  /** Checkpoints that will be open once they are committed. */
  inFlightCount = 0
  readonly #context: Needs<'clock' | 'log' | 'settings'>
  readonly #shares = new Map<string, Share>()
  #size = 0

  constructor(context: Needs<'clock' | 'log' | 'settings'>) {
    this.#context = context
  }

  /** Open checkpoints of all consumer groups. */
  get size(): number {
    return this.#size
  }

  add(group: string): void {
    const share = this.#shares.get(group)
    if (share !== undefined) share.count += 1
    else this.#shares.set(group, { count: 1, loggedAtMs: Number.NEGATIVE_INFINITY })
    this.#size += 1
  }

  remove(group: string): void {
    const share = this.#shares.get(group) as Share
    share.count -= 1
    if (share.count === 0) this.#shares.delete(group)
    this.#size -= 1
  }

  countOf(group: string): number {
    return this.#shares.get(group)?.count ?? 0
  }

  /** The consumer groups with open checkpoints. */
  groups(): Iterable<string> {
    return this.#shares.keys()
  }

  isFull(group: string): boolean {
    const { maxOpenPops } = this.#context.settings
    if (this.#size + this.inFlightCount >= maxOpenPops * (1 + RESERVE_RATIO)) return true
    return this.countOf(group) >= Math.max(MIN_SHARE, maxOpenPops - this.#size)
  }

  /** `open`: all open checkpoints, ordered or not. */
  checkInvariants(open: readonly Checkpoint[]): void {
    assert(open.length === this.#size, 'every open checkpoint counts against the limit')
    const byGroup = Map.groupBy(open, ({ queue }) => queue.group)
    for (const [group, { count }] of this.#shares) {
      assert(
        count === byGroup.get(group)?.length,
        "a share counts its consumer group's checkpoints",
      )
    }
  }

  /** Returns and logs the remark for a request that exceeds the consumer group's limit. */
  reject(group: string): string {
    const { clock, log, settings } = this.#context
    const remark =
      `consumer group ${group} has reached its share of maxOpenPops=${settings.maxOpenPops} with ` +
      `${this.countOf(group)} unacknowledged pops: acknowledge messages, or wait for their redelivery`
    const share = this.#shares.get(group)
    const nowMs = clock.monotonicMs()
    if (share === undefined || nowMs - share.loggedAtMs >= LOG_INTERVAL_MS) {
      if (share !== undefined) share.loggedAtMs = nowMs
      log(remark, 'pop.quota_exceeded', { consumerGroup: group })
    }
    return remark
  }
}
