/**
 * Loads the simulation into this thread. The shipped code gets simulated sockets in place of those
 * of Node.js, so it cannot reach a real one; its limits become variables; a deliberate bug is put
 * in. Nothing of the broker may have been imported before.
 */
import crypto from 'node:crypto'
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import { plant } from '../../bugs/plant.ts'
import { bugNamed } from '../../bugs/registry.ts'
import { rewriteSources } from '../../support/source-edits.ts'
import { withLimits } from './limits.ts'

const PACKAGES = new URL('../../../packages/', import.meta.url).href
const SOCKETS = new URL('./sockets.ts', import.meta.url).href
const TIMERS = new URL('./timers.ts', import.meta.url).href

/** `mutation` is the name of a planted bug, or empty. */
export async function loadWorld(mutation: string): Promise<typeof import('./world.ts')> {
  if (mutation !== '') plant(bugNamed(mutation, 'broker'))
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
  rewriteSources(withLimits)
  return await import('./world.ts')
}
