/**
 * The readers that wait for the bucket. It may hang, so such a wait pins no page and never counts
 * as the oldest. Whoever has started the read owns its deadline.
 */
import { assert } from '@ringledger/base'
import type { ReadWait } from './read-turns.ts'

/** Beyond this, the results of its earlier steps are evicted before a reader has them all. */
export const MAX_REMOTE_STEPS = 64

export class RemoteWaits {
  waitingCount = 0
  /** The waiters of the reads that the running attempts have missed. */
  readonly missed: ReadWait[][] = []

  /** Lets it wait for the missed reads from `start` on. Missed pages follow after its next run. */
  admit(wait: ReadWait, start: number): void {
    assert(wait.pages.length === 0, 'a reader that waits for the bucket pins no page')
    const reads = this.missed.splice(start)
    this.waitingCount += 1
    wait.state = 'loading'
    wait.neededPages = 0
    wait.remoteSteps += 1
    wait.missingPages = reads.length
    for (const waiters of reads) waiters.push(wait)
  }

  /** The next attempts of these readers see `failure` as `remoteFailure`. Empties the list. */
  end(waiters: ReadWait[], failure: Error | undefined): void {
    for (const wait of waiters.splice(0)) {
      wait.remoteFailure ??= failure
      if (wait.missingPages === 1) this.waitingCount -= 1
      wait.onPage()
    }
  }
}
