/**
 * `npm run bench -- publish`: measures what is missing, and writes the pages when nothing is.
 * Invariant: the pages of this checkout get only full rounds, of committed code on an idle machine.
 */

import { execFileSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { inspect, parseArgs } from 'node:util'
import { diskUsage } from '@ringledger/io'
import { jarsOf } from '../../../test/harness/proxy.ts'
import { LAYOUT_VARIABLE } from '../../../test/harness/thread-layout.ts'
import { ROOT } from '../../../test/support/run-command.ts'
import { number, UsageError } from '../../arguments.ts'
import { flowClassPath } from '../../load/applications/java-clients.ts'
import jobQueues from '../../scenarios/peers/job-queues/package.json' with { type: 'json' }
import { serverVersions } from '../../scenarios/peers/job-queues/servers.ts'
import {
  apacheClassPath,
  elasticMqClassPath,
  goProgram,
  nodeModules,
} from '../../scenarios/peers/programs.ts'
import { undisturbed, untilIdle } from '../other-load.ts'
import { machine } from '../report.ts'
import { Figures } from './figures.ts'
import { checkPublishable, WRITTEN_PATHS, writePages } from './pages.ts'
import { plan } from './plan.ts'
import {
  type Conditions,
  type Measurement,
  PUBLISHED_FILE,
  type Results,
  readResults,
  withoutFailedSystems,
  writeResults,
} from './results.ts'
import { completeOf, measureSlice, remainingSeconds, type Session } from './sessions.ts'
import { watched } from './watchdog.ts'

const HELP = `Measures every published result, and writes docs/performance.md, the sizing guide, the
section "Performance" of both READMEs, and their charts. It needs Linux, root, java, mvn, go, gcc,
nftables, redis-server and postgresql, an idle machine and no uncommitted changes of code.

usage: npm run bench -- publish [options]

Each finished measurement is recorded in tmp/published.json, and the next run continues there, with
the same code on the same host. A measurement that fails, or that other programs disturb, stays
missing while the others continue. The exit code is 3 while measurements are missing.

  --minutes <n>     begins no measurement that would end after this time, by its estimate
  --only <text>     measures only the systems whose names contain the text; can be repeated
  --plan            only shows what is missing, and how long it takes
  --retry-failed    repeats all measurements of another system that has failed one
  --incomplete      measures nothing, and writes the pages with empty cells for what is missing
  --rewrite         measures nothing, and writes the pages from ${PUBLISHED_FILE}
  --smoke <copy>    one short round on any machine, written into this copy of the checkout
  --help            shows this text
`

const OPTIONS = {
  minutes: { type: 'string' },
  only: { type: 'string', multiple: true },
  plan: { type: 'boolean', default: false },
  'retry-failed': { type: 'boolean', default: false },
  incomplete: { type: 'boolean', default: false },
  rewrite: { type: 'boolean', default: false },
  smoke: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const
const FULL = { rounds: 3, seconds: 5, quick: false }
const SMOKE = { rounds: 1, seconds: 0.5, quick: true }
const INCOMPLETE = 3
const DISTURBED_ATTEMPTS = 3
/** For git: all but the texts, which do not influence a measurement. */
const CODE = [
  '--',
  '.',
  ...['docs', '*.md', 'bench/reports/publish/templates', PUBLISHED_FILE].map((path) => `:!${path}`),
]

const say = (line: string): void => void process.stdout.write(`${line}\n`)

export async function publish(args: readonly string[]): Promise<number> {
  const { options, limitSeconds, root } = readOptions(args)
  if (options.help) {
    say(HELP.trimEnd())
    return 0
  }
  if (options.rewrite) return write(root)
  const path = join(root, 'tmp/published.json')
  const now = conditionsNow(options.smoke === undefined ? FULL : SMOKE)
  const hasSameCode = (commit: string): boolean => now.quick || changesSince(commit) === ''
  const { conditions, measurements: recorded } = readResults(path, now, hasSameCode)
  const measurements = options['retry-failed'] ? withoutFailedSystems(recorded) : recorded
  const [sessions, progress] = [plan(conditions), { rounds: conditions.rounds, measurements }]
  const missing = (): Session[] => sessions.filter((one) => remainingSeconds(one, progress) > 0)
  const sayMissing = (): void => {
    const left = missing().map((one) => remainingSeconds(one, progress))
    for (const [at, { system }] of missing().entries())
      say(`${system}: ${minutesOf(left[at] ?? 0)}`)
    say(`about ${minutesOf(left.reduce((sum, one) => sum + one, 0))} remain`)
  }
  sayMissing()
  if (options.plan) return 0
  checkCommitted(conditions)
  if (!options.incomplete && missing().length > 0) {
    const chosen = chosenOf(sessions, options.only)
    await measure(chosen, { conditions, measurements }, path, limitSeconds)
    if (missing().length > 0) {
      sayMissing()
      say('run the command again to continue, or with --incomplete to publish without these')
      return INCOMPLETE
    }
  }
  const complete = completeOf(sessions, progress)
  checkPublishable(new Figures({ measurements: complete }))
  // The host's name only keeps the results of two hosts apart, and is not published.
  const published = { conditions: { ...conditions, hostName: '' }, measurements: complete }
  writeResults(join(root, PUBLISHED_FILE), published)
  for (const failed of complete.filter(({ error }) => error !== undefined)) {
    say(`published as failed (see --retry-failed): ${failed.system}, ${describe(failed)}`)
  }
  return write(root)
}

function write(root: string): number {
  writePages(root)
  say(`wrote ${WRITTEN_PATHS.join(', ')} from ${PUBLISHED_FILE} in ${root}`)
  return 0
}

function chosenOf(sessions: readonly Session[], texts: readonly string[] = ['']): Session[] {
  const unknown = texts.find((text) => !sessions.some(({ system }) => system.includes(text)))
  if (unknown !== undefined) throw new UsageError(`--only ${unknown}: --plan shows the names`)
  return sessions.filter(({ system }) => texts.some((text) => system.includes(text)))
}

async function measure(
  sessions: readonly Session[],
  results: Results,
  path: string,
  limitSeconds: number,
): Promise<void> {
  const { conditions, measurements } = results
  buildPeers()
  // The page states this layout for every broker whose settings name no other.
  process.env[LAYOUT_VARIABLE] = 'folded'
  const startMs = performance.now()
  const elapsedSeconds = (): number => (performance.now() - startMs) / 1000
  const sayAt = (line: string): void => say(`${Math.round(elapsedSeconds())} s: ${line}`)
  await measureSlice(sessions, {
    rounds: conditions.rounds,
    measurements,
    limitSeconds,
    elapsedSeconds,
    freeBytes: () => diskUsage(conditions.directory).freeBytes,
    beforeStart: async ({ system }) => {
      if (!conditions.quick) await untilIdle()
      sayAt(`starting ${system}`)
    },
    guard: conditions.quick ? (measure) => measure() : untilUndisturbed,
    watch: watched,
    onMeasured: (measurement) => {
      // Brokers are started from the sources, which may have changed during the run.
      checkCommitted(conditions)
      writeResults(path, results)
      sayAt(`  ${describe(measurement)}`)
    },
    onProblem: (what, error) => sayAt(`MISSING: ${what}: ${inspect(error)}`),
  })
}

/** Comes first, so that a missing tool is noticed at once and no build disturbs a measurement. */
function buildPeers(): void {
  apacheClassPath('5.5.0')
  elasticMqClassPath()
  goProgram('nats')
  jarsOf('proxy')
  flowClassPath('grpc')
  nodeModules('node-clients')
  nodeModules('job-queues')
}

/** Repeats a disturbed round at once, because a new start would repeat the warm-ups. */
async function untilUndisturbed<Result>(measure: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await undisturbed(measure)
    } catch (error) {
      if (!(error instanceof UsageError) || attempt === DISTURBED_ATTEMPTS) throw error
      say('other programs were busy, so the round is repeated')
    }
  }
}

function readOptions(args: readonly string[]) {
  try {
    const { values: options } = parseArgs({ args: [...args], options: OPTIONS })
    const { minutes, smoke } = options
    const root = realpathSync(smoke ?? ROOT)
    if (
      smoke !== undefined &&
      (root === realpathSync(ROOT) || !existsSync(join(root, 'docs/images')))
    ) {
      throw new Error(`--smoke ${smoke}: it must be a copy of this checkout`)
    }
    const limitSeconds = minutes === undefined ? Infinity : 60 * number('minutes', minutes, 0)
    return { options, limitSeconds, root }
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trimEnd()
}

function conditionsNow(effort: typeof FULL): Conditions {
  const { processor, cores, memoryGib, kernel, node, directory } = machine()
  const commit = git('rev-parse', '--short=8', 'HEAD')
  return {
    commit,
    hostName: hostname(),
    processor,
    cores,
    memoryGib,
    kernel,
    node,
    ...serverVersions(),
    bullmq: jobQueues.dependencies.bullmq,
    pgBoss: jobQueues.dependencies['pg-boss'],
    directory,
    ...effort,
  }
}

/** The files of code in which this checkout differs from the commit. */
function changesSince(commit: string): string {
  const untracked = git('ls-files', '--others', '--exclude-standard', ...CODE)
  return `${git('diff', '--name-only', commit, ...CODE)}\n${untracked}`.trim()
}

/** @throws UsageError when the commit does not describe the code that is measured */
function checkCommitted({ commit, quick }: Conditions): void {
  const changes = quick ? '' : changesSince(commit)
  if (changes !== '') throw new UsageError(`the code differs from commit ${commit} in:\n${changes}`)
}

function describe({ name, round, error }: Measurement): string {
  return `${name}, round ${round}${error === undefined ? '' : `: ${error}`}`
}

function minutesOf(seconds: number): string {
  return `${(seconds / 60).toFixed(1)} minutes`
}
