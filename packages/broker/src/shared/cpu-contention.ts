/** Tells whether the calling thread has lately had to wait for a CPU. Only Linux reports that. */
import { openSync, readSync } from 'node:fs'

/** The share of its run time that a thread may wait before the CPUs count as contended. */
const MAX_WAIT_RATIO = 1 / 4

/** A thread's total times, in ns. */
export interface SchedulerTimes {
  readonly runNs: number
  readonly waitNs: number
}

/** Each call of the result judges the time since the previous one. */
export function contentionProbe(read: () => SchedulerTimes = threadTimes()): () => boolean {
  let before = read()
  return () => {
    const now = read()
    const isContended = now.waitNs - before.waitNs > (now.runNs - before.runNs) * MAX_WAIT_RATIO
    before = now
    return isContended
  }
}

function threadTimes(): () => SchedulerTimes {
  let descriptor: number
  try {
    descriptor = openSync('/proc/thread-self/schedstat', 'r')
  } catch {
    return () => ({ runNs: 0, waitNs: 0 })
  }
  const bytes = Buffer.alloc(80)
  return () => {
    const sizeBytes = readSync(descriptor, bytes, 0, bytes.length, 0)
    const [runNs = 0, waitNs = 0] = bytes.toString('latin1', 0, sizeBytes).split(' ').map(Number)
    return { runNs, waitNs }
  }
}
