/**
 * Knows the topics of SQS queues, and stores each queue's first offsets before anyone receives from
 * it. Reports then count its backlog.
 */
import { sqsTopicOf } from '@ringledger/protocol'
import type { ConsumerGroupConfig, StateRecord } from '@ringledger/store/state'
import type { TermService } from '../../common/context/term.ts'
import type { Needs } from '../context.ts'

const OFFSETS_PER_DUTY = 500
const RETRY_MS = 10_000

type Context = Needs<'offsets' | 'store' | 'subscriptionGroups'>

export class SqsQueues implements TermService {
  readonly #context: Context
  readonly #topicOfGroup = new Map<string, string>()
  /** The consumer groups that may lack offsets. */
  readonly #unchecked = new Set<string>()
  #checkAtMs = 0

  constructor(context: Context) {
    this.#context = context
    for (const config of context.subscriptionGroups.all()) this.#note(config.groupName, config)
  }

  /** Most queues are named like their topic. */
  hasTopic(topic: string): boolean {
    const topics = this.#topicOfGroup
    return topics.get(topic) === topic || topics.values().some((one) => one === topic)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'group') this.#note(record.config.groupName, record.config)
    else if (record.kind === 'deleteGroup') this.#note(record.group, undefined)
    else if (record.kind === 'topic') {
      const { topicName } = record.config
      for (const [group, topic] of this.#topicOfGroup)
        if (topic === topicName) this.#unchecked.add(group)
    }
  }

  get nextMs(): number {
    return this.#unchecked.size > 0 ? this.#checkAtMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const { offsets, store } = this.#context
    let count = 0
    for (const group of this.#unchecked) {
      const topic = this.#topicOfGroup.get(group) ?? ''
      const queueCount = store.state.topics.get(topic)?.readQueueNums ?? 0
      for (let id = 0; id < queueCount && offsets.mayStore(topic, group); id++) {
        if (offsets.query(topic, group, id) >= 0) continue
        if (++count > OFFSETS_PER_DUTY) return true
        const first = store.reads.blocking('first offset', () => store.queues.minOffset(topic, id))
        if (!offsets.update(topic, group, id, first, nowMs)) this.#checkAtMs = nowMs + RETRY_MS
        if (nowMs < this.#checkAtMs) return false
        offsets.flushSoon(nowMs)
      }
      this.#unchecked.delete(group)
    }
    return true
  }

  #note(group: string, config: ConsumerGroupConfig | undefined): void {
    const topic = sqsTopicOf(config)
    if (topic === undefined) this.#topicOfGroup.delete(group)
    else this.#topicOfGroup.set(group, topic)
    if (topic !== undefined) this.#unchecked.add(group)
  }
}
