/**
 * Long polls ordered by deadline, and those that are ready to resume. Invariant: a request resumes
 * once, in `duty`, or never if it was dropped.
 */
import { assert } from '@ringledger/base'
import { type Deadlined, DeadlineHeap } from '../../../shared/deadline-heap.ts'

export interface LongPoll extends Deadlined {
  /** Responds to the request. Called once: when a message arrives, or at the deadline. */
  readonly resume: () => void
}

export class LongPolls<Request extends LongPoll> {
  readonly #deadlines = new DeadlineHeap<Request>()
  readonly #onWoken: (request: Request) => void
  #ready: Request[] = []

  /** `onWoken` is called when a request stops waiting; the request resumes in the next `duty`. */
  constructor(onWoken: (request: Request) => void) {
    this.#onWoken = onWoken
  }

  /** The number of suspended requests. */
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

  /** Removes the request without responding to it. */
  drop(request: Request): void {
    this.#deadlines.remove(request)
  }

  /** Drops and returns the woken requests that match `isGone`. */
  dropWoken(isGone: (request: Request) => boolean): readonly Request[] {
    const gone = this.#ready.filter(isGone)
    if (gone.length > 0) this.#ready = this.#ready.filter((request) => !isGone(request))
    return gone
  }

  /** Each of the owner's `indexes` must list exactly the suspended requests. */
  checkInvariants(...indexes: Iterable<ReadonlySet<Request>>[]): void {
    this.#deadlines.checkInvariants()
    for (const { heapIndex } of this.#ready) assert(heapIndex < 0, 'a woken poll has no deadline')
    for (const index of indexes) {
      let count = 0
      for (const requests of index) {
        count += requests.size
        for (const one of requests) assert(this.#deadlines.has(one), 'a listed poll is suspended')
      }
      assert(count === this.size, 'a suspended poll is listed once')
    }
  }

  /** Resumes woken and expired requests. Returns false if there were none. */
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
