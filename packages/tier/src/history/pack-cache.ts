/** The two bounds on a reader of packs: on the bytes that it keeps, and on concurrent work. */

/** The key, the promise and the objects around the bytes. */
const ENTRY_BYTES = 512

/**
 * Keeps immutable values, and drops the least recently used. Callers share a load in progress.
 * A failure is not kept.
 */
export class LoadCache<Value> {
  readonly #limitBytes: number
  readonly #sizeOf: (value: Value) => number
  readonly #loading = new Map<string, Promise<Value>>()
  readonly #loaded = new Map<string, { value: Promise<Value>; sizeBytes: number }>()
  sizeBytes = 0

  constructor(limitBytes: number, sizeOf: (value: Value) => number) {
    this.#limitBytes = limitBytes
    this.#sizeOf = sizeOf
  }

  get(key: string): Promise<Value> | undefined {
    const entry = this.#loaded.get(key)
    if (entry === undefined) return this.#loading.get(key)
    this.#loaded.delete(key)
    this.#loaded.set(key, entry)
    return entry.value
  }

  /** Nobody has to await the result. */
  set(key: string, value: Promise<Value>): Promise<Value> {
    this.#loading.set(key, value)
    value.then(
      (loaded) => this.#keep(key, value, this.#sizeOf(loaded) + ENTRY_BYTES),
      () => this.#loading.delete(key),
    )
    return value
  }

  #keep(key: string, value: Promise<Value>, sizeBytes: number): void {
    if (!this.#loading.delete(key)) return
    this.#loaded.set(key, { value, sizeBytes })
    this.sizeBytes += sizeBytes
    for (const [oldest, entry] of this.#loaded) {
      if (this.sizeBytes <= this.#limitBytes) break
      this.#loaded.delete(oldest)
      this.sizeBytes -= entry.sizeBytes
    }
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
