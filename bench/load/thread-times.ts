/** CPU time per message of each kind of thread in a broker process, from Linux. */
import { readdirSync, readFileSync } from 'node:fs'
import type { MetricsSnapshot } from '../scenarios/scenario.ts'
import { processorUs } from './processor-time.ts'

/** By the beginning of a thread's name. The pool's threads do the reader's system calls. */
const KINDS: readonly (readonly [name: string, metric: string])[] = [
  ['broker', 'brokerUs'],
  ['core', 'coreUs'],
  ['io', 'ioUs'],
  ['network', 'networkUs'],
  ['reader', 'readerUs'],
  ['libuv', 'readerUs'],
  ['', 'otherUs'],
]
/** A broker group has one of each, so the busiest bounds its throughput on any number of cores. */
const SINGLE_THREADS: readonly string[] = ['brokerUs', 'coreUs', 'ioUs']

/** `load` returns how many messages it has sent or received. Without /proc, all results are NaN. */
export async function threadCosts(
  pid: number,
  load: () => Promise<number>,
  followerPids: readonly number[] = [],
): Promise<MetricsSnapshot> {
  const followersUs = (): number => followerPids.reduce((sum, one) => sum + processorUs(one), 0)
  const [before, followersBeforeUs] = [timesUs(pid), followersUs()]
  const messages = await load()
  const costs: Record<string, number> = {}
  let allUs = 0
  for (const [metric, timeUs] of timesUs(pid)) {
    costs[metric] = (timeUs - (before.get(metric) ?? 0)) / messages
    allUs += costs[metric]
  }
  const busiestUs = Math.max(...SINGLE_THREADS.map((metric) => costs[metric] ?? Number.NaN))
  costs.allUs = allUs
  if (followerPids.length > 0) costs.followersUs = (followersUs() - followersBeforeUs) / messages
  return { ...costs, estimatedLimitPerSecond: 1e6 / busiestUs }
}

function timesUs(pid: number): Map<string, number> {
  const tasks = `/proc/${pid}/task`
  const isLinux = process.platform === 'linux'
  const times = new Map(KINDS.map(([, metric]) => [metric, isLinux ? 0 : Number.NaN]))
  for (const task of isLinux ? readdirSync(tasks) : []) {
    try {
      const name = readFileSync(`${tasks}/${task}/comm`, 'utf8')
      const ns = Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8'), 10)
      const [, metric] = KINDS.find(([start]) => name.startsWith(start)) as [string, string]
      times.set(metric, (times.get(metric) as number) + ns / 1000)
    } catch (error) {
      // The thread has just exited.
      if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }
  return times
}
