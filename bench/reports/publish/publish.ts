/**
 * `npm run bench -- publish`: measures what is missing, and writes the pages when nothing is.
 * Invariant: the pages of this checkout get only full rounds, of committed code on an idle machine.
 */

import { execFileSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { diskUsage } from '@ringledger/io'
import { jarsOf } from '../../../test/harness/proxy.ts'
import { ROOT } from '../../../test/support/run-command.ts'
import { number, UsageError } from '../../arguments.ts'
import { flowClassPath } from '../../load/applications/java-clients.ts'
import { PROTOCOLS } from '../../load/kinds/cells.ts'
import { apacheClassPath, goProgram } from '../../scenarios/peers/programs.ts'
import { undisturbed, untilIdle } from '../other-load.ts'
import { machine } from '../report.ts'
import { WRITTEN_PATHS, writePages } from './pages.ts'
import { plan } from './plan.ts'
import {
  type Conditions,
  type Measurement,
  readResults,
  withoutFailedSystems,
  writeResults,
} from './results.ts'
import { measureSlice, remainingSeconds } from './sessions.ts'

const HELP = `Measures every published result, and writes docs/performance.md, the section
"Performance" of both READMEs, and their charts. It needs Linux, java, mvn and go, an idle machine
and no uncommitted changes.

usage: npm run bench -- publish [options]

Each finished measurement is recorded in tmp/published.json, and the next run continues there, at
the same commit on the same host. The exit code is 3 while measurements are missing. If other
programs are busy before or during a measurement, it is not recorded, and the exit code is 2.

  --minutes <n>     begins no measurement that would end after this time, by its estimate
  --plan            only shows what is missing, and how long it takes
  --retry-failed    repeats all measurements of another system that has failed one
  --smoke <copy>    one short round on any machine, written into this copy of the checkout
  --help            shows this text
`

const OPTIONS = {
  minutes: { type: 'string' },
  plan: { type: 'boolean', default: false },
  'retry-failed': { type: 'boolean', default: false },
  smoke: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const
const FULL = { rounds: 3, seconds: 10, quick: false }
const SMOKE = { rounds: 1, seconds: 0.5, quick: true }
const INCOMPLETE = 3

const say = (line: string): void => void process.stdout.write(`${line}\n`)

export async function publish(args: readonly string[]): Promise<number> {
  const { options, limitSeconds, root } = readOptions(args)
  if (options.help) {
    say(HELP.trimEnd())
    return 0
  }
  const conditions = conditionsNow(options.smoke === undefined ? FULL : SMOKE)
  const path = join(root, 'tmp/published.json')
  const recorded = readResults(path, conditions).measurements
  const measurements = options['retry-failed'] ? withoutFailedSystems(recorded) : recorded
  const [sessions, progress] = [plan(conditions), { rounds: conditions.rounds, measurements }]
  const left = (): number[] => sessions.map((session) => remainingSeconds(session, progress))
  const leftText = (): string => `about ${minutesOf(left().reduce((sum, one) => sum + one))} remain`
  if (options.plan) {
    for (const [at, seconds] of left().entries())
      say(`${sessions[at]?.system}: ${minutesOf(seconds)}`)
  }
  say(leftText())
  if (options.plan) return 0
  // Built first, so that a missing tool is noticed at once and no build disturbs a measurement.
  apacheClassPath('5.5.0')
  goProgram('nats')
  jarsOf('proxy')
  for (const protocol of PROTOCOLS) flowClassPath(protocol)
  const startMs = performance.now()
  await measureSlice(sessions, {
    ...progress,
    limitSeconds,
    elapsedSeconds: () => (performance.now() - startMs) / 1000,
    freeBytes: () => diskUsage(conditions.directory).freeBytes,
    beforeStart: async ({ system }) => {
      if (!conditions.quick) await untilIdle()
      say(`${system}: starting`)
    },
    guard: conditions.quick ? (measure) => measure() : undisturbed,
    onMeasured: (measurement) => {
      checkUnchanged(conditions)
      writeResults(path, { conditions, measurements })
      say(`  ${Math.round((performance.now() - startMs) / 1000)} s: ${describe(measurement)}`)
    },
  })
  if (left().some((seconds) => seconds > 0)) {
    say(`${leftText()}; run the command again to continue`)
    return INCOMPLETE
  }
  writePages(root, { conditions, measurements })
  for (const failed of measurements.filter(({ error }) => error !== undefined)) {
    say(`published as failed (see --retry-failed): ${failed.system}, ${describe(failed)}`)
  }
  say(`wrote ${WRITTEN_PATHS.join(', ')} in ${root}`)
  return 0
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

/** @throws UsageError when the commit does not describe the code that would be measured */
function conditionsNow(effort: typeof FULL): Conditions {
  const changes = git(
    'status',
    '--porcelain',
    '--',
    '.',
    ...WRITTEN_PATHS.map((path) => `:!${path}`),
  )
  if (changes !== '' && !effort.quick)
    throw new UsageError(`commit or undo these changes first:\n${changes}`)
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
    directory,
    ...effort,
  }
}

/** Brokers are started from the sources, which may have changed during the run. */
function checkUnchanged(conditions: Conditions): void {
  const { commit } = conditionsNow(conditions)
  if (commit === conditions.commit) return
  throw new UsageError(
    `the checkout has moved from ${conditions.commit} to ${commit} during the run`,
  )
}

function describe({ name, round, error }: Measurement): string {
  return `${name}, round ${round}${error === undefined ? '' : `: ${error}`}`
}

function minutesOf(seconds: number): string {
  return `${(seconds / 60).toFixed(1)} minutes`
}
