/**
 * What a load has sent and what was acknowledged. Every attempt has a sequence number of its own,
 * so that a message whose response was lost is not mistaken for a duplicate.
 */
import type { StoredMessage } from '@ringledger/protocol'
import { Acknowledgements } from './acknowledgements.ts'
import { loadBody, newRun, sequenceOf } from './load-message.ts'

export const QUEUES = 4
/** Only some messages have a key, so that the key index does not outgrow the log. */
const KEY_EVERY = 5
const MIN_VARIED_BYTES = 32
const MAX_VARIED_BYTES = 2400
/** Some messages are larger, so that entries cover many sectors and segments fill. */
const LARGE_EVERY = 31
const MAX_LARGE_BYTES = 56_000

export interface RecordOptions {
  readonly topic: string
  readonly queues?: number
  /** `varied`: bodies of many sizes, and some messages have a key. */
  readonly bodyBytes?: number | 'varied'
}

export interface Attempt {
  readonly sequence: number
  readonly queueId: number
  /** Messages that were acknowledged before this one was sent end here, so it must not be below. */
  readonly minOffset: number
}

export interface Acknowledged extends Attempt {
  readonly queueOffset: number
  /** In the log. */
  readonly position: number
}

export class LoadRecord extends Acknowledgements {
  /** Tells the messages of this load from others in the topic. */
  readonly run: number = newRun()
  readonly topic: string
  readonly acknowledged: Acknowledged[] = []
  /** For each queue, the offset after the highest acknowledged one. */
  readonly ends: number[]
  attempted = 0
  readonly #bodyBytes: number | 'varied'

  constructor({ topic, queues = QUEUES, bodyBytes = 256 }: RecordOptions) {
    super()
    this.topic = topic
    this.ends = Array.from({ length: queues }, () => 0)
    this.#bodyBytes = bodyBytes
  }

  attempt(): Attempt {
    const sequence = this.attempted++
    const queueId = sequence % this.ends.length
    return { sequence, queueId, minOffset: this.ends[queueId] ?? 0 }
  }

  add(message: Acknowledged): void {
    const { queueId, queueOffset } = message
    this.acknowledged.push(message)
    this.ends[queueId] = Math.max(this.ends[queueId] ?? 0, queueOffset + 1)
    this.acknowledge(performance.now())
  }

  bodyOf(sequence: number): Buffer {
    if (this.#bodyBytes !== 'varied') return loadBody(this.run, sequence, this.#bodyBytes)
    const maxBytes = sequence % LARGE_EVERY === 0 ? MAX_LARGE_BYTES : MAX_VARIED_BYTES
    const scattered = Math.imul(sequence + 1, 0x9e3779b1) >>> 8
    const sizeBytes = MIN_VARIED_BYTES + (scattered % (maxBytes - MIN_VARIED_BYTES))
    return loadBody(this.run, sequence, sizeBytes)
  }

  keyOf(sequence: number): string | undefined {
    const hasKey = this.#bodyBytes === 'varied' && sequence % KEY_EVERY === 0
    return hasKey ? `key-${sequence}` : undefined
  }

  /** Undefined for a message of another load, and -1 for one that this load never sent like that. */
  sequenceOf({ body, properties }: StoredMessage): number | undefined {
    const sequence = sequenceOf(this.run, body)
    if (sequence === undefined) return undefined
    const wasSent = sequence < this.attempted && body.equals(this.bodyOf(sequence))
    return wasSent && properties.get('KEYS') === this.keyOf(sequence) ? sequence : -1
  }
}
