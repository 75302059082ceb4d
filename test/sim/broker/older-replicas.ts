/**
 * Replicas that do not announce the `pops` record, and the promise that a leader of their release
 * would lose nothing. Only their handshake is old; `test/upgrade` runs the real release.
 */
import { seededRandom } from '@ringledger/base'
import { decodeMessage, type StoredMessage } from '@ringledger/protocol'
import type { BrokerThread } from '../../../packages/broker/src/service/broker-thread.ts'
import type {
  DoneMark,
  PoppedMessages,
} from '../../../packages/broker/src/service/consuming/pop/model/checkpoint.ts'
import { reviveRecordsOf } from '../../../packages/broker/src/service/consuming/pop/records/revive-records.ts'
import { ensure } from '../failure.ts'
import { Topic } from './history.ts'
import type { Scenario } from './settings.ts'

/** An older replica comes or goes at most this often. */
const PERIOD_MS = 400
/** Nothing but their pops moves their offsets. */
const POP_GROUPS = ['G', 'Stuck']

/** Each replica has its own last handshakes, so they may disagree. */
export function areAllAnnounced(scenario: Scenario, replica: number, nowMs: number): boolean {
  if (scenario.olderReplicas !== 'at times') return scenario.olderReplicas === undefined
  const period = Math.floor(nowMs / PERIOD_MS)
  return seededRandom(Math.imul(scenario.seed + replica, 0x9e3779b1) ^ (period << 8))() < 0.6
}

/** Reads a leader's committed records as 0.4.0 does, which skips `pops`. */
export class OlderLeader {
  readonly #broker: BrokerThread
  /** The checkpoints that it would not know, by id. */
  readonly #unknown = new Map<number, { messages: PoppedMessages; doneMask: number }>()
  readonly #isAlwaysThere: boolean
  #term = 0

  constructor(broker: BrokerThread, { olderReplicas }: Scenario) {
    this.#isAlwaysThere = olderReplicas === 'always'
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
    this.#check('the consumer offset', (queue) => {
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
      ensure(
        !(read.isInPops && this.#isAlwaysThere),
        'a pops record is written for an older replica',
      )
      const { messages, id = -1, replaces } = read.record
      if (messages.topic !== Topic.MIXED || !POP_GROUPS.includes(messages.group)) continue
      if (read.isInPops) {
        this.#unknown.set(id, { messages, doneMask: 0 })
        continue
      }
      this.#unknown.delete(id)
      if (replaces !== undefined) this.#finish(replaces)
      const { c, q, next = 0 } = JSON.parse(message.body.toString())
      this.#check('a ck', ({ group, queueId }) => (group === c && queueId === q ? next : 0))
    }
  }

  #finish({ id, mask }: DoneMark): void {
    const known = this.#unknown.get(id)
    if (known === undefined) return
    known.doneMask = (known.doneMask | mask) >>> 0
    if (known.doneMask === 2 ** known.messages.offsets.length - 1) this.#unknown.delete(id)
  }

  #check(cause: string, resumesAt: (queue: PoppedMessages) => number): void {
    for (const { messages, doneMask } of this.#unknown.values()) {
      const { topic, group, queueId, offsets } = messages
      const end = resumesAt(messages)
      const passed = offsets.findLast((offset, at) => offset < end && (doneMask & (1 << at)) === 0)
      // docs/concepts/overview.md: "segments expire after `fileReservedTime` (72 hours), consumed
      // or not"
      ensure(
        passed === undefined || passed < this.#broker.store.queues.minOffset(topic, queueId),
        `after ${cause}, an older leader would lose offset ${passed} of queue ${queueId} for ${group}`,
      )
    }
  }
}
