/**
 * Loads the shipped core so that its state can be copied and compared: `#name` becomes `$name`,
 * which changes nothing but visibility. A planted bug is applied in the same pass. Must be called
 * before anything of the core is imported.
 */
import { registerHooks } from 'node:module'
import type { PlantedBug } from './bugs.ts'

export const CORE_URL = new URL('../../packages/consensus/src/core/', import.meta.url)

/** The source of a core file with the bug in it. Throws if a text is not there exactly once. */
export function plant(bug: PlantedBug, file: string, source: string): string {
  let planted = source
  for (const edit of bug.edits.filter((one) => one.file === file)) {
    const parts = planted.split(edit.find)
    if (parts.length !== 2) throw new Error(`${bug.name}: not once in ${file}: ${edit.find}`)
    planted = parts.join(edit.replace)
  }
  return planted
}

export function openCore(bug: PlantedBug | undefined): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (!url.startsWith(CORE_URL.href)) return loaded
      const shipped = Buffer.from(loaded.source as Uint8Array).toString('utf8')
      const file = url.slice(CORE_URL.href.length)
      const source = bug === undefined ? shipped : plant(bug, file, shipped)
      return { ...loaded, source: source.replace(/#(?=[a-z])/g, '$') }
    },
  })
}
