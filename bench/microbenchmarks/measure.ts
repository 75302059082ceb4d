/**
 * Measures one operation with tinybench. A sample is the mean of a batch, and percentiles are those
 * of batches. So they show a pause of the machine, but not a single slow call.
 */
import { Bench, type FnReturnedObject } from 'tinybench'
import type { Operation } from './micro-bench.ts'

export interface Measurement {
  readonly bench: string
  readonly operation: string
  readonly medianNs: number
  readonly p99Ns: number
  /** CPU time of this thread, which hardly depends on other work of the machine. */
  readonly processorNs: number
  readonly operationsPerSecond: number
  /** 10^6 bytes per second, for operations that process bytes. */
  readonly megabytesPerSecond?: number
  readonly samples: number
  readonly batch: number
}

export interface Effort {
  readonly warmupMs: number
  readonly timeMs: number
  readonly minSamples: number
}

export const FULL: Effort = { warmupMs: 300, timeMs: 450, minSamples: 64 }
/** Only shows that everything works; the results mean nothing. */
export const QUICK: Effort = { warmupMs: 0, timeMs: 5, minSamples: 3 }

const NS_PER_MS = 1e6
const NS_PER_US = 1e3

/** @throws errors of the operation and of its check. */
export async function measure(
  benchName: string,
  operation: Operation,
  effort: Effort,
): Promise<Measurement> {
  operation.check()
  const { latency, processorNs } = await sample(operation, effort)
  operation.check()
  const operationsPerSecond = 1000 / latency.mean
  return {
    bench: benchName,
    operation: operation.name,
    medianNs: latency.p50 * NS_PER_MS,
    p99Ns: latency.p99 * NS_PER_MS,
    processorNs,
    operationsPerSecond,
    ...(operation.bytes !== undefined && {
      megabytesPerSecond: (operationsPerSecond * operation.bytes) / 1e6,
    }),
    samples: latency.samplesCount,
    batch: operation.batch,
  }
}

interface Latency {
  readonly mean: number
  readonly p50: number
  readonly p99: number
  readonly samplesCount: number
}

/** CPU time of this thread, with a resolution of one microsecond. */
function processorUs(): number {
  const { user, system } = process.threadCpuUsage()
  return user + system
}

async function sample(
  operation: Operation,
  effort: Effort,
): Promise<{ latency: Latency; processorNs: number }> {
  const { batch } = operation
  const tinybench = new Bench({
    time: effort.timeMs,
    warmupTime: effort.warmupMs,
    warmup: effort.warmupMs > 0,
    iterations: effort.minSamples,
    throws: true,
  })
  let usedUs = 0
  let count = 0
  const task = (): FnReturnedObject => {
    const beganMs = performance.now()
    operation.prepare?.()
    const beforeUs = processorUs()
    const startedMs = performance.now()
    operation.run(batch)
    const endedMs = performance.now()
    usedUs += processorUs() - beforeUs
    count += batch
    return {
      overriddenDuration: (endedMs - startedMs) / batch,
      // Includes the time for preparing the input, so that tinybench ends in time.
      overriddenIterationCost: endedMs - beganMs,
    }
  }
  const beforeAll = (): void => {
    usedUs = 0
    count = 0
  }
  tinybench.add(operation.name, task, { async: false, beforeAll })
  await tinybench.run()
  const result = tinybench.tasks[0]?.result
  if (result?.state !== 'completed') throw new Error(`${operation.name}: there is no measurement`)
  return { latency: result.latency, processorNs: (usedUs * NS_PER_US) / count }
}
