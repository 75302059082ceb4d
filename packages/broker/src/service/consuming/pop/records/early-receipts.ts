/**
 * Requests with a receipt of Apache's broker that arrive before its checkpoint is migrated.
 * Invariant: each resumes exactly once, and before its message can be redelivered.
 */
import type { FormerReceipt, PoppedQueue } from '../model/checkpoint.ts'

/** Messages, because one batch has many. */
const MAX_WAITING = 100_000

type Resume = (failure?: 'BUSY' | 'LEADERSHIP_LOST') => void

export class EarlyReceipts {
  /** Until this leader has migrated all pops, or has found that there are none. */
  isMigrating = true
  readonly #waiting = new Map<string, Resume[]>()
  #size = 0

  add(queue: PoppedQueue, receipt: FormerReceipt, resume: Resume): void {
    if (this.#size >= MAX_WAITING) {
      resume('BUSY')
      return
    }
    const key = keyOf(queue, receipt)
    const known = this.#waiting.get(key)
    if (known === undefined) this.#waiting.set(key, [resume])
    else known.push(resume)
    this.#size += 1
  }

  /** The checkpoint is in the table now. */
  onMigrated(checkpoint: FormerReceipt & { readonly queue: PoppedQueue }): void {
    this.#resume(keyOf(checkpoint.queue, checkpoint))
  }

  end(failure?: 'LEADERSHIP_LOST'): void {
    this.isMigrating = false
    for (const key of [...this.#waiting.keys()]) this.#resume(key, failure)
  }

  #resume(key: string, failure?: 'LEADERSHIP_LOST'): void {
    const waiting = this.#waiting.get(key) ?? []
    this.#waiting.delete(key)
    this.#size -= waiting.length
    for (const resume of waiting) resume(failure)
  }
}

function keyOf({ topic, group, queueId }: PoppedQueue, receipt: FormerReceipt): string {
  return `${receipt.popTimeMs} ${receipt.startOffset} ${queueId} ${group} ${topic}`
}
