/**
 * Sums the throughput that replicas remember. Invariant: a step is left out unless the leader of
 * every broker group at that time has reported it, because the sum would be too low.
 */
import type { ThroughputSample } from '@ringledger/protocol'

const STEP_MS = 10_000

interface ReplicaHistory {
  readonly broker: string
  readonly samples: readonly ThroughputSample[]
}

/** Replicas sample at different moments, so each step takes a replica's newest sample in it. */
export function clusterThroughput(histories: readonly ReplicaHistory[]): ThroughputSample[] {
  const steps = new Map<number, ThroughputSample>()
  const counted = new Set<string>()
  for (const { broker, samples } of histories) {
    const own = new Map(samples.map((one) => [Math.floor(one[0] / STEP_MS) * STEP_MS, one]))
    for (const [atMs, [, put, got, p99Ms, wasLeader]] of own) {
      const [, puts = 0, gots = 0, highestMs = 0] = steps.get(atMs) ?? []
      steps.set(atMs, [atMs, puts + put, gots + got, Math.max(highestMs, p99Ms)])
      if (wasLeader) counted.add(`${atMs} ${broker}`)
    }
  }
  // The newest step lacks the replicas that sample later in it.
  const ended = [...steps.values()].sort(([left], [right]) => left - right).slice(0, -1)
  return ended.filter(([atMs]) => histories.every(({ broker }) => counted.has(`${atMs} ${broker}`)))
}
