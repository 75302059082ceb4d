/**
 * Where the queues stood when an operator created a consumer group. Until it has an offset in a
 * queue, that is its "end of the queue". Invariant: the result never lies after a stored message
 * that was sent after the creation.
 */
import { setNewest } from '@ringledger/base'
import { findOldestReadable } from '@ringledger/store'
import type { ConsumerGroupConfig } from '@ringledger/store/state'
import type { Needs } from '../../../common/context/context.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { boundTopicOf } from '../../../common/topics/lite-names.ts'

/** A client that wants the end of a queue asks for it directly after its offset query. */
const EXPECTED_MS = 60_000
/** Of one connection. A client looks up only a few queues at a time. */
const MAX_EXPECTED = 256

export interface CreationEnvironment extends Needs<'clock' | 'store'> {
  /** Whether every consumer group without an offset starts at this queue's first message. */
  beginsAtFirst(topic: string, queueId: number): boolean
}

interface Queue {
  readonly topic: string
  readonly queueId: number
}

export class CreationOffsets {
  readonly #context: CreationEnvironment
  /** By connection, then by topic and queue id. */
  readonly #expected = new Map<number, Map<string, { offset: number; untilMs: number }>>()

  constructor(context: CreationEnvironment) {
    this.#context = context
  }

  /**
   * Undefined unless an operator has created the consumer group. Runs as an attempt, because the
   * creation may be older than the local log. @throws RequestError
   */
  startIn(queue: QueueView, group: string): number | undefined {
    const creation = this.#creationFor(queue, group)
    if (creation === undefined) return undefined
    const local = this.#localStartIn(queue, creation.position)
    return local ?? this.#context.store.history.offsetByTime(queue, creation.atMs, 'lower')
  }

  /** The same for reports, which do not wait for the bucket: they may count too many messages. */
  earliestStartIn(queue: QueueView, group: string): number | undefined {
    const creation = this.#creationFor(queue, group)
    return creation && (this.#localStartIn(queue, creation.position) ?? queue.minOffset)
  }

  /** A lite consumer group never reads the queues of its parent topic. */
  #creationFor({ topic }: QueueView, group: string): ConsumerGroupConfig['creation'] {
    const config = this.#context.store.state.groups.get(group)
    return config?.creation && boundTopicOf(config) !== topic ? config.creation : undefined
  }

  /** Undefined: only the bucket can tell. */
  #localStartIn(queue: QueueView, position: number): number | undefined {
    const { queues, reads } = this.#context.store
    return reads.blocking('first offset', () => {
      const { topic, queueId, minOffset, localMinOffset } = queue
      if (this.#context.beginsAtFirst(topic, queueId)) return minOffset
      if (position >= queues.logMinPosition) {
        return Math.max(minOffset, findOldestReadable(queue, position))
      }
      return minOffset < localMinOffset ? undefined : minOffset
    })
  }

  /**
   * The heartbeat of Java's lite pull consumer always names the end, whatever it is set to, and
   * other consumers may query before their heartbeat. Such a client is told that it has no offset.
   * If it then asks for the end of the queue, which names no consumer group, it gets `offset`.
   */
  expectEndLookup(connectionId: number, queue: Queue, offset: number): void {
    const expected = this.#expected.get(connectionId) ?? new Map()
    const untilMs = this.#context.clock.monotonicMs() + EXPECTED_MS
    setNewest(expected, keyOf(queue), { offset, untilMs }, MAX_EXPECTED)
    this.#expected.set(connectionId, expected)
  }

  /** Every request that shows the client's choice calls this, so later lookups get the true end. */
  takeExpected(connectionId: number, queue: Queue): number | undefined {
    const expected = this.#expected.get(connectionId)
    if (expected === undefined) return undefined
    const key = keyOf(queue)
    const found = expected.get(key)
    if (expected.delete(key) && expected.size === 0) this.#expected.delete(connectionId)
    return found && this.#context.clock.monotonicMs() < found.untilMs ? found.offset : undefined
  }

  dropConnection(connectionId: number): void {
    this.#expected.delete(connectionId)
  }
}

function keyOf({ topic, queueId }: Queue): string {
  return `${topic} ${queueId}`
}
