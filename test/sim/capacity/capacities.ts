/** Lets a test change a capacity of the table of limits, also where the product has copied it. */
import { rewriteSources } from '../../support/source-edits.ts'

const CONSTANT = /\bconst (\w+)(?:: number)? = (LIMITS\.\w+\.capacity)$/gm
const PROPERTY = /^ {2}(\w+): (LIMITS\.\w+\.capacity),$/gm

/** Each copies a capacity again. */
export const copiers: (() => void)[] = []

/** Call this before the product is loaded. */
export function makeCapacitiesVariable(): void {
  rewriteSources((_, source) => {
    const changed = source
      .replace(
        'const MAX_CONNECTIONS = 100_000',
        'const MAX_CONNECTIONS = LIMITS.connections.capacity',
      )
      .replace("capacity: '100,000, or fewer if the open file limit is low'", 'capacity: 100_000')
      .replace(CONSTANT, 'let $1 = $2; copiers.push(() => { $1 = $2 })')
      .replace(PROPERTY, '  get $1() { return $2 },')
    return changed === source
      ? source
      : `${changed}\nimport { copiers } from '${import.meta.url}'\n`
  })
}
