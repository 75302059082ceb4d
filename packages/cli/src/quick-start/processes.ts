/**
 * Starts, tracks and signals the processes of a quick-start cluster. Only processes that the quick
 * start launched are signalled: pids are reused, so a pid file also records the process's start
 * time.
 */
import { spawn, spawnSync } from 'node:child_process'
import {
  closeSync,
  createReadStream,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { IS_LINUX, IS_WINDOWS } from '@ringledger/base'
import { ProcessRecord, recordPathOf, signalServer } from '../commands/process-records.ts'
import type { ClusterProcess } from './layout.ts'

/**
 * The file descriptor on which a started command reports its progress; see commands/lifecycle.ts.
 */
const READY_DESCRIPTOR = 3
const EXIT_POLL_MS = 20
const LOG_POLL_MS = 200

interface PidFile {
  readonly pid: number
  readonly started: string
}

/**
 * A string that distinguishes this process from a later one with the same pid. Undefined if there
 * is no such process.
 */
export function processStart(pid: number): string | undefined {
  if (IS_WINDOWS) return recordPathOf(pid)
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // Fields 3 (state) and 22 (start, in clock ticks since boot) of proc(5).
    if (fields[0] === 'Z' || fields[0] === 'X') return undefined
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${fields[19]}`
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' && IS_LINUX) {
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
  const cwd = dirname(member.configPath)
  const record = IS_WINDOWS ? new ProcessRecord() : undefined
  const child = spawn(program, args, {
    cwd,
    detached: true,
    stdio: ['ignore', log, log, 'pipe', record?.descriptor ?? 'ignore'],
    env: {
      ...process.env,
      ...environment,
      RINGLEDGER_READY_FD: String(READY_DESCRIPTOR),
      RINGLEDGER_PROCESS_RECORD: record?.path,
    },
  })
  closeSync(log)
  const pid = child.pid
  if (pid === undefined) throw new Error(`cannot start ${program}`)
  if (record !== undefined) closeSync(record.write(pid, [program, ...args], cwd).descriptor)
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
    signalServer(pid, signal)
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
    return lastLines(readFileSync(member.logPath, 'utf8').trimEnd(), lines)
  } catch {
    return ''
  }
}

/** Yields the last lines of a log, and then all that is added, also to a log that starts again. */
export async function* followLog(
  { logPath }: ClusterProcess,
  lines: number,
): AsyncGenerator<string | Buffer> {
  const existing = readFileSync(logPath)
  yield lastLines(existing.toString(), lines + 1)
  let start = existing.length
  for (;;) {
    // Windows reports no event for a file that its writer keeps open.
    await wait(LOG_POLL_MS)
    const sizeBytes = statSync(logPath, { throwIfNoEntry: false })?.size ?? 0
    if (sizeBytes < start) start = 0
    if (sizeBytes > start) yield* createReadStream(logPath, { start, end: sizeBytes - 1 })
    start = sizeBytes
  }
}

function lastLines(text: string, count: number): string {
  return text.split('\n').slice(-count).join('\n')
}
