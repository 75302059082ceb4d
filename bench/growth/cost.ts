/**
 * Measures one broker in its present state: throughput and latency of a load, memory, and the time
 * that it needs to start.
 */
import type { Cluster } from '../../test/harness/cluster.ts'
import { residentBytes } from '../../test/load/process-memory.ts'
import { sendLoad } from '../load/send-load.ts'
import type { SendTemplate } from '../resilience/send-connection.ts'
import type { Context, MetricsSnapshot, Plot } from '../suite/scenario.ts'

const CONNECTIONS = 4
const WINDOW = 64

export function costPlots(x: string): Plot[] {
  const plot = (title: string, ...figures: string[]): Plot => ({ title, x, figures, logX: true })
  return [
    plot('Throughput', 'acknowledgedPerSecond'),
    plot('Latency', 'p50Ms', 'p99Ms'),
    plot('Memory', 'residentBytes'),
    plot('Start', 'cleanStartMs', 'killedStartMs'),
  ]
}

/** Also restarts the only broker of the cluster twice: after a clean stop and after kill -9. */
export async function measureCost(
  cluster: Cluster,
  templates: readonly SendTemplate[],
  context: Context,
): Promise<MetricsSnapshot> {
  const [id = ''] = cluster.ids
  const load = { address: cluster.addressOf(id), templates, connections: CONNECTIONS }
  const { seconds } = context
  const sent = await sendLoad({ ...load, window: WINDOW, warmupSeconds: 0, seconds })
  const resident = residentBytes(cluster.pidOf(id))
  return {
    acknowledgedPerSecond: sent.acknowledgedPerSecond,
    p50Ms: sent.latency.p50Ms,
    p99Ms: sent.latency.p99Ms,
    residentBytes: resident,
    cleanStartMs: await restartMs(cluster, id, 'SIGTERM'),
    killedStartMs: await restartMs(cluster, id, 'SIGKILL'),
    startedBytes: residentBytes(cluster.pidOf(id)),
  }
}

/**
 * Ends the broker with `signal` and starts it again. Returns the time from the start of the new
 * process until it serves.
 */
async function restartMs(
  cluster: Cluster,
  id: string,
  signal: 'SIGTERM' | 'SIGKILL',
): Promise<number> {
  await cluster.kill(id, signal)
  const startedMs = performance.now()
  await cluster.boot(id)
  const tookMs = performance.now() - startedMs
  await cluster.whole()
  return tookMs
}
