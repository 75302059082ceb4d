/**
 * Copies a stored message to another queue, bytes to bytes. Invariant: the body keeps its checksum,
 * so a copy of a corrupt body is corrupt too.
 */
import { LedgerError } from '@ringledger/base'
import { copyBytes, readInt64, writeInt64 } from '../bytes.ts'
import { checkMessage, msgMagic, msgSysFlag } from './decode.ts'
import * as layout from './layout.ts'
import { PropertyBytes, type ReadonlyProperties, textBytes, writeText } from './property-bytes.ts'
import { MessageSysFlag } from './sys-flag.ts'

const STRUCTURE_ONLY = { verifyBodyCrc: false }
const IPV4_HOST_BYTES = 8
/** Retries, marks, and the length of the body. */
const BEFORE_BODY_BYTES = 16

/** A stored message whose fields are decoded on demand. Its bytes must not change meanwhile. */
export class MessageView {
  bytes: Buffer
  readonly sysFlag: number
  readonly totalSize: number
  /** Where the body ends. */
  readonly tailAt: number
  readonly #topicAt: number
  readonly #topicEnd: number
  readonly #properties: PropertyBytes

  /** The message begins with `bytes`. @throws LedgerError CORRUPT */
  constructor(bytes: Buffer) {
    const found = checkMessage(bytes, 0, bytes.length, STRUCTURE_ONLY)
    if (found !== 'ok') throw new LedgerError('CORRUPT', `no stored message at byte 0: ${found}`)
    this.bytes = bytes
    this.sysFlag = msgSysFlag(bytes, 0)
    this.totalSize = bytes.readInt32BE(0)
    const lengthAt = layout.bodyLengthAt(this.sysFlag)
    const tailAt = lengthAt + 4 + bytes.readInt32BE(lengthAt)
    const isV2 = msgMagic(bytes, 0) === layout.MESSAGE_MAGIC_V2
    this.tailAt = tailAt
    this.#topicAt = tailAt + (isV2 ? 2 : 1)
    this.#topicEnd = this.#topicAt + (isV2 ? bytes.readInt16BE(tailAt) : (bytes[tailAt] as number))
    this.#properties = PropertyBytes.read(bytes, this.#topicEnd + 2, this.totalSize)
  }

  get properties(): ReadonlyProperties {
    return this.#properties
  }

  get topic(): string {
    return this.bytes.toString('utf8', this.#topicAt, this.#topicEnd)
  }

  get body(): Buffer {
    return this.bytes.subarray(layout.bodyLengthAt(this.sysFlag) + 4, this.tailAt)
  }

  get queueId(): number {
    return this.bytes.readInt32BE(layout.QUEUE_ID_AT)
  }

  get flag(): number {
    return this.bytes.readInt32BE(layout.FLAG_AT)
  }

  get queueOffset(): number {
    return readInt64(this.bytes, layout.QUEUE_OFFSET_AT)
  }

  get physicalOffset(): number {
    return readInt64(this.bytes, layout.PHYSICAL_OFFSET_AT)
  }

  get bornTimestampMs(): number {
    return readInt64(this.bytes, layout.BORN_TIMESTAMP_AT)
  }

  get storeTimestampMs(): number {
    return readInt64(this.bytes, layout.storeTimestampAt(this.sysFlag))
  }

  get storeHost(): Buffer {
    const { sysFlag } = this
    return this.bytes.subarray(layout.storeHostAt(sysFlag), layout.reconsumeTimesAt(sysFlag))
  }

  get reconsumeTimes(): number {
    return this.bytes.readInt32BE(layout.reconsumeTimesAt(this.sysFlag))
  }

  get preparedTransactionOffset(): number {
    return readInt64(this.bytes, layout.preparedTransactionOffsetAt(this.sysFlag))
  }

  /** Gives the message its own bytes, so that those it was read from can be reused. */
  keep(): void {
    this.bytes = Buffer.from(this.bytes.subarray(0, this.totalSize))
    this.#properties.bytes = this.bytes
  }

  copyTo(topic: string, queueId: number): MessageCopy {
    return new MessageCopy(this, topic, queueId, this.#properties.original())
  }
}

/** Its fields are for the caller to change. All others are the original's. */
export class MessageCopy {
  readonly original: MessageView
  readonly properties: PropertyBytes
  topic: string
  queueId: number
  sysFlag: number
  reconsumeTimes: number
  /** Absent: 0. */
  preparedTransactionOffset?: number | undefined

  constructor(original: MessageView, topic: string, queueId: number, properties: PropertyBytes) {
    this.original = original
    this.properties = properties
    this.topic = topic
    this.queueId = queueId
    this.sysFlag = original.sysFlag
    this.reconsumeTimes = original.reconsumeTimes
  }

  get body(): Buffer {
    return this.original.body
  }

  get flag(): number {
    return this.original.flag
  }

  /** See `MessageView.keep`. */
  keep(): void {
    this.original.keep()
    this.properties.bytes = this.original.bytes
  }

  /**
   * Returns a part of `space` if the copy fits there, else a new buffer.
   * @throws LedgerError TOO_LARGE when its properties are longer than the format allows
   */
  encode(storeHost: Buffer, space?: Buffer): Buffer {
    const { bytes, sysFlag: oldFlag, tailAt } = this.original
    const propertiesBytes = this.properties.sizeBytes
    if (propertiesBytes > layout.MAX_PROPERTIES_BYTES) {
      const limit = `the format allows ${layout.MAX_PROPERTIES_BYTES}`
      throw new LedgerError('TOO_LARGE', `the properties are ${propertiesBytes} bytes, ${limit}`)
    }
    const { BORNHOST_V6, STOREHOST_V6 } = MessageSysFlag
    const hosts = (oldFlag & BORNHOST_V6) | (storeHost.length > IPV4_HOST_BYTES ? STOREHOST_V6 : 0)
    const sysFlag = (this.sysFlag & ~(BORNHOST_V6 | STOREHOST_V6)) | hosts
    const oldRestAt = layout.reconsumeTimesAt(oldFlag)
    const restAt = layout.reconsumeTimesAt(sysFlag)
    const bodyBytes = tailAt - oldRestAt - BEFORE_BODY_BYTES
    const topicBytes = textBytes(this.topic)
    const sizeBytes = layout.messageSizeOf(topicBytes, bodyBytes, propertiesBytes, sysFlag)
    const fits = space !== undefined && sizeBytes <= space.length
    const target = fits ? space.subarray(0, sizeBytes) : Buffer.allocUnsafe(sizeBytes)
    bytes.copy(target, 0, 0, restAt === oldRestAt ? tailAt : layout.storeHostAt(oldFlag))
    if (restAt !== oldRestAt) bytes.copy(target, restAt, oldRestAt, tailAt)
    const isV2 = topicBytes > layout.MAX_TOPIC_BYTES_V1
    target.writeInt32BE(sizeBytes, 0)
    target.writeInt32BE(isV2 ? layout.MESSAGE_MAGIC_V2 : layout.MESSAGE_MAGIC_V1, layout.MAGIC_AT)
    target.writeInt32BE(this.queueId, layout.QUEUE_ID_AT)
    target.writeInt32BE(sysFlag, layout.SYS_FLAG_AT)
    copyBytes(storeHost, 0, storeHost.length, target, layout.storeHostAt(sysFlag))
    target.writeInt32BE(this.reconsumeTimes, restAt)
    writeInt64(target, restAt + 4, this.preparedTransactionOffset ?? 0)
    let at = restAt + BEFORE_BODY_BYTES + bodyBytes
    if (isV2) target[at++] = topicBytes >>> 8
    target[at++] = topicBytes & 0xff
    at = target.writeInt16BE(propertiesBytes, writeText(target, at, this.topic))
    this.properties.writeTo(target, at)
    return target
  }
}
