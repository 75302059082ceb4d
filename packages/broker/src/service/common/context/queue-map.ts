/**
 * A map by topic, consumer group and queue id. V8 adds every string key that a `Map` is asked for
 * to its string table, so a joined key is slow, and many of them stop the thread while it grows.
 */
export class QueueMap<Value> {
  readonly #topics = new Map<string, Map<string, Map<number, Value>>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get(topic: string, group: string, queueId: number): Value | undefined {
    return this.#topics.get(topic)?.get(group)?.get(queueId)
  }

  has(topic: string, group: string, queueId: number): boolean {
    return this.#topics.get(topic)?.get(group)?.has(queueId) === true
  }

  /** By queue id. Undefined instead of an empty map. */
  ofPair(topic: string, group: string): ReadonlyMap<number, Value> | undefined {
    return this.#topics.get(topic)?.get(group)
  }

  set(topic: string, group: string, queueId: number, value: Value): void {
    const queues = innerMap(innerMap(this.#topics, topic), group)
    if (queues.size < queues.set(queueId, value).size) this.#size += 1
  }

  delete(topic: string, group: string, queueId: number): void {
    const groups = this.#topics.get(topic)
    const queues = groups?.get(group)
    if (groups === undefined || queues?.delete(queueId) !== true) return
    this.#size -= 1
    if (queues.size === 0) groups.delete(group)
    if (groups.size === 0) this.#topics.delete(topic)
  }

  deleteTopic(topic: string): void {
    for (const queues of this.#topics.get(topic)?.values() ?? []) this.#size -= queues.size
    this.#topics.delete(topic)
  }

  deleteGroup(group: string): void {
    for (const [topic, groups] of this.#topics) {
      this.#size -= groups.get(group)?.size ?? 0
      if (groups.delete(group) && groups.size === 0) this.#topics.delete(topic)
    }
  }

  clear(): void {
    this.#topics.clear()
    this.#size = 0
  }

  *values(): Generator<Value> {
    for (const groups of this.#topics.values()) {
      for (const queues of groups.values()) yield* queues.values()
    }
  }
}

function innerMap<Key, Value>(outer: Map<string, Map<Key, Value>>, name: string): Map<Key, Value> {
  let inner = outer.get(name)
  if (inner === undefined) {
    inner = new Map()
    outer.set(name, inner)
  }
  return inner
}
