/**
 * Measures live traffic on a slow, stalled or busy disk. Each case has broker groups of its own,
 * one for each checkout, which are measured at the same time or in alternating turns.
 *
 * A preloaded library emulates a network disk: 2 ms per sync, 250 MB/s for the pages that it writes
 * (from Linux 6.5 on), and 1 ms per read of the log. During a stall of 1.2 s, the leader's file
 * calls do not return. `delivery` is the time from a send's acknowledgement to the consumer.
 * `--with cases=` takes these, with one replica unless they say otherwise:
 * - `queues`: network disk; 2,000 msg/s with keys to 8,000 queues beside a live topic. Reports the
 *   file calls of the serving threads, and CPU time per message.
 * - `deletion`: network disk; the longest wait of a live topic when one with those queues is
 *   deleted.
 * - `stall`: three replicas; the same while the leader's disk stalls.
 * - `async-disk`, `async-replicas`: end-to-end latency with `ASYNC_FLUSH`, on a network disk at 500
 *   msg/s, and on three replicas at 5,000 msg/s.
 * - `async-stall`: `ASYNC_FLUSH`; rejected and slowest sends while the disk stalls under 4 × 64
 *   sends of 4 KiB.
 * - `backlog`: eight consumer groups read 400,000 messages, beside 500 msg/s.
 * - `restart`, `restart-queues`: the time from the start until all messages can be read, after
 *   50,000 sends with keys and `kill -9`. The second also writes to 8,000 queues.
 */
import { STEADY_LEADER } from '../../../test/harness/cluster.ts'
import { ROOT } from '../../../test/support/run-command.ts'
import { someOf } from '../../arguments.ts'
import { DISK_CASES, type DiskCase, type Leader } from '../../load/disk/cases.ts'
import { EmulatedDisk, NETWORK_DISK } from '../../load/disk/emulated-disk.ts'
import { startGroup } from '../../load/resilience/group.ts'
import { metricTitle } from '../../reports/figures-table.ts'
import { median, medians } from '../../reports/median.ts'
import { QUEUES } from '../cluster/measure-send.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'

const NAMES = Object.keys(DISK_CASES)

export const scenario: Scenario = {
  title: 'live traffic on a slow, stalled or busy disk, and the restart after a kill',
  plots: [],
  parameters: { cases: NAMES.join(), topics: '1000', queueSeconds: '70' },
  run: async (context) => {
    for (const name of someOf('with cases', context.parameters.cases, NAMES)) {
      const [own = [], other] = await measureCase(name, context)
      context.point({ group: name, at: 0, label: 'this', figures: medians(own) })
      if (other === undefined) continue
      context.point({ group: name, at: 1, label: 'other', figures: medians(other) })
      for (const [at, metric] of Object.keys(medians(own)).entries()) {
        const ratios = own.map((round, at) => (round[metric] ?? 0) / (other[at]?.[metric] ?? 0))
        if (!ratios.every(Number.isFinite)) continue
        const figures = {
          medianRatio: median(ratios),
          lowestRatio: Math.min(...ratios),
          highestRatio: Math.max(...ratios),
        }
        context.point({ group: `${name}, this / other`, at, label: metricTitle(metric), figures })
      }
    }
  },
}

/** The rounds of this checkout, and of the other one. */
async function measureCase(name: string, context: Context): Promise<MetricsSnapshot[][]> {
  const diskCase = DISK_CASES[name] as DiskCase
  const { takesTurns, runsOnce } = diskCase
  const leaders: Leader[] = []
  const forAll = async <Item>(items: readonly Item[], run: (item: Item) => Promise<unknown>) => {
    if (takesTurns) for (const item of items) await run(item)
    else await Promise.all(items.map(run))
  }
  try {
    context.show(`${name}: starting`)
    leaders.push(await startLeader(diskCase, ROOT, context.settings))
    if (context.checkout) leaders.push(await startLeader(diskCase, context.checkout, {}))
    const sides = leaders.map((leader) => {
      let measure: Awaited<ReturnType<DiskCase['prepare']>>
      const rounds: MetricsSnapshot[] = []
      return {
        rounds,
        prepare: async () => {
          measure = await diskCase.prepare(leader, context)
        },
        measure: async () => rounds.push(await measure()),
      }
    })
    await forAll(sides, (side) => side.prepare())
    for (let round = 1; round <= (runsOnce ? 1 : context.rounds); round++) {
      context.show(`${name}: round ${round}`)
      await forAll(round % 2 === 1 ? sides : sides.toReversed(), (side) => side.measure())
    }
    for (const { cluster, id } of leaders) {
      // A former leader forwards requests, so the loads do not notice a failover.
      if ((await cluster.leader()) !== id) throw new Error(`${name}: ${id} lost its leadership`)
    }
    return sides.map(({ rounds }) => rounds)
  } finally {
    await Promise.all(leaders.map(({ cluster }) => cluster.stop()))
  }
}

async function startLeader(
  { nodes, isAsync, hasSlowReads }: DiskCase,
  checkout: string,
  settings: Context['settings'],
): Promise<Leader> {
  const disks = new Map<string, EmulatedDisk>()
  const cluster = await startGroup({
    nodes,
    queues: QUEUES,
    settings: { ...STEADY_LEADER, ...(isAsync && { flushDiskType: 'ASYNC_FLUSH' }), ...settings },
    checkout: () => checkout,
    prepare: (id, store) => disks.set(id, new EmulatedDisk(store)),
    environment: (id) =>
      disks.get(id)?.environment(hasSlowReads ? NETWORK_DISK.readDelayUs : 0) ?? {},
  })
  const id = await cluster.leader()
  const disk = disks.get(id) as EmulatedDisk
  return { cluster, id, disk, address: cluster.addressOf(id), brokerName: cluster.name }
}
