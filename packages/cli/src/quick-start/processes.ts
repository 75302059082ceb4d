/**
 * Starts, tracks and signals the processes of a quick-start cluster. Only processes that the quick
 * start launched are signalled: pids are reused, so a pid file also records the process's start
 * time.
 */
import { spawn, spawnSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { ClusterProcess } from './layout.ts'

/**
 * The file descriptor on which a started command reports its progress; see commands/lifecycle.ts.
 */
const READY_DESCRIPTOR = 3
const EXIT_POLL_MS = 20

interface PidFile {
  readonly pid: number
  readonly started: string
}

/**
 * A string that distinguishes this process from a later one with the same pid. Undefined if there
 * is no such process.
 */
export function processStart(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // Fields 3 (state) and 22 (start, in clock ticks since boot) of proc(5).
    if (fields[0] === 'Z' || fields[0] === 'X') return undefined
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${fields[19]}`
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' && process.platform === 'linux') {
      return undefined
    }
  }
  const { stdout } = spawnSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' })
  return stdout?.trim() || undefined
}

/** The pid of a process; undefined when it is not running. */
export function runningPid(member: ClusterProcess): number | undefined {
  try {
    const { pid, started } = JSON.parse(readFileSync(member.pidPath, 'utf8')) as PidFile
    return processStart(pid) === started ? pid : undefined
  } catch {
    return undefined
  }
}

export interface StartedProcess {
  readonly member: ClusterProcess
  readonly pid: number
  /** Resolves with true when the process reaches the step, or with false if it exits first. */
  reached(step: 'listening' | 'serving'): Promise<boolean>
  /** Stops watching the process, which keeps running. */
  release(): void
}

/**
 * Starts a RingLedger command, detached from this process and its terminal. Its output goes to its
 * log file.
 */
export function startProcess(
  member: ClusterProcess,
  environment: NodeJS.ProcessEnv = {},
): StartedProcess {
  const bin = fileURLToPath(new URL(`../../bin/${member.command}.mjs`, import.meta.url))
  return startProgram(member, process.execPath, [bin, ...member.args], environment)
}

/** Starts any program. If it does not report its progress, only its exit is observed. */
export function startProgram(
  member: ClusterProcess,
  program: string,
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
): StartedProcess {
  mkdirSync(dirname(member.logPath), { recursive: true })
  const log = openSync(member.logPath, 'a')
  const child = spawn(program, args, {
    cwd: dirname(member.configPath),
    detached: true,
    stdio: ['ignore', log, log, 'pipe'],
    env: { ...process.env, ...environment, RINGLEDGER_READY_FD: String(READY_DESCRIPTOR) },
  })
  closeSync(log)
  const pid = child.pid
  if (pid === undefined) throw new Error(`cannot start ${program}`)
  const pidFile: PidFile = { pid, started: processStart(pid) ?? '' }
  writeFileSync(member.pidPath, JSON.stringify(pidFile))
  const ready = child.stdio[READY_DESCRIPTOR] as Readable
  return {
    member,
    pid,
    reached: watchSteps(ready),
    release() {
      ready.destroy()
      child.unref()
    },
  }
}

/** The descriptor closes after the last step, or when the process exits for any reason. */
function watchSteps(ready: Readable): StartedProcess['reached'] {
  let seen = ''
  let ended = false
  let waiting: (() => void)[] = []
  const wake = (): void => {
    const before = waiting
    waiting = []
    for (const look of before) look()
  }
  ready.setEncoding('utf8')
  ready.on('data', (text: string) => {
    seen += text
    wake()
  })
  ready.on('close', () => {
    ended = true
    wake()
  })
  return (step) =>
    new Promise((resolve) => {
      const look = (): void => {
        if (seen.includes(`${step}\n`)) resolve(true)
        else if (ended) resolve(false)
        else waiting.push(look)
      }
      look()
    })
}

/** Signals a process. Returns false if it was not running. */
export function signalProcess(member: ClusterProcess, signal: NodeJS.Signals): boolean {
  const pid = runningPid(member)
  if (pid === undefined) return false
  try {
    process.kill(pid, signal)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
    throw error
  }
}

/**
 * Resolves with true when the process has exited, or with false on timeout. Polls the process
 * table, because the process is not a child of this one and so raises no exit event.
 */
export function waitForExit(member: ClusterProcess, limitMs: number): Promise<boolean> {
  const endMs = performance.now() + limitMs
  return new Promise((resolve) => {
    const look = (): void => {
      if (runningPid(member) === undefined) {
        rmSync(member.pidPath, { force: true })
        resolve(true)
      } else if (performance.now() >= endMs) {
        resolve(false)
      } else {
        setTimeout(look, EXIT_POLL_MS)
      }
    }
    look()
  })
}

/** The last lines of a process's log. */
export function logTail(member: ClusterProcess, lines: number): string {
  try {
    const all = readFileSync(member.logPath, 'utf8').trimEnd().split('\n')
    return all.slice(-lines).join('\n')
  } catch {
    return ''
  }
}
