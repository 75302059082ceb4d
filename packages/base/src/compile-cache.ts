/** A process that is killed would lose its compile cache, which makes the next start faster. */
import { flushCompileCache } from 'node:module'

/** Writes the thread's compile cache now. */
export function saveCompileCache(): void {
  flushCompileCache()
}
