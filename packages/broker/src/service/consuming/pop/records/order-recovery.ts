/**
 * Rebuilds the windows of ordered queues from the records of earlier leaders. Invariants: only a
 * queue's newest window counts, and only a message's newest delivery; a message that no record
 * describes counts as unfinished.
 */

import type { Needs } from '../../context.ts'
import { type Checkpoint, type PoppedQueue, queueKeyOf } from '../model/checkpoint.ts'
import { hadMessage } from './offset-recovery.ts'
import {
  isResetBy,
  type OffsetReset,
  type WindowRecord,
  type WindowSection,
} from './revive-records.ts'

export interface RecoveredWindow {
  readonly queue: PoppedQueue
  readonly id: number
  readonly fromOffset: number
  readonly cursor: number
  /** By ascending offset, each with its last delivery. */
  readonly unfinished: ReadonlyMap<number, Checkpoint | undefined>
}

interface NotedWindow {
  readonly queue: PoppedQueue
  /** Undefined for a single key, which has one delivery at a time. */
  readonly id: number | undefined
  /** A checkpoint is listed once for each of its records. */
  readonly deliveries: Checkpoint[]
  /** All sections that follow each other without a gap, as one. */
  section: (WindowSection & { readonly unfinished: number[] }) | undefined
  /** Physical offset of the newest record. */
  notedAt: number
}

export class OrderRecovery {
  readonly #context: Needs<'offsets' | 'store'>
  readonly #noted = new Map<string, NotedWindow>()
  #lastWindowId = 0

  constructor(context: Needs<'offsets' | 'store'>) {
    this.#context = context
  }

  /** An id that is in none of the records that this leader or a later one replays. */
  nextWindowId(): number {
    return ++this.#lastWindowId
  }

  noteDelivery(delivery: Checkpoint, section: WindowSection | undefined, notedAt: number): void {
    const { queue, order } = delivery
    const windowId = order?.windowId
    const { deliveries } = this.#obtain(queue, windowId, notedAt)
    const [last] = deliveries
    if (windowId !== undefined || last === undefined) deliveries.push(delivery)
    // An old one may have been written again while the next one was in flight.
    else if (last.id > delivery.id) delivery.finish()
    else if (last !== delivery) {
      last.finish()
      deliveries[0] = delivery
    }
    if (windowId !== undefined && section) this.noteSection({ queue, windowId, section }, notedAt)
  }

  /** A section replaces what earlier records have said from its first offset on. */
  noteSection({ queue, windowId, section }: WindowRecord, notedAt: number): void {
    const noted = this.#obtain(queue, windowId, notedAt)
    const known = noted.section
    const continues = known !== undefined && section.fromOffset <= known.cursor
    const unfinished = continues ? known.unfinished : []
    while ((unfinished.at(-1) ?? -1) >= section.fromOffset) unfinished.pop()
    for (const offset of section.unfinished) unfinished.push(offset)
    const fromOffset = Math.min(section.fromOffset, continues ? known.fromOffset : Infinity)
    noted.section = { ...section, fromOffset, unfinished }
  }

  /** Discards what was recorded for these queues so far. */
  forget(reset: OffsetReset): void {
    for (const [key, noted] of this.#noted) {
      if (!isResetBy(reset, noted.queue)) continue
      finishAll(noted)
      this.#noted.delete(key)
    }
  }

  *takeSingleKeys(): Generator<Checkpoint> {
    for (const [key, { queue, id, deliveries, notedAt }] of this.#noted) {
      if (id !== undefined) continue
      this.#noted.delete(key)
      const delivery = deliveries[0] as Checkpoint
      const lastOffset = delivery.offsets.at(-1) as number
      if (hadMessage(this.#context, queue, lastOffset, notedAt)) yield delivery
      else delivery.finish()
    }
  }

  *takeWindows(): Generator<RecoveredWindow> {
    for (const [key, noted] of this.#noted) {
      if (noted.id === undefined) continue
      this.#noted.delete(key)
      const window = this.#windowOf(noted, noted.id)
      if (window === undefined) finishAll(noted)
      else yield window
    }
  }

  /** Undefined: the consumer group resumes at its consumer offset. */
  #windowOf(noted: NotedWindow, id: number): RecoveredWindow | undefined {
    const { offsets, store } = this.#context
    const { queue, section, notedAt } = noted
    if (!section || !hadMessage(this.#context, queue, section.cursor - 1, notedAt)) return undefined
    const { topic, group, queueId } = queue
    const { cursor } = section
    const passedTo = Math.max(section.passedTo, offsets.query(topic, group, queueId))
    const fromOffset = Math.max(passedTo, section.fromOffset)
    // A record was corrupt, or was released before 0.4.0, whose stores still open.
    const hasGap = fromOffset > Math.max(passedTo, store.queues.minOffset(topic, queueId))
    if (hasGap || fromOffset > cursor) return undefined
    const deliveries = [...new Set(noted.deliveries)].sort((a, b) => a.id - b.id)
    const unfinished = new Map<number, Checkpoint | undefined>()
    for (const offset of section.unfinished)
      if (offset >= fromOffset) unfinished.set(offset, undefined)
    for (const delivery of deliveries.toReversed()) {
      for (const offset of delivery.offsets) {
        const isNewest = unfinished.has(offset) && unfinished.get(offset) === undefined
        if (!isNewest) delivery.finish(delivery.bitOf(offset))
        else if (delivery.isOutstanding(offset)) unfinished.set(offset, delivery)
        else unfinished.delete(offset)
      }
    }
    return { queue, id, fromOffset, cursor, unfinished }
  }

  #obtain(queue: PoppedQueue, id: number | undefined, notedAt: number): NotedWindow {
    this.#lastWindowId = Math.max(this.#lastWindowId, id ?? 0)
    const key = queueKeyOf(queue)
    let noted = this.#noted.get(key)
    if (noted === undefined || noted.id !== id) {
      if (noted !== undefined) finishAll(noted)
      noted = { queue, id, deliveries: [], section: undefined, notedAt }
      this.#noted.set(key, noted)
    }
    noted.notedAt = notedAt
    return noted
  }
}

function finishAll({ deliveries }: NotedWindow): void {
  for (const delivery of deliveries) delivery.finish()
}
