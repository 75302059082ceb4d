/**
 * Leads from an older receipt of a standard SQS queue to the message's current delivery, because
 * SQS lets any receipt change the visibility. Only the leader's memory has these links, so a
 * failover or 100,000 later redeliveries end an older receipt.
 */
import { setNewest } from '@ringledger/base'
import type { QueueView } from '../../../common/context/store-view.ts'
import type { Needs } from '../../context.ts'
import type { PoppedMessage } from '../model/ack-request.ts'
import { type Checkpoint, MAX_MESSAGES_PER_POP, queueKeyOf } from '../model/checkpoint.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'

const MAX_LINKS = 100_000

interface Link {
  /** A topic that was created again has other messages at its offsets. */
  readonly from: QueueView | undefined
  topic: string
  offset: number
}

export class QueueCopies {
  readonly #context: Needs<'store'>
  readonly #log: CheckpointLog
  /** All copies of a message share one link, which names the newest. */
  readonly #links = new Map<string, Link>()

  constructor(context: Needs<'store'>, log: CheckpointLog) {
    this.#context = context
    this.#log = log
  }

  /** These messages have their copies in the retry topic, the last at `lastOffset`. */
  note(checkpoint: Checkpoint, mask: number, topic: string, lastOffset: number): void {
    const { queue } = checkpoint
    const from = this.#context.store.queues.find(queue.topic, queue.queueId)
    const copied = checkpoint.offsets.filter((offset) => (checkpoint.bitOf(offset) & mask) !== 0)
    for (const [at, old] of copied.entries()) {
      const key = `${queueKeyOf(queue)}@${old}`
      const offset = lastOffset - (copied.length - 1 - at)
      const link = Object.assign(this.#linkOf(key) ?? { from }, { topic, offset })
      setNewest(this.#links, key, link, MAX_LINKS)
      setNewest(
        this.#links,
        `${queueKeyOf({ topic, group: queue.group, queueId: 0 })}@${offset}`,
        link,
        MAX_LINKS,
      )
    }
  }

  /** Undefined unless the message has been received again, and is not deleted. */
  newestOf(message: PoppedMessage): PoppedMessage | undefined {
    const link = this.#linkOf(`${queueKeyOf(message)}@${message.offset}`)
    if (link === undefined) return undefined
    const { topic, offset } = link
    if (topic === message.topic && offset === message.offset) return undefined
    const place = { topic, group: message.group, queueId: 0 }
    const position = this.#log.positions.find(place)
    for (let start = offset; start > offset - MAX_MESSAGES_PER_POP; start--) {
      for (let one = position?.chainAt(start); one !== undefined; one = one.next) {
        // A change in flight has closed it here, and its receipt leads on.
        if (!one.isOutstanding(offset)) continue
        const { startOffset, popTimeMs } = one.former ?? one
        return { ...place, offset, receipt: { ...message.receipt, startOffset, popTimeMs } }
      }
    }
    return undefined
  }

  #linkOf(key: string): Link | undefined {
    const link = this.#links.get(key)
    return link?.from?.deleted === false ? link : undefined
  }
}
