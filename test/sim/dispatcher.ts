/**
 * The thread of the log's owner that passes committed entries to readers, as the broker thread
 * does. A step dispatches all that is visible. Steps happen when somebody looks, so a healthy
 * thread costs no events.
 */
import type { Clock } from '@ringledger/base'
import type { WatchedOwner } from '@ringledger/engine/internal'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

export class Dispatcher implements WatchedOwner {
  readonly #arena: LogArena
  readonly #clock: Clock
  #stepMs = 0
  #steppedMs = 0
  #isStuck = false

  constructor(arena: LogArena, clock: Clock) {
    this.#arena = arena
    this.#clock = clock
  }

  /** Between its steps the thread is either stuck, or busy with other work. */
  setPace(stepMs: number, isStuck: boolean): void {
    this.dispatch()
    this.#stepMs = stepMs
    this.#isStuck = isStuck
  }

  /** Returns the position up to which readers get entries. */
  dispatch(): number {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#steppedMs >= this.#stepMs) {
      this.#steppedMs = nowMs
      this.#arena.dispatched = this.#arena.committed
    }
    return this.#arena.dispatched
  }

  slowestThread(): { name: string; lagMs: number } {
    this.dispatch()
    const lagMs = this.#isStuck ? this.#clock.monotonicMs() - this.#steppedMs : 0
    return { name: 'dispatching', lagMs }
  }
}
