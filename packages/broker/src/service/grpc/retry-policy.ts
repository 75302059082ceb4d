/**
 * The retry policies of gRPC clients, which choose the delay of each retry themselves. A client
 * that follows only exponential policies gets a curve in place of a list of delays, and the broker
 * replaces each delay of that curve with the listed one. Invariant: the curve depends only on the
 * configuration, so any leader recognizes it, and it is a usable policy if none does.
 */

import type { ProtoDraft } from '@ringledger/grpc'
import { orderLevelOf, type RetryBackoff, retryBackoffOf } from '@ringledger/protocol'
import type { ConsumerGroupConfig } from '@ringledger/store/state'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import { boundTopicOf } from '../common/topics/lite-names.ts'
import { MAX_INVISIBLE_MS } from '../consuming/api.ts'
import type { GrpcCall } from './grpc-call.ts'

type Curve = Omit<Extract<RetryBackoff, { kind: 'exponential' }>, 'kind'>
type Policy = ProtoDraft<'RetryPolicy'>

const PRODUCER_ATTEMPTS = 3
const PRODUCER_CURVE: Curve = { initialMs: 10, maxMs: 1_000, multiplier: 2 }
const ENDLESS_ATTEMPTS = 2 ** 31 - 1
/** Keeps the ends of a curve off the round durations that applications ask for. */
const MARK_MS = 3
/** For a client that takes seconds for milliseconds. */
const SCALE = 1_000

export function producerPolicy({ request }: GrpcCall): Policy {
  return exponential(
    PRODUCER_ATTEMPTS,
    PRODUCER_CURVE,
    needsWorkaround(request.ext, 'scaleRetryPolicy'),
  )
}

export function consumerPolicy(config: ConsumerGroupConfig, call: GrpcCall): Policy {
  const { ext } = call.request
  const maxAttempts = config.retryMaxTimes < 0 ? ENDLESS_ATTEMPTS : config.retryMaxTimes + 1
  const backoff = retryBackoffOf(config.groupRetryPolicy)
  const isScaled = needsWorkaround(ext, 'scaleRetryPolicy')
  if (backoff.kind === 'exponential') return exponential(maxAttempts, backoff, isScaled)
  const next = backoff.kind === 'listed' ? backoff.delaysMs : call.context.delayLevelsMs
  if (!needsWorkaround(ext, 'translateRetryPolicy')) {
    return { maxAttempts, customizedBackoff: { next } }
  }
  // Without order, each delay passes `intendedDelayMs`, so scaling is harmless to a fixed client.
  return exponential(
    maxAttempts,
    curveOf(next),
    isScaled || (orderLevelOf(config) === undefined && !boundTopicOf(config)),
  )
}

/** The invisible time that a consumer means when it asks for `askedMs`. */
export function intendedDelayMs(askedMs: number, group: string, call: GrpcCall): number {
  const { context, request } = call
  if (askedMs < 0 || !needsWorkaround(request.ext, 'translateRetryPolicy')) return askedMs
  // Simple consumers follow no policy.
  if (context.consumers.of(group).mode?.consumeType === 'CONSUME_ACTIVELY') return askedMs
  const backoff = retryBackoffOf(context.subscriptionGroups.get(group)?.groupRetryPolicy)
  if (backoff.kind === 'exponential') return askedMs
  const delaysMs = backoff.kind === 'listed' ? backoff.delaysMs : context.delayLevelsMs
  const curve = curveOf(delaysMs)
  const mayBeScaled = !needsWorkaround(request.ext, 'scaleRetryPolicy')
  if (mayBeScaled && curve.multiplier === 1 && askedMs === SCALE * curve.maxMs) return curve.maxMs
  const step = stepOf(askedMs, curve) ?? (mayBeScaled ? stepOf(askedMs / SCALE, curve) : undefined)
  if (step === undefined) return askedMs
  return Math.min(delaysMs[Math.min(step, delaysMs.length - 1)] as number, MAX_INVISIBLE_MS)
}

function exponential(maxAttempts: number, curve: Curve, isScaled: boolean): Policy {
  const sent = (delayMs: number): number =>
    isScaled ? SCALE * Math.min(delayMs, MAX_INVISIBLE_MS) : delayMs
  const { initialMs, maxMs, multiplier } = curve
  const exponentialBackoff = { initial: sent(initialMs), max: sent(maxMs), multiplier }
  return { maxAttempts, exponentialBackoff }
}

/** From the shortest delay to the longest, in as many steps as the list has. */
function curveOf(delaysMs: readonly number[]): Curve {
  const shortestMs = delaysMs.reduce((least, one) => Math.min(least, one), MAX_INVISIBLE_MS)
  const longestMs = delaysMs.reduce((most, one) => Math.max(most, one), 0)
  const [initialMs, maxMs] = [shortestMs + MARK_MS, Math.min(longestMs + MARK_MS, MAX_INVISIBLE_MS)]
  if (shortestMs === longestMs || initialMs >= maxMs) {
    return { initialMs: shortestMs, maxMs: shortestMs, multiplier: 1 }
  }
  // The protocol has single precision.
  const multiplier = Math.fround((maxMs / initialMs) ** (1 / (delaysMs.length - 1)))
  return { initialMs, maxMs, multiplier }
}

/** The number of earlier failures. Undefined: the delay is not on the curve, or that is flat. */
function stepOf(delayMs: number, { initialMs, maxMs, multiplier }: Curve): number | undefined {
  if (multiplier === 1) return undefined
  if (delayMs === maxMs) return Number.POSITIVE_INFINITY
  const step = Math.max(0, Math.round(Math.log(delayMs / initialMs) / Math.log(multiplier)))
  return delayMs < maxMs && Math.abs(initialMs * multiplier ** step - delayMs) <= 1
    ? step
    : undefined
}
