/**
 * Records that the windows of some queues no longer apply, and then that their reset was taken.
 * Invariant: such a queue is not popped before both records have committed. Without the first, the
 * next leader would restore the old window, and without the second it would discard the new one.
 */

import { QueueMap } from '../../../common/context/queue-map.ts'
import { poppedTopicOf } from '../../../common/topics/pop-retry-topics.ts'
import type { Needs } from '../../context.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import { isResetBy, type OffsetReset } from '../records/revive-records.ts'

const RETRY_MS = 500

type TopicReset = OffsetReset & { readonly topic: string }

export class WindowResets {
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Needs<'clock' | 'offsets' | 'popLongPolls'>
  readonly #log: CheckpointLog
  readonly #uncommitted = new Set<TopicReset>()
  readonly #failed: TopicReset[] = []
  readonly #confirming = new QueueMap<true>()

  constructor(context: Needs<'clock' | 'offsets' | 'popLongPolls'>, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  write(reset: TopicReset): void {
    const { clock, popLongPolls } = this.#context
    this.#uncommitted.add(reset)
    this.#log.noteReset(reset, ({ ok }) => {
      if (ok) {
        this.#uncommitted.delete(reset)
        popLongPolls.wakeGroup(poppedTopicOf(reset.topic, reset.group), reset.group)
      } else {
        this.#failed.push(reset)
        this.nextMs = clock.monotonicMs() + RETRY_MS
      }
    })
  }

  blocks(topic: string, group: string, queueId: number): boolean {
    if (this.#uncommitted.size === 0) return false
    return this.#uncommitted.values().some((reset) => isResetBy(reset, { topic, group, queueId }))
  }

  /**
   * Any later offset confirms a reset, but a blocked key may keep the offset where it is. False:
   * there is nothing to wait for.
   */
  awaitConfirmation(topic: string, group: string, queueId: number): boolean {
    const { clock, offsets, popLongPolls } = this.#context
    if (!offsets.hasUnconfirmedReset(topic, group, queueId)) return false
    const nowMs = clock.monotonicMs()
    offsets.confirm(topic, group, queueId, nowMs)
    if (this.#confirming.has(topic, group, queueId)) return true
    this.#confirming.set(topic, group, queueId, true)
    // After a failure, the woken pops wait again.
    offsets.sync(() => {
      this.#confirming.delete(topic, group, queueId)
      popLongPolls.wakeGroup(poppedTopicOf(topic, group), group)
    }, nowMs)
    return true
  }

  duty(nowMs: number): void {
    if (nowMs < this.nextMs) return
    this.nextMs = Number.POSITIVE_INFINITY
    for (const reset of this.#failed.splice(0)) this.write(reset)
  }
}
