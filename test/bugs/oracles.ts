/** Runs the oracle of a bug: in a thread, as a test file, or as a trial of real processes. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { enableCompileCache } from 'node:module'
import { Worker } from 'node:worker_threads'
import { noNamespaces } from '../deploy/namespaces.ts'
import { missingTools } from '../support/external-tools.ts'
import type { Bug } from './bug.ts'
import { hunt, type Verdict } from './hunt.ts'
import type { LogOptions, OracleData, OracleRequest } from './oracle.worker.ts'
import { hasSwitch } from './plant.ts'

const ROOT = new URL('../../', import.meta.url)
const PRELOAD = new URL('./preload.ts', import.meta.url)
const WORKER = new URL('./oracle.worker.ts', import.meta.url)
const TRIAL_MS = 60_000
/** Stripping the types again for each bug would cost more than its run. */
const ENV = { NODE_COMPILE_CACHE: enableCompileCache().directory, ...process.env }

/** Starts with the first request, and again after a crash. */
class OracleThread {
  readonly #data: OracleData
  /** By seed. Many bugs share one. */
  readonly #withoutBug = new Map<number, string>()
  #worker: Worker | undefined

  constructor(data: OracleData) {
    this.#data = data
  }

  async request<Response>(request: OracleRequest): Promise<Response> {
    this.#worker ??= new Worker(WORKER, { workerData: this.#data, env: ENV })
    this.#worker.postMessage(request)
    try {
      return (await once(this.#worker, 'message'))[0]
    } catch (error) {
      this.#worker = undefined
      throw error
    }
  }

  async runWithoutBug(seed: number): Promise<string> {
    const failure =
      this.#withoutBug.get(seed) ?? (await this.request<string>({ kind: 'run', seed }))
    this.#withoutBug.set(seed, failure)
    return failure
  }

  async stop(): Promise<void> {
    await this.#worker?.terminate()
  }
}

/** Hunts one bug at a time, and keeps a warm thread for each simulation. */
export class Oracles {
  readonly #switched: readonly Bug[]
  readonly #log: LogOptions
  readonly #warm = new Map<string, OracleThread>()

  constructor(bugs: readonly Bug[], log: LogOptions = {}) {
    this.#switched = bugs.filter(hasSwitch)
    this.#log = log
  }

  async hunt(bug: Bug, storedSeed: number | undefined): Promise<Verdict> {
    const { oracle, id } = bug
    if (oracle === 'test') {
      return hunt(bug, storedSeed, {
        withBug: (seed) => runTest(bug, seed, id),
        withoutBug: (seed) => runTest(bug, seed, ''),
      })
    }
    if (oracle === 'linear') {
      const missing = missingTools('go') || noNamespaces()
      if (missing) return { outcome: 'skipped', detail: missing }
      return hunt(bug, storedSeed, { withBug: (seed) => runTrials(bug, seed) })
    }
    const warm = this.#warmThread(oracle)
    const thread = hasSwitch(bug) ? warm : new OracleThread({ ...this.#log, oracle, ids: [id] })
    try {
      return await hunt(bug, storedSeed, {
        withBug: (seed) => thread.request({ kind: 'run', id, seed }),
        nextSuitable: (seed) => thread.request({ kind: 'nextSuitable', id, seed }),
        ...(oracle !== 'search' && { withoutBug: (seed) => warm.runWithoutBug(seed) }),
      })
    } finally {
      if (thread !== warm) await thread.stop()
    }
  }

  async stop(): Promise<void> {
    for (const thread of this.#warm.values()) await thread.stop()
  }

  #warmThread(oracle: OracleData['oracle']): OracleThread {
    const ids = this.#switched.filter((bug) => bug.oracle === oracle).map(({ id }) => id)
    const thread = this.#warm.get(oracle) ?? new OracleThread({ ...this.#log, oracle, ids })
    this.#warm.set(oracle, thread)
    return thread
  }
}

/** Rejects if the process fails outside the named test, for example while it loads. */
function runTest({ test }: Bug, seed: number, plantedId: string): Promise<string> {
  const [file, name] = test!
  const args = [`--import=${PRELOAD}`, '--test-reporter=spec', `--test-name-pattern=^${name}`, file]
  const env = { ...ENV, NODE_TEST_CONTEXT: undefined, BUG: plantedId, SEED: String(seed) }
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd: ROOT, env }, (error, stdout) => {
      const [, report = ''] = stdout.split('✖ failing tests:')
      const at = report.indexOf(`✖ ${name}`)
      if (error === null) resolve('')
      else if (error.code !== 1 || at < 0) reject(error)
      else resolve(report.slice(report.indexOf('\n', at)).trim())
    })
  })
}

async function runTrials({ id, trial }: Bug, seed: number): Promise<string> {
  const { runTrial } = await import('../linear/trial.ts')
  const { targets, only } = trial!
  const failures: string[] = []
  for (const target of targets) {
    const options = { durationMs: TRIAL_MS, seed, targets: [target], mutation: id, only }
    const { directory, troubles, targets: results } = await runTrial(options)
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true })
    const violation = results[0]?.findings.find(({ verdict }) => verdict === 'violation')
    // A replica may notice that the others lost what it has.
    const halt = troubles.find((text) => /contradicts what is committed/.test(text))
    const failure = violation === undefined ? halt : JSON.stringify(violation)
    if (failure === undefined && troubles.length > 0) throw new Error(troubles.join('\n'))
    if (failure === undefined) return ''
    failures.push(failure, ...troubles)
  }
  return failures.join('\n')
}
