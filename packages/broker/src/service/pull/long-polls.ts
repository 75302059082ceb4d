/**
 * Requests that wait (long polling), by deadline, and those that may run now. Invariant: a request
 * runs once, in `duty`, or not at all if it was dropped.
 */
import { type Deadlined, DeadlineHeap } from '../../shared/deadline-heap.ts'

export interface LongPoll extends Deadlined {
  /** Answers the request. Called once: for a message, or at the deadline. */
  readonly resume: () => void
}

export class LongPolls<Request extends LongPoll> {
  readonly #deadlines = new DeadlineHeap<Request>()
  readonly #onWoken: (request: Request) => void
  #ready: Request[] = []

  /** `onWoken`: the request waits no longer, and runs in the next `duty`. */
  constructor(onWoken: (request: Request) => void) {
    this.#onWoken = onWoken
  }

  /** How many wait. */
  get size(): number {
    return this.#deadlines.size
  }

  get nextMs(): number {
    return this.#ready.length > 0 ? 0 : this.#deadlines.nextMs
  }

  add(request: Request): void {
    this.#deadlines.add(request)
  }

  wake(request: Request): void {
    this.#deadlines.remove(request)
    this.#onWoken(request)
    this.#ready.push(request)
  }

  /** It is not answered any more. */
  drop(request: Request): void {
    this.#deadlines.remove(request)
  }

  /** Drops those that were woken and `isGone`, and returns them. */
  dropWoken(isGone: (request: Request) => boolean): readonly Request[] {
    const gone = this.#ready.filter(isGone)
    if (gone.length > 0) this.#ready = this.#ready.filter((request) => !isGone(request))
    return gone
  }

  /** Runs those that were woken, and those whose deadline has come. False: there was none. */
  duty(nowMs: number): boolean {
    let due = this.#deadlines.takeDue(nowMs)
    while (due !== undefined) {
      this.wake(due)
      due = this.#deadlines.takeDue(nowMs)
    }
    if (this.#ready.length === 0) return false
    const ready = this.#ready
    this.#ready = []
    for (const request of ready) request.resume()
    return true
  }
}
