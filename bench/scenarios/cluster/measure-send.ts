/**
 * Measurements that several scenarios use: the peak throughput in a closed loop, and the latency at
 * a part of the peak.
 */

import type { Credentials } from '@ringledger/protocol'
import type { SendTemplate } from '../../load/resilience/send-connection.ts'
import { sendTemplates } from '../../load/resilience/send-connection.ts'
import { type SendResult, sendLoad } from '../../load/send-load.ts'
import type { Context, MetricsSnapshot } from '../scenario.ts'

export const QUEUES = 8
export const BODY_BYTES = 1024
export const CONNECTIONS = 4
const PEAK_WINDOW = 256
const WARMUP_SECONDS = 2

export interface Target {
  readonly address: string
  readonly templates: readonly SendTemplate[]
  readonly connections: number
}

export function target(
  address: string,
  topic: string,
  bodyBytes: number = BODY_BYTES,
  credentials?: Credentials,
): Target {
  return {
    address,
    templates: sendTemplates(topic, bodyBytes, QUEUES, 1, credentials),
    connections: CONNECTIONS,
  }
}

/** Measures a closed loop, in which each response starts the next message. */
export function measureClosed(
  to: Target,
  window: number,
  context: Pick<Context, 'quick' | 'seconds'>,
): Promise<SendResult> {
  return sendLoad({ ...to, window, ...times(context) })
}

/**
 * Measures the highest throughput: a closed loop with 1024 messages in flight, or one per
 * connection if there are more connections.
 */
export function measurePeak(to: Target, context: Context): Promise<SendResult> {
  const window = Math.ceil((CONNECTIONS * PEAK_WINDOW) / to.connections)
  return measureClosed(to, window, context)
}

/** Measures an open loop, in which messages start at a fixed throughput. */
export function measureRate(to: Target, rate: number, context: Context): Promise<SendResult> {
  return sendLoad({ ...to, rate: Math.max(1, rate), ...times(context) })
}

export function closedResults(result: SendResult): MetricsSnapshot {
  const { p50Ms, p99Ms, p999Ms, maxMs } = result.latency
  const { acknowledgedPerSecond, processorPerMessageUs: loadProcessorUs } = result
  const failed = failedOf(result)
  return { acknowledgedPerSecond, p50Ms, p99Ms, p999Ms, maxMs, loadProcessorUs, failed }
}

export function openResults(rate: number, result: SendResult): MetricsSnapshot {
  const { acknowledgedPerSecond, latency, senderDelay, unanswered } = result
  const { p50Ms, p99Ms, p999Ms, maxMs } = latency
  return {
    sentPerSecond: rate,
    acknowledgedPerSecond,
    p50Ms,
    p99Ms,
    p999Ms,
    maxMs,
    senderP99Ms: senderDelay.p99Ms,
    failed: failedOf(result),
    unanswered,
  }
}

function failedOf({ failures }: SendResult): number {
  return [...failures.values()].reduce((sum, count) => sum + count, 0)
}

function times({ quick, seconds }: Pick<Context, 'quick' | 'seconds'>): {
  warmupSeconds: number
  seconds: number
} {
  return { warmupSeconds: quick ? 0.2 : WARMUP_SECONDS, seconds }
}

/** Measures the peak, and the latency in an open loop at 50 % and 80 % of it. Returns the peak. */
export async function peakAndLatency(
  to: Target,
  { group, at, label }: { group: string; at: number; label: string },
  context: Context,
): Promise<number> {
  context.show(`${label}: peak`)
  const peak = await measurePeak(to, context)
  const figures: Record<string, number> = { peakPerSecond: peak.acknowledgedPerSecond }
  let failed = failedOf(peak)
  for (const percent of [50, 80]) {
    const rate = (peak.acknowledgedPerSecond * percent) / 100
    context.show(`${label}: latency at ${percent} % of the peak`)
    const result = await measureRate(to, rate, context)
    figures[`p50At${percent}Ms`] = result.latency.p50Ms
    figures[`p99At${percent}Ms`] = result.latency.p99Ms
    figures[`p999At${percent}Ms`] = result.latency.p999Ms
    failed += failedOf(result) + result.unanswered
  }
  context.point({ group, at, label, figures: { ...figures, failed } })
  return peak.acknowledgedPerSecond
}

export const PEAK_PLOT_METRICS: readonly string[] = ['peakPerSecond']
export const LATENCY_PLOT_METRICS: readonly string[] = ['p50At50Ms', 'p99At50Ms', 'p99At80Ms']
