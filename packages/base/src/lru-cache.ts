/**
 * A cache of values of which the least recently used is dropped first. Invariant: apart from
 * the newest one, they fit into the limit.
 */

/** What a value takes beside its own bytes. */
const ENTRY_BYTES = 256

interface Entry<Value> {
  readonly value: Value
  readonly sizeBytes: number
}

export class LruCache<Value> {
  usedBytes = 0
  readonly #entries = new Map<string, Entry<Value>>()
  readonly #limitBytes: number
  readonly #onDropped: ((value: Value) => void) | undefined

  constructor(limitBytes: number, onDropped?: (value: Value) => void) {
    this.#limitBytes = limitBytes
    this.#onDropped = onDropped
  }

  get(key: string): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return entry.value
  }

  set(key: string, value: Value, ownBytes: number): void {
    const sizeBytes = ownBytes + key.length + ENTRY_BYTES
    this.#drop(key)
    for (const oldest of this.#entries.keys()) {
      if (this.usedBytes + sizeBytes <= this.#limitBytes) break
      this.#drop(oldest)
    }
    this.#entries.set(key, { value, sizeBytes })
    this.usedBytes += sizeBytes
  }

  /** Does not count as a use. */
  *values(): Generator<Value> {
    for (const { value } of this.#entries.values()) yield value
  }

  clear(): void {
    for (const key of this.#entries.keys()) this.#drop(key)
  }

  #drop(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.usedBytes -= entry.sizeBytes
    this.#onDropped?.(entry.value)
  }
}

/** Uses a plain map as such a cache, for values of one size. Only this call counts as a use. */
export function setNewest<Key, Value>(
  map: Map<Key, Value>,
  key: Key,
  value: Value,
  maxCount: number,
): void {
  map.delete(key)
  map.set(key, value)
  if (map.size > maxCount) map.delete(map.keys().next().value as Key)
}
