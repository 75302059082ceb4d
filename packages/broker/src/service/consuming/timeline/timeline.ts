/**
 * Builds one broker group's timeline of a message from the log, the key index and the leader's
 * tables, without changing anything. The message may progress between steps. Invariant: the tables
 * are read first, and the copies are searched again once the log up to that moment is indexed. A
 * retry or dead letter is written before the tables advance, so none is missed.
 */

import { pushAll } from '@ringledger/base'
import type { BrokerTimeline, UnknownReason } from '@ringledger/protocol'
import {
  dlqTopicOf,
  isRetryTopic,
  PropertyName,
  retryTopicOf,
  SystemTopic,
} from '@ringledger/protocol'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { boundTopicOf } from '../../common/topics/lite-names.ts'
import { popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import { isRemovedAt } from '../../common/topics/removed-messages.ts'
import type { Needs } from '../context.ts'
import { isOwnRetryOf, mayBeShared } from '../groups/retry-owners.ts'
import { poppedTopicOf } from '../pop/model/receipt.ts'
import {
  type ConsumerGroupFacts,
  type ConsumptionContext,
  consumptionEvents,
  type Delivery,
  groupOutcome,
  type Observed,
  type Progress,
  progressOf,
  withBlocker,
} from './consumption.ts'
import {
  type Copies,
  type Copy,
  CopySearch,
  HOLDING_TOPICS,
  inLogOrder,
  realTopicOf,
  standsFor,
  step,
  unitsOf,
  type Wanted,
} from './copies.ts'
import { PopHistoryScan } from './pop-history.ts'
import { isPending, messageOutcome, productionEvents } from './production.ts'

export const MAX_GROUPS = 500
const MAX_ROUNDS = 4
/** Afterwards, the remaining consumer groups and pops are reported as unknown. */
const SEARCH_MS = 5_000
const MAX_EVENTS = 3_000
const GROUPS_PER_STEP = 500

export type TimelineContext = ConsumptionContext & Needs<'settings'>

export interface TimelineQuery extends Wanted {
  readonly topic: string
  /** Only this consumer group. */
  readonly group: string | undefined
  /** Those of other broker groups, whose consumers may have sent retries to this one. */
  readonly otherGroups: readonly string[]
  maySee(group: string): boolean
  /** Continues when the log is dispatched up to this position. */
  dispatched(position: number): Steps
}

/** Where a copy in the topic appears: in its queue, or in a light queue. */
type Placement = Omit<Delivery, 'group' | 'isRetry'>

interface GroupCopies {
  readonly deliveries: readonly Delivery[]
  readonly sentBack: readonly Copy[]
  readonly deadLetters: readonly Copy[]
  readonly doubt: UnknownReason | undefined
}

interface Found {
  readonly origin: Copies
  readonly groups: ReadonlyMap<string, GroupCopies>
}

interface Snapshot extends Found {
  readonly pending: ReadonlyMap<Copy, boolean | undefined>
  readonly progress: ReadonlyMap<Delivery, Progress>
  readonly handled: ReadonlySet<Copy>
  /** The end of the log afterwards. */
  readonly position: number
}

export class TimelineBuilder {
  readonly #context: TimelineContext
  readonly #query: TimelineQuery
  readonly #search: CopySearch
  readonly #pops: PopHistoryScan
  readonly #deadlineMs: number
  #named: Copy | undefined
  #hasHiddenGroups = false
  #hasMoreGroups = false

  constructor(context: TimelineContext, query: TimelineQuery) {
    this.#context = context
    this.#query = query
    this.#search = new CopySearch(context, query)
    this.#pops = new PopHistoryScan(context)
    this.#deadlineMs = context.clock.monotonicMs() + SEARCH_MS
  }

  *build(): Steps<BrokerTimeline> {
    const named = yield* this.#search.named()
    if (named !== undefined && realTopicOf(named) === this.#query.topic) this.#named = named
    let found = yield* this.#find()
    for (let round = 1; ; round++) {
      const { count } = this.#search
      const snapshot = yield* this.#observe(found)
      yield* this.#query.dispatched(snapshot.position)
      found = yield* this.#find()
      const isStable = this.#search.count === count
      if (isStable || round === MAX_ROUNDS) {
        return yield* this.#describe(snapshot, found, isStable ? undefined : 'CHANGING')
      }
    }
  }

  *#find(): Steps<Found> {
    const { topic, uniqueKey } = this.#query
    const named = this.#named
    const scheduled = yield* this.#search.in(SystemTopic.SCHEDULE)
    const copies: Copy[] = []
    let doubt: UnknownReason | undefined
    // Only a message of a batch can lack a unique key, and batches never wait.
    for (const name of uniqueKey === undefined ? [] : new Set([topic, ...HOLDING_TOPICS])) {
      const some = name === SystemTopic.SCHEDULE ? scheduled : yield* this.#search.in(name)
      pushAll(
        copies,
        some.copies.filter((copy) => realTopicOf(copy) === topic),
      )
      doubt ??= some.doubt
    }
    if (named && !copies.some((copy) => standsFor(copy, named))) {
      copies.push(named)
      // The key index is incomplete, so it may lack other copies too.
      if (uniqueKey !== undefined) doubt ??= 'UNREADABLE'
    }
    const origin = { copies: copies.sort(inLogOrder), doubt }
    const placements = yield* this.#placements(copies.filter((copy) => copy.topic === topic))
    const groups = new Map<string, GroupCopies>()
    for (const [group, own] of yield* this.#readers(placements)) {
      const found = yield* this.#groupCopies(group, own, scheduled, origin)
      const count = found.deliveries.length + found.sentBack.length + found.deadLetters.length
      if (count > 0 || found.doubt !== undefined) groups.set(group, found)
    }
    return { origin, groups }
  }

  *#placements(copies: readonly Copy[]): Steps<Placement[]> {
    const placements: Placement[] = []
    for (const copy of copies) {
      const { topic, queueId, queueOffset, physicalOffset, isQueued, properties } = copy
      placements.push({ copy, topic, queueId, offset: queueOffset, physicalOffset, isQueued })
      const names = properties.get(PropertyName.INNER_MULTI_DISPATCH)?.split(',') ?? []
      const offsets = properties.get(PropertyName.INNER_MULTI_QUEUE_OFFSET)?.split(',') ?? []
      for (const [at, name] of names.entries()) {
        const offset = Number(offsets[at] || -1)
        const queue = isLightTopic(name) ? this.#context.store.queues.find(name, 0) : undefined
        if (queue === undefined || !Number.isSafeInteger(offset) || offset < 0) continue
        const [unit] = yield* unitsOf(this.#context, queue, offset, 1)
        const light = { topic: name, queueId: 0, offset }
        const isInLight = unit?.physicalOffset === physicalOffset
        placements.push({ copy, ...light, physicalOffset, isQueued: isInLight })
      }
    }
    return placements
  }

  /** The visible consumer groups, each with the placements that it reads. */
  *#readers(placements: readonly Placement[]): Steps<Map<string, Placement[]>> {
    const { topic, group: only, otherGroups, maySee } = this.#query
    const { state } = this.#context.store
    const byQueue = Map.groupBy(placements, (placement) => placement.topic)
    const readers = new Map<string, Placement[]>()
    for (const name of new Set([topic, ...byQueue.keys(), undefined])) {
      const groups = name === undefined ? otherGroups : yield* this.#consumersOf(name)
      for (const group of groups) {
        if (only !== undefined && group !== only) continue
        yield
        if (!maySee(group)) this.#hasHiddenGroups = true
        else if (readers.size >= MAX_GROUPS && !readers.has(group)) this.#hasMoreGroups = true
        else {
          // It reads the lite topics instead of their parent.
          const isBound = name === topic && boundTopicOf(state.groups.get(group)) === topic
          const own = (name !== undefined && !isBound && byQueue.get(name)) || []
          readers.set(group, [...(readers.get(group) ?? []), ...own])
        }
      }
    }
    return readers
  }

  *#consumersOf(topic: string): Steps<Set<string>> {
    const { consumers, store } = this.#context
    const found = new Set<string>()
    store.state.forEachGroupOfTopic(topic, (group) => found.add(group))
    for (const group of consumers.groupsOfLiteTopic(topic)) found.add(group)
    let count = 0
    for (const { name, subscriptions } of consumers.allRegistered()) {
      if (subscriptions.has(topic)) found.add(name)
      if (++count % GROUPS_PER_STEP === 0) yield
    }
    return found
  }

  *#groupCopies(
    group: string,
    own: readonly Placement[],
    scheduled: Copies,
    origin: Copies,
  ): Steps<GroupCopies> {
    const { topic } = this.#query
    const deliveries: Delivery[] = own.map((one) => ({
      ...one,
      group,
      isRetry: isRetryTopic(topic),
    }))
    // A forwarded message inherits this property. Earlier copies with it belong to the other topic.
    const [first] = origin.copies
    const inherited = first?.properties.get(PropertyName.RETRY_TOPIC)
    const isOfTopic = ({ properties, physicalOffset }: Copy): boolean => {
      const name = properties.get(PropertyName.RETRY_TOPIC)
      const isInherited = name === inherited && physicalOffset >= (first?.physicalOffset ?? 0)
      return isInherited || name === topic || poppedTopicOf(name ?? topic, group) === topic
    }
    const sentBack = scheduled.copies.filter(
      (copy) => realTopicOf(copy) === retryTopicOf(group) && isOfTopic(copy),
    )
    if (this.#context.clock.monotonicMs() > this.#deadlineMs) {
      return { deliveries, sentBack, deadLetters: [], doubt: 'SEARCH_LIMIT' }
    }
    let deadLetters: Copy[] = []
    let doubt = origin.doubt ?? scheduled.doubt
    for (const name of [
      retryTopicOf(group),
      ...popRetryTopicsOf(topic, group),
      dlqTopicOf(group),
    ]) {
      if (name === topic) continue
      const some = yield* this.#search.in(name)
      const isShared = mayBeShared(this.#context, name, group)
      const copies = some.copies.filter(
        (copy) => isOfTopic(copy) && (!isShared || isOwnRetryOf(this.#context, copy, group, topic)),
      )
      doubt ??= some.doubt
      if (name === dlqTopicOf(group)) deadLetters = copies
      else
        pushAll(
          deliveries,
          copies.map((copy) => retryDelivery(copy, group)),
        )
    }
    return { deliveries, sentBack, deadLetters, doubt }
  }

  *#observe(found: Found): Steps<Snapshot> {
    const context = this.#context
    const pending = new Map<Copy, boolean | undefined>()
    const progress = new Map<Delivery, Progress>()
    for (const copy of found.origin.copies) pending.set(copy, isPending(context, copy))
    const handled = new Set<Copy>()
    for (const { deliveries, sentBack, deadLetters } of found.groups.values()) {
      for (const copy of deadLetters) {
        const { topic, queueId, queueOffset, isQueued } = copy
        if (isQueued && isRemovedAt(context, topic, queueId, queueOffset)) handled.add(copy)
      }
      for (const copy of sentBack) pending.set(copy, isPending(context, copy))
      for (const delivery of deliveries) {
        const firstRecord = yield* this.#pops.firstRecordAfter(delivery.physicalOffset)
        const now = yield* step(context, () => progressOf(context, delivery, firstRecord))
        progress.set(delivery, now)
      }
    }
    return { ...found, pending, progress, handled, position: context.store.appendedPosition }
  }

  /** `again`: the search that confirmed the snapshot. */
  *#describe(
    snapshot: Snapshot,
    again: Found,
    change: UnknownReason | undefined,
  ): Steps<BrokerTimeline> {
    const { topic } = this.#query
    const all: ConsumerGroupFacts[] = []
    for (const [group, copies] of snapshot.groups) {
      const deliveries: Observed[] = []
      for (const delivery of copies.deliveries) {
        const progress = snapshot.progress.get(delivery) as Progress
        deliveries.push({ ...delivery, progress, history: yield* this.#pops.add(delivery) })
      }
      const sentBack = copies.sentBack.map((copy) => {
        return { copy, isPending: snapshot.pending.get(copy) === true }
      })
      const doubt = copies.doubt ?? again.groups.get(group)?.doubt ?? change
      const { deadLetters } = copies
      all.push({ group, deliveries, sentBack, deadLetters, handled: snapshot.handled, doubt })
    }
    yield* this.#pops.run(snapshot.position, this.#deadlineMs)
    const { copies } = snapshot.origin
    const origin = { copies, doubt: snapshot.origin.doubt ?? again.origin.doubt ?? change }
    const events = productionEvents(topic, copies)
    const groups = []
    for (const facts of all) {
      yield
      if (events.length >= MAX_EVENTS) {
        this.#hasMoreGroups = true
        break
      }
      groups.push(yield* withBlocker(this.#context, facts, groupOutcome(this.#context, facts)))
      pushAll(events, consumptionEvents(facts))
    }
    return {
      message: messageOutcome(this.#context, topic, origin, snapshot.pending),
      events: events.sort(inLogOrder).map(({ physicalOffset: _, ...event }) => event),
      groups,
      hasHiddenGroups: this.#hasHiddenGroups,
      hasMoreGroups: this.#hasMoreGroups,
    }
  }
}

function retryDelivery(copy: Copy, group: string): Delivery {
  const { topic, queueId, queueOffset: offset, physicalOffset, isQueued } = copy
  return { copy, topic, group, queueId, offset, physicalOffset, isQueued, isRetry: true }
}
