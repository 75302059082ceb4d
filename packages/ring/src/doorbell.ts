/**
 * Thread parking and wake-up: one doorbell per sleeping thread (its owner), which any thread can
 * ring. No wake-up is lost: the owner sets its parked flag *before* its last check for work, and a
 * ringing thread publishes its work *before* it reads the flag, so at least one sees the other.
 * Work must be published by an Atomics store.
 */
import { closeSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { assert, copyDescriptor, openPipe } from '@ringledger/base'
import {
  DOORBELL_READ_END_WORD,
  DOORBELL_STATE_WORD,
  DOORBELL_WRITE_END_WORD,
  PAGE_BYTES,
} from './layout.ts'
import { allocateRegion } from './region.ts'

const AWAKE = 0
const PARKED = 1
const NAPPING = 2
/** Like PARKED, but the owner's event loop reads the pipe. */
const READING_PIPE = 3
const ONE_BYTE = Buffer.alloc(1)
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

  /**
   * Makes {@link listen} faster on Linux, for three descriptors: a byte in a pipe wakes an event
   * loop sooner than `Atomics.waitAsync` does. Call it before `listen`. Dispose of the result only
   * when no other thread can ring any more, or a ring could write to a file that has reused the
   * descriptor.
   */
  static addPipe(shared: SharedArrayBuffer): Disposable {
    const words = new Int32Array(shared)
    const pipe = openPipe()
    Atomics.store(words, DOORBELL_READ_END_WORD, pipe?.readEnd ?? 0)
    Atomics.store(words, DOORBELL_WRITE_END_WORD, pipe?.writeEnd ?? 0)
    return {
      [Symbol.dispose]: () => {
        for (const word of [DOORBELL_WRITE_END_WORD, DOORBELL_READ_END_WORD]) {
          const descriptor = Atomics.exchange(words, word, 0)
          if (descriptor !== 0) closeSync(descriptor)
        }
      },
    }
  }

  constructor(shared: SharedArrayBuffer) {
    this.shared = shared
    this.#words = new Int32Array(shared, 0, DOORBELL_WRITE_END_WORD + 1)
  }

  /** For any thread, after it has published work. Costs one load while the owner is awake. */
  ring(): void {
    if (Atomics.load(this.#words, DOORBELL_STATE_WORD) === AWAKE) return
    const state = Atomics.exchange(this.#words, DOORBELL_STATE_WORD, AWAKE)
    if (state !== AWAKE) this.#wake(state)
  }

  /**
   * For work that can wait until the end of a nap: wakes an owner that sleeps in {@link wait} or
   * {@link listen}, but not one in {@link nap}.
   */
  ringUnlessNapping(): void {
    const state = Atomics.load(this.#words, DOORBELL_STATE_WORD)
    if (state === AWAKE || state === NAPPING) return
    if (Atomics.compareExchange(this.#words, DOORBELL_STATE_WORD, state, AWAKE) === state)
      this.#wake(state)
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
      Atomics.store(this.#words, DOORBELL_STATE_WORD, pipe === undefined ? PARKED : READING_PIPE)
      if (pipe !== undefined) return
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
    const pipe = this.#readPipe(woken)
    const timer =
      recheckMs > 0 ? setInterval(onWake, recheckMs) : setInterval(() => {}, KEEP_ALIVE_MS)
    queueMicrotask(woken)
    return {
      close: () => {
        closed = true
        clearInterval(timer)
        this.ring()
        pipe?.destroy()
      },
    }
  }

  /** Only one ring finds the owner asleep, so the pipe never holds more than a byte. */
  #wake(state: number): void {
    const writeEnd = state === READING_PIPE ? Atomics.load(this.#words, DOORBELL_WRITE_END_WORD) : 0
    if (writeEnd === 0) Atomics.notify(this.#words, DOORBELL_STATE_WORD, 1)
    else writeSync(writeEnd, ONE_BYTE, 0, 1)
  }

  /** The socket gets a copy of the descriptor, because the end of its thread closes it. */
  #readPipe(onByte: () => void): Socket | undefined {
    const readEnd = Atomics.load(this.#words, DOORBELL_READ_END_WORD)
    const fd = readEnd === 0 ? undefined : copyDescriptor(readEnd)
    if (fd === undefined) return undefined
    const callback = (): boolean => {
      onByte()
      return true
    }
    // After a read that fills the buffer, libuv would read again.
    const onread = { buffer: Buffer.alloc(2), callback }
    return new Socket({ fd, readable: true, writable: false, onread })
  }

  #sleep(state: number, timeoutMs: number, hasWork: () => boolean): void {
    if (timeoutMs <= 0) return
    Atomics.store(this.#words, DOORBELL_STATE_WORD, state)
    if (!hasWork()) Atomics.wait(this.#words, DOORBELL_STATE_WORD, state, timeoutMs)
    Atomics.store(this.#words, DOORBELL_STATE_WORD, AWAKE)
  }
}
