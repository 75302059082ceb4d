/**
 * The effect of one log entry on the consume queues and the key index. Parsing has no side effects,
 * so the plan can be discarded if the arena overwrote the entry meanwhile. The object is reused and
 * holds only the last entry.
 */
import {
  ENTRY_HEADER_BYTES,
  entryBodyBytes,
  entryMagic,
  entryPosition,
  entrySize,
  entryTerm,
  equalBytes,
  innerBatchOffsets,
  innerNumOf,
  isTombstone,
  javaHashCodeOfUtf8,
  LIGHT_TOPIC_PREFIX,
  MAGIC_BLANK,
  MAGIC_NORMAL,
  MessageSysFlag,
  parseProperties,
  SystemTopic,
} from '@ringledger/protocol'
import { carriedMarkOf } from '../../state/carried-delays.ts'
import { STATE_TOPIC } from '../../state/records.ts'
import { isWaitingMark } from '../../state/timer-marks.ts'
import { keyHashOf, topicPrefixHash } from '../index/key-hash.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { TopicQueues } from '../queues/topic-queue-table.ts'
import { MessageScan } from './message-scan.ts'
import { timerDueMs } from './timer-due.ts'

export const PlanKind = {
  BLANK: 0,
  STATE: 1,
  MESSAGE: 2,
  /** A legacy half message: its keys are indexed, but it is in no consume queue. */
  PREPARED: 3,
  /** Nothing to dispatch: a rolled-back message, or invalid bytes in a plain log. */
  SKIPPED: 4,
  /** An operator has given up the entry that was here. */
  TOMBSTONE: 5,
} as const
export type PlanKind = (typeof PlanKind)[keyof typeof PlanKind]

/** Further keys of a message are not indexed. The format allows more, but no client needs them. */
const MAX_KEYS = 1024
const KEY_SEPARATOR = 0x20
const UNKNOWN_LEVEL_DELAY_MS = 1000
export const SCHEDULE_TOPIC = 'SCHEDULE_TOPIC_XXXX'
const STATE_TOPIC_BYTES: Buffer = Buffer.from(STATE_TOPIC)

/** When a message with this delay level, from 1 on, is due. */
export function deliverTimeMs(
  storeTimestampMs: number,
  level: number,
  delayLevelsMs: readonly number[],
): number {
  const delayMs = delayLevelsMs[Math.min(level, delayLevelsMs.length) - 1]
  return storeTimestampMs + (delayMs ?? UNKNOWN_LEVEL_DELAY_MS)
}

export class EntryPlan {
  readonly message: MessageScan = new MessageScan()
  kind: PlanKind = PlanKind.BLANK
  entryBytes = 0
  /**
   * The queues of the message's topic. Undefined when it has none yet; then `topicText` is its
   * name.
   */
  topic: TopicQueues | undefined
  topicText = ''
  stateText = ''
  /** Only of a state record, with which every term begins. */
  term = 0
  /**
   * The unit's tags code: the tag hash, or the delivery time of a delayed or pending timer message.
   */
  tagsCode = 0
  /** How many queue offsets the message takes: an inner batch has one for each element. */
  queueOffsets = 1
  /** Why an inner batch is invalid; '' if it is valid. */
  batchProblem = ''
  /** The light queues that also contain the message. */
  readonly alsoIn: { topic: string; queueId: number; queueOffset: number }[] = []
  keyCount = 0
  readonly keyHashes: Int32Array = new Int32Array(MAX_KEYS)
  readonly #queues: ConsumeQueues
  /** The mark of the delayed message that this timer message carries forward; 0 for none. */
  carriedMark = 0
  readonly #delayLevelsMs: readonly number[]

  constructor(queues: ConsumeQueues, delayLevelsMs: readonly number[]) {
    this.#queues = queues
    this.#delayLevelsMs = delayLevelsMs
  }

  /**
   * Parses the entry of `position` from `bytes[offset, limit)`. Committed entries end at position
   * `end`. Returns why the entry is invalid, or '' if it is valid. With `stateOnly`, ordinary
   * messages are not examined.
   */
  parse(
    bytes: Buffer,
    view: DataView,
    offset: number,
    limit: number,
    position: number,
    end: number,
    stateOnly: boolean,
  ): string {
    const magic = entryMagic(view, offset)
    const entryBytes = entrySize(view, offset)
    this.#forgetQueues()
    this.entryBytes = entryBytes
    if (magic === MAGIC_BLANK) {
      this.kind = PlanKind.BLANK
      return entryBytes > 0 && position + entryBytes <= end ? '' : `padding of ${entryBytes} bytes`
    }
    if (magic !== MAGIC_NORMAL) return `magic ${magic}`
    if (entryPosition(view, offset) !== position) return 'an entry with the wrong position'
    const bodyBytes = entryBodyBytes(view, offset)
    if (bodyBytes !== entryBytes - ENTRY_HEADER_BYTES) return `an entry of ${entryBytes} bytes`
    if (offset + entryBytes > limit || position + entryBytes > end) {
      return `an entry of ${entryBytes} bytes that extends past the end of the log`
    }
    const start = offset + ENTRY_HEADER_BYTES
    const found = this.message.scan(bytes, view, start, bodyBytes, position + ENTRY_HEADER_BYTES)
    if (found !== 'ok') return `an invalid message (${found})`
    this.kind = this.#kindOf(bytes)
    this.carriedMark = this.#carriedMarkOf(bytes)
    if (this.kind === PlanKind.STATE) {
      this.term = entryTerm(view, offset)
      this.stateText = bytes.toString('utf8', this.message.bodyStart, this.message.bodyEnd)
    } else if (this.kind === PlanKind.SKIPPED) {
      if (isTombstone(bytes, start, bodyBytes)) this.kind = PlanKind.TOMBSTONE
    } else if (!stateOnly) {
      this.#parseMessage(bytes)
      // Every message that a broker added to light queues has a mark in this field.
      if (this.message.preparedTransactionOffset !== 0) this.#parseLightQueues(bytes)
    }
    return ''
  }

  /** Parses an already verified message of a plain log. A plain log has no state records. */
  parsePlain(
    bytes: Buffer,
    view: DataView,
    offset: number,
    position: number,
    sizeBytes: number,
    stateOnly: boolean,
  ): string {
    this.entryBytes = sizeBytes
    this.#forgetQueues()
    const found = this.message.scan(bytes, view, offset, sizeBytes, position)
    if (found !== 'ok') return `an invalid message (${found})`
    this.kind = this.#kindOf(bytes)
    this.carriedMark = this.#carriedMarkOf(bytes)
    if (this.kind === PlanKind.STATE) this.kind = PlanKind.SKIPPED
    if (this.kind !== PlanKind.SKIPPED && !stateOnly) {
      this.#parseMessage(bytes)
      this.#parseLightQueues(bytes)
    }
    return ''
  }

  /** Setting the length costs more than parsing a message, so it is done only when needed. */
  #forgetQueues(): void {
    if (this.alsoIn.length > 0) this.alsoIn.length = 0
  }

  #parseLightQueues(bytes: Buffer): void {
    const { message } = this
    const { multiDispatchStart, multiDispatchEnd, multiOffsetStart, multiOffsetEnd } = message
    if (multiDispatchEnd <= multiDispatchStart || multiOffsetEnd <= multiOffsetStart) return
    const names = bytes.toString('utf8', multiDispatchStart, multiDispatchEnd)
    const offsets = bytes.toString('latin1', multiOffsetStart, multiOffsetEnd)
    if (names.includes(',') || offsets.includes(',')) {
      const each = offsets.split(',')
      for (const [at, name] of names.split(',').entries()) this.#addLightQueue(name, each[at])
    } else this.#addLightQueue(names, offsets)
  }

  #addLightQueue(name: string, offset: string | undefined): void {
    const queueOffset = Number(offset || -1)
    const isQueue = /^(?!\.{1,2}$)[^/\\\0]+$/.test(name) && Number.isSafeInteger(queueOffset)
    if (!isQueue || queueOffset < 0) return
    const queueId = name.startsWith(LIGHT_TOPIC_PREFIX) ? 0 : this.message.queueId
    this.alsoIn.push({ topic: name, queueId, queueOffset })
  }

  /** Marks the next `sizeBytes` as skipped. */
  skip(sizeBytes: number): void {
    this.kind = PlanKind.SKIPPED
    this.entryBytes = sizeBytes
  }

  #kindOf(bytes: Buffer): PlanKind {
    const { sysFlag, topicStart, topicEnd } = this.message
    switch (sysFlag & MessageSysFlag.TRANSACTION_MASK) {
      case MessageSysFlag.TRANSACTION_PREPARED_TYPE:
        return PlanKind.PREPARED
      case MessageSysFlag.TRANSACTION_ROLLBACK_TYPE:
        return equalBytes(
          bytes,
          topicStart,
          topicEnd,
          STATE_TOPIC_BYTES,
          0,
          STATE_TOPIC_BYTES.length,
        )
          ? PlanKind.STATE
          : PlanKind.SKIPPED
      default:
        return PlanKind.MESSAGE
    }
  }

  #parseMessage(bytes: Buffer): void {
    const message = this.message
    const topic = this.#queues.topicByBytes(bytes, message.topicStart, message.topicEnd)
    this.topic = topic
    if (topic === undefined) {
      this.topicText = bytes.toString('utf8', message.topicStart, message.topicEnd)
    }
    const name = topic === undefined ? this.topicText : topic.topic
    if (name === SCHEDULE_TOPIC && message.delayEnd > message.delayStart) {
      this.tagsCode = this.#deliverTimeMs(bytes)
    } else if (isWaitingMark(message.preparedTransactionOffset) && name === SystemTopic.TIMER) {
      this.tagsCode = this.#timerDueMs(bytes)
    } else {
      this.tagsCode = javaHashCodeOfUtf8(bytes, message.tagsStart, message.tagsEnd)
    }
    this.queueOffsets = 1
    const isBatch = (message.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    // A delayed message has one unit, by which it is delivered.
    if (isBatch && name !== SCHEDULE_TOPIC) this.#parseBatch(bytes)
    const prefixHash = topic === undefined ? topicPrefixHash(name) : topic.keyPrefixHash
    this.#parseKeys(bytes, prefixHash)
  }

  #parseBatch(bytes: Buffer): void {
    const { sysFlag, bodyStart, bodyEnd, innerNumStart, innerNumEnd } = this.message
    const innerNum = bytes.toString('latin1', innerNumStart, innerNumEnd)
    const count = innerBatchOffsets(sysFlag, bytes, bodyStart, bodyEnd, innerNum)
    this.queueOffsets = count
    this.batchProblem =
      innerNumOf(innerNum) === count
        ? ''
        : `INNER_NUM is "${innerNum}", but the body has ${count} messages`
  }

  #parseKeys(bytes: Buffer, prefixHash: number): void {
    const { uniqKeyStart, uniqKeyEnd, keysStart, keysEnd } = this.message
    this.keyCount = 0
    if (uniqKeyEnd > uniqKeyStart) {
      this.keyHashes[this.keyCount++] = keyHashOf(prefixHash, bytes, uniqKeyStart, uniqKeyEnd)
    }
    let start = keysStart
    while (start < keysEnd && this.keyCount < MAX_KEYS) {
      let end = start
      while (end < keysEnd && bytes[end] !== KEY_SEPARATOR) end++
      if (end > start) this.keyHashes[this.keyCount++] = keyHashOf(prefixHash, bytes, start, end)
      start = end + 1
    }
  }

  /** When a message of the schedule topic is due. With a level below 1 it is not delayed. */
  #deliverTimeMs(bytes: Buffer): number {
    const { delayStart, delayEnd, storeTimestampMs, tagsStart, tagsEnd } = this.message
    const level = Number(bytes.toString('latin1', delayStart, delayEnd))
    if (!(level > 0)) return javaHashCodeOfUtf8(bytes, tagsStart, tagsEnd)
    return deliverTimeMs(storeTimestampMs, level, this.#delayLevelsMs)
  }

  #timerDueMs(bytes: Buffer): number {
    return timerDueMs(this.#propertiesText(bytes), this.message.storeTimestampMs)
  }

  #carriedMarkOf(bytes: Buffer): number {
    const { delayStart, delayEnd, preparedTransactionOffset } = this.message
    if (delayEnd <= delayStart || !isWaitingMark(preparedTransactionOffset)) return 0
    return carriedMarkOf(parseProperties(this.#propertiesText(bytes)))
  }

  #propertiesText(bytes: Buffer): string {
    const { topicEnd } = this.message
    const propertiesAt = topicEnd + 2
    const end = propertiesAt + bytes.readInt16BE(topicEnd)
    return bytes.toString('utf8', propertiesAt, end)
  }
}
