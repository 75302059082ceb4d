/** Counts of a broker's work, which depend less on the machine than its CPU time does. */
import { readdirSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'

export interface CountedProcess {
  readonly pid: number
  /** Its working directory, if it was started with `probeEnvironment`. */
  readonly probeDirectory?: string
}

const PROBE = new URL('./allocation-probe.mjs', import.meta.url)

/**
 * V8's optimizing compilers remove some allocations, but only after a warm-up and not the same ones
 * in each run. `unoptimized` disables them, so that counts repeat.
 */
export type CountMode = 'optimized' | 'unoptimized'

export function probeEnvironment(mode: CountMode): NodeJS.ProcessEnv {
  return { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${PROBE}?${mode}` }
}

/** The returned function ends the count. System calls and wake-ups are NaN without /proc. */
export async function startCounting({
  pid,
  probeDirectory,
}: CountedProcess): Promise<(messages: number) => Promise<MetricsSnapshot>> {
  if (probeDirectory === undefined) return async () => ({})
  const before = await totals(pid, probeDirectory)
  return async (messages) => {
    const after = Object.entries(await totals(pid, probeDirectory))
    return Object.fromEntries(
      after.map(([name, total]) => [name, (total - (before[name] ?? 0)) / messages]),
    )
  }
}

async function totals(pid: number, directory: string): Promise<MetricsSnapshot> {
  const threads = (await json(connect(join(directory, `${pid}.sock`)))) as [string, number][]
  const allocatedBy = (prefix: string): number =>
    sum(threads.filter(([name]) => name.startsWith(prefix)).map(([, bytes]) => bytes))
  const isLinux = process.platform === 'linux'
  return {
    heapBytesEach: allocatedBy(''),
    brokerHeapBytesEach: allocatedBy('broker'),
    // Linux counts only those that read or write.
    syscallsEach: isLinux ? sumIn(`/proc/${pid}/io`, /^sysc[rw]: (\d+)/gm) : Number.NaN,
    wakeupsEach: isLinux ? wakeupsOf(pid) : Number.NaN,
  }
}

function wakeupsOf(pid: number): number {
  const ofThread = (id: string): number =>
    sumIn(`/proc/${pid}/task/${id}/status`, /^voluntary_ctxt_switches:\s+(\d+)/gm)
  return sum(readdirSync(`/proc/${pid}/task`).map(ofThread))
}

/** NaN if the kernel lacks the file, or the thread has just exited. */
function sumIn(path: string, pattern: RegExp): number {
  try {
    return sum([...readFileSync(path, 'utf8').matchAll(pattern)].map(([, count]) => Number(count)))
  } catch {
    return Number.NaN
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
