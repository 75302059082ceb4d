/**
 * Reads the CPU time of every thread of this process from /proc, at no cost to the threads. Linux
 * only.
 */
import { readdirSync, readFileSync } from 'node:fs'

const TASKS = '/proc/self/task'
/** The kernel's unit of these times is the same on all systems that Node runs on. */
const TICKS_PER_SECOND = 100
/** Field indexes after the name in `stat`, see proc(5). */
const USER_TICKS = 11
const SYSTEM_TICKS = 12

/** Matches per-broker threads, and the broker's number, which the first broker omits. */
const OWN_THREAD = /^(core|io|broker|reader|writer|tier|network-\d+)(?: (\d+))?$/

/** `place`: 1 for the first broker of a process. The kernel keeps 15 characters. */
export function threadName(name: string, brokerNumber: number): string {
  return brokerNumber === 1 ? name : `${name} ${brokerNumber}`
}

/**
 * Seconds by the name of the thread; threads of one name count together. Those of other brokers in
 * this process are left out, those that all brokers share are not.
 */
export function threadSeconds(brokerNumber = 1): Map<string, number> {
  const ticksOf = new Map<string, number>()
  for (const task of listTasks()) {
    const [fullName, ticks] = readTask(`${TASKS}/${task}`) ?? []
    if (fullName === undefined || ticks === undefined) continue
    const [, ownName, ownNumber = '1'] = OWN_THREAD.exec(fullName) ?? []
    if (ownName !== undefined && Number(ownNumber) !== brokerNumber) continue
    const name = ownName ?? fullName
    ticksOf.set(name, (ticksOf.get(name) ?? 0) + ticks)
  }
  return new Map(Array.from(ticksOf, ([name, ticks]) => [name, ticks / TICKS_PER_SECOND]))
}

function listTasks(): string[] {
  try {
    return readdirSync(TASKS)
  } catch {
    return []
  }
}

/** Undefined for a thread that has just exited. */
function readTask(directory: string): readonly [name: string, ticks: number] | undefined {
  try {
    const text = readFileSync(`${directory}/stat`, 'utf8')
    const nameEnd = text.lastIndexOf(')')
    const fields = text.slice(nameEnd + 2).split(' ')
    const ticks = Number(fields[USER_TICKS]) + Number(fields[SYSTEM_TICKS])
    return [text.slice(text.indexOf('(') + 1, nameEnd), ticks]
  } catch {
    return undefined
  }
}

/** CPU time of the calling thread. */
export function ownThreadMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

/**
 * Each call of the result returns this thread's CPU time since the last, as a fraction of the
 * elapsed time. `eventLoopUtilization` would count a wait as work when a signal ends it.
 */
export function mainUtilization(): () => number {
  let last = { atMs: performance.now(), busyMs: ownThreadMs() }
  return () => {
    const before = last
    last = { atMs: performance.now(), busyMs: ownThreadMs() }
    return (last.busyMs - before.busyMs) / (last.atMs - before.atMs)
  }
}
