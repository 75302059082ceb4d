/**
 * Runs the handlers whose work grows with the number of topics or consumer groups. Such a handler
 * is a generator that yields after each item. Invariant: all of them together get one slice per
 * duty, so other requests never wait longer than that.
 */
import { assert } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import type { BrokerService } from './broker-service.ts'
import type { BrokerContext, HandlerOf, Needs } from './context.ts'
import { failureResponse } from './failures.ts'
import { type BrokerRequest, RequestError, type Response, type Ticket } from './request.ts'

/** Yielded to pause until `resume` is called. */
type Suspension = (resume: () => void) => void

/** Work that may be interrupted at each `yield`. Tables may have changed when it continues. */
export type Steps<Result = void> = Generator<Suspension | undefined, Result, undefined>

/** Like `Handler`, but the request stays valid until the generator returns. */
export type SlicedHandlerOf<Context> = (
  request: BrokerRequest,
  context: Context,
) => Steps<Response | undefined>

export type AnyHandlerOf<Context> = HandlerOf<Context> | SlicedHandlerOf<Context>
export type AnyHandler = AnyHandlerOf<BrokerContext>

/** A slice ends after this many steps, or after this time if its steps are slow. */
export const SLICE_STEPS = 250
const SLICE_MS = 1
/** Each running request may build a large response; the others wait for their turn. */
const MAX_RUNNING = 8
const MAX_REQUESTS = 10_000

interface Task {
  readonly ticket: Ticket | undefined
  readonly steps: Steps<Response | undefined>
  readonly bodyBytes: number
}

export class SlicedRequests implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: BrokerContext
  readonly #waiting: Task[] = []
  /** Round robin, so that a short request does not wait for the end of a long one. */
  readonly #running: Task[] = []
  #suspendedCount = 0

  constructor(context: BrokerContext) {
    this.#context = context
  }

  get nextMs(): number {
    return this.#running.length + this.#waiting.length > 0 ? 0 : Number.POSITIVE_INFINITY
  }

  /** Returns other handlers than generators unchanged. */
  adapt<Context>(handler: AnyHandlerOf<Context>): HandlerOf<Context> {
    if (!isSliced(handler)) return handler
    return (request, context) => {
      const { ticket, body } = request
      const count = this.#waiting.length + this.#running.length + this.#suspendedCount
      if (count >= MAX_REQUESTS || !this.#context.memory.budget.defer(body.length)) {
        throw new RequestError(ResponseCode.SYSTEM_BUSY, 'too many admin requests are in progress')
      }
      const steps = handler({ ...request, body: Buffer.from(body) }, context)
      this.#waiting.push({ ticket, steps, bodyBytes: body.length })
      return undefined
    }
  }

  /** Work of the broker itself. */
  run(steps: Steps<undefined>): void {
    this.#waiting.push({ ticket: undefined, steps, bodyBytes: 0 })
  }

  duty(): boolean {
    if (this.nextMs > 0) return false
    const { clock } = this.#context
    const endMs = clock.monotonicMs() + SLICE_MS
    for (let step = 0; step < SLICE_STEPS && clock.monotonicMs() < endMs; step++) {
      const admitted = this.#running.length < MAX_RUNNING ? this.#waiting.shift() : undefined
      const task = admitted ?? this.#running.shift()
      if (task === undefined) break
      this.#advance(task)
    }
    return true
  }

  checkInvariants(): void {
    assert(this.#suspendedCount >= 0, 'a suspended request resumes once')
    assert(new Set(this.#running).size === this.#running.length, 'a request has one turn per round')
  }

  #advance(task: Task): void {
    let response: Response | undefined
    try {
      const step = task.steps.next()
      if (step.done !== true) {
        if (step.value === undefined) this.#running.push(task)
        else this.#suspend(task, step.value)
        return
      }
      response = step.value
    } catch (error) {
      if (task.ticket === undefined) throw error
      response = failureResponse(this.#context, error)
    }
    this.#context.memory.budget.releaseDeferred(task.bodyBytes)
    if (response && task.ticket) this.#context.respond(task.ticket, response)
  }

  #suspend(task: Task, suspension: Suspension): void {
    this.#suspendedCount += 1
    suspension(() => {
      this.#suspendedCount -= 1
      this.#running.push(task)
    })
  }
}

function isSliced<Context>(handler: AnyHandlerOf<Context>): handler is SlicedHandlerOf<Context> {
  return handler.constructor.name === 'GeneratorFunction'
}

/** Calls `start`, and pauses until it has called back. An error that it throws is passed on. */
export function* callback<Value>(start: (done: (value: Value) => void) => void): Steps<Value> {
  let outcome: { readonly value: Value } | undefined
  let wake = (): void => {}
  start((value) => {
    outcome = { value }
    wake()
  })
  if (outcome === undefined) {
    yield (resume) => {
      wake = resume
    }
  }
  return (outcome as { readonly value: Value }).value
}

/**
 * `afterReads` for sliced handlers: `read` must be safe to abort at any read, and to repeat. `use`
 * follows its last run without a pause, for a change that depends on what was read.
 */
export function* loaded<Value>(
  { store }: Needs<'store'>,
  read: () => Value,
  use?: (value: Value) => void,
): Steps<Value> {
  const outcome = yield* callback<{ value: Value } | { error: unknown }>((done) => {
    const useAndEnd = (value: Value): void => {
      try {
        use?.(value)
      } catch (error) {
        done({ error })
        return
      }
      done({ value })
    }
    store.reads.load({ read, use: useAndEnd, fail: (error) => done({ error }) })
  })
  if ('error' in outcome) throw outcome.error
  return outcome.value
}

/** Items that are sorted or merged in one step. */
const RUN_ITEMS = 16

/** A stable merge sort. */
export function* sorted<Item>(
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Steps<Item[]> {
  let runs: Item[][] = []
  for (let at = 0; at < items.length; at += RUN_ITEMS) {
    runs.push(items.slice(at, at + RUN_ITEMS).sort(compare))
    yield
  }
  while (runs.length > 1) {
    const longer: Item[][] = []
    for (let at = 0; at < runs.length; at += 2) {
      longer.push(yield* merged(runs[at] ?? [], runs[at + 1] ?? [], compare))
    }
    runs = longer
  }
  return runs[0] ?? []
}

function* merged<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Steps<Item[]> {
  const all: Item[] = []
  let [l, r] = [0, 0]
  while (l < left.length && r < right.length) {
    all.push((compare(left[l]!, right[r]!) <= 0 ? left[l++] : right[r++])!)
    if (all.length % RUN_ITEMS === 0) yield
  }
  return all.concat(left.slice(l), right.slice(r))
}
