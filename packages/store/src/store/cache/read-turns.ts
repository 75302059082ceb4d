/**
 * Decides when the readers that have got their bytes run again. Owns fairness: a round of the
 * broker thread serves only a few requests with a backlog, so consumers at the tail do not wait.
 */
import { assert, pushAll } from '@ringledger/base'
import type { Page } from './page-cache.ts'

const TURNS_PER_ROUND = 4

/** One reader that waits: a request, or a service across its duties. */
export class ReadWait {
  /** `ready`: it runs again in this round or the next. `queued`: the cache has no space for it. */
  state: 'idle' | 'loading' | 'queued' | 'ready' = 'idle'
  pages: readonly Page[] = []
  missingPages = 0
  /** The most pages that an attempt has touched since its last setback, and how often that changed. */
  neededPages = 0
  steps = 0
  /** Its next attempt reads files with blocking calls. */
  isOversized = false
  /** How often it has waited for the bucket, and why one of those reads has failed. */
  remoteSteps = 0
  remoteFailure: Error | undefined
  /** See `Load.isSelfContained`. */
  isSelfContained = false
  readonly isUrgent: boolean
  readonly resume: (() => void) | undefined
  readonly #onLoaded: (wait: ReadWait) => void

  constructor(onLoaded: (wait: ReadWait) => void, isUrgent: boolean, resume?: () => void) {
    this.#onLoaded = onLoaded
    this.isUrgent = isUrgent
    this.resume = resume
  }

  /** Another attempt is useless now. When that changes, the broker thread does a round. */
  get isWaiting(): boolean {
    return this.state === 'loading' || this.state === 'queued'
  }

  onPage(): void {
    assert(this.state === 'loading' && this.missingPages > 0, 'only a loading reader gets pages')
    if (--this.missingPages === 0) this.#onLoaded(this)
  }
}

export class ReadTurns {
  /** The last `endRound` has resumed a request that may have given a service work. */
  hasWokenServices = false
  #turnsLeft = TURNS_PER_ROUND
  #isResuming = false
  /** Ready, with a `resume` and without. */
  readonly #requests = new Set<ReadWait>()
  readonly #services: ReadWait[] = []
  /** They have their turn in this round. */
  readonly #running: ReadWait[] = []

  get hasReady(): boolean {
    return this.#requests.size + this.#services.length > 0
  }

  get hasRunning(): boolean {
    return this.#running.length > 0
  }

  /** Whether a request with a backlog may run now. */
  take(): boolean {
    return this.#isResuming || (this.#requests.size === 0 && this.#turnsLeft-- > 0)
  }

  readonly onReady = (wait: ReadWait): void => {
    wait.state = 'ready'
    if (wait.resume === undefined) this.#services.push(wait)
    else this.#requests.add(wait)
  }

  beginRound(): void {
    this.#turnsLeft = TURNS_PER_ROUND
    if (this.#services.length > 0) pushAll(this.#running, this.#services.splice(0))
  }

  /** Resumes requests, and finishes those that have had their turn and do not wait again. */
  endRound(finish: (wait: ReadWait) => void): boolean {
    const hasResumed = this.#requests.size > 0
    this.hasWokenServices = false
    if (!hasResumed && !this.hasRunning) return false
    let left = TURNS_PER_ROUND
    this.#isResuming = true
    for (const wait of this.#requests) {
      this.#requests.delete(wait)
      this.#running.push(wait)
      this.hasWokenServices ||= !wait.isSelfContained
      wait.resume?.()
      if (--left <= 0) break
    }
    this.#isResuming = false
    for (const wait of this.#running.splice(0)) {
      const isDueAgain = this.#requests.has(wait) || this.#services.includes(wait)
      if (wait.state === 'ready' && !isDueAgain) finish(wait)
    }
    return hasResumed
  }
}
