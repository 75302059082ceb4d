/**
 * Keeps the results of a busy machine from being published. Invariant: the machine was idle before
 * a published measurement, and other programs stayed nearly idle during it.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { UsageError } from '../arguments.ts'

/** Of the machine's CPU time. */
const MAX_OTHER_SHARE = 0.1
/** The files of the previous system may still be written back or deleted. */
const IDLE_ATTEMPTS = 30
const TICK_MS = 10
const KERNEL_THREAD_FLAG = 0x200000

/** A process of `/proc`. Its ticks include those of the children that have exited. */
export interface ProcessTime {
  readonly pid: number
  readonly parent: number
  readonly isKernel: boolean
  readonly ticks: number
}

/** Watches the machine, because the load average would still show the previous benchmark. */
export async function untilIdle(): Promise<void> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0)
  let share = 1
  for (let attempt = 0; attempt < IDLE_ATTEMPTS && share > MAX_OTHER_SHARE; attempt++) {
    const [beforeMs, startMs] = [idleMs(), performance.now()]
    await setTimeout(1000)
    share = 1 - (idleMs() - beforeMs) / (performance.now() - startMs) / cpus().length
  }
  checkShare(share)
}

/** Needs Linux. @throws UsageError when other programs were busy meanwhile */
export async function undisturbed<Result>(measure: () => Promise<Result>): Promise<Result> {
  const [before, startMs] = [otherTicks(processTimes(), process.pid), performance.now()]
  const result = await measure()
  const usedMs = (otherTicks(processTimes(), process.pid) - before) * TICK_MS
  checkShare(usedMs / (performance.now() - startMs) / cpus().length)
  return result
}

/** Leaves out `own` with its descendants, and kernel threads, which do the benchmark's I/O. */
export function otherTicks(all: readonly ProcessTime[], own: number): number {
  const parents = new Map(all.map(({ pid, parent }) => [pid, parent]))
  const isOwn = (pid: number | undefined): boolean =>
    pid !== undefined && (pid === own || isOwn(parents.get(pid)))
  const others = all.filter(({ pid, isKernel }) => !isKernel && !isOwn(pid))
  return others.reduce((sum, { ticks }) => sum + ticks, 0)
}

function checkShare(share: number): void {
  if (share <= MAX_OTHER_SHARE) return
  throw new UsageError(
    `other programs used ${Math.round(share * 100)}% of the CPU time, so this result is not ` +
      'published. Run the command again when the machine is idle.',
  )
}

function processTimes(): ProcessTime[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return pids.flatMap((pid) => {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
      // The fields of proc(5) from the third on. The name before them may contain anything.
      const fields = stat
        .slice(stat.lastIndexOf(')') + 2)
        .split(' ')
        .map(Number)
      const [, parent = 0, , , , , flags = 0] = fields
      const ticks = fields.slice(11, 15).reduce((sum, one) => sum + one)
      return { pid: Number(pid), parent, isKernel: (flags & KERNEL_THREAD_FLAG) !== 0, ticks }
    } catch (error) {
      // The process has just exited.
      if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return []
      throw error
    }
  })
}
