/**
 * Changes the shipped code while this thread loads it, so that the code needs no switches for
 * tests. A file that was imported earlier stays as it is.
 */
import { registerHooks } from 'node:module'

const ROOT = new URL('../../', import.meta.url).href

/** `file` is a path from the root of the repository. */
export type SourceEdit = readonly [file: string, find: string, replace: string]

/** `rewrite` gets each file below `packages`, with its path from the root of the repository. */
export function rewriteSources(rewrite: (file: string, source: string) => string): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (!url.startsWith(`${ROOT}packages/`) || !url.endsWith('.ts')) return loaded
      const source = Buffer.from(loaded.source as Uint8Array).toString('utf8')
      return { ...loaded, source: rewrite(url.slice(ROOT.length), source) }
    },
  })
}

/** Applies the edits of this file. @throws Error when a text is not there exactly once */
export function edited(file: string, source: string, edits: readonly SourceEdit[]): string {
  let changed = source
  for (const [, find, replace] of edits.filter(([path]) => path === file)) {
    const parts = changed.split(find)
    if (parts.length !== 2) throw new Error(`${file} does not contain exactly once: ${find}`)
    changed = parts.join(replace)
  }
  return changed
}
