/**
 * Builds the published packages: writes JavaScript and declarations of each into its `dist`,
 * because Node does not strip types inside node_modules. The checkout itself needs no build; this
 * runs before `pnpm pack`. It fails if something does not compile, or if a built file refers to one
 * that does not exist.
 */
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = dirname(dirname(fileURLToPath(import.meta.url)))
/** Files that a built file refers to: imported modules and entry points of workers. */
const NAMED_FILE = /(?:\bfrom |\bimport\(|^import |\bworkerUrl\()(['"])(\.{1,2}\/[^'"]+)\1/gm
/** Environment variable for `pnpm pack`, set when everything is already built. */
export const BUILT = 'RINGLEDGER_PACKAGES_BUILT'
/** `import('./a.ts')` and `from './a.ts'` in declarations, which the compiler does not change. */
const DECLARED_IMPORT = /(\bfrom |\bimport\(|^import )(['"])(\.{1,2}\/[^'"]+)\.ts\2/gm
/** For declarations that use Buffer or sockets: a consumer may have set `types: []`. */
const NODE_TYPES = '/// <reference types="node" />\n'

/** Directories of the published packages, each after those that it depends on. */
export function publishedPackages(root = ROOT) {
  const found = new Map()
  for (const directory of readdirSync(join(root, 'packages'))) {
    const path = join(root, 'packages', directory, 'package.json')
    const manifest = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
    if (manifest.publishConfig !== undefined) found.set(manifest.name, { directory, manifest })
  }
  const ordered = new Set()
  const visit = ({ directory, manifest }) => {
    for (const name of Object.keys(manifest.dependencies ?? {})) {
      if (found.has(name)) visit(found.get(name))
    }
    ordered.add(directory)
  }
  for (const one of found.values()) visit(one)
  return [...ordered]
}

function sourcesOf(directory) {
  return readdirSync(join(ROOT, 'packages', directory, 'src'), { recursive: true })
    .map((name) => join(ROOT, 'packages', directory, 'src', name))
    .filter((path) => path.endsWith('.ts'))
}

/** The source file of every name under which a workspace package can be imported. */
export function packageSources() {
  const found = {}
  for (const directory of readdirSync(join(ROOT, 'packages'))) {
    const manifest = readFileSync(join(ROOT, 'packages', directory, 'package.json'), 'utf8')
    const { name, exports } = JSON.parse(manifest)
    for (const [entry, file] of Object.entries(exports)) {
      if (!file.endsWith('.ts')) continue
      found[join(name, entry)] = join(ROOT, 'packages', directory, file)
    }
  }
  return found
}

/**
 * Compiles `files` and all that they import to `out`. Fails if one of them has a type error, unless
 * `checksTypes` is false, which takes half as long. The packages are found by `paths`, because the
 * compiler emits nothing for files in node_modules.
 */
export function compile(files, out, { checksTypes = true } = {}) {
  const sources = Object.entries(packageSources())
  const options = {
    rootDir: join(ROOT, 'packages'),
    outDir: out,
    noEmitOnError: true,
    noCheck: !checksTypes,
    paths: Object.fromEntries(sources.map(([name, file]) => [name, [file]])),
    typeRoots: [join(ROOT, 'node_modules', '@types')],
  }
  const config = { extends: join(ROOT, 'tsconfig.base.json'), compilerOptions: options }
  const path = join(out, 'tsconfig.json')
  writeFileSync(path, JSON.stringify({ ...config, files }))
  const tsc = join(ROOT, 'node_modules', '.bin', 'tsc')
  const { status, stdout, error } = spawnSync(tsc, ['-p', path], { encoding: 'utf8' })
  if (error !== undefined) throw error
  if (status !== 0) throw new Error(`the packages do not compile:\n${stdout}`)
}

/** Changes the text of every built file below `directory`. */
export function rewrite(directory, change) {
  for (const name of readdirSync(directory, { recursive: true })) {
    if (!/\.(js|d\.ts)$/.test(name)) continue
    const path = join(directory, name)
    const text = readFileSync(path, 'utf8')
    const changed = change(text, path)
    if (changed !== text) writeFileSync(path, changed)
  }
}

/** `needNode` are the declaration files that a program imports and that need Node's types. */
export function finishDeclarations(directory, needNode) {
  rewrite(directory, (text, path) => {
    if (!path.endsWith('.d.ts')) return text
    const finished = text.replace(DECLARED_IMPORT, '$1$2$3.js$2')
    return needNode.includes(path) ? NODE_TYPES + finished : finished
  })
}

/** The built files that a built file refers to. */
export function namedFiles(path) {
  return [...readFileSync(path, 'utf8').matchAll(NAMED_FILE)].map(([, , named]) =>
    join(dirname(path), named.replace(/\.ts$/, '.js')),
  )
}

export function checkWhole(directory) {
  for (const name of readdirSync(directory, { recursive: true })) {
    if (!/\.(js|d\.ts)$/.test(name)) continue
    for (const named of namedFiles(join(directory, name))) {
      if (!existsSync(named)) throw new Error(`${name} refers to ${named}, which was not built`)
    }
  }
}

/** Builds `dist` of every published package again. */
export function buildPackages() {
  const directories = publishedPackages()
  const out = mkdtempSync(join(tmpdir(), 'ringledger-build-'))
  try {
    const entries = directories.flatMap(sourcesOf).filter((path) => {
      return /\/(src\/index|(base|io)\/src\/internal|ledger-cli\/src\/main)\.ts$|\.worker\.ts$/.test(
        path,
      )
    })
    compile(entries, out)
    for (const directory of directories) {
      const built = join(out, directory, 'src')
      const manifest = join(ROOT, 'packages', directory, 'package.json')
      const { dependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8'))
      const usesNode = Object.hasOwn(dependencies, '@types/node')
      finishDeclarations(built, usesNode ? [join(built, 'index.d.ts')] : [])
      checkWhole(built)
      const dist = join(ROOT, 'packages', directory, 'dist')
      rmSync(dist, { recursive: true, force: true })
      cpSync(built, dist, { recursive: true })
    }
  } finally {
    rmSync(out, { recursive: true, force: true })
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url) && process.env[BUILT] === undefined) {
  buildPackages()
}
