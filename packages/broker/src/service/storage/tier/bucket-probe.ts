/**
 * Has the tier thread write, read and delete an object before a topic gets a history. Invariants:
 * one probe is in flight at most, and every request gets its result before its client gives up.
 */

import { hasBackup } from '@ringledger/settings'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Needs } from '../../common/context/context.ts'
import type { BrokerReport } from '../../common/context/report.ts'

/** Admin tools wait for 5 s. */
const WAIT_MS = 4_000
/** So a request that is repeated after a slow probe succeeds, and many topics share one probe. */
const VALID_MS = 60_000
const MAX_WAITING = 10_000
const LATE = `a write, a read and a deletion have not ended within ${WAIT_MS / 1_000} s; try again`

type Dependencies = Needs<'clock' | 'settings'>

type Done = (problem: string) => void

export class BucketProbe implements BrokerService {
  readonly runsOn = 'every node'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Dependencies
  readonly #report: Pick<BrokerReport, 'ask'>
  readonly #waiting: Done[] = []
  #isInFlight = false
  #problem = LATE
  #validToMs = Number.NEGATIVE_INFINITY

  constructor(context: Dependencies, report: Pick<BrokerReport, 'ask'>) {
    this.#context = context
    this.#report = report
  }

  check(done: Done): void {
    const { clock, settings } = this.#context
    const nowMs = clock.monotonicMs()
    // Without a bucket, the record itself is rejected.
    if (!hasBackup(settings) || nowMs < this.#validToMs) done('')
    else if (this.#waiting.length >= MAX_WAITING) done('too many requests wait for it; try again')
    else {
      this.#waiting.push(done)
      this.nextMs = Math.min(this.nextMs, nowMs + WAIT_MS)
      if (this.#isInFlight) return
      this.#isInFlight = true
      this.#problem = LATE
      this.#report.ask('probeBucket', undefined, (problem) => this.onProbed(problem))
    }
  }

  /** The thread may be waiting for space in a ring, so the requests continue in `duty`. */
  onProbed(problem: string): void {
    this.#isInFlight = false
    this.#problem = problem
    if (problem === '') this.#validToMs = this.#context.clock.monotonicMs() + VALID_MS
    this.nextMs = 0
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.nextMs = Number.POSITIVE_INFINITY
    const problem = this.#problem
    for (const done of this.#waiting.splice(0)) done(problem)
    return true
  }
}
