/** Reads the command line, and decides what runs. */
import { parseArgs } from 'node:util'
import { changedSince, lastChangeOf } from './changes.ts'
import { allTestFiles, kindOf, selectedFiles } from './files.ts'
import { filesOf, GATE, isQuick, QUICK_PROGRAMS, requiredBy, SUITES, type Suite } from './suites.ts'

export const USAGE: string = `npm test -- [options] [PACKAGE|FOLDER|FILE...]

  --suite NAME   a suite; may be repeated: ${[GATE, ...SUITES].map(({ name }) => name).join(', ')}
  --required     the gate, and the suites that your change requires
  --since REF    with --required: the commit before your change (origin/main)
  --all          the gate, then all suites, beginning with those whose paths changed last
  --minutes M    starts nothing new after this time; only the gate must be complete
  --unit         only the unit tests
  --list         prints what would run
  --record       writes the measured costs to test/runner/costs.tsv
  --watch        repeats the given tests on every change
`

export interface Stage {
  readonly name: string
  readonly files: readonly string[]
  readonly programs: readonly string[]
  /** Running out of time is no failure. */
  readonly isOptional: boolean
}

export interface Plan {
  readonly stages: readonly Stage[]
  /** Which real clients to fetch meanwhile (`test/fetch-tools.ts`). */
  readonly tools: 'few' | 'gate' | 'all' | undefined
  /** Clusters run the built package, and in CI no tool may be missing. */
  readonly hasSuites: boolean
  readonly minutes: number
  readonly mode: 'run' | 'record' | 'list' | 'watch' | 'help'
}

const FLAG = { type: 'boolean', default: false } as const

/** @throws Error with what is wrong */
export function planOf(args: readonly string[]): Plan {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      suite: { type: 'string', multiple: true, default: [] },
      since: { type: 'string', default: 'origin/main' },
      minutes: { type: 'string', default: 'Infinity' },
      required: FLAG,
      all: FLAG,
      unit: FLAG,
      list: FLAG,
      record: FLAG,
      watch: FLAG,
      help: FLAG,
    },
  })
  const minutes = Number(values.minutes)
  if (!(minutes >= 0)) throw new Error(`--minutes is a number, not ${values.minutes}`)
  const mode = (['help', 'list', 'watch', 'record'] as const).find((name) => values[name]) ?? 'run'
  if (mode === 'watch' && positionals.length === 0) {
    throw new Error('--watch needs a package, a folder or a file')
  }
  const suites = new Set([
    ...(values.all ? [GATE, ...lastChangedFirst(SUITES)] : []),
    ...(values.required ? [GATE, ...requiredBy(changedSince(values.since))] : []),
    ...values.suite.map(suiteNamed),
  ])
  if (suites.size === 0) return { ...withoutSuites(positionals, values.unit), minutes, mode }
  if (positionals.length > 0 || values.unit) throw new Error('select either suites or files')
  const stages = [...suites].map((suite) => {
    const { name, programs } = suite
    return { name, files: filesOf(suite), programs, isOptional: suite !== GATE }
  })
  const tools = suites.size === 1 && suites.has(GATE) ? 'gate' : 'all'
  return { stages, tools, hasSuites: true, minutes, mode }
}

function withoutSuites(words: readonly string[], isUnit: boolean): Omit<Plan, 'minutes' | 'mode'> {
  const isOwnChoice = words.length > 0 || isUnit
  const found = words.length > 0 ? [...new Set(words.flatMap(selectedFiles))] : allTestFiles()
  const files = found.filter((file) =>
    isUnit ? kindOf(file) === 'unit' : isOwnChoice || isQuick(file),
  )
  const programs = isOwnChoice ? [] : QUICK_PROGRAMS
  const stages = [{ name: 'tests', files, programs, isOptional: false }]
  return { stages, tools: isOwnChoice ? undefined : 'few', hasSuites: false }
}

function suiteNamed(name: string): Suite {
  const suite = [GATE, ...SUITES].find((one) => one.name === name)
  if (suite === undefined) throw new Error(`there is no suite ${name}`)
  return suite
}

export function lastChangedFirst(
  suites: readonly Suite[],
  changeOf: typeof lastChangeOf = lastChangeOf,
): Suite[] {
  const times = new Map(
    suites.map((suite) => [suite, changeOf([...suite.paths, ...filesOf(suite)])]),
  )
  return suites.toSorted((left, right) => times.get(right)! - times.get(left)! || 0)
}
