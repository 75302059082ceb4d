/**
 * Finds edits that no longer fit the code, without running it. A run would not do: a broker turns a
 * ReferenceError into an error response, and the oracle then fails for the wrong reason.
 */
import { existsSync, readFileSync } from 'node:fs'
import { transform } from 'esbuild'
import type { Bug } from './bug.ts'
import { withBugs } from './plant.ts'

const ROOT = new URL('../../', import.meta.url)
const KEYWORDS = `await break case catch class const continue debugger default delete do else enum
  export extends false finally for function if import in instanceof new null return super switch
  this throw true try typeof var void while with yield`.split(/\s+/)

/** Why these bugs cannot be planted together; undefined if they can. */
export async function staleness(...bugs: Bug[]): Promise<string | undefined> {
  const lost = bugs.find(({ test }) => test && !existsSync(new URL(test[0], ROOT)))
  if (lost !== undefined) return `${lost.test?.[0]} does not exist`
  const edits = bugs.flatMap((bug) => bug.edits)
  try {
    for (const [file, own] of Map.groupBy(edits, ([path]) => path)) {
      const source = withBugs(file, readFileSync(new URL(file, ROOT), 'utf8'), bugs)
      const name = await undefinedName(file, source, own.flatMap(([, ...texts]) => texts).join(' '))
      if (name !== undefined) return `${file} does not define ${name}`
    }
  } catch (error) {
    return (error as Error).message
  }
  return undefined
}

/** A word of `text` that the source uses without declaring it. @throws Error for wrong syntax */
async function undefinedName(
  file: string,
  source: string,
  text: string,
): Promise<string | undefined> {
  const words: string[] = text.match(/\b[a-z_]\w*/gi) ?? []
  const names = words.filter((word) => !(word in globalThis || KEYWORDS.includes(word)))
  // esbuild replaces a name only where no scope declares it.
  const define = Object.fromEntries(names.map((name) => [name, `$undefined_${name}`]))
  const { code } = await transform(source, { loader: 'ts', sourcefile: file, define })
  return /\$undefined_(\w+)/.exec(code)?.[1]
}
