/**
 * Reports the lines of consensus, io and the engine's core that no seed reaches. Each must be an
 * assertion, or have a reason in unreached.ts. It uses V8's block coverage, in this thread.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { type Profiler, Session } from 'node:inspector/promises'
import type { SimArguments } from './seeds.ts'
import { UNREACHED } from './unreached.ts'

const ROOT = new URL('../../', import.meta.url)
const FOLDERS = ['packages/consensus/src', 'packages/io/src', 'packages/engine/src/core']
const IS_TEST_CODE = /(\.test|-fake)\.ts$/
/** Comments, and what only closes or continues a statement. */
const IS_NO_CODE = /^(\/[/*]|\*|[\s)\]},;]*$|\} (else|catch|finally)\b[^;]*\{$)/
const IS_ASSERTION = /^(assert\(|unreachable\(|default:$)/

/** Consecutive lines that never ran. */
export interface Gap {
  readonly file: string
  readonly line: number
  /** The function around it; empty for a file that is never loaded. */
  readonly within: string
  readonly lines: string[]
}

export interface FileCoverage {
  readonly file: string
  readonly codeLines: number
  readonly gaps: Gap[]
}

/** What `run`, which must load the code itself, reaches of the sources in `folders`. */
export async function measureCoverage(
  folders: readonly string[],
  run: () => Promise<void>,
): Promise<FileCoverage[]> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  // Without counts, V8 would not optimize the code, and a seed would take much longer.
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  await run()
  const { result } = await session.post('Profiler.takePreciseCoverage')
  const scripts = new Map(result.map((script) => [script.url, script.functions]))
  return folders.flatMap(sourcesIn).map((file) => ({
    file,
    codeLines: linesOf(file).filter(isCode).length,
    gaps: gapsOf(file, scripts.get(new URL(file, ROOT).href)),
  }))
}

/** Resolves with true if every seed passes and every gap is explained. */
export async function checkCoverage(options: SimArguments): Promise<boolean> {
  const files = await measureCoverage(FOLDERS, () => runSeeds(options))
  const codeLines = files.reduce((sum, file) => sum + file.codeLines, 0)
  return report(
    files.flatMap(({ gaps }) => gaps),
    codeLines,
  )
}

async function runSeeds(options: SimArguments): Promise<void> {
  const { FIRST_WITNESS_SEED, settingsOf } = await import('./settings.ts')
  const { SimMemory, World } = await import('./world.ts')
  const memory = new SimMemory()
  for (let seed = options.from; seed < options.from + options.seeds; seed++) {
    const withWitnesses = seed % 5 === 0 ? FIRST_WITNESS_SEED : 0
    const settings = settingsOf(seed + withWitnesses, options.ticks, options.members)
    const { failure } = await new World(settings, memory).run()
    if (failure !== '') throw new Error(`seed ${settings.seed} failed: ${failure}`)
    if (seed % 50 === 0) process.stderr.write(`seed ${seed}\n`)
  }
}

function sourcesIn(folder: string): string[] {
  return readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !IS_TEST_CODE.test(name))
    .map((name) => `${folder}/${name}`)
    .sort()
}

function linesOf(file: string): string[] {
  return readFileSync(new URL(file, ROOT), 'utf8').split('\n')
}

function isCode(line: string): boolean {
  return !IS_NO_CODE.test(line.trim())
}

/** A line counts as reached if the statement with which it begins has run. */
function gapsOf(file: string, functions: Profiler.FunctionCoverage[] | undefined): Gap[] {
  const lines = linesOf(file)
  if (functions === undefined) {
    const runs = lines.some((line) => /^(export )?(async )?(function|class|const)\b/.test(line))
    return runs ? [{ file, line: 1, within: '', lines: lines.filter(isCode) }] : []
  }
  const sizeChars = lines.reduce((sum, line) => sum + line.length + 1, 0)
  const isReached = new Uint8Array(sizeChars)
  const owners: string[] = new Array(sizeChars).fill('')
  // V8 lists outer ranges before inner ones.
  for (const { functionName, ranges } of functions) {
    for (const { startOffset, endOffset, count } of ranges) {
      isReached.fill(count > 0 ? 1 : 0, startOffset, endOffset)
    }
    const { startOffset, endOffset } = ranges[0] as Profiler.CoverageRange
    if (functionName !== '') owners.fill(functionName, startOffset, endOffset)
  }
  const gaps: Gap[] = []
  let open: Gap | undefined
  let offset = 0
  for (const [at, line] of lines.entries()) {
    const start = offset + line.length - line.trimStart().length
    offset += line.length + 1
    if (!isCode(line)) continue
    const within = owners[start] as string
    if (isReached[start] === 1 || open?.within !== within) open = undefined
    if (isReached[start] === 1) continue
    if (open === undefined) gaps.push((open = { file, line: at + 1, within, lines: [] }))
    open.lines.push(line.trim())
  }
  return gaps
}

function reasonOf({ file, within, lines }: Gap): string | undefined {
  if (lines.every((line) => IS_ASSERTION.test(line))) return 'an assertion'
  const name = within.replace(/^[gs]et /, '')
  const applies = (place: string): boolean => {
    const [path = '', ...names] = place.split(' ')
    return file.startsWith(`packages/${path}`) && (names.length === 0 || names.includes(name))
  }
  return UNREACHED.find(({ places }) => places.some(applies))?.reason
}

function report(gaps: readonly Gap[], codeLines: number): boolean {
  const write = (line: string): boolean => process.stdout.write(`${line}\n`)
  const count = (some: readonly Gap[]): number => some.reduce((sum, g) => sum + g.lines.length, 0)
  const byReason = Map.groupBy(gaps, reasonOf)
  for (const [reason, some] of byReason) {
    write(`\n${reason ?? 'WITHOUT A REASON'}: ${count(some)} lines`)
    for (const { file, line, within, lines } of some) {
      write(`  ${file}:${line} ${within || '(whole file)'}, ${lines.length}: ${lines[0]}`)
    }
  }
  const unexplained = count(byReason.get(undefined) ?? [])
  write(`\n${count(gaps)} of ${codeLines} lines never ran, ${unexplained} of them without a reason`)
  return unexplained === 0
}
