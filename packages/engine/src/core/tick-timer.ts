/** The timer behind a replica's ticker. A simulation injects its own. */
import { type Clock, systemClock } from '@ringledger/base'

export interface TickTimer {
  /** Calls `onDue` every `intervalMs` from now on, replacing any previous schedule. */
  repeat(intervalMs: number, onDue: () => void): void
  /** The time since `repeat` was last called. */
  passedMs(): number
  stop(): void
  /** Calls `work` when the thread has finished its present turn. */
  afterTurn(work: () => void): void
}

export function nodeTickTimer(clock: Clock = systemClock): TickTimer {
  let timer: NodeJS.Timeout | undefined
  let sinceMs = 0
  return {
    repeat: (intervalMs, onDue) => {
      clearInterval(timer)
      sinceMs = clock.monotonicMs()
      timer = setInterval(onDue, intervalMs)
    },
    passedMs: () => clock.monotonicMs() - sinceMs,
    stop: () => clearInterval(timer),
    afterTurn: (work) => void setImmediate(work),
  }
}
