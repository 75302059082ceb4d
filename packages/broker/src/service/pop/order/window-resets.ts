/**
 * Records that the windows of some queues no longer apply. Invariant: such a queue is not popped
 * before that record has committed, because the next leader would otherwise restore its old window
 * and undo the reset.
 */

import type { Needs } from '../../context/context.ts'
import { poppedTopicOf } from '../../topics/pop-retry-topics.ts'
import type { CheckpointLog } from '../checkpoint-log.ts'
import { isResetBy, type OffsetReset } from '../revive-records.ts'

const RETRY_MS = 500

type TopicReset = OffsetReset & { readonly topic: string }

export class WindowResets {
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Needs<'clock' | 'popLongPolls'>
  readonly #log: CheckpointLog
  readonly #uncommitted = new Set<TopicReset>()
  readonly #failed: TopicReset[] = []

  constructor(context: Needs<'clock' | 'popLongPolls'>, log: CheckpointLog) {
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

  duty(nowMs: number): void {
    if (nowMs < this.nextMs) return
    this.nextMs = Number.POSITIVE_INFINITY
    for (const reset of this.#failed.splice(0)) this.write(reset)
  }
}
