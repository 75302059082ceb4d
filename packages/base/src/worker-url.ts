/** Finds a worker's entry file, both in the sources and in a built package. */

/** A placeholder without workers: a CommonJS bundle has no `import.meta.url`. */
const NOWHERE = 'file:///unknown/bundle.js'

/**
 * `specifier` names the file as in the sources, `./io.worker.ts`; `callerUrl` is the caller's
 * `import.meta.url`. The entry of a caller that was built to JavaScript was built, too.
 */
export function workerUrl(specifier: string, callerUrl: string | undefined): URL {
  const caller = callerUrl ?? NOWHERE
  return new URL(caller.endsWith('.js') ? specifier.replace(/\.ts$/, '.js') : specifier, caller)
}
