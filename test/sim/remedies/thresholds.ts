/** Lets a case lower a threshold of `doctor` that would take too long to reach. */
import { rewriteSources } from '../../support/source-edits.ts'

const NAMES = ['BEHIND_BYTES', 'MAX_NAMED'] as const
/** A use, as opposed to the declaration. */
const USE = new RegExp(`(?<!const )\\b(${NAMES.join('|')})\\b`, 'g')

export type Thresholds = Partial<Record<(typeof NAMES)[number], number>>

/** Those of the case that runs now. */
export const lowered: { thresholds: Thresholds } = { thresholds: {} }

/** Call this before `doctor` is loaded. */
export function makeThresholdsVariable(): void {
  rewriteSources((file, source) => {
    if (!file.includes('/mqadmin/src/doctor/') || source.search(USE) < 0) return source
    const changed = source.replace(USE, '(lowered.thresholds.$1 ?? $1)')
    return `${changed}\nimport { lowered } from '${import.meta.url}'\n`
  })
}
