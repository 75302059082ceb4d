/** The log callback of this package. */
import { eventLogOf, LogRateLimiter, type LogSink, systemClock } from '@ringledger/base'

export type NetworkLog = LogSink

export const silentLog: NetworkLog = () => {}

/** For the lines that anyone who reaches a port can cause. */
export function connectionLogLimiter(log: NetworkLog): LogRateLimiter {
  return new LogRateLimiter(eventLogOf(log), { clock: systemClock, lines: 10, usesTimer: true })
}
