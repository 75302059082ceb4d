/** The backoff that a consumer group's retry policy stands for, for brokers and their tools alike. */
import type { GroupRetryPolicy } from './bodies.ts'

export type RetryBackoff =
  | {
      readonly kind: 'exponential'
      readonly initialMs: number
      readonly maxMs: number
      readonly multiplier: number
    }
  | { readonly kind: 'listed'; readonly delaysMs: readonly number[] }
  /** Those of the broker's `messageDelayLevel`. */
  | { readonly kind: 'delayLevels' }

/** The numbers of a policy are stored as an administrator gave them; RocketMQ's are the default. */
export function retryBackoffOf(policy: GroupRetryPolicy | undefined): RetryBackoff {
  if (policy?.type === 'EXPONENTIAL') {
    const { initial, max, multiplier } = policy.exponentialRetryPolicy ?? {}
    return {
      kind: 'exponential',
      initialMs: isWhole(initial) ? initial : 5_000,
      maxMs: isWhole(max) ? max : 7_200_000,
      multiplier: isWhole(multiplier) ? multiplier : 2,
    }
  }
  const next = policy?.customizedRetryPolicy?.next
  const isUsable = Array.isArray(next) && next.length > 0 && next.every(isWhole)
  return isUsable ? { kind: 'listed', delaysMs: next } : { kind: 'delayLevels' }
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
