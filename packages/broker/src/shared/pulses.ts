/**
 * Each thread counts in shared memory to show that it runs. The I/O thread need not: its pending
 * writes show it. Invariant: a thread is watched from its first pulse on, so one that is starting
 * or not needed is never stuck.
 */
import type { WatchedOwner } from '@ringledger/engine/internal'

/** The network threads have the last slots. */
const THREADS = ['main', 'core', 'broker', 'reader', 'writer', 'tier', 'network'] as const
type ThreadName = (typeof THREADS)[number]

/** Also the longest sleep of the broker thread. */
export const PULSE_MS = 500

export function allocatePulses(networkThreads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT * (THREADS.length + networkThreads))
}

/** For a thread with its own loop, which calls the result in every round. */
export function pulseOf(pulses: SharedArrayBuffer, name: ThreadName, number = 0): () => void {
  const counts = new Int32Array(pulses)
  const slot = THREADS.indexOf(name) + number
  return () => void Atomics.add(counts, slot, 1)
}

/** For a thread with an event loop. */
export function startPulse(pulses: SharedArrayBuffer, name: ThreadName, number = 0): void {
  setInterval(pulseOf(pulses, name, number), PULSE_MS).unref()
}

export class PulseWatch implements WatchedOwner {
  readonly #counts: Int32Array
  readonly #threads: { name: ThreadName; slot: number; count: number; dueMs: number }[]

  /** Watches all threads, or `only` one. */
  constructor(pulses: SharedArrayBuffer, only?: ThreadName) {
    this.#counts = new Int32Array(pulses)
    this.#threads = Array.from(this.#counts, (_, slot) => {
      return { name: THREADS[slot] ?? 'network', slot, count: 0, dueMs: Number.POSITIVE_INFINITY }
    }).filter(({ name }) => name === (only ?? name))
  }

  slowestThread(nowMs: number): { name: string; lagMs: number } {
    let slowest = { name: '', lagMs: 0 }
    for (const thread of this.#threads) {
      const count = Atomics.load(this.#counts, thread.slot)
      if (count !== thread.count) thread.dueMs = nowMs + PULSE_MS
      thread.count = count
      const lagMs = nowMs - thread.dueMs
      if (lagMs > slowest.lagMs) slowest = { name: thread.name, lagMs }
    }
    return slowest
  }
}
