/**
 * Cancels pending timer messages. The stored recall carries a mark that its target is done.
 * Invariant: a message whose recall was confirmed is never delivered.
 */

import { assert } from '@ringledger/base'
import {
  type Cancellation,
  PropertyName,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import { messagesWithKey, orWhenCorrupt, PENDING, type ReadWait } from '@ringledger/store'
import { carriedMarkOf, isWaitingMark, timerMark } from '@ringledger/store/state'
import { OffsetMap } from '../../../shared/collections/offset-map.ts'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { Join } from '../../common/context/join.ts'
import type { StoreView } from '../../common/context/store-view.ts'
import { isEffectiveRecall } from '../../common/messages/sent-messages.ts'

/** Recalls that wait for dispatch to reach the log's end at their arrival. */
const MAX_WAITING = 10_000

/** The message was delivered before the recall could take effect. */
export const DELIVERED = 'BAD_REQUEST'
/** The timer topic has too many messages with this unique key, for whatever topics, to search. */
export const CROWDED = 'TOO_LARGE'
export const MAX_SEARCHED = 1_024
/** A recall ends all older messages, so a search stops after so many that are not pending. */
const MAX_ENDED = 64

type OnDone = (result: AppendResult) => void
/** `earlier`: no message was pending, and this is why. */
export type OnRecallDone = (result: AppendResult, earlier?: Cancellation) => void

export interface Recall {
  /** `<topic>+<unique key>` of the message to recall. */
  readonly name: string
  /** Stores the recall with this mark. False: rejected for now, and `onDone` is not called. */
  write(mark: number, onDone: OnDone): boolean
  readonly onDone: OnRecallDone
}

/** The two parts of a recall's name. */
export function recallTargetOf(name: string): { readonly topic: string; readonly key: string } {
  const plus = name.indexOf('+')
  return { topic: name.slice(0, plus), key: name.slice(plus + 1) }
}

export class TimerRecalls implements BrokerService {
  readonly runsOn = 'leader'
  /** Recalls wait only for dispatch and for reads, which wake the thread. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #store: StoreView
  readonly #readWait: ReadWait
  #waiting: { readonly position: number; readonly recall: Recall }[] = []
  /** Queue offsets of messages that are being recalled, moved or delivered. */
  readonly #inFlight = new OffsetMap<true>()
  /** Recalls that are blocked because one of their `targets` is in flight. */
  #blocked: { readonly recall: Recall; readonly targets: readonly number[] }[] = []
  /**
   * Messages that were delivered or moved while recalls waited, with the log's end at that time.
   */
  readonly #released = new Map<number, { position: number; isDelivered: boolean }>()

  constructor(store: StoreView) {
    this.#store = store
    this.#readWait = store.reads.newWait()
  }

  /** Whether the message is being recalled, moved or delivered, and must not be delivered now. */
  isInFlight(queueOffset: number): boolean {
    return this.#inFlight.has(queueOffset)
  }

  get heldCount(): number {
    return this.#inFlight.size
  }

  /** Locks the message for a move or a delivery, until `release`. */
  hold(queueOffset: number): void {
    this.#inFlight.set(queueOffset, true)
  }

  release(queueOffset: number, isDelivered = false): void {
    this.#inFlight.delete(queueOffset)
    if (this.#waiting.length > 0) {
      this.#released.set(queueOffset, { position: this.#store.appendedPosition, isDelivered })
    }
    if (this.#blocked.length === 0) return
    const blocked = this.#blocked
    this.#blocked = []
    for (const { recall, targets } of blocked) {
      if (isDelivered && targets.includes(queueOffset))
        recall.onDone({ ok: false, code: DELIVERED })
      else this.#wait(recall)
    }
  }

  stop(): void {
    this.#inFlight.clear()
    this.#released.clear()
    const recalls = [
      ...this.#waiting.map(({ recall }) => recall),
      ...this.#blocked.map(({ recall }) => recall),
    ]
    this.#waiting = []
    this.#blocked = []
    for (const { onDone } of recalls) onDone({ ok: false, code: 'NOT_LEADER' })
  }

  duty(): boolean {
    if (this.#waiting.length === 0 || this.#readWait.isWaiting) return false
    const { dispatchedPosition } = this.#store
    const next = this.#waiting.findIndex(({ position }) => position > dispatchedPosition)
    const ready = this.#waiting.slice(0, next < 0 ? this.#waiting.length : next)
    let count = 0
    // A recall stays in the list while it waits for the disk, so that it learns of deliveries.
    for (const { recall } of ready) {
      if (!this.#preload(recall)) break
      this.#waiting.shift()
      this.#write(recall)
      count += 1
    }
    const oldestPosition = this.#waiting[0]?.position ?? Number.POSITIVE_INFINITY
    for (const [queueOffset, { position }] of this.#released) {
      if (position >= oldestPosition) break
      this.#released.delete(queueOffset)
    }
    return count > 0
  }

  checkInvariants(): void {
    assert(this.#waiting.length + this.#blocked.length <= MAX_WAITING, 'recalls are bounded')
    for (const { targets } of this.#blocked) {
      assert(
        targets.some((one) => this.#inFlight.has(one)),
        'a write will release a blocked recall',
      )
    }
  }

  add(recall: Recall): void {
    const count = this.#waiting.length + this.#blocked.length
    const { appendedPosition, dispatchedPosition } = this.#store
    const isNext = appendedPosition <= dispatchedPosition && count === 0
    if (isNext && this.#preload(recall)) this.#write(recall)
    else if (count >= MAX_WAITING) recall.onDone({ ok: false, code: 'BUSY' })
    else this.#wait(recall)
  }

  /**
   * The target may not be in the key index yet. The followers alone can commit it, so it may even
   * lie beyond what this replica has synced and shows as committed.
   */
  #wait(recall: Recall): void {
    this.#waiting.push({ position: this.#store.appendedPosition, recall })
  }

  /** Whether all that `#write` reads is in memory. */
  #preload({ name }: Recall): boolean {
    const { reads, timers } = this.#store
    const read = (): void => {
      const own = this.#find(name) ?? []
      if (waitingIn(own).every((offset) => timers.isDone(offset))) this.#lastOutcome(name, own)
    }
    return reads.attempt(this.#readWait, () => orWhenCorrupt(undefined, read)) !== PENDING
  }

  #write(recall: Recall): void {
    const { timers, dispatchedPosition } = this.#store
    const own = orWhenCorrupt(undefined, () => this.#find(recall.name) ?? CROWDED)
    if (!Array.isArray(own)) {
      recall.onDone({ ok: false, code: own ?? 'CORRUPT' })
      return
    }
    const meant = waitingIn(own)
    const released = meant.flatMap((queueOffset) => this.#released.get(queueOffset) ?? [])
    if (released.some(({ isDelivered }) => isDelivered)) {
      recall.onDone({ ok: false, code: DELIVERED })
      return
    }
    if (released.some(({ position }) => position > dispatchedPosition)) {
      // It was moved, and its copy is not in the key index yet.
      this.#wait(recall)
      return
    }
    const found = meant.filter((queueOffset) => !timers.isDone(queueOffset))
    if (found.some((queueOffset) => this.#inFlight.has(queueOffset))) {
      this.#blocked.push({ recall, targets: found })
    } else if (found.length === 0) this.#writeUnmatched(recall, own)
    else this.#cancel(recall, found)
  }

  #cancel(recall: Recall, targets: readonly number[]): void {
    let outcome: AppendResult | undefined
    const writes = new Join(targets.length, () => recall.onDone(outcome as AppendResult))
    for (const target of targets) {
      const finish: OnDone = (result) => {
        if (result.ok) this.#store.timers.add(target)
        this.release(target)
        if (outcome === undefined || !result.ok) outcome = result
        writes.done()
      }
      this.#inFlight.set(target, true)
      if (!recall.write(timerMark(false, target), finish)) finish({ ok: false, code: 'BUSY' })
    }
  }

  /** The write proves that no other leader has a pending message. */
  #writeUnmatched(recall: Recall, own: readonly StoredMessage[]): void {
    const earlier = orWhenCorrupt(undefined, () => this.#lastOutcome(recall.name, own))
    // The time in a handle does not rule out a delivery: a leader whose clock was ahead was early.
    const finish: OnDone = (result) => {
      const isLate = result.ok && earlier?.outcome === 'delivered'
      recall.onDone(isLate ? { ok: false, code: DELIVERED } : result, earlier)
    }
    if (earlier === undefined) finish({ ok: false, code: 'CORRUPT' })
    else if (!recall.write(timerMark(false, -1), finish)) finish({ ok: false, code: 'BUSY' })
  }

  /** The topic's timer messages and recalls with the key, newest first. Undefined: too many. */
  #find(name: string): StoredMessage[] | undefined {
    const { topic, key } = recallTargetOf(name)
    const [store, property] = [this.#store, PropertyName.UNIQ_KEY]
    const own: StoredMessage[] = []
    let [searched, ended] = [0, 0]
    for (const one of messagesWithKey(
      { store },
      SystemTopic.TIMER,
      key,
      property,
      0,
      MAX_SEARCHED,
    )) {
      searched += 1
      if (one.properties.get(PropertyName.REAL_TOPIC) !== topic) continue
      own.push(one)
      const isPending = isTimer(one) && !store.timers.isDone(one.queueOffset)
      if (!isPending && ++ended === MAX_ENDED) return own
    }
    return searched < MAX_SEARCHED ? own : undefined
  }

  /** An id can be used again, so the later of its last delivery and its last recall decides. */
  #lastOutcome(name: string, own: readonly StoredMessage[]): Cancellation {
    const { topic, key } = recallTargetOf(name)
    const [delivered] = messagesWithKey({ store: this.#store }, topic, key)
    const recalled = own.find((message) => isEffectiveRecall(message, name))
    if (recalled && recalled.physicalOffset > (delivered?.physicalOffset ?? -1)) {
      return { outcome: 'cancelled', outcomeMs: recalled.storeTimestampMs }
    }
    if (delivered === undefined) return { outcome: 'not-found', outcomeMs: 0 }
    return { outcome: 'delivered', outcomeMs: delivered.storeTimestampMs }
  }
}

function isTimer({ preparedTransactionOffset, properties }: StoredMessage): boolean {
  return isWaitingMark(preparedTransactionOffset) && carriedMarkOf(properties) === 0
}

/** The queue offsets of the timer messages, done or not. */
function waitingIn(messages: readonly StoredMessage[]): number[] {
  return messages.filter(isTimer).map(({ queueOffset }) => queueOffset)
}
