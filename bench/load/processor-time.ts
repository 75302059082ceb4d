/** CPU time of processes, from Linux. */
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

/** The same of this process, and of its children that have exited. */
export function ownProcessorUs(): number {
  if (process.platform !== 'linux') return Number.NaN
  const stat = readFileSync('/proc/self/stat', 'utf8')
  // Fields 16 and 17 of proc(5), in ticks of 10 ms.
  const [userTicks, systemTicks] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15)
  const { user, system } = process.cpuUsage()
  return user + system + 10_000 * (Number(userTicks) + Number(systemTicks))
}
