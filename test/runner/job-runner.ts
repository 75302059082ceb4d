/** Runs one job in a process group of its own, within a time limit, and measures its cost. */
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join, relative } from 'node:path'
import type { Readable } from 'node:stream'
import { ROOT } from '../support/run-command.ts'
import type { Cost, Costs } from './costs.ts'
import { type Job, titleOf } from './jobs.ts'

export interface Counts {
  passed: number
  failed: number
  skipped: number
}

export interface Outcome {
  readonly counts: Counts
  /** A summary of each. */
  readonly failures: readonly string[]
  readonly output: string
  readonly cost: Cost
  /** By file or command line. */
  readonly costs: Costs
}

/** For a test, and for a `describe` with all in it. Only what hangs may reach it. */
const TEST_LIMIT_MINUTES = 14
const JOB_LIMIT_MINUTES = 15
const MINUTE_MS = 60_000
const KILL_GRACE_MS = 10_000
/** The shell then reports the CPU time of all processes that were waited for. */
const TIMED = '"$@" 3>&-; code=$?; times >&3; exit $code'

export class JobRunner {
  /** Asked to stop: the running jobs are ended. */
  isInterrupted = false
  readonly #environment: NodeJS.ProcessEnv
  readonly #scratch = mkdtempSync(join(tmpdir(), 'ringledger-tests-'))
  readonly #unitScratch = memoryDirectory() ?? this.#scratch
  readonly #ends = new Set<() => void>()
  #started = 0

  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = {
      ...testEnvironment(),
      RINGLEDGER_TESTS_SHARED: this.#scratch,
      ...environment,
    }
  }

  interrupt(): void {
    this.isInterrupted = true
    for (const end of this.#ends) end()
  }

  close(): void {
    for (const path of [this.#scratch, this.#unitScratch]) {
      rmSync(path, { recursive: true, force: true })
    }
  }

  /**
   * A program's exit code is its result, and counts as one test. `onReport` gets the failed and
   * skipped tests of files while they run.
   */
  async run(job: Job, onReport?: (text: Buffer) => void): Promise<Outcome> {
    const { names, kind } = job
    const resultPath = join(this.#scratch, `${++this.#started}.json`)
    const isUnit = kind === 'unit' || kind === 'slow'
    const options = JSON.stringify({
      timeoutMs: TEST_LIMIT_MINUTES * MINUTE_MS,
      isUnit,
      hasBuiltThreads: kind === 'integration' && Boolean(this.#environment.RINGLEDGER_PROGRAMS),
      resultPath,
    })
    const words =
      kind === 'program'
        ? names.flatMap((line) => line.split(' '))
        : ['node', 'test/runner/run-files.mjs', options, ...names]
    const environment = isUnit ? { TMPDIR: this.#unitScratch } : {}
    const onOutput = kind === 'program' ? undefined : onReport
    const { problem, output, cost } = await this.#spawn(words, environment, onOutput)
    const passed = Number(kind === 'program' && problem === '')
    const result = existsSync(resultPath)
      ? JSON.parse(readFileSync(resultPath, 'utf8'))
      : { counts: { passed, failed: 0, skipped: 0 }, failures: [], costs: {} }
    if (problem !== '' && result.counts.failed === 0) {
      result.counts.failed = 1
      const end = output.trimEnd().split('\n').slice(-10).join('\n')
      result.failures.push(`${titleOf(job)}: ${problem}\n${end.replace(/^/gm, '      ')}`)
    }
    const shared = Object.entries<Cost>(result.costs).map(([path, own]): [string, Cost] => {
      return [relative(ROOT, path), own]
    })
    return {
      ...result,
      output,
      cost,
      costs: new Map(names.length > 1 ? shared : [[`${names[0]}`, cost]]),
    }
  }

  async #spawn(
    words: readonly string[],
    environment: NodeJS.ProcessEnv,
    onOutput?: (text: Buffer) => void,
  ) {
    const startMs = performance.now()
    const child = spawn('sh', ['-c', TIMED, 'sh', ...words], {
      cwd: ROOT,
      env: { ...this.#environment, ...environment },
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    })
    const [output, times]: [Buffer[], Buffer[]] = [[], []]
    for (const [at, parts] of [output, output, times].entries()) {
      ;(child.stdio[at + 1] as Readable).on('data', (part) => parts.push(part))
    }
    if (onOutput) for (const stream of [child.stdout, child.stderr]) stream?.on('data', onOutput)
    let problem = ''
    const end = (): void => {
      signalGroup(child.pid, 'SIGTERM')
      setTimeout(() => signalGroup(child.pid, 'SIGKILL'), KILL_GRACE_MS).unref()
    }
    const limit = setTimeout(() => {
      problem = `not done after ${JOB_LIMIT_MINUTES} minutes`
      end()
    }, JOB_LIMIT_MINUTES * MINUTE_MS)
    this.#ends.add(end)
    const code = await new Promise((resolve) => {
      child.on('error', resolve)
      child.on('close', (exitCode, signal) => resolve(signal ?? exitCode))
    })
    this.#ends.delete(end)
    clearTimeout(limit)
    if (code !== 0) problem ||= `ended with ${code}`
    let cpuSeconds = 0
    for (const [, minutes, seconds] of `${Buffer.concat(times)}`.matchAll(/(\d+)m([\d.]+)s/g)) {
      cpuSeconds += Number(minutes) * 60 + Number(seconds)
    }
    const cost = { seconds: (performance.now() - startMs) / 1000, cpuSeconds }
    return { problem, output: `${Buffer.concat(output)}`, cost }
  }
}

export function testEnvironment(): NodeJS.ProcessEnv {
  return {
    // Every process loads the same sources, and the cache saves half of that.
    NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'),
    ...process.env,
    PATH: `${join(ROOT, 'node_modules', '.bin')}${delimiter}${process.env.PATH}`,
  }
}

function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/**
 * On a disk, unit tests spend half of their time in syncs. macOS has no /dev/shm, and that of a
 * container is too small. It may be mounted noexec, because unit tests start no process.
 */
function memoryDirectory(): string | undefined {
  try {
    const { bavail, bsize } = statfsSync('/dev/shm')
    return bavail * bsize < 2 ** 31 ? undefined : mkdtempSync('/dev/shm/ringledger-tests-')
  } catch {
    return undefined
  }
}
