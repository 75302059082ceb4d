/** Runs the script of a seed, and shrinks it if it fails. */
import { requestName } from '@ringledger/protocol'
import { kindOf } from '../model/shrink.ts'
import { scriptOf } from './generate.ts'
import { readFields } from './read-fields.ts'
import { codeOf, SUPPORTED_REQUESTS } from './remoting-requests.ts'
import { runScript } from './sequence.ts'
import { fieldsOf } from './template.ts'

export { runScript, scriptOf }

export interface SeedResult {
  readonly seed: number
  /** Empty if every promise held. */
  readonly failure: string
  readonly script: readonly string[]
}

/** The templates have these in `header`. */
const SIGNATURE_FIELDS: readonly string[] = ['AccessKey', 'Signature']
const MAX_SHRINKING_RUNS = 40

export async function runSeed(seed: number, shrinks: boolean): Promise<SeedResult> {
  const script = scriptOf(seed)
  readFields.clear()
  const failures = await runScript(script)
  const [first] = failures
  if (first === undefined || !shrinks) {
    const distinct = Map.groupBy(failures, kindOf)
      .values()
      .map(([one]) => one)
    return { seed, script: [], failure: [...distinct, ...uncoveredFields()].join('\n') }
  }
  return { seed, ...(await shrink(script, first)) }
}

export function uncoveredFields(): string[] {
  return [...readFields].flatMap(([code, names]) => {
    const kinds = SUPPORTED_REQUESTS.filter((kind) => codeOf(kind) === code)
    const paths = new Set(
      kinds.flatMap(({ template }) => fieldsOf(template)).map(({ path }) => path),
    )
    const missing = [...names].filter(
      (name) => !paths.has(`ext/${name}`) && !SIGNATURE_FIELDS.includes(name),
    )
    if (kinds.length === 0 || missing.length === 0) return []
    return `${requestName(code)} lacks ${missing.join(' ')} in test/sim/values/remoting-requests.ts`
  })
}

/** Few of the many requests matter, so it removes halves of them, and then ever smaller parts. */
async function shrink(whole: readonly string[], first: string) {
  let best = { script: whole, failure: first }
  let runs = 0
  const keeps = async (script: readonly string[]): Promise<boolean> => {
    if (runs++ >= MAX_SHRINKING_RUNS) return false
    const failure = (await runScript(script)).find((one) => kindOf(one) === kindOf(first))
    if (failure !== undefined) best = { script, failure }
    return failure !== undefined
  }
  const isDrawn = (line: string): boolean => /^(ask|store) /.test(line)
  const without = (lines: readonly string[]): string[] =>
    best.script.filter((line) => !lines.includes(line))
  const named = whole.filter((line) => isDrawn(line) && first.includes(line))
  if (named.length > 0 && (await keeps([whole[0] as string, ...named]))) return best
  for (let size = whole.length >> 1; size > 0; size >>= 1) {
    const drawn = best.script.filter(isDrawn)
    for (let at = 0; at < drawn.length && size < drawn.length; at += size) {
      await keeps(without(drawn.slice(at, at + size)))
    }
  }
  return best
}
