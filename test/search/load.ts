/**
 * Loads the shipped core so that its state can be copied and compared: `#name` becomes `$name`,
 * which changes nothing but visibility. Must be called after a bug is planted, and
 * before anything of the core is imported.
 */
import { rewriteSources } from '../support/source-edits.ts'

const CORE = 'packages/consensus/src/core/'

export function openCore(): void {
  rewriteSources((file, source) => {
    if (!file.startsWith(CORE)) return source
    return source.replace(/#(?=[a-z])/g, '$')
  })
}
