/**
 * Suspects the offsets that consumers bring to a replica with ASYNC_FLUSH after its unclean stop.
 * That loses nothing unless the volume has lost its tail too, which the replica cannot see. Only a
 * consumer shows it, with an offset beyond the end. Invariant: an offset that a consumer can have
 * read before the stop, or from a follower since, is never suspected.
 */

import { CHECK_ALL_MS } from '@ringledger/store/state'
import type { Needs } from '../../../common/context/context.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { ReusedOffsets } from './reused-offsets.ts'

/** Running consumers are back by then: they refresh routes and give up on pulls after 30 s. */
export const RETURN_WITHIN_MS: number = 2 * 60_000

type Context = Needs<'role' | 'settings' | 'store'>

export class UncleanStop {
  readonly reused: ReusedOffsets
  readonly #context: Context
  /** Monotonic time at which it first had a leader and no backlog of dispatch. */
  #continuedMs: number | undefined
  #stage: 'returning' | 'late' | 'over'

  constructor(context: Context) {
    const { settings, store } = context
    this.#context = context
    this.reused = new ReusedOffsets(store, store.appendedPosition)
    const mayHaveLostTail = settings.flushDiskType === 'ASYNC_FLUSH' && !store.lastExitWasClean
    this.#stage = mayHaveLostTail ? 'returning' : 'over'
  }

  get isRecent(): boolean {
    return this.#stage !== 'over'
  }

  /** Consumers are still returning, and only this replica can have given them a new offset. */
  get knowsAllReaders(): boolean {
    if (this.#stage !== 'returning') return false
    const { role, settings } = this.#context
    return (role.members.length || settings.peers.length) <= 1
  }

  duty(nowMs: number): void {
    if (this.#stage === 'over') return
    const { role, store } = this.#context
    if (role.serving || (role.leaderId !== '' && store.caughtUp)) this.#continuedMs ??= nowMs
    const sinceMs = nowMs - (this.#continuedMs ?? nowMs)
    if (sinceMs >= RETURN_WITHIN_MS) this.#stage = sinceMs < CHECK_ALL_MS ? 'late' : 'over'
  }

  /** `maySeek`: the consumer chooses its own offsets, so any stored message is plausible. */
  suspects(queue: QueueView | undefined, offset: number, maySeek: boolean): boolean {
    if (this.#stage === 'over' || !this.#context.role.serving) return false
    if (offset > (queue?.maxOffset ?? 0)) return true
    return !maySeek && this.knowsAllReaders && offset > this.reused.firstIn(queue)
  }
}
