/**
 * Passes the messages of a committed pop to the socket's thread, or reads those that the scan has
 * not copied and that thread cannot send. Invariant: a client gets only verified messages, and one
 * that it does not get is redelivered without counting an attempt.
 */

import { msgPhysicalOffset, ResponseCode } from '@ringledger/protocol'
import { orWhenPending } from '@ringledger/store'
import { Pieces } from '@ringledger/store/shared'
import {
  isCopied,
  type Popped,
  type QueueMessages,
  sizeOfMessages,
} from '../../../../shared/pop/popped.ts'
import { PoppedWriter, type Recipient } from '../../../../shared/pop/popped-frames.ts'
import { afterReads } from '../../../common/context/after-reads.ts'
import { respondLater } from '../../../common/context/failures.ts'
import type { Ticket } from '../../../common/context/request.ts'
import { readKept } from '../../../common/messages/queue-reader.ts'
import type { ConsumingContext } from '../../context.ts'
import { COPY_AFTER_DOUBT_MS } from '../../pull/pull-response.ts'
import type { PoppedMessage } from '../model/ack-request.ts'
import { MAX_MESSAGES_PER_POP } from '../model/checkpoint.ts'
import type { OnPopped } from '../model/pop-responses.ts'

const pieces = new Pieces()
const found = {
  physicalOffsets: new Float64Array(MAX_MESSAGES_PER_POP),
  sizesBytes: new Int32Array(MAX_MESSAGES_PER_POP),
  count: 0,
}

export class PoppedMessages {
  readonly #context: ConsumingContext
  readonly #release: (message: PoppedMessage) => void
  readonly #writer = new PoppedWriter()

  constructor(context: ConsumingContext, release: (message: PoppedMessage) => void) {
    this.#context = context
    this.#release = release
  }

  /** Responds to the ticket with a delivery. False: a message is not in shared memory. */
  send(ticket: Ticket, recipient: Recipient, popped: Popped): boolean {
    const { port, requestTimes } = this.#context
    const writer = this.#writer
    let messagesBytes = 0
    writer.begin(recipient, popped)
    for (const queue of popped.queues) {
      // Only now, because the arena may have moved on during the commit.
      if (queue.ranges !== undefined && !this.#locate(queue.ranges)) return false
      writer.add(queue, pieces)
      messagesBytes += sizeOfMessages(queue)
    }
    port.sendPopped(ticket.connectionId, writer.bytes, writer.sizeBytes, messagesBytes)
    requestTimes.responded(ticket, ResponseCode.SUCCESS)
    return true
  }

  /** Calls back with all readable messages, perhaps later. Failures go to the ticket. */
  copy(ticket: Ticket, recipient: Recipient, popped: Popped, onCopied: OnPopped): void {
    if (popped.queues.every(isCopied)) {
      onCopied(popped)
      return
    }
    const context = this.#context
    this.noteDoubt(recipient)
    // The scan reuses its buffers while this waits for the disk.
    const kept = popped.queues.map((queue) => ({ ...queue, bytes: Buffer.from(queue.bytes) }))
    const read = (): QueueMessages[] => kept.map((queue) => this.#read(queue, popped))
    const use = (queues: QueueMessages[]): undefined => {
      for (const [at, queue] of kept.entries()) {
        this.#releaseMissing(queue, queues[at] as QueueMessages, recipient, popped)
      }
      onCopied({ ...popped, queues: queues.filter(({ offsets }) => offsets.length > 0) })
    }
    respondLater(context, ticket, () => afterReads(context, ticket, read, use))
  }

  /** A delivery has failed, so for a while this thread does the work that the next ones may need. */
  noteDoubt({ topic, group }: Recipient): void {
    const { clock, popLongPolls } = this.#context
    const cursor = popLongPolls.cursors.find(topic, group)
    if (cursor) cursor.copiesUntilMs = clock.monotonicMs() + COPY_AFTER_DOUBT_MS
  }

  isInDoubt({ topic, group }: Recipient): boolean {
    return this.#context.popLongPolls.cursors.find(topic, group)?.copiesUntilMs !== 0
  }

  #locate(ranges: readonly number[]): boolean {
    found.count = ranges.length >> 1
    for (let at = 0; at < found.count; at++) {
      found.physicalOffsets[at] = ranges[2 * at] as number
      found.sizesBytes[at] = ranges[2 * at + 1] as number
    }
    return this.#context.store.reader.locate(found, pieces)
  }

  /** It goes through the consume queue again, which repairs a corrupt unit. */
  #read(wanted: QueueMessages, { endPosition = 0 }: Popped): QueueMessages {
    if (isCopied(wanted)) return wanted
    const { topic, queueId } = wanted
    const queue = this.#context.store.queues.find(topic, queueId)
    const offsets: number[] = []
    const messages: Buffer[] = []
    for (const offset of wanted.offsets) {
      const bytes =
        queue && orWhenPending('gone', () => readKept(this.#context, queue, offset, false))
      // A topic that was deleted and recreated has another message at this offset.
      if (!Buffer.isBuffer(bytes) || msgPhysicalOffset(bytes, 0) >= endPosition) continue
      offsets.push(offset)
      messages.push(bytes)
    }
    const startOffset = wanted.offsets[0]
    return { topic, queueId, offsets, bytes: Buffer.concat(messages), startOffset }
  }

  #releaseMissing(
    { topic, queueId, offsets }: QueueMessages,
    read: QueueMessages,
    { group, invisibleMs }: Recipient,
    { popTimeMs, reviveQueueId }: Popped,
  ): void {
    const receipt = { startOffset: offsets[0] as number, popTimeMs, invisibleMs, reviveQueueId }
    for (const offset of offsets) {
      if (!read.offsets.includes(offset)) this.#release({ topic, group, queueId, offset, receipt })
    }
  }
}
