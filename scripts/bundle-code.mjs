/**
 * Bundles the code of a package. Otherwise each of a broker's threads would load hundreds of small
 * files, which triples the startup time and uses a third more memory. What a thread imports on
 * demand goes into separate files. Libraries stay in node_modules.
 *
 * Invariant: a module of which nothing is used is left out, as `sideEffects` in each package.json
 * allows. So no module may be imported only for its effect; the build fails if one is.
 */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { build } from 'esbuild'
import { rejectOldNode } from '../bin/js/check-node.mjs'
import { PACKAGES } from './published.mjs'

const OWN_PLACE = /\bimport\.meta\.(url|dirname|filename)\b/g
/** Stands for the path from a bundle to `dist`, which is known only when the bundle is written. */
const TO_DIST = '<path to dist>'
const BUILTIN_IMPORT = /^import (\{[^}]*\}|\w+) from ("node:[\w/]+");$/gm
const LAZY_REQUIRE = /\bcreateRequire\d*\(.*\)\(\s*"([^"]+)"/g
const FORMATS = {
  esm: { extension: '.js', ownUrl: 'import.meta.url' },
  cjs: { extension: '.cjs', ownUrl: 'require("node:url").pathToFileURL(__filename)' },
}

/** Returns the names of the libraries that the bundles import. */
export async function bundleCode({ libraries, commonJs, commands, threads }, sources, dist) {
  const placed = filesThatUseTheirPlace()
  const bundle = (entries, format = 'esm', plugins = []) =>
    build({
      absWorkingDir: PACKAGES,
      entryPoints: entries,
      outbase: '.',
      outdir: dist,
      outExtension: { '.js': FORMATS[format].extension },
      chunkNames: entries.length > 1 ? 'shared/[hash]' : entries[0].replace(/\.ts$/, '-[hash]'),
      tsconfigRaw: { compilerOptions: { paths: sources, verbatimModuleSyntax: true } },
      write: false,
      metafile: true,
      bundle: true,
      splitting: format === 'esm',
      packages: 'external',
      platform: 'node',
      format,
      logLevel: 'warning',
      logOverride: { 'ignored-bare-import': 'error', 'empty-import-meta': 'silent' },
      plugins: [...plugins, keepPlaces(placed, format), DROP_UNUSED_BUILTINS],
    })
  const together = [[...libraries, ...commands], ...threads.map((entry) => [entry])]
  const results = await Promise.all([
    ...together.filter((entries) => entries.length > 0).map((entries) => bundle(entries)),
    ...commonJs.flatMap((entry) =>
      Object.keys(FORMATS).map((format) => bundle([entry], format, [oneClient(entry, format)])),
    ),
  ])
  const imported = [...libraries, ...commonJs].map((entry) => join(dist, entry))
  for (const { path, text } of results.flatMap(({ outputFiles }) => outputFiles)) {
    const code = withLazyBuiltins(text).replaceAll(TO_DIST, relative(dirname(path), dist))
    const isImported = imported.includes(path.replace(/c?js$/, 'ts'))
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, isImported ? `'use strict';\n(${rejectOldNode})();\n${code}` : code)
  }
  return librariesOf(results)
}

function filesThatUseTheirPlace() {
  return globSync('*/src/**/*.ts', { cwd: PACKAGES })
    .map((name) => join(PACKAGES, name))
    .filter((path) => readFileSync(path, 'utf8').search(OWN_PLACE) >= 0)
}

/**
 * A file that finds others from its own place must still find them from within a bundle. The place
 * is undefined if a user's bundler has removed `import.meta`, which `workerUrl` expects.
 */
function keepPlaces(paths, format) {
  const filter = new RegExp(`^(${paths.map((path) => path.replace(/\W/g, quote)).join('|')})$`)
  const load = ({ path }) => {
    const built = join(TO_DIST, relative(PACKAGES, path).replace(/ts$/, 'js'))
    const url = `URL.parse(${JSON.stringify(built)}, ${FORMATS[format].ownUrl})?.href`
    const filename = `process.getBuiltinModule('node:url').fileURLToPath(${url})`
    const dirname = `process.getBuiltinModule('node:path').dirname(${filename})`
    const places = { url: `(${url})`, filename, dirname }
    const contents = readFileSync(path, 'utf8').replace(OWN_PLACE, (_, name) => places[name])
    return { contents, loader: 'ts' }
  }
  return { name: 'keep-places', setup: ({ onLoad }) => onLoad({ filter }, load) }
}

/** `RegExp.escape` writes escapes that esbuild's own regular expressions lack. */
const quote = (character) => (character < '\x7f' ? `\\${character}` : character)

const DROP_UNUSED_BUILTINS = {
  name: 'drop-unused-builtins',
  setup({ onResolve }) {
    onResolve({ filter: /^node:/ }, ({ path }) => ({ path, external: true, sideEffects: false }))
  },
}

/** `ringledger/broker` hands out clients of `ringledger/messaging`, and needs no copy of it. */
function oneClient(entry, format) {
  const path = relative(dirname(entry), `messaging/src/index${FORMATS[format].extension}`)
  const filter = /^@ringledger\/messaging$/
  return {
    name: 'one-client',
    setup: ({ onResolve }) => onResolve({ filter }, () => ({ path, external: true })),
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

function librariesOf(results) {
  const imported = results
    .flatMap(({ metafile }) => Object.values(metafile.outputs))
    .flatMap(({ imports }) => imports.filter(({ external }) => external).map(({ path }) => path))
  const required = results
    .flatMap(({ outputFiles }) => outputFiles)
    .flatMap(({ text }) => [...text.matchAll(LAZY_REQUIRE)].map(([, path]) => path))
  const names = [...imported, ...required]
    .filter((path) => !isBuiltin(path) && !path.startsWith('.'))
    .map((path) => /^(@[^/]+\/)?[^/]+/.exec(path)[0])
  return [...new Set(names)].sort()
}
