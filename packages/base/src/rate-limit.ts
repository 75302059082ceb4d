/**
 * The rule of quotas and of the flow control for cold reads (the generic cell rate algorithm). The
 * state of a rate limit is one number: the time until which it is spent.
 */

/** The state after a request that costs `costMs`. An idle limit saves up at most `burstMs`. */
export function spend(
  spentUntilMs: number,
  nowMs: number,
  costMs: number,
  burstMs: number,
): number {
  return Math.max(spentUntilMs, nowMs - burstMs) + costMs
}
