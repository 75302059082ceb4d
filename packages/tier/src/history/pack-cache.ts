/** The two bounds on a reader of packs: on the bytes that it keeps, and on concurrent work. */
import { LruCache } from '@ringledger/base'

/** The promise and the objects around the bytes. */
const PROMISE_BYTES = 256

/**
 * Keeps immutable values, and drops the least recently used. Callers share a load in progress.
 * A failure is not kept.
 */
export class LoadCache<Value> {
  readonly #limitBytes: number
  readonly #sizeOf: (value: Value) => number
  readonly #loading = new Map<string, Promise<Value>>()
  readonly #loaded: LruCache<Promise<Value>>

  constructor(limitBytes: number, sizeOf: (value: Value) => number) {
    this.#limitBytes = limitBytes
    this.#loaded = new LruCache(limitBytes)
    this.#sizeOf = sizeOf
  }

  get sizeBytes(): number {
    return this.#loaded.usedBytes
  }

  get(key: string): Promise<Value> | undefined {
    return this.#loaded.get(key) ?? this.#loading.get(key)
  }

  /** Nobody has to await the result. */
  set(key: string, value: Promise<Value>): Promise<Value> {
    this.#loading.set(key, value)
    const keep = (loaded: Value): void => {
      if (!this.#loading.delete(key)) return
      this.#loaded.set(key, value, this.#sizeOf(loaded) + PROMISE_BYTES)
      // It was too large on its own.
      if (this.sizeBytes > this.#limitBytes) this.#loaded.clear()
    }
    value.then(keep, () => this.#loading.delete(key))
    return value
  }
}

/** Runs a limited number of tasks at once, in the order of their arrival. */
export class Slots {
  readonly #waiting: (() => void)[] = []
  #free: number

  constructor(count: number) {
    this.#free = count
  }

  get waitingCount(): number {
    return this.#waiting.length
  }

  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await task()
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#free++
      else next()
    }
  }
}
