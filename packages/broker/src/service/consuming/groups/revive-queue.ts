/**
 * RocketMQ's revive topic, in which a leader records pops, locks and lite subscriptions for its
 * successor. Invariant: a new leader replays a queue from the first record that is still needed. As
 * in RocketMQ, that position is saved as a consumer offset.
 */
import {
  encodeMessage,
  type MessageParts,
  messageParts,
  messageSize,
  PropertyName,
} from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { unitOf } from '../../common/context/store-view.ts'
import { REVIVE_GROUP } from '../../common/messages/migrated-pops.ts'
import { waitAtMost } from '../../common/messages/read-or-repair.ts'
import { forward, Replay } from '../../common/messages/replay.ts'
import type { Needs } from '../context.ts'

/** The record is skipped after this time. A single replica has no peer to repair from. */
const REPAIR_MS = 30_000

export const REVIVE_PREFIX = 'rmq_sys_REVIVE_LOG_'
/** The only record that Apache's broker reads. */
export const CHECKPOINT_TAG = 'ck'

export type OnWritten = (result: AppendResult) => void

type ReviveQueueContext = Needs<
  'clock' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'topics'
>

/** As a `Replay`, it reads the records of earlier leaders. */
export class ReviveQueue extends Replay {
  /** The replay has passed a corrupt record. */
  hasSkipped = false
  readonly #context: ReviveQueueContext
  readonly #topic: string
  readonly #queueId: number
  #end: number

  constructor(context: ReviveQueueContext, queueId: number) {
    const { queues, state } = context.store
    const topic = reviveTopicOf(context)
    // RocketMQ's brokers store the last consumed offset, not the next one.
    const next = state.offset(topic, REVIVE_GROUP, queueId) + 1
    const end = queues.maxOffset(topic, queueId)
    const records = forward(topic, queueId, Math.max(next, queues.minOffset(topic, queueId)), end)
    const policy = waitAtMost(REPAIR_MS, 'per offset', context.clock, ({ queueOffset }) => {
      const line = `skipped the corrupt record ${queueOffset} of ${topic}: its popped messages may not be redelivered`
      context.log(line, 'pop.checkpoint_lost', { topic, queueOffset })
      this.hasSkipped = true
    })
    // Otherwise one bad sector would keep a single replica down.
    super(context, records, { ...policy, includesDiskErrors: true })
    this.#context = context
    this.#topic = topic
    this.#queueId = queueId
    this.#end = end
  }

  /** Whether the queue exists. A migrated store with a low `reviveQueueNum` may lack it. */
  get isThere(): boolean {
    return this.#slot >= 0
  }

  /** The offset after the newest record. */
  get end(): number {
    return this.#end
  }

  /** False: nothing was written, and `onDone` will not be called. */
  append(message: Buffer, onDone: OnWritten): boolean {
    const slot = this.#slot
    if (slot < 0) return false
    const onWritten: OnWritten = (result) => {
      if (result.ok) this.#end = Math.max(this.#end, result.queueOffset + 1)
      onDone(result)
    }
    return this.#context.port.append(slot, message, onWritten, 'record')
  }

  /** The physical offset of a record; undefined when the queue does not have it, or not yet. */
  positionOf(recordOffset: number): number | undefined {
    const { queues, reader, logFirstPosition } = this.#context.store
    const unit = unitOf(queues.find(this.#topic, this.#queueId), recordOffset)
    if (unit === undefined) return undefined
    // A corrupt unit must not make popped messages look newer than their record.
    const { physicalOffset, sizeBytes } = unit
    const isIntact =
      physicalOffset >= logFirstPosition &&
      orWhenCorrupt(-1, () => reader.sizeAt(physicalOffset)) === sizeBytes
    return isIntact ? physicalOffset : undefined
  }

  /** Saves `next` as the start of the next leader's replay. False: try again later. */
  release(next: number, nowMs: number): boolean {
    const { offsets } = this.#context
    return next === 0 || offsets.update(this.#topic, REVIVE_GROUP, this.#queueId, next - 1, nowMs)
  }

  get #slot(): number {
    return this.#context.topics.slotOf(this.#topic, this.#queueId)
  }
}

export type Encoding = Needs<'clock' | 'settings' | 'storeHost'>

export function reviveTopicOf({ settings }: Needs<'settings'>): string {
  return `${REVIVE_PREFIX}${settings.brokerClusterName}`
}

export function encodeReviveRecord(
  context: Encoding,
  queueId: number,
  tag: string,
  body: string | Buffer,
): Buffer {
  const parts = partsOf(context, tag)
  parts.queueId = queueId
  parts.bornTimestampMs = context.clock.wallMs()
  parts.bornHost = context.storeHost
  parts.storeHost = context.storeHost
  parts.body = typeof body === 'string' ? Buffer.from(body) : body
  parts.bodyEnd = parts.body.length
  const bytes = Buffer.allocUnsafe(messageSize(parts))
  encodeMessage(bytes, 0, parts)
  return bytes
}

/** By tag. Encoding the topic and the properties would cost more than the rest of a record. */
const templates = new Map<string, { readonly cluster: string; readonly parts: MessageParts }>()

function partsOf(context: Encoding, tag: string): MessageParts {
  const cluster = context.settings.brokerClusterName
  const known = templates.get(tag)
  if (known !== undefined && known.cluster === cluster) return known.parts
  const properties = new Map<string, string>([
    [PropertyName.TAGS, tag],
    [PropertyName.WAIT, 'false'],
  ])
  // Apache's broker redelivers nothing until it has read a record with a delivery time. A time in
  // the past makes it compare the timeouts with its clock.
  if (tag === CHECKPOINT_TAG) properties.set(PropertyName.TIMER_DELIVER_MS, '1')
  const parts = messageParts({ topic: reviveTopicOf(context), properties })
  templates.set(tag, { cluster, parts })
  return parts
}
