/**
 * Pops that wait for a message in any queue of their topic (long polling), and requests that only
 * want to know of one. A new message wakes one pop of each group, and all of the others. Owns the
 * invariants: a held pop is in one watch, in the deadline heap and in its connection's set, or in
 * none of them; a watch counts once in the `waiters` of its queues; the number of held pops is
 * bounded.
 */
import type { StateRecord } from '../../state/records.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { Ticket } from '../context/request.ts'
import { passesTags, type Subscription } from '../groups/subscription.ts'
import { type LongPoll, LongPolls } from '../pull/long-polls.ts'
import type { WatchedQueue } from '../pull/pull-long-polls.ts'

interface PopQueue extends WatchedQueue {
  readonly queueId: number
}

export interface PopLongPoll extends LongPoll {
  readonly connectionId: number
  readonly ticket: Ticket
  readonly topic: string
  readonly group: string
  /** -1: any queue. */
  readonly queueId: number
  readonly subscription: Subscription
  /** It only wants to know of messages, and leaves them to others. */
  readonly isNotice?: boolean
}

interface Watch {
  readonly topic: string
  readonly retryTopics: readonly string[]
  readonly queues: readonly PopQueue[]
  readonly pops: Set<PopLongPoll>
  /** How many of them only want to know. Without any, a message concerns one pop of thousands. */
  noticeCount: number
}

export class PopLongPolls implements BrokerService {
  readonly runsOn = 'every node'
  readonly #maxHeld: number
  readonly #watches = new Map<string, Watch>()
  readonly #byQueue = new Map<WatchedQueue, Set<Watch>>()
  readonly #byConnection = new Map<number, Set<PopLongPoll>>()
  readonly #held = new LongPolls<PopLongPoll>((pop) => this.#forget(pop))

  constructor(maxHeld: number) {
    this.#maxHeld = maxHeld
  }

  get size(): number {
    return this.#held.size
  }

  get nextMs(): number {
    return this.#held.nextMs
  }

  /** How many pops of the group wait for this queue, -1: for any one. */
  count(topic: string, group: string, queueId: number): number {
    const pops = this.#watches.get(keyOf(topic, group))?.pops ?? new Set<PopLongPoll>()
    return [...pops].filter((pop) => !pop.isNotice && pop.queueId === queueId).length
  }

  /**
   * `queues`: those of the topic and of the ones through which messages return. False: too many are
   * held already.
   */
  hold(
    pop: PopLongPoll,
    retryTopics: readonly string[],
    queues: () => readonly PopQueue[],
  ): boolean {
    if (this.#held.size >= this.#maxHeld) return false
    const key = keyOf(pop.topic, pop.group)
    let watch = this.#watches.get(key)
    if (watch === undefined) {
      watch = { topic: pop.topic, retryTopics, queues: queues(), pops: new Set(), noticeCount: 0 }
      this.#watches.set(key, watch)
      for (const queue of watch.queues) this.#watchQueue(queue, watch)
    }
    watch.pops.add(pop)
    if (pop.isNotice) watch.noticeCount += 1
    this.#held.add(pop)
    const ofConnection = this.#byConnection.get(pop.connectionId)
    if (ofConnection === undefined) this.#byConnection.set(pop.connectionId, new Set([pop]))
    else ofConnection.add(pop)
    return true
  }

  /** A message became readable. One pop of each group that wants it runs in the next `duty`. */
  onMessage(queue: PopQueue, tagsCode: number): void {
    for (const watch of [...(this.#byQueue.get(queue) ?? [])]) {
      let isTaken = false
      for (const pop of watch.pops) {
        if (isTaken && watch.noticeCount === 0) break
        if ((isTaken && !pop.isNotice) || !wants(pop, queue, tagsCode)) continue
        this.#held.wake(pop)
        if (!pop.isNotice) isTaken = true
      }
    }
  }

  /**
   * There are messages left for the group in this queue, as far as is known; -1: in any one. Wakes
   * one pop, but none that waits for another queue only, and those that want to know.
   */
  wakeOne(topic: string, group: string, queueId: number): void {
    const watch = this.#watches.get(keyOf(topic, group))
    if (watch === undefined) return
    const asked = new Set<number>()
    let isTaken = false
    for (const pop of watch.pops) {
      if (isTaken && watch.noticeCount === 0) break
      const takesAny = pop.queueId < 0
      const isMeant = takesAny || queueId < 0 || pop.queueId === queueId
      if (!isMeant) continue
      if (!pop.isNotice) {
        if (isTaken || asked.has(pop.queueId)) continue
        asked.add(pop.queueId)
        isTaken = takesAny || queueId >= 0
      }
      this.#held.wake(pop)
    }
  }

  wakeGroup(topic: string, group: string): void {
    const watch = this.#watches.get(keyOf(topic, group))
    if (watch !== undefined) this.#wakeWatch(watch)
  }

  duty(nowMs: number): boolean {
    return this.#held.duty(nowMs)
  }

  /** The topic may have other queues now, or the group another place in them. */
  onRecord(record: StateRecord): void {
    if (this.#held.size === 0) return
    if (record.kind === 'topic') this.#wakeTopic(record.config.topicName)
    else if (record.kind === 'deleteTopic' || record.kind === 'resetOffset') {
      this.#wakeTopic(record.topic)
    }
  }

  onReplaced(): void {
    this.wakeAll()
  }

  /** This node leads no more. */
  stop(): void {
    this.wakeAll()
  }

  wakeAll(): void {
    for (const watch of [...this.#watches.values()]) this.#wakeWatch(watch)
  }

  onClosed(connectionId: number): void {
    for (const pop of this.#byConnection.get(connectionId) ?? []) {
      this.#held.drop(pop)
      this.#forget(pop)
    }
    this.#dropWoken((pop) => pop.connectionId === connectionId)
  }

  /** Nobody waits for the answer to this request any more. False: it is not held. */
  cancel(ticket: Ticket): boolean {
    for (const pop of this.#byConnection.get(ticket.connectionId) ?? []) {
      if (pop.ticket !== ticket) continue
      this.#held.drop(pop)
      this.#forget(pop)
      return true
    }
    return this.#dropWoken((pop) => pop.ticket === ticket)
  }

  #dropWoken(isGone: (pop: PopLongPoll) => boolean): boolean {
    const gone = this.#held.dropWoken(isGone)
    // What woke them is still there for others.
    for (const { topic, group, queueId } of gone) this.wakeOne(topic, group, queueId)
    return gone.length > 0
  }

  #wakeTopic(topic: string): void {
    for (const watch of [...this.#watches.values()]) {
      if (watch.topic === topic || watch.retryTopics.includes(topic)) this.#wakeWatch(watch)
    }
  }

  #wakeWatch(watch: Watch): void {
    for (const pop of [...watch.pops]) this.#held.wake(pop)
  }

  #forget(pop: PopLongPoll): void {
    const ofConnection = this.#byConnection.get(pop.connectionId)
    if (ofConnection?.delete(pop) && ofConnection.size === 0) {
      this.#byConnection.delete(pop.connectionId)
    }
    const key = keyOf(pop.topic, pop.group)
    const watch = this.#watches.get(key)
    if (!watch?.pops.delete(pop)) return
    if (pop.isNotice) watch.noticeCount -= 1
    if (watch.pops.size > 0) return
    this.#watches.delete(key)
    for (const queue of watch.queues) this.#unwatchQueue(queue, watch)
  }

  #watchQueue(queue: PopQueue, watch: Watch): void {
    queue.waiters += 1
    const watches = this.#byQueue.get(queue)
    if (watches === undefined) this.#byQueue.set(queue, new Set([watch]))
    else watches.add(watch)
  }

  #unwatchQueue(queue: PopQueue, watch: Watch): void {
    queue.waiters -= 1
    const watches = this.#byQueue.get(queue)
    if (watches?.delete(watch) && watches.size === 0) this.#byQueue.delete(queue)
  }
}

/** What returned to the group has passed its filter before. */
function wants(pop: PopLongPoll, queue: PopQueue, tagsCode: number): boolean {
  if (queue.topic !== pop.topic) return true
  if (pop.queueId >= 0 && pop.queueId !== queue.queueId) return false
  return passesTags(pop.subscription, tagsCode)
}

function keyOf(topic: string, group: string): string {
  return `${topic}@${group}`
}
