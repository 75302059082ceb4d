/** CPU time of other processes, from Linux. */
import { readdirSync, readFileSync } from 'node:fs'

/** Of all threads of a process that still run, in µs; NaN where the system does not tell. */
export function processorUs(pid: number): number {
  try {
    const tasks = `/proc/${pid}/task`
    const ns = readdirSync(tasks).map((task) => {
      return Number(readFileSync(`${tasks}/${task}/schedstat`, 'utf8').split(' ')[0])
    })
    return ns.reduce((sum, one) => sum + one, 0) / 1000
  } catch {
    return Number.NaN
  }
}
