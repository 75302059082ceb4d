/**
 * A map from offsets or sequence numbers to work in flight. A `Map` whose keys keep changing
 * replaces its table again and again, and each old table refers to the next one. So the garbage
 * collector promotes all of them, with their values. This one allocates only when it grows.
 */
const FIRST_BITS = 6
const GOLDEN_RATIO = 0x9e3779b1

export class OffsetMap<Value extends NonNullable<unknown>> {
  #bits = FIRST_BITS
  #keys = new Float64Array(1 << FIRST_BITS)
  #values: (Value | undefined)[] = new Array(1 << FIRST_BITS).fill(undefined)
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: number): Value | undefined {
    return this.#values[this.#placeOf(key)]
  }

  has(key: number): boolean {
    return this.get(key) !== undefined
  }

  set(key: number, value: Value): void {
    const at = this.#placeOf(key)
    if (this.#values[at] === undefined) this.#size += 1
    this.#keys[at] = key
    this.#values[at] = value
    if (this.#size * 2 > this.#keys.length) this.#grow()
  }

  /** Later keys move up into the gap, so that a search may end at the first empty place. */
  delete(key: number): void {
    const keys = this.#keys
    const values = this.#values
    const mask = keys.length - 1
    let gap = this.#placeOf(key)
    if (values[gap] === undefined) return
    for (let at = (gap + 1) & mask; values[at] !== undefined; at = (at + 1) & mask) {
      if (((at - this.#homeOf(keys[at] as number)) & mask) < ((at - gap) & mask)) continue
      keys[gap] = keys[at] as number
      values[gap] = values[at]
      gap = at
    }
    values[gap] = undefined
    this.#size -= 1
  }

  /** In no particular order. */
  values(): Value[] {
    return this.#values.filter((value) => value !== undefined)
  }

  clear(): void {
    this.#values.fill(undefined)
    this.#size = 0
  }

  #homeOf(key: number): number {
    return Math.imul(key, GOLDEN_RATIO) >>> (32 - this.#bits)
  }

  /** Where the key is, or would be put. */
  #placeOf(key: number): number {
    const mask = this.#keys.length - 1
    let at = this.#homeOf(key)
    while (this.#values[at] !== undefined && this.#keys[at] !== key) at = (at + 1) & mask
    return at
  }

  #grow(): void {
    const keys = this.#keys
    const values = this.#values
    this.#bits += 1
    this.#keys = new Float64Array(1 << this.#bits)
    this.#values = new Array(1 << this.#bits).fill(undefined)
    this.#size = 0
    for (const [at, value] of values.entries()) {
      if (value !== undefined) this.set(keys[at] as number, value)
    }
  }
}
