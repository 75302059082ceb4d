/**
 * The open streams of a connection, by id. A `Map` that gains and loses an entry per call keeps
 * replacing its hash table, and each old table keeps the next one and its streams alive until a
 * full garbage collection. Ids rise and most calls are short, so a ring of slots holds nearly all.
 */

const MIN_SLOTS = 4

export class StreamTable<Stream extends { readonly id: number }> {
  size = 0
  /** A power of two of them, at least twice the number of streams. */
  #slots: (Stream | undefined)[] = new Array(MIN_SLOTS).fill(undefined)
  /** Long calls, whose slot a later one has taken. */
  readonly #displaced = new Map<number, Stream>()

  get(id: number): Stream | undefined {
    const stream = this.#slots[this.#slotOf(id)]
    if (stream?.id === id) return stream
    return this.#displaced.size === 0 ? undefined : this.#displaced.get(id)
  }

  /** The id must be new. */
  add(stream: Stream): void {
    this.size += 1
    if (2 * this.size > this.#slots.length) this.#grow()
    this.#put(stream)
  }

  delete(id: number): void {
    const slot = this.#slotOf(id)
    if (this.#slots[slot]?.id === id) this.#slots[slot] = undefined
    else if (!this.#displaced.delete(id)) return
    this.size -= 1
  }

  /** A copy, oldest first. */
  all(): Stream[] {
    const inSlots = this.#slots.filter((stream) => stream !== undefined)
    return [...this.#displaced.values(), ...inSlots].sort((a, b) => a.id - b.id)
  }

  /** Clients use only odd ids. */
  #slotOf(id: number): number {
    return (id >>> 1) & (this.#slots.length - 1)
  }

  #put(stream: Stream): void {
    const slot = this.#slotOf(stream.id)
    const older = this.#slots[slot]
    if (older !== undefined) this.#displaced.set(older.id, older)
    this.#slots[slot] = stream
  }

  #grow(): void {
    const streams = this.all()
    this.#slots = new Array(2 * this.#slots.length).fill(undefined)
    this.#displaced.clear()
    for (const stream of streams) this.#put(stream)
  }
}
