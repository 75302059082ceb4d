/**
 * `npm test` and the suites (`--help`). A run prints each failure at once, and continues. It ends
 * with the slowest files, what did not run, the failures, and `N passed, N failed, N skipped`.
 * Invariant: it fails unless every selected job has run.
 */
import { spawnSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { ROOT } from '../support/run-command.ts'
import { type Costs, costText, recordCosts, recordedCosts } from './costs.ts'
import { allTestFiles } from './files.ts'
import { type Counts, JobRunner, type Outcome, testEnvironment } from './job-runner.ts'
import { failedNamesOf, type Job, jobsOf, titleOf } from './jobs.ts'
import { type Plan, planOf, type Stage, USAGE } from './plan.ts'
import { runQueue } from './queue.ts'
import { SUITES } from './suites.ts'

/**
 * At most as many as `test/support/ports.ts` has shares. Jobs that mostly wait get no extra lane:
 * they wait for election and health timeouts, which a shortage of CPU time would trigger.
 */
const LANES = Math.min(4, Math.max(2, availableParallelism()))
const SLOWEST = 10
const BUILD = 'node scripts/build-ringledger.mjs --always'

/** By kind: what its jobs wait for. */
type Prepared = Partial<Record<Job['kind'], Promise<void>>>

class Run {
  readonly #plan: Plan
  readonly #runner: JobRunner
  readonly #recorded = recordedCosts()
  readonly #measured: Costs = new Map()
  readonly #total: Counts = { passed: 0, failed: 0, skipped: 0 }
  readonly #failures: string[] = []
  /** Files and programs. */
  readonly #failedNames: string[] = []
  readonly #notRun: string[] = []
  readonly #summaries: string[] = []
  #cpuSeconds = 0

  constructor(plan: Plan) {
    this.#plan = plan
    this.#runner = new JobRunner({
      // Users run the built package, and its brokers start with less CPU time.
      ...(plan.hasSuites && { RINGLEDGER_PROGRAMS: 'dist/cli/bin' }),
      ...(plan.hasSuites && process.env.CI === 'true' && { RINGLEDGER_TESTS_NEED: 'everything' }),
    })
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => this.#runner.interrupt())
  }

  /** Resolves with true if everything that had to run has passed. */
  async run(): Promise<boolean> {
    const prepared = this.#prepare()
    try {
      for (const stage of this.#plan.stages) await this.#runStage(stage, prepared)
      await prepared.process
    } finally {
      this.#runner.close()
    }
    if (this.#runner.isInterrupted) this.#fail('the run was interrupted')
    else if (this.#total.passed + this.#total.failed === 0) this.#fail('no test has passed')
    if (this.#plan.mode === 'record') {
      const programs = SUITES.flatMap((suite) => suite.programs)
      recordCosts(this.#measured, new Set([...allTestFiles(), ...programs]))
    }
    this.#printSummary()
    return this.#total.failed === 0
  }

  #mayStart(): boolean {
    return !this.#runner.isInterrupted && process.uptime() < this.#plan.minutes * 60
  }

  /** The build and the downloads take their time beside the jobs that need neither. */
  #prepare(): Prepared {
    const { hasSuites, tools } = this.#plan
    const runIf = async (isNeeded: boolean, line: string): Promise<void> => {
      const job: Job = { names: [line], kind: 'program', seconds: 0 }
      if (isNeeded && this.#mayStart()) this.#onOutcome(job, await this.#runner.run(job), '')
    }
    const built = runIf(hasSuites, BUILD)
    const fetched = built.then(() =>
      runIf(tools !== undefined, `node test/fetch-tools.ts ${tools}`),
    )
    return { integration: built, process: fetched }
  }

  async #runStage({ name, files, programs }: Stage, prepared: Prepared) {
    const jobs = jobsOf(files, programs, this.#recorded)
    const [startSeconds, startCpuSeconds, failedBefore] = [
      process.uptime(),
      this.#cpuSeconds,
      this.#total.failed,
    ]
    const plannedSeconds = jobs.reduce((sum, { seconds }) => sum + seconds, 0)
    const done = { jobs: 0, plannedSeconds: 0, seconds: 0 }
    print(`\n== ${name}: ${files.length} files and ${programs.length} programs`)
    const left = await runQueue({
      jobs,
      lanes: LANES,
      whenReady: ({ kind }) => prepared[kind],
      mayStart: () => this.#mayStart(),
      run: async (job) => {
        const outcome = await this.#runner.run(job, (text) => process.stdout.write(text))
        this.#failedNames.push(...failedNamesOf(job, outcome.failures))
        done.plannedSeconds += job.seconds
        done.seconds += outcome.cost.seconds
        // The first minute says little about this machine's pace.
        const pace = (done.seconds + 60) / (done.plannedSeconds + 60)
        const minutes = Math.ceil(((plannedSeconds - done.plannedSeconds) * pace) / LANES / 60)
        this.#onOutcome(job, outcome, ` [${++done.jobs} of ${jobs.length}, ${minutes} min left]`)
      },
    })
    const hasFailures = this.#total.failed > failedBefore
    const leftNames = left.flatMap(({ names }) => names)
    if (left.length > 0) {
      this.#notRun.push(
        left.length === jobs.length ? `all of ${name}` : `of ${name}: ${leftNames.join(', ')}`,
      )
      this.#fail(`${name} is incomplete`)
    }
    const minutes = (seconds: number): string => `${(seconds / 60).toFixed(1)} min`
    const result = hasFailures ? 'failed' : left.length > 0 ? 'incomplete' : 'passed'
    const cpu = `${minutes(this.#cpuSeconds - startCpuSeconds)} of CPU time`
    this.#summaries.push(`${name}: ${result}, ${minutes(process.uptime() - startSeconds)}, ${cpu}`)
  }

  #onOutcome(job: Job, { counts, failures, output, cost, costs }: Outcome, progress: string): void {
    for (const name of ['passed', 'failed', 'skipped'] as const) this.#total[name] += counts[name]
    this.#failures.push(...failures)
    this.#cpuSeconds += cost.cpuSeconds
    // What has failed did not do all its work.
    if (counts.failed === 0) for (const [name, own] of costs) this.#measured.set(name, own)
    const isProgram = job.kind === 'program'
    // A program's last line has its totals.
    const shown =
      counts.failed === 0
        ? output.trimEnd().split('\n').at(-1)?.replace(/^./, '    $&')
        : output.trimEnd()
    const tests = isProgram ? '' : `${counts.passed} passed, `
    print(
      `  ${counts.failed > 0 ? 'FAILED' : 'ok'} ${titleOf(job)}: ${tests}${costText(cost)}${progress}`,
    )
    if (isProgram && shown) print(shown)
  }

  #fail(text: string): void {
    this.#total.failed++
    this.#failures.push(text)
  }

  #printSummary(): void {
    const slowest = [...this.#measured].sort(([, left], [, right]) => right.seconds - left.seconds)
    if (slowest.length > 1) print('\nThe slowest:')
    for (const [name, cost] of slowest.length > 1 ? slowest.slice(0, SLOWEST) : []) {
      print(`  ${name}: ${costText(cost)}`)
    }
    print(`\n${this.#summaries.join('\n')}`)
    for (const text of this.#notRun) print(`\nNOT RUN ${text}`)
    for (const text of this.#failures) print(`\nFAILED ${text}`)
    if (this.#plan.hasSuites && this.#failedNames.length > 0) {
      const options = this.#failedNames.map((name) => `--only '${name}'`)
      print(`\nTo repeat what has failed:\n  .ci/run ${options.join(' ')}`)
    }
    const { passed, failed, skipped } = this.#total
    print(`\n${passed} passed, ${failed} failed, ${skipped} skipped`)
  }
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

async function main(): Promise<number> {
  let plan: Plan
  try {
    plan = planOf(process.argv.slice(2))
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${USAGE}`)
    return 2
  }
  if (plan.mode === 'watch') {
    const args = ['--test', '--watch', ...plan.stages.flatMap(({ files }) => files)]
    const options = { cwd: ROOT, env: testEnvironment(), stdio: 'inherit' } as const
    return spawnSync(process.execPath, args, options).status ?? 1
  }
  if (plan.mode === 'help') process.stdout.write(USAGE)
  else if (plan.mode !== 'list') return (await new Run(plan).run()) ? 0 : 1
  else {
    for (const { name, files, programs } of plan.stages) {
      for (const one of [...programs, ...files]) print(`${name}\t${one}`)
    }
  }
  return 0
}

process.exitCode = await main()
