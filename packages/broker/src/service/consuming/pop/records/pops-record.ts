/**
 * The body of a `pops` record, which has the unordered checkpoints and the acknowledgements of a
 * round. docs/reference/files.md has the format. Invariant: a record has all names that it uses.
 */

import {
  type Checkpoint,
  type DoneMark,
  MAX_MESSAGES_PER_POP,
  POPS_PER_RECORD,
  type PoppedMessages,
  popsIdOf,
} from '../model/checkpoint.ts'

const Item = { NAME: 1, TIMES: 2, POP: 3, POP_WITH_GAPS: 4, DONE: 5, TIMED_OUT: 6 } as const
/** A body ends with the item that passes this size. That is fewer than `POPS_PER_RECORD` pops. */
const FULL_BYTES = 4_096
/** Of the consumer group and the topic together. */
const MAX_NAME_CHARACTERS = 1_024
/** A full body, and a pop with the longest names. */
const BUFFER_BYTES = 8_192
const MAX_NUMBER_BYTES = 8
const MAX_MASK = 0xffffffff

/** A new checkpoint, and how it moves the position. `CheckpointRecord` explains the offsets. */
export interface OpenedRange {
  readonly checkpoint: Checkpoint
  readonly recordedTo: number
  readonly fromOffset: number
  readonly nextOffset: number
}

interface ReadPop extends Omit<OpenedRange, 'checkpoint'> {
  readonly messages: PoppedMessages
  readonly id: number
  readonly doneMask: number
}

/** Each is a `ReviveRecord`. */
type PopsPart =
  | { readonly kind: 'checkpoint'; readonly record: ReadPop; readonly isInPops: true }
  | { readonly kind: 'done'; readonly marks: readonly DoneMark[] }

/** False for a pop that moves the position back, because it was beyond the end of the queue. */
export function fitsPopsRecord({ checkpoint, recordedTo, fromOffset }: OpenedRange): boolean {
  const { queue, startOffset, invisibleMs } = checkpoint
  if (queue.topic.length + queue.group.length > MAX_NAME_CHARACTERS) return false
  if (!Number.isSafeInteger(invisibleMs) || invisibleMs < 0) return false
  return recordedTo >= 0 && recordedTo <= fromOffset && fromOffset <= startOffset
}

export class PopsWriter {
  readonly #bytes = Buffer.allocUnsafeSlow(BUFFER_BYTES)
  #end = 0
  #names = new Map<string, number>()
  #popTimeMs = -1
  #invisibleMs = -1
  #lastId = 0

  get isEmpty(): boolean {
    return this.#end === 0
  }

  get isFull(): boolean {
    return this.#end >= FULL_BYTES
  }

  addPop({ checkpoint, recordedTo, fromOffset, nextOffset }: OpenedRange): void {
    const { queue, count, popTimeMs, invisibleMs } = checkpoint
    const group = this.#nameIndex(queue.group)
    const topic = this.#nameIndex(queue.topic)
    if (popTimeMs !== this.#popTimeMs || invisibleMs !== this.#invisibleMs) {
      this.#popTimeMs = popTimeMs
      this.#invisibleMs = invisibleMs
      this.#number(Item.TIMES)
      this.#number(popTimeMs)
      this.#number(invisibleMs)
    }
    const hasGaps = nextOffset - fromOffset > count
    this.#number(hasGaps ? Item.POP_WITH_GAPS : Item.POP)
    this.#number(group)
    this.#number(topic)
    this.#number(queue.queueId)
    this.#number(recordedTo)
    this.#number(fromOffset - recordedTo)
    this.#number(count)
    if (!hasGaps) return
    let next = fromOffset
    for (const offset of checkpoint.offsets) {
      this.#number(offset - next)
      next = offset + 1
    }
    this.#number(nextOffset - next)
  }

  addDone({ id, mask, timedOutMask }: DoneMark): void {
    const step = id - this.#lastId
    this.#lastId = id
    this.#number(timedOutMask ? Item.TIMED_OUT : Item.DONE)
    this.#number(step < 0 ? -2 * step - 1 : 2 * step)
    this.#number(mask)
    if (timedOutMask) this.#number(timedOutMask)
  }

  /** Ends the body. Its bytes are valid until the next item is added. */
  take(): Buffer {
    const body = this.#bytes.subarray(0, this.#end)
    this.#end = 0
    if (this.#names.size > 0) this.#names = new Map()
    this.#popTimeMs = -1
    this.#lastId = 0
    return body
  }

  #nameIndex(name: string): number {
    const known = this.#names.get(name)
    if (known !== undefined) return known
    this.#number(Item.NAME)
    this.#number(Buffer.byteLength(name))
    this.#end += this.#bytes.write(name, this.#end)
    return this.#names.set(name, this.#names.size).size - 1
  }

  #number(value: number): void {
    let left = value
    while (left > 0x7f) {
      this.#bytes[this.#end++] = (left & 0x7f) | 0x80
      left = Math.floor(left / 0x80)
    }
    this.#bytes[this.#end++] = left
  }
}

/** What the equivalent `ck` and `done` records would say. Nothing if the body is malformed. */
export function readPops(body: Buffer, recordOffset: number): PopsPart[] {
  return body.length > BUFFER_BYTES ? [] : new PopsReader(body, recordOffset).read()
}

class PopsReader {
  readonly #body: Buffer
  readonly #recordOffset: number
  readonly #names: string[] = []
  readonly #pops: PopsPart[] = []
  readonly #marks: DoneMark[] = []
  #times: { readonly popTimeMs: number; readonly invisibleMs: number } | undefined
  #at = 0
  #isValid = true

  constructor(body: Buffer, recordOffset: number) {
    this.#body = body
    this.#recordOffset = recordOffset
  }

  read(): PopsPart[] {
    while (this.#isValid && this.#at < this.#body.length) {
      const item = this.#number()
      if (item === Item.NAME) this.#readName()
      else if (item === Item.TIMES) this.#readTimes()
      else if (item === Item.POP || item === Item.POP_WITH_GAPS) this.#readPop(item !== Item.POP)
      else if (item === Item.DONE || item === Item.TIMED_OUT) this.#readDone(item !== Item.DONE)
      else this.#isValid = false
    }
    if (!this.#isValid || this.#pops.length > POPS_PER_RECORD) return []
    const marks = this.#marks
    return marks.length === 0 ? this.#pops : [...this.#pops, { kind: 'done', marks }]
  }

  #readName(): void {
    const sizeBytes = this.#number(BUFFER_BYTES)
    this.#names.push(this.#body.toString('utf8', this.#at, this.#at + sizeBytes))
    this.#at += sizeBytes
    this.#isValid &&= this.#at <= this.#body.length
  }

  #readTimes(): void {
    this.#times = { popTimeMs: this.#number(), invisibleMs: this.#number() }
  }

  #readPop(hasGaps: boolean): void {
    const group = this.#names[this.#number()]
    const topic = this.#names[this.#number()]
    const queueId = this.#number()
    const recordedTo = this.#number()
    const fromOffset = recordedTo + this.#number()
    const offsets: number[] = []
    let nextOffset = fromOffset
    for (let left = this.#number(MAX_MESSAGES_PER_POP); left > 0; left--) {
      if (hasGaps) nextOffset += this.#number()
      offsets.push(nextOffset++)
    }
    if (hasGaps) nextOffset += this.#number()
    const isRange = offsets.length > 0 && Number.isSafeInteger(nextOffset)
    if (group === undefined || topic === undefined || this.#times === undefined || !isRange) {
      this.#isValid = false
      return
    }
    const { popTimeMs, invisibleMs } = this.#times
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const id = popsIdOf(this.#recordOffset, this.#pops.length)
    const record = { messages, id, doneMask: 0, recordedTo, fromOffset, nextOffset }
    this.#pops.push({ kind: 'checkpoint', record, isInPops: true })
  }

  #readDone(hasTimedOut: boolean): void {
    const step = this.#number()
    const id = (this.#marks.at(-1)?.id ?? 0) + (step % 2 === 0 ? step / 2 : -(step + 1) / 2)
    const mask = this.#number(MAX_MASK)
    this.#marks.push({ id, mask, timedOutMask: hasTimedOut ? this.#number(MAX_MASK) : 0 })
  }

  #number(max: number = Number.MAX_SAFE_INTEGER): number {
    const end = Math.min(this.#body.length, this.#at + MAX_NUMBER_BYTES)
    let value = 0
    for (let weight = 1; this.#at < end; weight *= 0x80) {
      const byte = this.#body[this.#at++] as number
      value += (byte & 0x7f) * weight
      if (value > max) break
      if (byte < 0x80) return value
    }
    this.#isValid = false
    return 0
  }
}
