/** The promise that Apache's broker, which skips `pops` records, would lose no open pop. */
import { decodeMessage, type StoredMessage } from '@ringledger/protocol'
import type { BrokerThread } from '../../../packages/broker/src/service/broker-thread.ts'
import type {
  DoneMark,
  PoppedMessages,
} from '../../../packages/broker/src/service/consuming/pop/model/checkpoint.ts'
import { reviveRecordsOf } from '../../../packages/broker/src/service/consuming/pop/records/revive-records.ts'
import { ensure } from '../failure.ts'
import { Topic } from './history.ts'

/** Nothing but their pops moves their offsets. */
const POP_GROUPS = ['G', 'Stuck']

/** Reads a leader's committed records without the `pops` records. */
export class ApacheSuccessor {
  readonly #broker: BrokerThread
  /** The checkpoints that it would not know, by id. */
  readonly #unknown = new Map<number, { messages: PoppedMessages; doneMask: number }>()
  #term = 0

  constructor(broker: BrokerThread) {
    this.#broker = broker
    const { port } = broker
    const shipped = Object.getPrototypeOf(port)
    const append: typeof port.append = (slot, bytes, onDone, kind) => {
      const message = kind === 'record' && slot >= 0 && decodeMessage(Buffer.from(bytes), 0)
      const onResult: typeof onDone = (result) => {
        if (message && result.ok) this.#read({ ...message, queueOffset: result.queueOffset })
        onDone(result)
      }
      return shipped.append.call(port, slot, bytes, onResult, kind)
    }
    // A fault sets and deletes the port's own property.
    Object.setPrototypeOf(port, Object.assign(Object.create(shipped), { append }))
  }

  /** Before an offset leaves the leader, because a deposed one applies those of its successor. */
  checkOffsets(): void {
    const { offsets, role } = this.#broker.agent.context
    if (!role.serving || role.term !== this.#term) return
    const { state } = this.#broker.store
    this.#check((queue) => {
      const offset = offsets.saved(queue)
      return offset > state.offset(queue.topic, queue.group, queue.queueId) ? offset : 0
    })
  }

  #read(message: StoredMessage): void {
    const { term } = this.#broker.agent.context.role
    if (term !== this.#term) this.#unknown.clear()
    this.#term = term
    for (const read of reviveRecordsOf(message)) {
      if (read.kind === 'done') for (const mark of read.marks) this.#finish(mark)
      if (read.kind !== 'checkpoint') continue
      const { messages, id = -1, replaces } = read.record
      if (messages.topic !== Topic.MIXED || !POP_GROUPS.includes(messages.group)) continue
      if (read.isInPops) {
        this.#unknown.set(id, { messages, doneMask: 0 })
        continue
      }
      this.#unknown.delete(id)
      if (replaces !== undefined) this.#finish(replaces)
    }
  }

  #finish({ id, mask }: DoneMark): void {
    const known = this.#unknown.get(id)
    if (known === undefined) return
    known.doneMask = (known.doneMask | mask) >>> 0
    if (known.doneMask === 2 ** known.messages.offsets.length - 1) this.#unknown.delete(id)
  }

  #check(resumesAt: (queue: PoppedMessages) => number): void {
    for (const { messages, doneMask } of this.#unknown.values()) {
      const { topic, group, queueId, offsets } = messages
      const end = resumesAt(messages)
      const passed = offsets.findLast((offset, at) => offset < end && (doneMask & (1 << at)) === 0)
      // docs/concepts/overview.md: "expired segments are deleted, consumed or not"
      ensure(
        passed === undefined || passed < this.#broker.store.queues.minOffset(topic, queueId),
        `after the consumer offset, Apache's broker would lose offset ${passed} of queue ${queueId} for ${group}`,
      )
    }
  }
}
