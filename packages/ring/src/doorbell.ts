/**
 * Thread parking and wake-up: one doorbell per sleeping thread (its owner), which any thread can
 * ring. No wake-up is lost: the owner sets its parked flag *before* its last check for work, and a
 * ringing thread publishes its work *before* it reads the flag, so at least one sees the other.
 * Work must be published by an Atomics store.
 */
import { assert } from '@ringledger/base'
import { DOORBELL_STATE_WORD, PAGE_BYTES } from './layout.ts'
import { allocateRegion } from './region.ts'

const AWAKE = 0
const PARKED = 1
const NAPPING = 2
const DEFAULT_RECHECK_MS = 25
/**
 * Longer than any timer of RingLedger. Its only purpose is to keep the event loop alive, which a
 * pending waitAsync does not.
 */
const KEEP_ALIVE_MS = 3_600_000

export class Doorbell {
  readonly shared: SharedArrayBuffer
  readonly #words: Int32Array

  static allocate(): SharedArrayBuffer {
    return allocateRegion(PAGE_BYTES)
  }

  constructor(shared: SharedArrayBuffer) {
    this.shared = shared
    this.#words = new Int32Array(shared, 0, 1)
  }

  /** For any thread, after it has published work. Costs one load while the owner is awake. */
  ring(): void {
    if (
      Atomics.load(this.#words, DOORBELL_STATE_WORD) !== AWAKE &&
      Atomics.exchange(this.#words, DOORBELL_STATE_WORD, AWAKE) !== AWAKE
    ) {
      Atomics.notify(this.#words, DOORBELL_STATE_WORD, 1)
    }
  }

  /**
   * For work that can wait until the end of a nap: wakes an owner that sleeps in {@link wait} or
   * {@link listen}, but not one in {@link nap}.
   */
  ringUnlessNapping(): void {
    if (
      Atomics.load(this.#words, DOORBELL_STATE_WORD) === PARKED &&
      Atomics.compareExchange(this.#words, DOORBELL_STATE_WORD, PARKED, AWAKE) === PARKED
    ) {
      Atomics.notify(this.#words, DOORBELL_STATE_WORD, 1)
    }
  }

  /**
   * For an owner without an event loop: returns at once if there is work, else sleeps until someone
   * rings or `timeoutMs` have passed (Infinity: no limit).
   */
  wait(timeoutMs: number, hasWork: () => boolean): void {
    this.#sleep(PARKED, timeoutMs, hasWork)
  }

  /** Like {@link wait}, but the owner's event loop runs meanwhile. */
  async waitAsync(timeoutMs: number, hasWork: () => boolean): Promise<void> {
    Atomics.store(this.#words, DOORBELL_STATE_WORD, PARKED)
    if (!hasWork()) {
      const keepAlive = setInterval(() => {}, KEEP_ALIVE_MS)
      await Atomics.waitAsync(this.#words, DOORBELL_STATE_WORD, PARKED, timeoutMs).value
      clearInterval(keepAlive)
    }
    Atomics.store(this.#words, DOORBELL_STATE_WORD, AWAKE)
  }

  /**
   * Like {@link wait}, but `ringUnlessNapping` does not end it. Work that arrives piece by piece
   * and can wait for `timeoutMs` is so done in one go.
   */
  nap(timeoutMs: number, hasUrgentWork: () => boolean): void {
    this.#sleep(NAPPING, timeoutMs, hasUrgentWork)
  }

  /**
   * For an owner with an event loop: calls `onWake` after each ring, once at the start (for earlier
   * work), and every `recheckMs` (0: never) as a safety net. `onWake` may be called when there is
   * no work. The event loop stays alive until `close`.
   */
  listen(onWake: () => void, recheckMs: number = DEFAULT_RECHECK_MS): { close(): void } {
    assert(recheckMs >= 0, 'the recheck interval is not negative')
    let closed = false
    const arm = (): void => {
      if (closed) return
      Atomics.store(this.#words, DOORBELL_STATE_WORD, PARKED)
      const result = Atomics.waitAsync(this.#words, DOORBELL_STATE_WORD, PARKED)
      if (result.async) {
        result.value.then(woken)
      } else {
        queueMicrotask(woken)
      }
    }
    const woken = (): void => {
      if (closed) return
      arm()
      onWake()
    }
    const timer =
      recheckMs > 0 ? setInterval(onWake, recheckMs) : setInterval(() => {}, KEEP_ALIVE_MS)
    queueMicrotask(woken)
    return {
      close: () => {
        closed = true
        clearInterval(timer)
        this.ring()
      },
    }
  }

  #sleep(state: number, timeoutMs: number, hasWork: () => boolean): void {
    if (timeoutMs <= 0) return
    Atomics.store(this.#words, DOORBELL_STATE_WORD, state)
    if (!hasWork()) Atomics.wait(this.#words, DOORBELL_STATE_WORD, state, timeoutMs)
    Atomics.store(this.#words, DOORBELL_STATE_WORD, AWAKE)
  }
}
