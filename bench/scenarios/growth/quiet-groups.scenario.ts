/** The cost of additional idle broker groups in the processes of three replicas. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { ask, brokerIds } from '../../../test/harness/name-server.ts'
import { anonymousBytes } from '../../../test/load/process-memory.ts'
import { freeBasePort } from '../../../test/support/ports.ts'
import { processorUs } from '../../load/processor-time.ts'
import { pause } from '../../load/resilience/group.ts'
import type { MetricsSnapshot, Scenario } from '../scenario.ts'

const GROUPS: readonly number[] = [1, 2, 3]
/** Until nobody works on the start of a group any more. */
const CALM_MS = 8_000
/** Between the ports of two replicas. Each has a peer port, a VIP port and a client port. */
const NODE_STEP = 10
const NODE_PORTS: readonly number[] = [0, 3, 5]

export const scenario: Scenario = {
  title: 'memory and CPU time of a process with 1 to 3 idle broker groups, three replicas',
  plots: [
    { title: 'Memory', x: 'broker groups', figures: ['memoryBytes'] },
    { title: 'CPU use', x: 'broker groups', figures: ['coreShare'] },
  ],
  run: async (context) => {
    const cluster = await Cluster.start({ nodes: 3 })
    try {
      let last: MetricsSnapshot | undefined
      for (const count of context.quick ? [1, 2] : GROUPS) {
        context.show(`${count} broker groups`)
        if (count > 1) await addGroup(cluster, `Quiet${count}`)
        if (!context.quick) await pause(CALM_MS)
        const now = await measure(cluster, context.seconds)
        const added = (name: string): number => (now[name] ?? 0) - (last?.[name] ?? Number.NaN)
        const figures = {
          ...now,
          addedBytes: added('memoryBytes'),
          addedCoreShare: added('coreShare'),
        }
        context.point({ group: 'per replica', at: count, label: `${count} broker groups`, figures })
        last = now
      }
    } finally {
      await cluster.stop()
    }
  },
}

/** The mean of the nodes. */
async function measure(cluster: Cluster, seconds: number): Promise<MetricsSnapshot> {
  const pids = cluster.ids.map((id) => cluster.pidOf(id))
  const before = pids.map(processorUs)
  const startedMs = performance.now()
  await pause(seconds * 1_000)
  const passedUs = (performance.now() - startedMs) * 1_000
  const shares = pids.map((pid, at) => (processorUs(pid) - (before[at] ?? 0)) / passedUs)
  return { memoryBytes: mean(pids.map(anonymousBytes)), coreShare: mean(shares) }
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Starts another group in the processes of the first one. Resolves when it is registered. */
async function addGroup(cluster: Cluster, name: string): Promise<void> {
  const { directory, ids, nameServer } = cluster
  const nodes = ids.map((_, at) => at * NODE_STEP)
  const base = await freeBasePort(nodes.flatMap((from) => NODE_PORTS.map((port) => from + port)))
  const peers = ids.map((id, at) => `${id}-127.0.0.1:${base + at * NODE_STEP}`).join(';')
  const starts = ids.map(async (id, at) => {
    const changes = [
      `brokerName=${name}`,
      `dLegerGroup=${name}`,
      `dLegerPeers=${peers}`,
      `listenPort=${base + at * NODE_STEP + 5}`,
      `storePathRootDir=${join(directory, `${id}-${name}`)}`,
    ]
    const changed = new Set(changes.map((line) => line.replace(/=.*/, '')))
    const lines = readFileSync(join(directory, `${id}.conf`), 'utf8').split('\n')
    const kept = lines.filter((line) => !changed.has(line.replace(/=.*/, '')))
    const configPath = join(directory, `${id}-${name}.conf`)
    writeFileSync(configPath, [...changes, ...kept].join('\n'))
    await ask(cluster.addressOf(id), { code: RequestCode.ADD_BROKER, ext: { configPath } })
  })
  await Promise.all(starts)
  await eventually(
    async () => (await brokerIds(nameServer, name)).size === ids.length || undefined,
    { what: `the registration of ${name}` },
  )
}
