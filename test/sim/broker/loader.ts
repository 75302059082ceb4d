/**
 * Loads the simulation into this thread. The shipped code gets simulated sockets in place of those
 * of Node.js, so it cannot reach a real one; its limits become variables; a deliberate bug is put
 * in. Nothing of the broker may have been imported before.
 */
import crypto from 'node:crypto'
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import { rewriteSources } from '../../support/planted-bugs.ts'
import { withLimits } from './limits.ts'
import { activateBug, withBugs } from './mutations.ts'

const PACKAGES = new URL('../../../packages/', import.meta.url).href
const SOCKETS = new URL('./sockets.ts', import.meta.url).href
const TIMERS = new URL('./timers.ts', import.meta.url).href

/** With the name of a deliberate bug, the others can be activated later. */
export async function loadWorld(mutation: string): Promise<typeof import('./world.ts')> {
  if (mutation !== '') activateBug(mutation)
  // The proof of a succession is slow on purpose, and every replica computes it.
  const { scryptSync } = crypto
  crypto.scryptSync = (secret, salt, sizeBytes) => scryptSync(secret, salt, sizeBytes, { N: 2 })
  syncBuiltinESMExports()
  registerHooks({
    resolve(specifier, context, nextResolve) {
      const isSocket = specifier === 'node:net' || specifier.endsWith('/socket-reader.ts')
      const fake = isSocket ? SOCKETS : specifier === 'node:timers/promises' ? TIMERS : specifier
      return nextResolve(context.parentURL?.startsWith(PACKAGES) ? fake : specifier, context)
    },
  })
  rewriteSources((file, source) => {
    const mutated = mutation === '' ? source : withBugs(file, source)
    return withLimits(file, mutated)
  })
  return await import('./world.ts')
}
