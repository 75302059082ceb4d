/** The source of pops from a topic and its retry topics, whose long polls wait in a cursor. */

import { isReaderName, publicNameOf } from '@ringledger/protocol'
import {
  type PopHead,
  popHeader,
  type QueueMessages,
  sizeOfMessages,
} from '../../../../shared/pop/popped.ts'
import type { Ticket } from '../../../common/context/request.ts'
import { appendFailure } from '../../../common/messages/put-message.ts'
import type { Allowance } from '../../../common/port/response-memory.ts'
import type { ConsumingContext } from '../../context.ts'
import { requireOffsetCapacity } from '../../groups/offsets/consumer-offset.ts'
import { requireQueue } from '../model/pop-request.ts'
import type { PopPositions } from '../records/pop-positions.ts'
import { updateMarks } from './cursors.ts'
import type { Isolation } from './isolation.ts'
import type { PopCursor } from './long-polling.ts'
import type { Pop, PopSource, PopTables } from './pop-delivery.ts'
import { PopScan, type PopScanResult, type ScanOrder } from './pop-scan.ts'

export class TopicSource implements PopSource<Pop> {
  readonly #context: ConsumingContext
  readonly #positions: PopPositions
  readonly #isolation: Isolation
  readonly #scan: PopScan
  readonly #orderedScan: PopScan

  constructor(context: ConsumingContext, { log, ordered, isolation }: PopTables) {
    this.#context = context
    this.#positions = log.positions
    this.#isolation = isolation
    this.#scan = new PopScan(context, log.positions, isolation)
    this.#orderedScan = new PopScan(context, ordered, isolation)
  }

  /** Most pops of a consumer that keeps up need no scan. */
  begin(pop: Pop, { connectionId }: Ticket, nowMs: number): boolean {
    const { cursor } = pop
    this.#context.consumers.readModes.notePop(pop.topic.topicName, pop.group, nowMs)
    if (pop.isOrdered || cursor?.hasEnded !== false || this.#isolation.watches(pop)) return true
    if (!this.#context.connections.has(connectionId)) return true
    cursor.isUsed = true
    return updateMarks(cursor, this.#positions)
  }

  resume(pop: Pop, nowMs: number): Pop {
    const topic = this.#context.topics.get(pop.topic.topicName)
    if (topic === undefined) throw appendFailure('CLOSED')
    this.#context.consumers.readModes.notePop(topic.topicName, pop.group, nowMs)
    return topic === pop.topic ? pop : { ...pop, topic }
  }

  admit(pop: Pop): void {
    const { topicName } = pop.topic
    if (pop.isOfQueue) requireQueue(pop.group, topicName, this.#context)
    if (this.#context.topics.get(topicName) === undefined) throw appendFailure('CLOSED')
    requireOffsetCapacity(this.#context, topicName, pop.group)
    // Not in `find`, which may get a copy of the pop.
    if (!pop.isOrdered) this.#cursorOf(pop).isUsed = true
    // A long poll that has outlived its reader would read the topic from its first message.
    else if (isReaderName(pop.group) && !this.#context.offsets.hasAny(topicName, pop.group)) {
      throw appendFailure('CLOSED')
    }
  }

  drawOrder(pop: Pop): ScanOrder {
    return this.#scanOf(pop).drawOrder(pop)
  }

  find(pop: Pop, order: ScanOrder, allowance: Allowance, nowMs: number): PopScanResult {
    if (pop.isOrdered) return this.#orderedScan.run(pop, order, true, allowance)
    const cursor = this.#cursorOf(pop)
    if (nowMs >= cursor.copiesUntilMs) cursor.copiesUntilMs = 0
    updateMarks(cursor, this.#positions)
    return this.#scan.run(pop, order, true, allowance, cursor)
  }

  suspend(pop: Pop, ticket: Ticket, deadlineMs: number, resume: () => void): boolean {
    return this.#context.popLongPolls.suspend(this.#cursorOf(pop), pop, ticket, deadlineMs, resume)
  }

  wakeAnother({ topic, group, queueId }: Pop): void {
    this.#context.popLongPolls.wakeOne(topic.topicName, group, queueId)
  }

  emptyHeader(pop: Pop, head: PopHead): Record<string, string> {
    return popHeader(pop, head, []).ext
  }

  finish(pop: Pop, found: PopScanResult, delivered: readonly QueueMessages[]): void {
    const { stats } = this.#context
    const group = publicNameOf(pop.group)
    for (const queue of delivered) {
      stats.pulled(queue.topic, group, queue.offsets.length, sizeOfMessages(queue))
    }
    this.#scanOf(pop).release(found.queues)
  }

  #scanOf(pop: Pop): PopScan {
    return pop.isOrdered ? this.#orderedScan : this.#scan
  }

  #cursorOf(pop: Pop): PopCursor {
    if (pop.cursor?.hasEnded !== false) {
      pop.cursor = this.#context.popLongPolls.cursors.obtain(pop.topic.topicName, pop.group)
    }
    return pop.cursor
  }
}
