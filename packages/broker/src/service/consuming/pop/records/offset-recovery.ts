/**
 * Recovers positions from the checkpoints of earlier leaders, because the offsets in the log lag
 * behind them. Invariants: a recovered offset never passes a message without a checkpoint; a record
 * does not apply to a topic that was recreated, or an offset that was reset, after it.
 */

import { checkedUnit } from '../../../common/messages/read-or-repair.ts'
import type { Needs } from '../../context.ts'
import { type PoppedQueue, queueKeyOf } from '../model/checkpoint.ts'
import type { PoppedRange } from './pop-queue.ts'
import { type CheckpointRecord, isResetBy, type OffsetReset } from './revive-records.ts'

export interface RecoveredPosition {
  readonly queue: PoppedQueue
  /** What was delivered. The position is the end of the last one, which may be empty. */
  readonly ranges: readonly PoppedRange[]
}

/** A range of offsets that was popped. */
interface Piece {
  /** All earlier offsets had committed checkpoints at that time. */
  readonly recordedTo: number
  readonly fromOffset: number
  /** Of its first message. Those before it were filtered out, or had expired. */
  readonly startOffset: number
  readonly nextOffset: number
  /** Physical offset of the record. */
  readonly notedAt: number
}

interface NotedQueue extends PoppedQueue {
  readonly pieces: Piece[]
}

type KnownOffset = (topic: string, group: string, queueId: number) => number

export class PopOffsetRecovery {
  readonly #context: Needs<'store'>
  readonly #queues = new Map<string, NotedQueue>()

  constructor(context: Needs<'store'>) {
    this.#context = context
  }

  note(record: CheckpointRecord, notedAt: number): void {
    const { messages, nextOffset, followsReset } = record
    if (nextOffset === undefined) return
    // A stored record without `fromOffset` continues where the last piece ended.
    const fromOffset = record.fromOffset ?? 0
    const recordedTo = record.recordedTo ?? fromOffset
    const { topic, group, queueId } = messages
    const key = queueKeyOf(messages)
    let queue = this.#queues.get(key)
    if (queue === undefined || followsReset) {
      queue = { topic, group, queueId, pieces: [] }
      this.#queues.set(key, queue)
    }
    const { pieces } = queue
    const startOffset = messages.offsets[0] as number
    const last = pieces.at(-1)
    // Consecutive pieces are nearly always contiguous.
    const isNext = last !== undefined && last.fromOffset <= fromOffset
    if (
      isNext &&
      Math.max(fromOffset, startOffset) <= last.nextOffset &&
      last.nextOffset <= nextOffset
    ) {
      pieces.pop()
      const joined = { recordedTo: Math.max(last.recordedTo, recordedTo), nextOffset, notedAt }
      pieces.push({ ...joined, fromOffset: last.fromOffset, startOffset: last.startOffset })
    } else pieces.push({ recordedTo, fromOffset, startOffset, nextOffset, notedAt })
  }

  /** Discards what was recorded for these queues so far. */
  forget(reset: OffsetReset): void {
    for (const [key, queue] of this.#queues) if (isResetBy(reset, queue)) this.#queues.delete(key)
  }

  /** Recovered offsets that are ahead of those from `known`. Only the first call returns them. */
  takePositions(known: KnownOffset): RecoveredPosition[] {
    const positions: RecoveredPosition[] = []
    for (const queue of this.#queues.values()) {
      const { topic, group, queueId } = queue
      const knownOffset = known(topic, group, queueId)
      const pieces = queue.pieces
        .filter(({ nextOffset, recordedTo }) => Math.max(nextOffset, recordedTo) > knownOffset)
        .filter(({ nextOffset, notedAt }) =>
          hadMessage(this.#context, queue, nextOffset - 1, notedAt),
        )
        .sort((a, b) => a.fromOffset - b.fromOffset)
      let nextOffset = knownOffset
      for (const { recordedTo } of pieces) nextOffset = Math.max(nextOffset, recordedTo)
      for (const piece of pieces) {
        // A record in between was not written, so no consumer received those messages.
        if (piece.fromOffset > nextOffset) break
        nextOffset = Math.max(nextOffset, piece.nextOffset)
      }
      if (nextOffset > knownOffset) positions.push({ queue, ranges: rangesTo(nextOffset, pieces) })
    }
    this.#queues.clear()
    return positions
  }
}

function rangesTo(position: number, pieces: readonly Piece[]): PoppedRange[] {
  return pieces
    .filter(({ nextOffset }) => nextOffset <= position)
    .map(({ startOffset, nextOffset }) => ({ fromOffset: startOffset, nextOffset }))
    .concat({ fromOffset: position, nextOffset: position })
}

/** False if the topic was deleted or recreated after the record at the position `notedAt`. */
export function hadMessage(
  context: Needs<'store'>,
  { topic, queueId }: PoppedQueue,
  offset: number,
  notedAt: number,
): boolean {
  const queue = context.store.queues.find(topic, queueId)
  if (queue === undefined || queue.maxOffset <= offset) return false
  const unit = checkedUnit(context, queue, offset, (one) => one.physicalOffset < notedAt)
  // Retention may have deleted the unit.
  return unit === undefined || unit.physicalOffset < notedAt
}
