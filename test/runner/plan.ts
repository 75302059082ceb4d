/** Reads the command line, and decides what runs. */
import { parseArgs } from 'node:util'
import { changedSince } from './changes.ts'
import { allTestFiles, kindOf, selectedFiles } from './files.ts'
import {
  FIXED_SUITES,
  filesOf,
  GATE,
  isQuick,
  QUICK_PROGRAMS,
  RELEASE_SUITES,
  requiredBy,
  SUITES,
  type Suite,
} from './suites.ts'

export const USAGE: string = `npm test -- [options] [PACKAGE|FOLDER|FILE...]

  --suite NAME   may be repeated. \`fixed\` stands for: ${namesOf(FIXED_SUITES)}
                 and \`release\` for: ${namesOf(RELEASE_SUITES)}
  --required     the gate, and the suites that your change requires
  --since REF    with --required: the commit before your change (origin/main)
  --all          the fixed set, then the release stage
  --only TEXT    the files and programs of the suites whose name contains this; may be repeated
  --minutes M    starts nothing new after this time, and fails if anything is left
  --unit         only the unit tests
  --list         prints what would run
  --record       writes the measured costs to test/runner/costs.tsv
  --watch        repeats the given tests on every change
`

export interface Stage {
  readonly name: string
  readonly files: readonly string[]
  readonly programs: readonly string[]
}

export interface Plan {
  readonly stages: readonly Stage[]
  /** Which real clients to fetch meanwhile (`test/fetch-tools.ts`). */
  readonly tools: 'few' | 'gate' | 'fixed' | 'all' | undefined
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
      only: { type: 'string', multiple: true, default: [] },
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
    ...(values.all ? SUITES : []),
    ...(values.required ? [GATE, ...requiredBy(changedSince(values.since))] : []),
    ...values.suite.flatMap(suitesNamed),
  ])
  const { only } = values
  if (suites.size + only.length === 0) {
    return { ...withoutSuites(positionals, values.unit), minutes, mode }
  }
  if (positionals.length > 0 || values.unit) throw new Error('select either suites or files')
  const selected = suites.size > 0 ? [...suites] : SUITES
  const stages = selected.map((suite) => {
    return { name: suite.name, files: filesOf(suite), programs: suite.programs }
  })
  const common = { hasSuites: true, minutes, mode } as const
  // A single test fetches what it needs.
  if (only.length > 0) return { ...common, stages: narrowed(stages, only), tools: undefined }
  return { ...common, stages, tools: toolsOf(selected) }
}

function toolsOf(suites: readonly Suite[]): Plan['tools'] {
  if (suites.every((suite) => suite === GATE)) return 'gate'
  return suites.every((suite) => FIXED_SUITES.includes(suite)) ? 'fixed' : 'all'
}

function narrowed(stages: readonly Stage[], texts: readonly string[]): Stage[] {
  const names = stages.flatMap(({ files, programs }) => [...files, ...programs])
  const wanted = texts.flatMap((text) => {
    // A whole command line may be the beginning of another.
    const found = names.includes(text) ? [text] : names.filter((name) => name.includes(text))
    if (found.length === 0) throw new Error(`no file or program matches ${text}`)
    return found
  })
  const pick = (some: readonly string[]): string[] => some.filter((name) => wanted.includes(name))
  return stages
    .map(({ name, files, programs }) => ({ name, files: pick(files), programs: pick(programs) }))
    .filter(({ files, programs }) => files.length + programs.length > 0)
}

function withoutSuites(words: readonly string[], isUnit: boolean): Omit<Plan, 'minutes' | 'mode'> {
  const isOwnChoice = words.length > 0 || isUnit
  const found = words.length > 0 ? [...new Set(words.flatMap(selectedFiles))] : allTestFiles()
  const files = found.filter((file) =>
    isUnit ? kindOf(file) === 'unit' : isOwnChoice || isQuick(file),
  )
  const programs = isOwnChoice ? [] : QUICK_PROGRAMS
  const stages = [{ name: 'tests', files, programs }]
  return { stages, tools: isOwnChoice ? undefined : 'few', hasSuites: false }
}

function suitesNamed(name: string): readonly Suite[] {
  if (name === 'fixed') return FIXED_SUITES
  if (name === 'release') return RELEASE_SUITES
  const suite = SUITES.find((one) => one.name === name)
  if (suite === undefined) throw new Error(`there is no suite ${name}`)
  return [suite]
}

function namesOf(suites: readonly Suite[]): string {
  return suites.map(({ name }) => name).join(', ')
}
