/**
 * Items by their receipt handle. A `Map` would add every handle to V8's string table and its old
 * generation, which took a tenth of the socket's thread. Invariant: a handle has at most one item.
 */

/** A handle ends with the physical offset of its message. */
const HASHED_CHARACTERS = 12
const HASH_MASK = 0x3fff_ffff

export interface InHandleMap<Item> {
  readonly handle: string
  /** The map sets this and the next. */
  hash: number
  sameHash: Item | undefined
}

export class HandleMap<Item extends InHandleMap<Item>> {
  size = 0
  readonly #byHash = new Map<number, Item>()

  get(handle: string): Item | undefined {
    return findIn(this.#byHash.get(hashOf(handle)), handle)
  }

  /** Returns the item that it replaces. */
  add(item: Item): Item | undefined {
    item.hash = hashOf(item.handle)
    item.sameHash = this.#byHash.get(item.hash)
    this.#byHash.set(item.hash, item)
    this.size += 1
    const replaced = findIn(item.sameHash, item.handle)
    if (replaced !== undefined) this.delete(replaced)
    return replaced
  }

  delete(item: Item): void {
    let before: Item | undefined
    let found = this.#byHash.get(item.hash)
    for (; found !== undefined && found !== item; found = found.sameHash) before = found
    if (found === undefined) return
    if (before !== undefined) before.sameHash = item.sameHash
    else if (item.sameHash !== undefined) this.#byHash.set(item.hash, item.sameHash)
    else this.#byHash.delete(item.hash)
    item.sameHash = undefined
    this.size -= 1
  }

  /** A copy, so the map may change while it is walked. */
  values(): Item[] {
    const items: Item[] = []
    for (const first of this.#byHash.values()) {
      for (let item: Item | undefined = first; item; item = item.sameHash) items.push(item)
    }
    return items
  }
}

function findIn<Item extends InHandleMap<Item>>(
  first: Item | undefined,
  handle: string,
): Item | undefined {
  let item = first
  while (item !== undefined && item.handle !== handle) item = item.sameHash
  return item
}

function hashOf(handle: string): number {
  let hash = 0
  for (let at = Math.max(0, handle.length - HASHED_CHARACTERS); at < handle.length; at++) {
    hash = (Math.imul(hash, 31) + handle.charCodeAt(at)) & HASH_MASK
  }
  return hash
}
