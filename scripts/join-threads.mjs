/**
 * Bundles each thread's JavaScript into one file. Otherwise each of a broker's three threads would
 * load hundreds of small files, which triples the startup time and uses a third more memory.
 */
import { readFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'

const OWN_URL = /\bimport\.meta\.url\b/g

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

/** `entries` are built files below `directory`. Libraries stay where they are. */
export async function joinThreads(directory, entries) {
  // Not installed yet when this file is loaded: see `installCompiler`.
  const { build } = await import('esbuild')
  for (const entry of entries) {
    await build({
      absWorkingDir: directory,
      entryPoints: [entry],
      outfile: entry,
      allowOverwrite: true,
      bundle: true,
      packages: 'external',
      platform: 'node',
      format: 'esm',
      target: 'node22',
      logLevel: 'warning',
      plugins: [keepPlaces(entry)],
    })
  }
}
