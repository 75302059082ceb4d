/**
 * Puts bugs into the code that this thread loads from now on. Brokers take seconds to load and warm
 * up, so their bugs are behind a switch, and one thread tries one after another.
 */
import { edited, rewriteSources, type SourceEdit } from '../support/source-edits.ts'
import type { Bug } from './bug.ts'

let activeId: string | undefined

export function hasSwitch({ oracle }: Bug): boolean {
  return oracle === 'broker'
}

/** Switches this bug on and all others off. */
export function activate(id: string | undefined): void {
  activeId = id
}

/** Called by the edited files. */
export function isActiveBug(id: string): boolean {
  return id === activeId
}

/** The first bug is active. There can be several only if they have switches. */
export function plant(...bugs: Bug[]): void {
  activate(bugs[0]?.id)
  rewriteSources((file, source) => withBugs(file, source, bugs))
}

/** @throws Error when a text is not there exactly once */
export function withBugs(file: string, source: string, bugs: readonly Bug[]): string {
  const own = bugs.filter(({ edits }) => edits.some(([path]) => path === file))
  const changed = edited(file, source, own.flatMap(editsOf))
  if (!own.some(hasSwitch)) return changed
  const imported = `import { isActiveBug } from '${import.meta.url}'`
  return `${changed}\n${imported}\nfunction either(value) { return value }\n`
}

function editsOf(bug: Bug): readonly SourceEdit[] {
  if (!hasSwitch(bug)) return bug.edits
  // No parenthesis in front: at the start of a line it would continue the line before.
  return bug.edits.map(([file, find, replace]) => {
    return [file, find, `either(isActiveBug('${bug.id}') ? ${replace} : ${find})`]
  })
}
