/**
 * A doubly linked list, for items that come and go with every message. A `Set` reallocates its
 * table after every few deletions. Invariant: a link is in the list that made it, or in none.
 */

export interface Link<Item> {
  readonly item: Item
  /** Undefined after `unlink`, like the next two. */
  list: LinkedList<Item> | undefined
  previous: Link<Item> | undefined
  next: Link<Item> | undefined
}

export class LinkedList<Item> {
  first: Link<Item> | undefined
  last: Link<Item> | undefined

  push(item: Item): Link<Item> {
    const link = { item, list: this, previous: this.last, next: undefined }
    if (this.last === undefined) this.first = link
    else this.last.next = link
    this.last = link
    return link
  }

  find(isMeant: (item: Item) => boolean): Item | undefined {
    let link = this.first
    while (link !== undefined && !isMeant(link.item)) link = link.next
    return link?.item
  }

  /** A copy, so the list may change while it is walked. */
  items(): Item[] {
    const items: Item[] = []
    for (let link = this.first; link !== undefined; link = link.next) items.push(link.item)
    return items
  }
}

/** False: it was in no list. */
export function unlink<Item>(link: Link<Item> | undefined): boolean {
  if (link?.list === undefined) return false
  const { list, previous, next } = link
  if (previous === undefined) list.first = next
  else previous.next = next
  if (next === undefined) list.last = previous
  else next.previous = previous
  link.list = link.previous = link.next = undefined
  return true
}
