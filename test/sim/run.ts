/**
 * `npm run sim`: runs the simulation over many seeds, or one with its trace, or the check that
 * deliberate bugs are found. Exit code 0: all promises held (or all bugs were found).
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { bugsOf } from '../bugs/registry.ts'
import { checkCoverage } from './coverage.ts'
import { enlargeHeaps } from './jobs.ts'
import { DEFAULT_TICKS, wholeNumber } from './options.ts'
import { replay, runSeeds, type SimArguments } from './seeds.ts'

const HELP = `npm run sim -- [options]: whole groups of nodes in a world made from a seed

  --seeds N      seeds to run (200)
  --from S       the first of them (1)
  --minutes M    begins no more of them after this time (60000)
  --seed S       one seed, with the trace of everything that happens
  --ticks T      ticks of 25 ms that a run lasts at least (10000)
  --members M    nodes in the group (1 to 5; the seed chooses)
  --jobs J       threads (as many as there are cores)
  --json         the result as JSON; with --seed without the trace
  --mutate NAME  with this planted bug; "all": the same as npm run bugs -- log
  --coverage     lists the lines of consensus, io and engine/src/core that these seeds never reach
  --help

A failure says how to replay it. docs/simulation.md says what is simulated.
`

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '200' },
      from: { type: 'string', default: '1' },
      minutes: { type: 'string', default: '60000' },
      seed: { type: 'string' },
      ticks: { type: 'string', default: String(DEFAULT_TICKS) },
      members: { type: 'string' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      json: { type: 'boolean', default: false },
      mutate: { type: 'string', default: '' },
      coverage: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(HELP)
    return true
  }
  const options: SimArguments = {
    from: wholeNumber('from', values.seed ?? values.from, 0, 2 ** 31),
    seeds: wholeNumber('seeds', values.seeds, 1, 2 ** 31),
    minutes: wholeNumber('minutes', values.minutes, 1, 60_000),
    ticks: wholeNumber('ticks', values.ticks, 1, 1_000_000),
    members:
      values.members === undefined ? undefined : wholeNumber('members', values.members, 1, 5),
    jobs: wholeNumber('jobs', values.jobs, 1, 256),
    json: values.json,
    mutation: values.mutate,
  }
  if (values.seed !== undefined) return replay(options)
  if (values.coverage) return checkCoverage(options)
  if (values.mutate !== 'all') return runSeeds(options)
  const { huntBugs } = await import('../bugs/runner.ts')
  const { jobs, json, ticks, members } = options
  return huntBugs(bugsOf('log'), { jobs, json, log: { ticks, members } })
}

enlargeHeaps()
try {
  process.exitCode = (await main()) ? 0 : 1
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`)
  process.exitCode = 2
}
