/**
 * Where groups go on in their queues, as the records of earlier leaders say, whose last offsets may
 * be missing. Owns the rules that the place never passes a message that no record has, and that a
 * record does not count for what came after it: a topic that was created anew, or a group that an
 * administrator moved.
 */
import type { Needs } from '../context/context.ts'
import type { CheckPoint, PoppedQueue } from './check-point.ts'
import type { CheckPointRecord, MovedGroup } from './revive-records.ts'

/** Where a group goes on in a queue. */
export interface ReadPosition extends PoppedQueue {
  readonly nextOffset: number
}

/** What was popped at once. */
interface Piece {
  /** Up to there all was in the log by then. */
  readonly recordedTo: number
  readonly fromOffset: number
  readonly nextOffset: number
  /** Physical offset of the record. */
  readonly notedAt: number
}

interface NotedQueue extends PoppedQueue {
  readonly pieces: Piece[]
}

interface NotedCheckPoint {
  readonly checkPoint: CheckPoint
  readonly notedAt: number
}

type KnownOffset = (topic: string, group: string, queueId: number) => number

export class EarlierPlaces {
  readonly #context: Needs<'store'>
  readonly #queues = new Map<string, NotedQueue>()
  /** Of queues that are consumed in order: each has one check point at a time. */
  readonly #ordered = new Map<string, NotedCheckPoint>()

  constructor(context: Needs<'store'>) {
    this.#context = context
  }

  note(record: CheckPointRecord, notedAt: number): void {
    const { messages, nextOffset, isMoved } = record
    if (nextOffset === undefined) return
    // What an older node wrote goes on where the last piece ended.
    const fromOffset = record.fromOffset ?? 0
    const recordedTo = record.recordedTo ?? fromOffset
    const { topic, group, queueId } = messages
    const key = keyOf(messages)
    let queue = this.#queues.get(key)
    if (queue === undefined || isMoved) {
      queue = { topic, group, queueId, pieces: [] }
      this.#queues.set(key, queue)
    }
    const { pieces } = queue
    const last = pieces.at(-1)
    // Nearly always one piece follows the other.
    const isNext = last !== undefined && last.fromOffset <= fromOffset
    if (isNext && fromOffset <= last.nextOffset && last.nextOffset <= nextOffset) {
      pieces.pop()
      const joined = { recordedTo: Math.max(last.recordedTo, recordedTo), nextOffset, notedAt }
      pieces.push({ ...joined, fromOffset: last.fromOffset })
    } else pieces.push({ recordedTo, fromOffset, nextOffset, notedAt })
  }

  /** The newest check point of a queue counts. */
  noteOrdered(checkPoint: CheckPoint, notedAt: number): void {
    const key = keyOf(checkPoint.queue)
    const last = this.#ordered.get(key)?.checkPoint
    // An old one may have been written again while the next one was under way.
    if (last !== undefined && last.id > checkPoint.id) {
      checkPoint.finish()
      return
    }
    if (last !== checkPoint) last?.finish()
    this.#ordered.set(key, { checkPoint, notedAt })
  }

  /** What was noted of these queues until now does not count. */
  forget({ group, topic, queueIds }: MovedGroup): void {
    const isMeant = (queue: PoppedQueue): boolean =>
      queue.group === group &&
      (topic === undefined || queue.topic === topic) &&
      (queueIds === undefined || queueIds.includes(queue.queueId))
    for (const [key, queue] of this.#queues) if (isMeant(queue)) this.#queues.delete(key)
    for (const [key, { checkPoint }] of this.#ordered) {
      if (!isMeant(checkPoint.queue)) continue
      checkPoint.finish()
      this.#ordered.delete(key)
    }
  }

  /** Places that are behind those that `known` gives. Only the first call returns them. */
  takePositions(known: KnownOffset): ReadPosition[] {
    const positions: ReadPosition[] = []
    for (const queue of this.#queues.values()) {
      const { topic, group, queueId } = queue
      const pieces = queue.pieces
        .filter(({ nextOffset, notedAt }) => this.#hadMessage(queue, nextOffset - 1, notedAt))
        .sort((a, b) => a.fromOffset - b.fromOffset)
      const knownOffset = known(topic, group, queueId)
      let nextOffset = knownOffset
      for (const { recordedTo } of pieces) nextOffset = Math.max(nextOffset, recordedTo)
      for (const piece of pieces) {
        // A record in between could not be written, so nobody has got those messages.
        if (piece.fromOffset > nextOffset) break
        nextOffset = Math.max(nextOffset, piece.nextOffset)
      }
      if (nextOffset > knownOffset) positions.push({ topic, group, queueId, nextOffset })
    }
    this.#queues.clear()
    return positions
  }

  takeOrdered(): CheckPoint[] {
    const ordered: CheckPoint[] = []
    for (const { checkPoint, notedAt } of this.#ordered.values()) {
      const lastOffset = checkPoint.offsets.at(-1) as number
      if (this.#hadMessage(checkPoint.queue, lastOffset, notedAt)) ordered.push(checkPoint)
      else checkPoint.finish()
    }
    this.#ordered.clear()
    return ordered
  }

  /** Else the topic is gone, or another one has its name now. */
  #hadMessage({ topic, queueId }: PoppedQueue, offset: number, notedAt: number): boolean {
    const queue = this.#context.store.queues.find(topic, queueId)
    if (queue === undefined || queue.maxOffset <= offset) return false
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    // Retention may have deleted the unit.
    const isOlder = (): boolean => !queue.unitAt(offset, unit) || unit.physicalOffset < notedAt
    return isOlder() || (this.#context.store.repairUnit(topic, queueId, offset) && isOlder())
  }
}

function keyOf({ topic, group, queueId }: PoppedQueue): string {
  return `${topic}@${group}@${queueId}`
}
