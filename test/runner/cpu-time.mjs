/** The CPU time of this process and of the children that it has waited for. */
import { readFileSync } from 'node:fs'

const TICKS_PER_SECOND = 100

/** Only Linux tells the children's. */
export function cpuSeconds() {
  const { user, system } = process.cpuUsage()
  const ownSeconds = (user + system) / 1e6
  if (process.platform !== 'linux') return ownSeconds
  const stat = readFileSync('/proc/self/stat', 'utf8')
  const [userTicks, systemTicks] = stat
    .slice(stat.lastIndexOf(') ') + 2)
    .split(' ')
    .slice(13, 15)
  return ownSeconds + (Number(userTicks) + Number(systemTicks)) / TICKS_PER_SECOND
}
