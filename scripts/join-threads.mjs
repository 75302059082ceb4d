/**
 * Bundles each thread's JavaScript. Otherwise each of a broker's threads would load hundreds of
 * small files, which triples the startup time and uses a third more memory. What a thread imports
 * on demand goes into separate files beside its own.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, relative } from 'node:path'

const OWN_URL = /\bimport\.meta\.url\b/g
const BUILTIN_IMPORT = /^import (\{[^}]*\}|\w+) from ("node:[\w/]+");$/gm

/**
 * A file that finds others from where it lies must still find them from where it is joined into.
 */
function keepPlaces(entry) {
  return {
    name: 'keep-places',
    setup(build) {
      build.onLoad({ filter: /\.js$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8')
        const place = JSON.stringify(relative(dirname(entry), path))
        return { contents: text.replace(OWN_URL, `new URL(${place}, import.meta.url).href`) }
      })
    },
  }
}

/**
 * An `import` evaluates every lazy export of a built-in module, in every thread: `node:zlib` then
 * loads ZIP archives, `node:fs` streams, and `node:crypto` WebCrypto.
 */
function withLazyBuiltins(text) {
  return text.replace(BUILTIN_IMPORT, (_, names, module) => {
    return `const ${names.replaceAll(' as ', ': ')} = process.getBuiltinModule(${module});`
  })
}

/** `entries` are built files below `directory`. Libraries stay where they are. */
export async function joinThreads(directory, entries) {
  // Not installed yet when this file is loaded: see `installCompiler`.
  const { build } = await import('esbuild')
  const bundle = (entry) =>
    build({
      absWorkingDir: directory,
      entryPoints: [entry],
      outdir: dirname(entry),
      chunkNames: `${basename(entry, '.js')}-[hash]`,
      allowOverwrite: true,
      write: false,
      bundle: true,
      splitting: true,
      packages: 'external',
      platform: 'node',
      format: 'esm',
      target: 'node22',
      logLevel: 'warning',
      plugins: [keepPlaces(entry)],
    })
  for (const { outputFiles } of await Promise.all(entries.map(bundle))) {
    for (const { path, text } of outputFiles) writeFileSync(path, withLazyBuiltins(text))
  }
}
