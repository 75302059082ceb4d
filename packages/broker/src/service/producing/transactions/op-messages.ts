/**
 * Op messages in RMQ_SYS_TRANS_OP_HALF_TOPIC record the outcomes of transactions. The body is the
 * half message's queue offset, which all versions of RocketMQ can read. Check-backs are counted by
 * op messages that end no transaction: RocketMQ skips their offset -1, and ignores the property
 * with the checked offsets.
 */
import {
  encodeMessage,
  messageParts,
  PropertyName,
  parseProperties,
  SystemTopic,
} from '@ringledger/protocol'
import { encodeStored } from '../../common/messages/put-message.ts'
import type { Needs } from '../context.ts'

const REMOVE_TAG = 'd'
const OP_PROPERTIES = [
  [PropertyName.TAGS, REMOVE_TAG],
  [PropertyName.WAIT, 'false'],
] as const
const MAX_OFFSET_DIGITS = 16
/** More than one that ends a transaction takes. */
const OP_BYTES = 256
const NO_OFFSET = '-1'
const CHECKED_PROPERTY = 'CHECKED_HALF_OFFSETS'
const SEPARATOR = ','
/** Op messages that are released together. */
const BLOCK_MESSAGES = 256

export interface OpContent {
  /** Half messages whose transactions have ended. */
  readonly ended: readonly number[]
  /** Half messages whose transactions were checked back. */
  readonly checked: readonly number[]
}

/** Encodes the op messages that end transactions, one for each, into the same bytes. */
export class EndedOps {
  readonly #context: Needs<'clock' | 'storeHost'>
  readonly #parts = messageParts({
    topic: SystemTopic.TRANS_OP_HALF,
    body: Buffer.alloc(MAX_OFFSET_DIGITS),
    properties: new Map(OP_PROPERTIES),
  })
  readonly #space = Buffer.alloc(OP_BYTES)
  #bytes = this.#space

  constructor(context: Needs<'clock' | 'storeHost'>) {
    this.#context = context
  }

  /** Valid until the next call. */
  encode(halfOffset: number): Buffer {
    const parts = this.#parts
    const digits = String(halfOffset)
    for (let at = 0; at < digits.length; at++) parts.body[at] = digits.charCodeAt(at)
    parts.bodyEnd = digits.length
    parts.bornTimestampMs = this.#context.clock.wallMs()
    parts.bornHost = parts.storeHost = this.#context.storeHost
    const sizeBytes = encodeMessage(this.#space, 0, parts)
    if (sizeBytes !== this.#bytes.length) this.#bytes = this.#space.subarray(0, sizeBytes)
    return this.#bytes
  }
}

export function encodeChecked(
  context: Needs<'clock' | 'storeHost'>,
  halfOffsets: readonly number[],
): Buffer {
  return encodeStored(context, {
    topic: SystemTopic.TRANS_OP_HALF,
    queueId: 0,
    body: NO_OFFSET,
    properties: new Map([...OP_PROPERTIES, [CHECKED_PROPERTY, halfOffsets.join(SEPARATOR)]]),
    bornTimestampMs: context.clock.wallMs(),
    bornHost: context.storeHost,
  })
}

/** RocketMQ 5 puts several offsets into one body, each followed by a comma. */
export function readOp(body: Buffer, propertiesText: string): OpContent {
  const checked = parseProperties(propertiesText).get(CHECKED_PROPERTY) ?? ''
  return { ended: offsetsIn(body.toString('latin1')), checked: offsetsIn(checked) }
}

function offsetsIn(text: string): number[] {
  return text
    .split(SEPARATOR)
    .filter((piece) => /^\d{1,15}$/.test(piece))
    .map(Number)
}

/**
 * The offset in the op topic at which a new leader starts its replay. Invariant: it never passes an
 * op message that refers to a half message at or above the floor.
 */
export class OpProgress {
  readonly #blocks: { end: number; messages: number; highestHalf: number }[] = []
  #next: number

  constructor(next: number) {
    this.#next = next
  }

  /** Call it in the order of the op messages. */
  note(opOffset: number, halfOffsets: readonly number[]): void {
    let highestHalf = -1
    for (const offset of halfOffsets) highestHalf = Math.max(highestHalf, offset)
    const last = this.#blocks.at(-1)
    if (last === undefined || last.messages >= BLOCK_MESSAGES) {
      this.#blocks.push({ end: opOffset + 1, messages: 1, highestHalf })
      return
    }
    last.end = opOffset + 1
    last.messages += 1
    last.highestHalf = Math.max(last.highestHalf, highestHalf)
  }

  /** `floor`: every transaction below it has ended. */
  nextFor(floor: number): number {
    let count = 0
    for (const { end, highestHalf } of this.#blocks) {
      if (highestHalf >= floor) break
      this.#next = end
      count += 1
    }
    if (count > 0) this.#blocks.splice(0, count)
    return this.#next
  }
}
