/** Consumers of one consumer group pop and acknowledge everything that a topic has. */
import { processorSeconds } from '../../test/load/process-memory.ts'
import { PopConsumer, type PopSource } from './pop-consumer.ts'

export interface PopLoadOptions extends PopSource {
  readonly consumers: number
  /** How many messages to acknowledge. */
  readonly messages: number
  /** The processes of the servers. */
  readonly pids: readonly number[]
}

export interface PopLoadResult {
  /** Acknowledged messages. */
  readonly messages: number
  readonly seconds: number
  /** CPU time of all servers together. */
  readonly serverSeconds: number
}

/** A type, and no interface, so that it can be reported as it is. */
export type PopResults = {
  readonly acknowledgedPerSecond: number
  readonly serverProcessorUs: number
}

export function popResults(results: readonly PopLoadResult[]): PopResults {
  const sum = (name: keyof PopLoadResult): number =>
    results.reduce((total, result) => total + result[name], 0)
  return {
    acknowledgedPerSecond: sum('messages') / sum('seconds'),
    serverProcessorUs: (sum('serverSeconds') * 1e6) / sum('messages'),
  }
}

/** @throws Error when a request is rejected, or when a connection ends */
export async function popLoad(options: PopLoadOptions): Promise<PopLoadResult> {
  const { consumers, messages, pids } = options
  const usedSeconds = (): number => pids.reduce((sum, pid) => sum + processorSeconds(pid), 0)
  const usedBefore = usedSeconds()
  const startedMs = performance.now()
  let acknowledged = 0
  let endedMs = startedMs
  const onAcknowledged = (more: number): boolean => {
    acknowledged += more
    if (acknowledged < messages) return true
    endedMs = performance.now()
    for (const consumer of started) consumer.stop()
    return false
  }
  const started = Array.from({ length: consumers }, () => {
    return new PopConsumer(options, { onAcknowledged })
  })
  try {
    await Promise.all(started.map((consumer) => consumer.ended()))
  } finally {
    for (const consumer of started) consumer.stop()
  }
  return {
    messages: acknowledged,
    seconds: (endedMs - startedMs) / 1_000,
    serverSeconds: usedSeconds() - usedBefore,
  }
}
