/**
 * Preloaded into integration tests when the package is built. Their threads then load its bundles,
 * which takes half as long as loading the sources.
 */
import { existsSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const SOURCES = new URL('../../packages/', import.meta.url).href
const BUILT = new URL('../../dist/', import.meta.url).href

// `source-thread.ts` imports this argument.
const entry = isMainThread ? '' : (process.argv[2] ?? '')
if (entry.startsWith(SOURCES) && entry.endsWith('.worker.ts')) {
  const bundle = new URL(entry.slice(SOURCES.length).replace(/ts$/, 'js'), BUILT)
  if (existsSync(bundle)) process.argv[2] = bundle.href
}
