/**
 * What the log of a broker says of popped messages: when each was acknowledged, or until when it
 * was invisible, and whether somebody changed that time. Tests explain with it why a message came
 * twice.
 */
import type { ReviveRecord } from '../../packages/broker/src/service/consuming/pop/records/revive-records.ts'

/** A receipt as the proxy gives it to clients. */
export interface PopReceipt {
  readonly popTimeMs: number
  /** It returned to the group, and was popped from the topic for that. */
  readonly isReturned: boolean
  readonly queue: number
  readonly offset: number
}

/** One message in one pop. */
export interface PoppedOnce {
  acknowledgedMs: number | undefined
  /** When it was to return. */
  returnsMs: number
  /** When somebody last gave it another time. */
  changedMs: number | undefined
}

export interface TimedRecord {
  readonly storedMs: number
  readonly recordOffset: number
  readonly record: ReviveRecord
}

export function readPopReceipt(text: string): PopReceipt {
  const [, popTimeMs, , , mark, , queue, offset] = text.split(' ')
  return {
    popTimeMs: Number(popTimeMs),
    isReturned: mark !== '0',
    queue: Number(queue),
    offset: Number(offset),
  }
}

export class PopHistory {
  readonly #byReceipt = new Map<string, PoppedOnce>()
  /** By the id of their checkpoint, in the order of its bits. */
  readonly #byId = new Map<number, readonly PoppedOnce[]>()

  constructor(records: Iterable<TimedRecord>) {
    for (const timed of records) this.#add(timed)
  }

  find(topic: string, group: string, receipt: PopReceipt): PoppedOnce | undefined {
    const { popTimeMs, isReturned, queue, offset } = receipt
    return this.#byReceipt.get(keyOf(topic, group, isReturned, queue, offset, popTimeMs))
  }

  #add({ storedMs, recordOffset, record }: TimedRecord): void {
    if (record.kind === 'done') {
      for (const { id, mask } of record.marks) {
        for (const popped of this.#marked(id, mask)) popped.acknowledgedMs ??= storedMs
      }
      return
    }
    if (record.kind !== 'checkpoint') return
    const { messages, id = recordOffset, replaces, order } = record.record
    const returnsMs = messages.popTimeMs + messages.invisibleMs
    const known = this.#byId.get(id)
    if (known !== undefined) {
      for (const [at, popped] of known.entries()) {
        const untilMs = order?.visibleAtMs[at] ?? returnsMs
        if (untilMs !== popped.returnsMs)
          Object.assign(popped, { returnsMs: untilMs, changedMs: storedMs })
      }
      return
    }
    // A message with a new time stays what its first receipt stands for.
    const [changed] = replaces === undefined ? [] : this.#marked(replaces.id, replaces.mask)
    if (changed !== undefined) Object.assign(changed, { returnsMs, changedMs: storedMs })
    const { topic, group, queueId, popTimeMs } = messages
    const isReturned = topic.startsWith('%RETRY%')
    const popped = messages.offsets.map((offset) => {
      const one = changed ?? { acknowledgedMs: undefined, returnsMs, changedMs: undefined }
      this.#byReceipt.set(keyOf(topic, group, isReturned, queueId, offset, popTimeMs), one)
      return one
    })
    this.#byId.set(id, popped)
  }

  #marked(id: number, mask: number): PoppedOnce[] {
    return (this.#byId.get(id) ?? []).filter((_, at) => (mask & (1 << at)) !== 0)
  }
}

/** What returned is in a topic whose name ends with that of the first one. */
function keyOf(
  topic: string,
  group: string,
  isReturned: boolean,
  queue: number,
  offset: number,
  popTimeMs: number,
): string {
  const place = isReturned ? 'returned' : topic
  return [group, place, queue, offset, popTimeMs].join(' ')
}
