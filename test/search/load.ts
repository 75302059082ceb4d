/**
 * Loads the shipped core so that its state can be copied and compared: `#name` becomes `$name`,
 * which changes nothing but visibility. A planted bug is applied in the same pass. Must be called
 * before anything of the core is imported.
 */
import { edited, rewriteSources } from '../support/planted-bugs.ts'
import { CORE, type PlantedBug } from './bugs.ts'

export function openCore(bug: PlantedBug | undefined): void {
  rewriteSources((file, source) => {
    if (!file.startsWith(CORE)) return source
    return edited(file, source, bug?.edits ?? []).replace(/#(?=[a-z])/g, '$')
  })
}
