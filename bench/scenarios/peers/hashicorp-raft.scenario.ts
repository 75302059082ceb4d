/**
 * A key-value store on `openStateMachine` and on hashicorp/raft with raft-wal, in turn. Each has
 * three processes that sync their logs, and its load runs in the leader's process.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../test/support/ports.ts'
import { processorUs } from '../../load/processor-time.ts'
import { ReplicaProcess } from '../../load/replica-process.ts'
import { median } from '../../reports/median.ts'
import { type Context, type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'
import { goProgram } from './programs.ts'

const OURS = 'RingLedger'
const THEIRS = 'hashicorp/raft'
const WARM_SECONDS = 6

export const scenario: Scenario = {
  title: 'openStateMachine and hashicorp/raft with raft-wal: puts with 1, 16 and 256 in flight',
  plots: [
    { title: 'CPU time', x: 'in flight', figures: ['nodesProcessorUs'], logX: true, logY: true },
  ],
  parameters: { body: '100', windows: '256,16,1' },
  run: async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const programs = {
      [OURS]: [process.execPath, join(import.meta.dirname, '../../load/store-replica.ts')],
      [THEIRS]: [goProgram('hashicorp-raft')],
    }
    const free = (await freePorts(6)).map(String)
    const groups = Object.entries(programs).map(([name, program], number) => {
      const ports = free.splice(0, 3)
      const replicas = ports.map((_, at) => {
        const path = join(directory, `${number}-${at}`)
        return new ReplicaProcess([...program, path, `${at}`, ...ports], `${path}.log`)
      })
      return { name, replicas }
    })
    const all = groups.flatMap(({ replicas }) => replicas)
    try {
      await Promise.all(all.map(({ ready }) => ready))
      for (const window of context.parameters.windows?.split(',') ?? []) {
        await compare(groups, Number(window), context)
      }
    } finally {
      await Promise.all(all.map((one) => one.stop()))
    }
  },
}

/** Reports the medians. Round 0 warms the processes up. */
async function compare(
  groups: readonly { name: string; replicas: ReplicaProcess[] }[],
  window: number,
  context: Context,
): Promise<void> {
  const results = new Map(groups.map(({ name }) => [name, [] as MetricsSnapshot[]]))
  for (let round = 0; round <= context.rounds; round++) {
    for (const { name, replicas } of round % 2 === 0 ? groups : groups.toReversed()) {
      context.show(`${name}, ${window} in flight, round ${round} of ${context.rounds}`)
      const isWarmUp = round === 0 && !context.quick
      const seconds = isWarmUp ? WARM_SECONDS : context.seconds
      const figures = await measure(replicas, window, { ...context, seconds })
      if (round > 0) results.get(name)?.push(figures)
    }
  }
  const medianOf = (group: string, metric: string): number =>
    median(results.get(group)?.map((figures) => figures[metric] ?? Number.NaN) ?? [])
  for (const [group, [first = {}]] of results) {
    const figures = Object.fromEntries(Object.keys(first).map((key) => [key, medianOf(group, key)]))
    context.point({ group, at: window, label: `${window}`, figures })
  }
  const ratio = medianOf(THEIRS, 'nodesProcessorUs') / medianOf(OURS, 'nodesProcessorUs')
  context.ratio(`CPU time of ${THEIRS} / ${OURS}, ${window} in flight`, ratio)
}

async function measure(
  replicas: ReplicaProcess[],
  window: number,
  context: Context,
): Promise<MetricsSnapshot> {
  const { seconds } = context
  const usedUs = (): number => replicas.reduce((sum, { pid }) => sum + processorUs(pid), 0)
  const beforeUs = usedUs()
  const request = { window, seconds, bodyBytes: numberParameter(context, 'body') }
  const { count = 0, ...latencies } = await (replicas[0] as ReplicaProcess).request(request)
  const nodesProcessorUs = (usedUs() - beforeUs) / count
  return { acknowledgedPerSecond: count / seconds, ...latencies, nodesProcessorUs }
}
