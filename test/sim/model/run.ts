/** `npm run sim:model`: random scripts against the model. Exit code 0: all promises held. */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { bugsOf } from '../../bugs/registry.ts'
import { enlargeHeaps, runRanges } from '../jobs.ts'
import { wholeNumber } from '../options.ts'
import { loadModel } from './loader.ts'
import type { SeedResult } from './seeds.ts'

const HELP = `npm run sim:model -- [options]: what operators and applications do, against the manual

  --seeds N        sequences to run (200); one that fails is shrunk to a short script
  --from S         the first of them (1)
  --minutes M      begins no more of them after this time (60000)
  --seed S         one sequence, with a trace
  --script TEXT    the same for these steps, separated by semicolons
  --jobs J         threads (as many as there are cores)
  --mutate NAME    with this former defect; "all": the same as npm run bugs -- model
  --part K/N       with "--mutate all": only this part of the defects (1/1)
  --coverage       also fails if a request, command or situation is neither generated nor excluded
  --help

docs/simulation.md describes the model.
`
const WORKER = new URL('./model.worker.ts', import.meta.url)
const MAX_FAILURES = 10
const PROGRESS_SEEDS = 500

interface Options {
  readonly from: number
  readonly seeds: number
  readonly minutes: number
  readonly jobs: number
}

async function runSeeds(options: Options, bug: string, checksCoverage: boolean): Promise<boolean> {
  const endMs = performance.now() + options.minutes * 60_000
  const seen = new Set<string>()
  let [passed, failed] = [0, 0]
  const onReport = (result: SeedResult): boolean => {
    for (const name of result.used) seen.add(name)
    if (result.failure === '') passed++
    else failed++
    if (result.failure !== '') console.log(`FAILED ${describe(result, bug)}`)
    if ((passed + failed) % PROGRESS_SEEDS === 0) console.error(`${passed} passed so far`)
    return failed < MAX_FAILURES && performance.now() < endMs
  }
  await runRanges(WORKER, bug, { ...options, rangeSeeds: 1, onReport })
  // It loads product code, which `--seed` must leave to the simulation's loader.
  const missing = checksCoverage
    ? (await import('./coverage.ts')).uncovered(seen, options.from)
    : []
  for (const name of missing)
    console.log(`${name} is neither generated nor excluded in coverage.ts`)
  console.log(`${passed + failed} of ${options.seeds} sequences, ${failed} failed`)
  return failed + missing.length === 0
}

function describe({ seed, failure, script }: SeedResult, bug: string): string {
  const mutate = bug && ` --mutate ${bug}`
  return `seed ${seed}: ${failure}\n  npm run sim:model --${mutate} --script '${script.join('; ')}'`
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '200' },
      from: { type: 'string', default: '1' },
      minutes: { type: 'string', default: '60000' },
      seed: { type: 'string' },
      script: { type: 'string' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      mutate: { type: 'string', default: '' },
      part: { type: 'string', default: '1/1' },
      coverage: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(HELP)
    return true
  }
  const options: Options = {
    from: wholeNumber('from', values.seed ?? values.from, 0, 2 ** 31),
    seeds: wholeNumber('seeds', values.seeds, 1, 2 ** 31),
    minutes: wholeNumber('minutes', values.minutes, 1, 60_000),
    jobs: wholeNumber('jobs', values.jobs, 1, 256),
  }
  if (values.mutate === 'all') {
    const { huntBugs } = await import('../../bugs/runner.ts')
    const skip = options.from > 1 ? options.from - 1 : undefined
    return huntBugs(bugsOf('model'), { jobs: options.jobs, part: values.part, skip })
  }
  if ((values.seed ?? values.script) === undefined) {
    return runSeeds(options, values.mutate, values.coverage)
  }
  const { runScript, scriptOf } = await loadModel(values.mutate)
  const failure = await runScript(values.script?.split(';') ?? scriptOf(options.from), console.log)
  console.log(failure && `FAILED: ${failure}`)
  return failure === ''
}

enlargeHeaps()
try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`)
  process.exitCode = 2
}
