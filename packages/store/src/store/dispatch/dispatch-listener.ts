/** The events that dispatch reports while it reads the committed log. */
import type { ConsumeQueue } from '../queues/consume-queue.ts'

export interface DispatchListener {
  /** Called only for queues with `waiters` above 0, after the unit was appended. */
  onMessage(queue: ConsumeQueue, queueOffset: number, tagsCode: number): void
  /** A committed state record, in log order. */
  onState(text: string, position: number, endPosition: number, term: number): void
  /** The entry that ends here was given up. It may have been a state record. */
  onTombstone?(endPosition: number): void
  /** A delivered delayed message with its mark (`delay-levels.ts`), in log order. */
  onDelayMark(mark: number, position: number, endPosition: number): void
  /** A dispatched message completed the timer message with this queue offset. */
  onTimerDone(queueOffset: number): void
  /** The timer message with this queue offset is a delayed message (`carried-delays.ts`). */
  onCarried(queueOffset: number): void
}
