/**
 * Threads in virtual time, on the scheduler of the log's simulation. During a run it stands in for
 * the timers, clocks and wake-ups of Node.js. Owns the rule that an event and the promises which it
 * settles run as one thread, before any other event.
 */
import type { Clock, Random } from '@ringledger/base'
import { type EventHandler, type EventKind, type Scheduler, SLOT_MS } from '../scheduler.ts'

/** What a correct wall clock shows when a run begins. */
export const EPOCH_MS = 1_800_000_000_000
/** The kind of this loop's events. All others are the network's. */
const TASK = 255 as EventKind
/** The scheduler's wheel is shorter than some timers. */
const MAX_SLOTS = 8_000
/** Time that passes between two readings of a clock, so that budgets of time run out. */
const READING_MS = 0.05
const MAX_EVENTS_PER_SLOT = 200_000

/** A machine. */
export class Host {
  readonly address: string
  /** How far its wall clock is ahead. */
  offsetMs = 0
  /** Its periodic timers take this many times as long. */
  timerFactor = 1
  /** No socket reaches it. */
  isCutOff = false

  constructor(address: string) {
    this.address = address
  }
}

export class Thread {
  readonly host: Host
  isDead = false
  stalledUntilMs = 0
  /** False for a thread without an event loop, whose events settle no promises. */
  hasPromises = true
  /** Events that came during a stall. */
  backlog: Task[] = []
  /** Runs one event. A process wraps it to end the way a real one does. */
  guard: (run: () => void) => void = (run) => run()

  constructor(host: Host) {
    this.host = host
  }
}

/** A planned event. Shipped code gets it in place of a timer of Node.js. */
export class Task {
  run: (() => void) | undefined
  readonly thread: Thread
  dueSlot = 0
  /** Of a timeout: starts its delay again. */
  refresh: () => void = () => {}

  constructor(thread: Thread, run: () => void) {
    this.thread = thread
    this.run = run
  }

  cancel(): void {
    this.run = undefined
  }

  unref(): this {
    return this
  }
}

export class EventLoop {
  readonly random: Random
  /** The thread of the scenario itself, which never stalls. */
  readonly director: Thread = new Thread(new Host('10.0.9.9'))
  current: Thread = this.director
  /** What a notification of each word of shared memory wakes. */
  readonly sleepers: Map<ArrayBufferLike, () => void> = new Map()
  events = 0
  /** How long the present event has waited for a slow disk. Only its own clock shows that. */
  blockedMs = 0
  /** What the monotonic clocks show when the run begins. */
  uptimeMs = 0
  onNetworkEvent: EventHandler = () => {}
  readonly #scheduler: Scheduler
  #ready: Task[] = []
  #readyAt = 0
  #withinSlotMs = 0
  #failure: { error: unknown } | undefined

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler
    this.random = random
  }

  get nowMs(): number {
    return this.#scheduler.now * SLOT_MS + this.#withinSlotMs
  }

  clockOf(host: Host): Clock {
    return { wallMs: () => this.wallMs(host), monotonicMs: () => this.#monotonicMs() }
  }

  wallMs(host: Host = this.director.host): number {
    return EPOCH_MS + Math.floor(this.nowMs) + host.offsetMs
  }

  /** A delay of 0 runs it in this slot, after the events that are ready. */
  plan(thread: Thread, delayMs: number, run: () => void): Task {
    const task = new Task(thread, run)
    this.#schedule(task, delayMs)
    return task
  }

  /** Lets virtual time pass for the present thread. */
  pass(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.plan(this.current, delayMs, resolve))
  }

  /** Runs `work` on another thread. The caller continues on its own. */
  call(thread: Thread, work: () => unknown): Promise<void> {
    const caller = this.current
    return new Promise((resolve) => {
      this.spawn(thread, async () => {
        await work()
        this.plan(caller, 0, resolve)
      })
    })
  }

  /** Starts something asynchronous whose failure ends the run. */
  spawn(thread: Thread, work: () => Promise<unknown>): void {
    this.plan(thread, 0, () => void work().catch((error) => this.fail(error)))
  }

  /** Runs synchronous work as `thread`, within the present event. */
  enter(thread: Thread, run: () => void): void {
    const before = this.current
    this.current = thread
    thread.guard(run)
    this.current = before
  }

  /** Ends a stall of `thread` after at most `leftMs`. */
  shortenStall(thread: Thread, leftMs: number): void {
    if (thread.stalledUntilMs <= this.nowMs + leftMs) return
    thread.stalledUntilMs = this.nowMs + leftMs
    this.#resumeLater(thread)
  }

  fail(error: unknown): void {
    this.#failure ??= { error }
  }

  /** Runs events until `scenario` has ended, or throws the first failure. */
  async run(scenario: () => Promise<void>): Promise<void> {
    let isDone = false
    const restore = this.#replaceGlobals()
    this.spawn(this.director, async () => {
      await scenario()
      isDone = true
    })
    try {
      while (!isDone && this.#failure === undefined) {
        for (let at = 0; at < this.#ready.length && this.#failure === undefined; at++) {
          if (at > MAX_EVENTS_PER_SLOT) throw new Error('threads wake each other without end')
          this.#readyAt = at
          // The queue of ticks runs only when that of the promises is empty.
          if (this.#runTask(this.#ready[at] as Task)) await new Promise(process.nextTick)
        }
        this.#ready = []
        this.#withinSlotMs = 0
        this.#scheduler.runSlot(this.#collect)
      }
    } finally {
      restore()
    }
    if (this.#failure !== undefined) throw this.#failure.error
  }

  readonly #collect: EventHandler = (kind, node, stamp, item) => {
    if (kind !== TASK) {
      this.onNetworkEvent(kind, node, stamp, item)
      return
    }
    const task = item as Task
    const leftSlots = task.dueSlot - this.#scheduler.now
    if (task.run === undefined || task.thread.isDead) return
    if (leftSlots <= 0) this.#ready.push(task)
    else this.#scheduler.plan(Math.min(leftSlots, MAX_SLOTS), TASK, 0, 0, task)
  }

  #schedule(task: Task, delayMs: number): void {
    if (delayMs <= 0) {
      this.#ready.push(task)
      return
    }
    // The scheduler is one slot ahead: the events of a slot run after it has handed them out.
    const slots = Math.ceil(delayMs / SLOT_MS) - 1
    task.dueSlot = this.#scheduler.now + slots
    this.#scheduler.plan(Math.min(slots, MAX_SLOTS), TASK, 0, 0, task)
  }

  /** True if promises may have been settled. */
  #runTask(task: Task): boolean {
    const { thread, run } = task
    if (run === undefined || thread.isDead) return false
    if (thread.stalledUntilMs > this.nowMs || thread.backlog.length > 0) {
      if (thread.backlog.push(task) === 1) this.#resumeLater(thread)
      return false
    }
    this.current = thread
    this.events++
    thread.guard(run)
    return thread.hasPromises
  }

  /** The backlog goes before all later events, so that a thread's events keep their order. */
  #resumeLater(thread: Thread): void {
    this.plan(this.director, Math.max(1, thread.stalledUntilMs - this.nowMs), () => {
      this.#ready.splice(this.#readyAt + 1, 0, ...thread.backlog.splice(0))
    })
  }

  #monotonicMs(): number {
    if (this.#withinSlotMs < SLOT_MS - 1) this.#withinSlotMs += READING_MS
    return this.uptimeMs + this.nowMs + this.blockedMs
  }

  #timeout(run: () => void, delayMs: number): Task {
    const task = this.plan(this.current, delayMs, run)
    // The event that is planned already finds that the task is due later.
    task.refresh = () => {
      task.dueSlot = this.#scheduler.now + Math.ceil(delayMs / SLOT_MS) - 1
    }
    return task
  }

  #repeat(run: () => void, intervalMs: number): Task {
    const task = new Task(this.current, () => {
      this.#schedule(task, intervalMs * task.thread.host.timerFactor)
      run()
    })
    this.#schedule(task, intervalMs)
    return task
  }

  #waitAsync({ buffer }: Int32Array): { async: true; value: Promise<void> } {
    const thread = this.current
    const value = new Promise<void>((resolve) => {
      this.sleepers.set(buffer, () => {
        this.sleepers.delete(buffer)
        this.plan(thread, this.random() < 0.1 ? SLOT_MS : 0, resolve)
      })
    })
    return { async: true, value }
  }

  /** Returns the function that puts the real ones back. */
  #replaceGlobals(): () => void {
    const cancel = (task: Task | undefined): void => task?.cancel()
    const replacements: [object, string, unknown][] = [
      [Date, 'now', () => this.wallMs(this.current.host)],
      [performance, 'now', () => this.#monotonicMs()],
      [Math, 'random', this.random],
      // It is part of message ids, whose hashes decide what the key index writes.
      [process, 'pid', 1],
      [globalThis, 'setImmediate', (run: () => void) => this.plan(this.current, 0, run)],
      [
        globalThis,
        'setTimeout',
        (run: () => void, afterMs = 0) => this.#timeout(run, afterMs || 1),
      ],
      [globalThis, 'setInterval', (run: () => void, everyMs: number) => this.#repeat(run, everyMs)],
      [globalThis, 'clearTimeout', cancel],
      [globalThis, 'clearInterval', cancel],
      [Atomics, 'waitAsync', (words: Int32Array) => this.#waitAsync(words)],
      [Atomics, 'notify', ({ buffer }: Int32Array) => this.sleepers.get(buffer)?.()],
    ]
    const originals = replacements.map(([owner, name]) => Reflect.get(owner, name))
    for (const [owner, name, value] of replacements) replace(owner, name, value)
    return () => {
      for (const [at, [owner, name]] of replacements.entries()) {
        replace(owner, name, originals[at])
      }
    }
  }
}

/** An assignment would not change a read-only property. */
function replace(owner: object, name: string, value: unknown): void {
  Object.defineProperty(owner, name, { value, writable: true, configurable: true })
}
