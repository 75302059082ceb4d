/**
 * Importing this file speeds up all later imports of the sources in this thread. Node.js examines
 * the file system and package.json for each of a thread's thousands of import statements, which is
 * 40% of its load time. Invariant: every import resolves as it would without this file, because the
 * sources name each other in full, are all modules, and are no symbolic links.
 */
import { type ResolveFnOutput, registerHooks } from 'node:module'

const PACKAGES = new URL('../../', import.meta.url).href
/** By the importing package's directory and the specifier. */
const byName = new Map<string, ResolveFnOutput>()

registerHooks({
  resolve(specifier, context, nextResolve) {
    const parent = context.parentURL
    if (!parent?.startsWith(PACKAGES) || !parent.endsWith('.ts')) {
      return nextResolve(specifier, context)
    }
    if (specifier.startsWith('.')) {
      if (!specifier.endsWith('.ts')) return nextResolve(specifier, context)
      const url = new URL(specifier, parent).href
      return { url, format: 'module-typescript', shortCircuit: true }
    }
    const directory = parent.slice(PACKAGES.length, parent.indexOf('/', PACKAGES.length))
    // The conditions tell `require` from `import`.
    const key = `${directory} ${specifier} ${context.conditions}`
    return byName.getOrInsertComputed(key, () => ({
      ...nextResolve(specifier, context),
      shortCircuit: true,
    }))
  },
})
