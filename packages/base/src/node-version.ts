/**
 * Reports in one line that Node.js is too old, before a missing feature causes an obscure error. It
 * must be the first import of every public entry point.
 */
import { LedgerError } from './errors.ts'

/** As in `engines` of package.json. Checkouts need a newer one, which runs TypeScript. */
const OLDEST: readonly [number, number] = [22, 12]

export function rejectOldNode(version: string = process.versions.node): void {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1])) return
  const text = `RingLedger needs Node.js ${OLDEST.join('.')} or newer; this is ${version}`
  throw new LedgerError('BAD_CONFIG', text)
}

rejectOldNode()
