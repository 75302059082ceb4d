/**
 * The table of long polls: their connections, deadlines, limit and cancellation. A kind of request
 * adds only which event wakes which of them. Invariants: a request resumes once, in `duty`, or
 * never if it was dropped; until then its connection lists it.
 */
import { assert } from '@ringledger/base'
import { type Deadlined, DeadlineHeap } from '../../../shared/collections/deadline-heap.ts'
import { type Link, LinkedList, unlink } from '../../../shared/collections/linked-list.ts'
import type { Ticket } from '../../common/context/request.ts'

/** Gets what the `resume` of a poll throws. */
export type OnPollFailure = (ticket: Ticket, error: unknown) => void

export interface LongPoll<Source = unknown, Awaited = unknown> extends Deadlined {
  readonly kind: LongPollKind<Source, Awaited>
  readonly ticket: Ticket
  /** Where its messages come from, and which of them it waits for. */
  readonly source: Source
  readonly awaited: Awaited
  /** Continues the request after a message has arrived, or at the deadline. */
  readonly resume: () => void
  inSource: Link<LongPoll<Source, Awaited>> | undefined
  inConnection: Link<LongPoll> | undefined
}

export class LongPolls {
  readonly maxOfKind: number
  readonly onFailure: OnPollFailure
  readonly kinds: LongPollKind<unknown, unknown>[] = []
  /** A list stays until its connection closes, because the next poll follows soon. */
  readonly byConnection: Map<number, LinkedList<LongPoll>> = new Map()

  constructor(maxOfKind: number, onFailure: OnPollFailure) {
    this.maxOfKind = maxOfKind
    this.onFailure = onFailure
  }

  /** The number of suspended requests of the kind that is closest to the limit. */
  get usage(): number {
    let most = 0
    for (const { size } of this.kinds) most = Math.max(most, size)
    return most
  }

  wakeAll(): void {
    for (const kind of this.kinds) kind.wakeAll()
  }

  /** Drops the requests of a connection without responding to them. */
  takeOf(connectionId: number): Ticket[] {
    const polls = this.byConnection.get(connectionId)?.items() ?? []
    this.byConnection.delete(connectionId)
    drop(polls)
    return polls.map(({ ticket }) => ticket)
  }

  /** The same for one request. False: it is not in the table. */
  cancel(ticket: Ticket): boolean {
    const poll = this.byConnection.get(ticket.connectionId)?.find((one) => one.ticket === ticket)
    if (poll !== undefined) drop([poll])
    return poll !== undefined
  }
}

function drop(polls: readonly LongPoll[]): void {
  const woken = polls.filter(({ heapIndex }) => heapIndex < 0)
  for (const poll of polls) {
    unlink(poll.inConnection)
    poll.kind.endWait(poll)
  }
  for (const poll of woken) poll.kind.passOn?.(poll)
}

export function listIn<Key, Item>(lists: Map<Key, LinkedList<Item>>, key: Key): LinkedList<Item> {
  let list = lists.get(key)
  if (list === undefined) {
    list = new LinkedList()
    lists.set(key, list)
  }
  return list
}

/** Each kind has its own deadlines, because the broker thread resumes them in different rounds. */
export abstract class LongPollKind<Source, Awaited> {
  readonly #table: LongPolls
  readonly #deadlines = new DeadlineHeap<LongPoll<Source, Awaited>>()
  #woken: LongPoll[] = []

  constructor(table: LongPolls) {
    this.#table = table
    table.kinds.push(this)
  }

  /** A request begins to wait. Returns the list in which the events of its source find it. */
  protected abstract enter(source: Source, awaited: Awaited): LinkedList<LongPoll<Source, Awaited>>
  /** It has been removed from that list. */
  protected abstract leave(source: Source, awaited: Awaited): void
  /** A woken request was dropped. Where a message wakes only one, another must get it. */
  passOn?(poll: LongPoll<Source, Awaited>): void

  /** The number of suspended requests. */
  get size(): number {
    return this.#deadlines.size
  }

  get nextMs(): number {
    return this.#woken.length > 0 ? 0 : this.#deadlines.nextMs
  }

  /** Returns false at the limit; the caller must then respond immediately. */
  suspend(
    source: Source,
    awaited: Awaited,
    ticket: Ticket,
    deadlineMs: number,
    resume: () => void,
  ): boolean {
    const { byConnection, maxOfKind } = this.#table
    if (this.size >= maxOfKind) return false
    const poll: LongPoll<Source, Awaited> = {
      kind: this,
      ticket,
      source,
      awaited,
      deadlineMs,
      resume,
      heapIndex: -1,
      inSource: undefined,
      inConnection: undefined,
    }
    poll.inSource = this.enter(source, awaited).push(poll)
    poll.inConnection = listIn(byConnection, ticket.connectionId).push(poll)
    this.#deadlines.add(poll)
    return true
  }

  endWait(poll: LongPoll<Source, Awaited>): void {
    this.#deadlines.remove(poll)
    if (unlink(poll.inSource)) this.leave(poll.source, poll.awaited)
  }

  /** The request resumes in the next `duty`. */
  protected wake(poll: LongPoll<Source, Awaited>): void {
    this.endWait(poll)
    this.#woken.push(poll)
  }

  wakeAll(): void {
    this.#wakeDue(Number.POSITIVE_INFINITY)
  }

  /** Resumes woken and expired requests. Returns false if there were none. */
  duty(nowMs: number): boolean {
    this.#wakeDue(nowMs)
    const woken = this.#woken
    if (woken.length === 0) return false
    this.#woken = []
    for (const poll of woken) {
      try {
        if (unlink(poll.inConnection)) poll.resume()
      } catch (error) {
        this.#table.onFailure(poll.ticket, error)
      }
    }
    return true
  }

  /** The lists of the sources, and those of the connections, have each suspended request once. */
  protected checkLists(ofSources: Iterable<LinkedList<LongPoll>>): void {
    const { byConnection, maxOfKind } = this.#table
    const deadlines: DeadlineHeap<LongPoll> = this.#deadlines
    deadlines.checkInvariants()
    assert(this.size <= maxOfKind, 'the suspended polls are bounded')
    const woken = new Set(this.#woken)
    for (const { heapIndex } of woken) assert(heapIndex < 0, 'a woken poll has no deadline')
    const own = [...byConnection.values()]
      .flatMap((list) => list.items())
      .filter((poll) => poll.kind === this && !woken.has(poll))
    for (const polls of [[...ofSources].flatMap((list) => list.items()), own]) {
      for (const poll of polls) assert(deadlines.has(poll), 'a listed poll is suspended')
      assert(polls.length === this.size, 'a suspended poll is listed once')
    }
  }

  #wakeDue(nowMs: number): void {
    const deadlines = this.#deadlines
    for (let due = deadlines.takeDue(nowMs); due; due = deadlines.takeDue(nowMs)) this.wake(due)
  }
}
