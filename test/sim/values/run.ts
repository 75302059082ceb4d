/** `npm run sim:values`: boundary values in every request. Exit code 0: all promises held. */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { enlargeHeaps, runRanges } from '../jobs.ts'
import { wholeNumber } from '../options.ts'
import { loadValues } from './loader.ts'
import type { SeedResult } from './seeds.ts'

const HELP = `npm run sim:values -- [options]: boundary values in every field of every request

  --seeds N        scripts to run (16)
  --from S         the first of them (1)
  --seed S         one script, with a trace
  --script TEXT    the same for these steps, separated by semicolons
  --no-shrink      reports all failures of a seed, instead of a short script for the first
  --jobs J         threads (as many as there are cores)
  --mutate NAME    with this former defect
  --help

docs/simulation.md describes it.
`
const WORKER = new URL('./values.worker.ts', import.meta.url)
const MAX_FAILURES = 10

function describe({ seed, failure, script }: SeedResult, bug: string): string {
  const what = script.length > 0 ? `--script '${script.join('; ')}'` : `--seed ${seed}`
  return `seed ${seed}: ${failure}\n  npm run sim:values --${bug && ` --mutate ${bug}`} ${what}`
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      seeds: { type: 'string', default: '16' },
      from: { type: 'string', default: '1' },
      seed: { type: 'string' },
      script: { type: 'string' },
      shrink: { type: 'boolean', default: true },
      jobs: { type: 'string', default: String(availableParallelism()) },
      mutate: { type: 'string', default: '' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(HELP)
    return true
  }
  const from = wholeNumber('from', values.seed ?? values.from, 0, 2 ** 31)
  if ((values.seed ?? values.script) !== undefined) {
    const { runScript, scriptOf, uncoveredFields } = await loadValues(values.mutate)
    const broken = await runScript(values.script?.split(';') ?? scriptOf(from), console.log)
    const failures = [...broken, ...uncoveredFields()]
    for (const failure of failures) console.log(`FAILED: ${failure}`)
    return failures.length === 0
  }
  const seeds = wholeNumber('seeds', values.seeds, 1, 2 ** 31)
  const jobs = wholeNumber('jobs', values.jobs, 1, 256)
  let [done, failed] = [0, 0]
  const onReport = (result: SeedResult): boolean => {
    done++
    if (result.failure !== '') console.log(`FAILED ${describe(result, values.mutate)}`)
    return result.failure === '' || ++failed < MAX_FAILURES
  }
  const data = { bug: values.mutate, shrinks: values.shrink }
  await runRanges(WORKER, data, { from, seeds, jobs, rangeSeeds: 1, onReport })
  console.log(`${done} of ${seeds} scripts, ${failed} failed`)
  return failed === 0
}

enlargeHeaps()
try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.stack : error}\n`)
  process.exitCode = 2
}
