/**
 * Makes the copies under which popped messages return. Reads those of a check point together, and
 * writes the copies back to back into memory that is kept, because thousands return at a time.
 */
import {
  checkMessage,
  encodeMessage,
  findProperty,
  MAX_FRAME_BYTES,
  MAX_PROPERTIES_BYTES,
  type MessageParts,
  MessageRewriter,
  MessageSysFlag,
  messageSize,
  offsetMessageIdOfHost,
  PropertyName,
} from '@ringledger/protocol'
import { DamagedLogError } from '../../store/log/log-files.ts'
import type { Needs } from '../context/context.ts'
import { readAhead } from '../messages/read-message.ts'
import { bitAt, type CheckPoint, MAX_MESSAGES_PER_POP } from './check-point.ts'

const KEPT_BYTES = 128 * 1024
/** The copy is a message of its own. */
const DROPPED_FLAGS: number = MessageSysFlag.TRANSACTION_MASK | MessageSysFlag.INNER_BATCH
const FIRST_POP_TIME = Buffer.from(PropertyName.FIRST_POP_TIME)
const UNIQ_KEY = Buffer.from(PropertyName.UNIQ_KEY)
const STRUCTURE_ONLY = { verifyBodyCrc: false }
const NOTHING = Buffer.alloc(0)

export class ReturningCopies {
  /** Messages that the log has no more, as bits of the check point. */
  goneMask = 0
  /** Those of the copies that `next` returned last. */
  copiedMask = 0
  readonly #context: Needs<'log' | 'store' | 'storeHost'>
  readonly #rewriter = new MessageRewriter()
  #kept: { readonly read: Buffer; readonly written: Buffer } | undefined
  #topic: Buffer = NOTHING
  #firstPopTime: Buffer = NOTHING
  /** How many this pop counts as. */
  #attempts = 1
  /** What was found, by rising offset. */
  readonly #physicalOffsets = new Float64Array(MAX_MESSAGES_PER_POP)
  readonly #sizesBytes = new Int32Array(MAX_MESSAGES_PER_POP)
  readonly #bits = new Uint32Array(MAX_MESSAGES_PER_POP)
  readonly #queueOffsets = new Float64Array(MAX_MESSAGES_PER_POP)
  #queue: CheckPoint['queue'] | undefined
  #count = 0
  #at = 0

  constructor(context: Needs<'log' | 'store' | 'storeHost'>) {
    this.#context = context
  }

  /**
   * Finds the open messages of a check point. `next` gives their copies. Messages behind
   * `recordPosition` were not popped: they belong to a topic that was deleted and created again.
   */
  begin(checkPoint: CheckPoint, retryTopic: string, recordPosition: number): void {
    const { popTimeMs, isSuspended } = checkPoint
    this.#attempts = isSuspended ? 0 : 1
    this.#topic = Buffer.from(retryTopic)
    this.#firstPopTime = Buffer.from(`${PropertyName.FIRST_POP_TIME}\u0001${popTimeMs}\u0002`)
    this.#queue = checkPoint.queue
    const repaired = this.#find(checkPoint, recordPosition).filter((at) => this.#repairUnit(at))
    if (repaired.length > 0) this.#find(checkPoint, recordPosition)
    readAhead(this.#physicalOffsets, this.#sizesBytes, this.#count, this.#context)
  }

  /**
   * As many copies as fit into the kept memory, until the next call. Undefined: that was all.
   * Messages that cannot be read now are left out.
   */
  next(): Buffer | undefined {
    // Most nodes never need it.
    this.#kept ??= {
      read: Buffer.allocUnsafeSlow(KEPT_BYTES),
      written: Buffer.allocUnsafeSlow(KEPT_BYTES),
    }
    const { written } = this.#kept
    this.copiedMask = 0
    let end = 0
    for (; this.#at < this.#count; this.#at++) {
      const copy = this.#copyOf(this.#at)
      if (copy === undefined) continue
      const sizeBytes = messageSize(copy)
      const isTooLong = end + sizeBytes > KEPT_BYTES
      if (isTooLong && end > 0) break
      const target = isTooLong ? Buffer.allocUnsafe(sizeBytes) : written
      end += encodeMessage(target, end, copy)
      this.copiedMask |= this.#bits[this.#at] as number
      if (!isTooLong) continue
      this.#at += 1
      return target
    }
    return end === 0 ? undefined : written.subarray(0, end)
  }

  /** Returns the offsets of open messages that count as gone, unless their unit is corrupt. */
  #find(
    { queue: { topic, queueId }, offsets, openMask }: CheckPoint,
    recordPosition: number,
  ): number[] {
    const { store } = this.#context
    const queue = store.queues.find(topic, queueId)
    const doubted: number[] = []
    this.goneMask = openMask
    this.#count = 0
    this.#at = 0
    for (let start = 0, end = 1; start < offsets.length; start = end++) {
      const first = offsets[start] as number
      while (end < offsets.length && offsets[end] === first + end - start) end++
      queue?.read(first, end - start, (offset, physicalOffset, sizeBytes) => {
        const index = start + offset - first
        if (index >= end) return false
        const bit = bitAt(index)
        const isThere = physicalOffset >= store.logFirstPosition && physicalOffset < recordPosition
        if ((openMask & bit) === 0) return true
        if (isThere) this.#add(bit, offset, physicalOffset, sizeBytes)
        else doubted.push(offset)
        return true
      })
    }
    return doubted.filter((offset) => offset >= (queue?.loggedMinOffset ?? 0))
  }

  #repairUnit(queueOffset: number): boolean {
    const { topic, queueId } = this.#queue as CheckPoint['queue']
    return this.#context.store.repairUnit(topic, queueId, queueOffset)
  }

  #add(bit: number, queueOffset: number, physicalOffset: number, sizeBytes: number): void {
    const at = this.#count++
    this.goneMask &= ~bit
    this.#bits[at] = bit
    this.#queueOffsets[at] = queueOffset
    this.#physicalOffsets[at] = physicalOffset
    this.#sizesBytes[at] = sizeBytes
  }

  #copyOf(at: number): MessageParts | undefined {
    const sizeBytes = this.#sizesBytes[at] as number
    const kept = (this.#kept as { read: Buffer }).read
    const isLong = sizeBytes > KEPT_BYTES && sizeBytes <= MAX_FRAME_BYTES
    const bytes = isLong ? Buffer.allocUnsafe(sizeBytes) : kept
    if (!this.#read(this.#physicalOffsets[at] as number, sizeBytes, bytes)) {
      this.#repairUnit(this.#queueOffsets[at] as number)
      return undefined
    }
    if (checkMessage(bytes, 0, sizeBytes, STRUCTURE_ONLY) !== 'ok') {
      this.goneMask |= this.#bits[at] as number
      return undefined
    }
    return this.#changed(this.#rewriter.read(bytes, 0))
  }

  #read(physicalOffset: number, sizeBytes: number, target: Buffer): boolean {
    try {
      return this.#context.store.reader.read(physicalOffset, sizeBytes, target, 0)
    } catch (error) {
      // The group repairs that part of the log.
      if (error instanceof DamagedLogError) return false
      throw error
    }
  }

  #changed(copy: MessageParts): MessageParts {
    const { properties, propertiesStart: start, propertiesEnd: end } = copy
    const isKnown = findProperty(properties, start, end, FIRST_POP_TIME) !== undefined
    const added = isKnown ? NOTHING : this.#firstProperties(copy)
    copy.brokerProperties = end - start + 1 + added.length <= MAX_PROPERTIES_BYTES ? added : NOTHING
    copy.topic = this.#topic
    copy.topicStart = 0
    copy.topicEnd = this.#topic.length
    copy.queueId = 0
    copy.sysFlag &= ~DROPPED_FLAGS
    copy.storeHost = this.#context.storeHost
    copy.reconsumeTimes += this.#attempts
    copy.preparedTransactionOffset = 0
    return copy
  }

  /** A message without an id is known by where it was stored first. */
  #firstProperties(original: MessageParts): Buffer {
    const { properties, propertiesStart: start, propertiesEnd: end } = original
    if (findProperty(properties, start, end, UNIQ_KEY) !== undefined) return this.#firstPopTime
    const id = offsetMessageIdOfHost(original.storeHost, original.physicalOffset)
    const origin = Buffer.from(`${PropertyName.ORIGIN_MESSAGE_ID}\u0001${id}\u0002`)
    return Buffer.concat([this.#firstPopTime, origin])
  }
}
