/**
 * Makes the histories of retry topics follow those of their sources, whose periods an administrator
 * changes or removes. Invariant: it never creates a topic, nor undoes a change in flight.
 */
import { isRetryTopic } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import type { ChangeFailure } from '../context/state-changes.ts'
import type { TermService } from '../context/term.ts'
import { withRetryHistory } from './retry-history.ts'

/** Changes in flight. They may all be applied in one duty. */
const AT_ONCE = 50
const CHECKS_PER_DUTY = 200
const AGAIN_MS = 1_000

type Context = Needs<'changes' | 'clock' | 'store' | 'topics'>

export class RetryHistoryKeeper implements TermService {
  readonly #context: Context
  /** The topics with a history that this round has not checked yet. */
  #unchecked: Iterator<string> | undefined
  #nextRoundMs = Number.POSITIVE_INFINITY
  #inFlight = 0

  constructor(context: Context) {
    this.#context = context
    // The previous leader may have failed between a source's change and its own.
    this.#checkAt(0)
  }

  onRecord({ kind }: StateRecord): void {
    if (kind === 'topic' || kind === 'deleteTopic') this.#checkAt(0)
  }

  get nextMs(): number {
    if (this.#inFlight >= AT_ONCE) return Number.POSITIVE_INFINITY
    return this.#unchecked === undefined ? this.#nextRoundMs : 0
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    if (this.#unchecked === undefined) {
      this.#unchecked = this.#context.store.state.history.topics.keys()
      this.#nextRoundMs = Number.POSITIVE_INFINITY
    }
    for (let count = 0; count < CHECKS_PER_DUTY && this.#inFlight < AT_ONCE; count++) {
      const next = this.#unchecked.next()
      if (next.done === true) {
        this.#unchecked = undefined
        break
      }
      if (isRetryTopic(next.value)) this.#follow(next.value)
    }
    return true
  }

  #checkAt(atMs: number): void {
    if (this.#context.store.state.history.topics.size === 0) return
    this.#nextRoundMs = Math.min(this.#nextRoundMs, atMs)
  }

  #follow(retryTopic: string): void {
    const { changes, clock, topics } = this.#context
    const latest = changes.latestTopic(retryTopic, topics.get(retryTopic))
    const config = latest && withRetryHistory(this.#context, latest)
    if (config === undefined || config === latest) return
    const onDone = (failure: ChangeFailure): void => {
      this.#inFlight -= 1
      if (failure !== undefined) this.#checkAt(clock.monotonicMs() + AGAIN_MS)
    }
    this.#inFlight += 1
    const rejection = changes.propose({ kind: 'topic', config }, onDone)
    if (rejection !== undefined) onDone(rejection)
  }
}
