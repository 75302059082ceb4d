/** The broker thread's interface to `assembly/plan.ts`: dispatch plans for committed entries. */

import {
  ARENA,
  MAX_PLANS,
  PLAN_BYTES,
  PLAN_HASH_SEED,
  PLAN_TOPIC_MASK,
  PLAN_TOPIC_NAMES,
  PLAN_TOPICS,
  PLANS,
} from './layout.ts'
import type { WorkModule } from './module.ts'
import { WAITING_TOPIC_NUMBERS } from './texts.ts'
import { TopicCells } from './topic-cells.ts'

export { MAX_PLANS }

/** Of each plan, in words of 8 or 4 bytes from its start. */
const DOUBLES = PLAN_BYTES / 8
const INTEGERS = PLAN_BYTES / 4

export class EntryPlans {
  /** Of each topic: its number among plans, and the hash with which those of its keys begin. */
  readonly topics: TopicCells
  readonly #module: WorkModule
  readonly #doubles: Float64Array
  readonly #integers: Int32Array

  constructor(module: WorkModule) {
    this.#module = module
    const { buffer } = module.bytes
    this.#doubles = new Float64Array(buffer, PLANS, MAX_PLANS * DOUBLES)
    this.#integers = new Int32Array(buffer, PLANS, MAX_PLANS * INTEGERS)
    this.topics = new TopicCells(module, {
      cellsAt: PLAN_TOPICS,
      namesAt: PLAN_TOPIC_NAMES,
      maskAt: PLAN_TOPIC_MASK,
      seedAt: PLAN_HASH_SEED,
    })
  }

  /** Lets the module plan the messages of a topic. */
  addTopic(topic: string, number: number, keyPrefixHash: number): void {
    this.topics.set(topic, [number, keyPrefixHash, (WAITING_TOPIC_NUMBERS.get(topic) ?? -1) + 1])
  }

  /**
   * Plans up to `limit` entries that begin at `offset` of the arena and `position` of the log and
   * end at or before `end`; `lapBytes` is the arena's size without its slack. Returns how many are
   * planned. They count only if the arena still held the first one afterwards.
   */
  plan(offset: number, position: number, end: number, lapBytes: number, limit: number): number {
    const start = ARENA + offset
    const lapEnd = ARENA + lapBytes
    const most = Math.min(limit, MAX_PLANS)
    return this.#module.run.planEntries(start, start + (end - position), lapEnd, position, most)
  }

  queueOffset(plan: number): number {
    return this.#doubles[plan * DOUBLES] as number
  }

  physicalOffset(plan: number): number {
    return this.#doubles[plan * DOUBLES + 1] as number
  }

  storeTimestampMs(plan: number): number {
    return this.#doubles[plan * DOUBLES + 2] as number
  }

  /**
   * The mark of a delay level or a timer. Without one it is 0, or -1 for a committed message and
   * for a retry in the schedule topic.
   */
  mark(plan: number): number {
    return this.#doubles[plan * DOUBLES + 8] as number
  }

  /** The level of a message in the schedule topic, or the delivery time of a pending timer; else 0. */
  wait(plan: number): number {
    return this.#doubles[plan * DOUBLES + 9] as number
  }

  messageBytes(plan: number): number {
    return this.#integers[plan * INTEGERS + 6] as number
  }

  tagsCode(plan: number): number {
    return this.#integers[plan * INTEGERS + 7] as number
  }

  queueId(plan: number): number {
    return this.#integers[plan * INTEGERS + 8] as number
  }

  topic(plan: number): number {
    return this.#integers[plan * INTEGERS + 9] as number
  }

  keyCount(plan: number): number {
    return this.#integers[plan * INTEGERS + 10] as number
  }

  keyHash(plan: number, key: number): number {
    return this.#integers[plan * INTEGERS + 11 + key] as number
  }
}
