/**
 * The remoting consumers that this replica knows without a heartbeat: from an earlier leader, or
 * from a connection that it has reset itself (docs/design/group-address.md#the-roster).
 * Invariants: only a serving leader uses them, and only for pulls and rebalancing; an entry ages
 * from the moment when its leader was lost, and passing it on does not make it younger; memory is
 * bounded.
 */

import { assert, type Clock } from '@ringledger/base'
import { ROSTER_ANNOUNCED_MS, ROSTER_KEPT_MS, ROSTER_LISTED_MS } from '@ringledger/network/shared'
import type { RosterClient, RosterFilter, RosterRow, RosterRows } from '@ringledger/store/state'
import type { RoleView } from '../../../common/context/role.ts'
import type { Consumer, ConsumerGroup, SubscriptionReport } from './consumer-groups.ts'
import { SeenCommits } from './seen-commits.ts'
import {
  filterSubscription,
  isTagExpression,
  type Subscription,
  tagSubscription,
} from './subscription.ts'

export const MAX_ROSTER_BYTES: number = 32 * 1024 * 1024
/** A row, a client or a filter, besides its texts. */
const ITEM_BYTES = 200

interface Entry {
  /** Monotonic. Infinity: the consumer is connected to the leader of `term`. */
  silentSinceMs: number
  /** Of the leader that reported it; undefined if this replica has seen the consumer itself. */
  readonly term: number | undefined
  /** It sends a heartbeat on each new connection. */
  readonly announcesItself?: boolean
  isListed: boolean
}

interface Listing {
  readonly entries: Map<string, Entry>
  messageModel: string
  filters: readonly RosterFilter[]
  readonly reachesReplicas: boolean
  /** Parsed for the first pull. */
  report: SubscriptionReport | undefined
}

/** The client ids of one consumer group that have just passed `ROSTER_LISTED_MS` and `ROSTER_KEPT_MS`. */
export interface Expiry {
  readonly group: string
  readonly unlisted: string[]
  readonly removed: string[]
}

export class Roster {
  /** While this replica serves: the consumer groups whose row its followers lack. */
  readonly changed: Set<string> = new Set()
  /** Early in a term, for `AbandonedQueues`. */
  readonly commits: SeenCommits = new SeenCommits()
  /** Monotonic time at which `expire` has work. */
  dueMs: number = Number.POSITIVE_INFINITY
  readonly #clock: Clock
  readonly #role: RoleView
  readonly #listings = new Map<string, Listing>()
  /** By term: until when this process knew its leader. The rows of other terms may be of any age. */
  readonly #ledUntilMs = new Map<number, number>()
  /** The connections that this replica is about to reset. */
  readonly #drained = new Set<number>()
  /** The last term that this replica won after the loss of a leader. */
  #failoverTerm = 0
  #sizeBytes = 0

  constructor(clock: Clock, role: RoleView) {
    this.#clock = clock
    this.#role = role
  }

  groups(): IterableIterator<string> {
    return this.#listings.keys()
  }

  /** Those that take part in rebalancing. */
  clientIdsOf(group: string): string[] {
    if (!this.#role.serving) return []
    return this.silentClientsOf(group).flatMap(([id, ms = 0]) => (ms < ROSTER_LISTED_MS ? id : []))
  }

  reportOf(group: string): SubscriptionReport | undefined {
    const listing = this.#listings.get(group)
    if (listing === undefined || !this.#role.serving) return undefined
    if (!listing.entries.values().some((entry) => this.#silentMs(entry) < ROSTER_KEPT_MS))
      return undefined
    listing.report ??= { messageModel: listing.messageModel, subscriptions: parse(listing.filters) }
    return listing.report
  }

  silentClientsOf(group: string): RosterClient[] {
    const clients: RosterClient[] = []
    for (const [clientId, entry] of this.#listings.get(group)?.entries ?? []) {
      const silentMs = this.#silentMs(entry)
      if (silentMs < ROSTER_KEPT_MS) clients.push([clientId, Math.ceil(silentMs)])
    }
    return clients
  }

  announcesItself(group: string, clientId: string): boolean {
    return this.#listings.get(group)?.entries.get(clientId)?.announcesItself === true
  }

  listingOf(
    group: string,
  ): Pick<Listing, 'messageModel' | 'filters' | 'reachesReplicas'> | undefined {
    return this.#listings.get(group)
  }

  onRole(term: number, leaderId: string): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [known, untilMs] of this.#ledUntilMs) {
      if (untilMs > nowMs) this.#ledUntilMs.set(known, nowMs)
      else if (untilMs + ROSTER_KEPT_MS <= nowMs) this.#ledUntilMs.delete(known)
    }
    if (this.#role.unplannedElectionsMs?.at(-1) === this.#role.changedMs) this.#failoverTerm = term
    if (leaderId !== '') this.#ledUntilMs.set(term, Number.POSITIVE_INFINITY)
    if (this.#listings.size > 0) this.dueMs = nowMs
  }

  take({ term, rows }: RosterRows): void {
    for (const row of rows) this.#takeRow(row, term)
  }

  #takeRow(
    [
      group,
      messageModel,
      clients,
      filters,
      reachesReplicas = false,
      announcesItself = false,
    ]: RosterRow,
    term: number,
  ): void {
    const nowMs = this.#clock.monotonicMs()
    const entries = new Map<string, Entry>()
    for (const [clientId, silentMs = Number.NEGATIVE_INFINITY] of clients) {
      entries.set(clientId, {
        silentSinceMs: nowMs - silentMs,
        term,
        announcesItself,
        isListed: true,
      })
    }
    const listing = { entries, messageModel, filters, reachesReplicas, report: undefined }
    const sizeBytes = bytesOf(group, listing)
    this.#delete(group)
    if (entries.size === 0 || this.#sizeBytes + sizeBytes > MAX_ROSTER_BYTES) return
    this.#listings.set(group, listing)
    this.#sizeBytes += sizeBytes
    for (const entry of entries.values()) this.#plan(entry)
  }

  /** A heartbeat has changed the consumer group's members or subscriptions. */
  onChange(group: string): void {
    if (this.#role.serving) this.changed.add(group)
  }

  onDrain(connectionId: number): void {
    this.#drained.add(connectionId)
  }

  /** After `onLeave` for its consumers. */
  onClosed(connectionId: number): void {
    this.#drained.delete(connectionId)
  }

  /** What this replica sees itself overrides the roster, but its own reset is no consumer's exit. */
  onLeave({ connectionId, clientId }: Consumer, group: ConsumerGroup): void {
    this.remove(group.name, clientId)
    this.onChange(group.name)
    if (!this.#drained.has(connectionId)) return
    const known = this.#listings.get(group.name)
    const { messageModel, name } = group
    const filters = filtersIn(group)
    const addedBytes =
      clientBytes(clientId) +
      headBytes(name, { messageModel, filters }) -
      (known === undefined ? 0 : headBytes(name, known))
    if (this.#sizeBytes + addedBytes > MAX_ROSTER_BYTES) return
    const reachesReplicas = known?.reachesReplicas === true && known.entries.has(clientId)
    const entry = { silentSinceMs: this.#clock.monotonicMs(), term: undefined, isListed: true }
    const entries = (known?.entries ?? new Map<string, Entry>()).set(clientId, entry)
    this.#listings.set(name, { entries, messageModel, filters, reachesReplicas, report: undefined })
    this.#sizeBytes += addedBytes
    this.#plan(entry)
  }

  /** Ends the wait for the consumers that would have announced themselves, as after a crash. */
  unlistOverdue(group: string): void {
    const sinceMs = this.#clock.monotonicMs() - ROSTER_LISTED_MS
    for (const entry of this.#listings.get(group)?.entries.values() ?? []) {
      if (!entry.announcesItself || this.#silentSinceMs(entry) <= sinceMs) continue
      entry.silentSinceMs = sinceMs
      this.#plan(entry)
      this.onChange(group)
    }
  }

  /** False: it was not in the roster. */
  remove(group: string, clientId: string): boolean {
    if (!this.#drop(group, clientId)) return false
    this.onChange(group)
    return true
  }

  forgetGroup(group: string): void {
    this.#delete(group)
  }

  /** After a gap in the log, which may have had later rows. */
  clear(): void {
    this.#listings.clear()
    this.#sizeBytes = 0
  }

  /** Yields once for each consumer group. */
  *expire(): Generator<Expiry> {
    this.dueMs = Number.POSITIVE_INFINITY
    for (const [group, { entries }] of this.#listings) {
      const expiry: Expiry = { group, unlisted: [], removed: [] }
      for (const [clientId, entry] of entries) {
        if (this.#awaitsLeader(entry)) continue
        const silentMs = this.#silentMs(entry)
        if (entry.isListed && silentMs >= ROSTER_LISTED_MS) {
          entry.isListed = false
          expiry.unlisted.push(clientId)
        }
        if (silentMs < ROSTER_KEPT_MS) this.#plan(entry)
        else if (this.#drop(group, clientId)) expiry.removed.push(clientId)
      }
      yield expiry
    }
  }

  checkInvariants(isOpen: (connectionId: number) => boolean): void {
    let sizeBytes = 0
    for (const [group, listing] of this.#listings) {
      assert(listing.entries.size > 0, 'a listing ends with its last entry')
      sizeBytes += bytesOf(group, listing)
    }
    assert(sizeBytes === this.#sizeBytes, 'the memory of the roster is counted')
    assert(sizeBytes <= MAX_ROSTER_BYTES, 'the roster is bounded')
    assert(this.#drained.values().every(isOpen), 'a closed connection is not being drained')
  }

  /** A short wait counts as a higher age, and so passes to the next leader. */
  #silentSinceMs({ silentSinceMs, term, announcesItself }: Entry): number {
    if (term === undefined) return silentSinceMs
    const ledUntilMs = this.#ledUntilMs.get(term) ?? Number.NEGATIVE_INFINITY
    const isShort = announcesItself && term < this.#failoverTerm
    return Math.min(
      silentSinceMs,
      ledUntilMs - (isShort ? ROSTER_LISTED_MS - ROSTER_ANNOUNCED_MS : 0),
    )
  }

  #silentMs(entry: Entry): number {
    return Math.max(0, this.#clock.monotonicMs() - this.#silentSinceMs(entry))
  }

  /** A row may be applied before its leader is reported. */
  #awaitsLeader({ term }: Entry): boolean {
    return term !== undefined && term >= this.#role.term && !this.#ledUntilMs.has(term)
  }

  #plan(entry: Entry): void {
    if (this.#awaitsLeader(entry)) return
    const dueMs = this.#silentSinceMs(entry) + (entry.isListed ? ROSTER_LISTED_MS : ROSTER_KEPT_MS)
    this.dueMs = Math.min(this.dueMs, Math.max(0, dueMs))
  }

  #drop(group: string, clientId: string): boolean {
    const entries = this.#listings.get(group)?.entries
    if (!entries?.delete(clientId)) return false
    this.#sizeBytes -= clientBytes(clientId)
    if (entries.size === 0) this.#delete(group)
    return true
  }

  #delete(group: string): void {
    const listing = this.#listings.get(group)
    if (listing !== undefined) this.#sizeBytes -= bytesOf(group, listing)
    this.#listings.delete(group)
  }
}

export function filtersIn({ subscriptions }: ConsumerGroup): RosterFilter[] {
  return Array.from(subscriptions.values(), (one) => [
    one.topic,
    one.expressionType,
    one.subString,
    one.subVersion,
  ])
}

function parse(filters: readonly RosterFilter[]): Map<string, Subscription> {
  const subscriptions = new Map<string, Subscription>()
  for (const [topic, type, expression, version] of filters) {
    const parsed = isTagExpression(type)
      ? tagSubscription(topic, expression, version)
      : filterSubscription(topic, expression, version, type)
    if (parsed !== undefined) subscriptions.set(topic, parsed)
  }
  return subscriptions
}

function clientBytes(clientId: string): number {
  return ITEM_BYTES + 2 * clientId.length
}

/** The parsed form of an expression is a few times larger than its text. */
function headBytes(group: string, head: Pick<Listing, 'messageModel' | 'filters'>): number {
  let sizeBytes = ITEM_BYTES + 2 * (group.length + head.messageModel.length)
  for (const [topic, type, expression] of head.filters) {
    sizeBytes += 2 * (ITEM_BYTES + topic.length + type.length) + 8 * expression.length
  }
  return sizeBytes
}

function bytesOf(group: string, listing: Listing): number {
  let sizeBytes = headBytes(group, listing)
  for (const clientId of listing.entries.keys()) sizeBytes += clientBytes(clientId)
  return sizeBytes
}
