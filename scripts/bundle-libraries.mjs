/**
 * Adds a package's libraries to its tarball as `bundleDependencies`, so that it installs on a host
 * without a registry while npm still lists and audits them. Only runtime files are copied.
 */
import { cpSync, existsSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** Directories and files of libraries that no program on Node runs. */
const NOT_RUN =
  /(^|\/)(node_modules|\.\w+|tests?(-\w+)?|benchmarks?|docs|docsify|examples?|build|scripts|umd|(lib)?cjs|jsx)$/
const NOT_RUN_FILE = /(^|\/)(test|bench|browser|eslint\.config)\.\w+$|\.min\.js$|-no-eval\./
/** Only compilers need them, so they come from the registry where a program is written. */
const TYPES = '@types/node'

/** A package as an import in `directory` finds it. */
function findPackage(name, directory) {
  const path = join(directory, 'node_modules', name)
  if (existsSync(path)) return realpathSync(path)
  if (dirname(directory) === directory) throw new Error(`${name} is not installed`)
  return findPackage(name, dirname(directory))
}

function manifestOf(directory) {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
}

/**
 * Copies what runs of the dependencies of the package in `directory`, and of those that they need,
 * into its `node_modules`. Optional dependencies are left out; they would need a compiler. `from`
 * is where they are installed. Writes their licences into `licenses.txt`.
 */
export function bundleLibraries(directory, from) {
  const copied = new Map()
  const copy = (name, user) => {
    if (name === TYPES) return
    const target = join(directory, 'node_modules', name)
    const found = findPackage(name, user)
    const before = copied.get(name)
    if (before === found) return
    if (before !== undefined)
      throw new Error(`${before} and ${found}: only one version can be bundled`)
    copied.set(name, found)
    const manifest = manifestOf(found)
    // Unless `exports` names another, this is the file that runs, wherever it lies.
    const isMainUsed = manifest.exports === undefined || manifest.exports['.'] === manifest.main
    const main = isMainUsed ? join(found, manifest.main ?? '') : ''
    // The AWS SDK has every file a second time, for bundlers.
    const unused = isLoadedFrom('dist-es', manifest.exports ?? manifest.main)
      ? ''
      : join(found, 'dist-es')
    cpSync(found, target, {
      recursive: true,
      filter: (path) =>
        path !== unused && (main.startsWith(`${path}/`) || isNeeded(relative(found, path), path)),
    })
    dropOptional(join(target, 'package.json'))
    for (const needed of Object.keys(manifest.dependencies ?? {})) copy(needed, found)
  }
  const { scripts, devDependencies, packageManager, ...manifest } = manifestOf(directory)
  const names = Object.keys(manifest.dependencies).filter((name) => name !== TYPES)
  for (const name of names) copy(name, from)
  manifest.bundleDependencies = names
  writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  if (copied.size > 0) writeFileSync(join(directory, 'licenses.txt'), licences(copied))
}

/** npm would ask the registry for optional dependencies, and call scripts that were not copied. */
function dropOptional(path) {
  const { scripts, optionalDependencies, devDependencies, ...manifest } = JSON.parse(
    readFileSync(path, 'utf8'),
  )
  writeFileSync(path, JSON.stringify(manifest, null, 2))
}

/** Whether Node.js resolves any of a package's exports to a file in this directory. */
function isLoadedFrom(directory, target = '') {
  if (typeof target === 'string') return target.includes(`${directory}/`)
  const paths = Object.keys(target ?? {}).filter((key) => key.startsWith('.'))
  const conditions = target?.node === undefined ? ['import', 'require', 'default'] : ['node']
  return [...paths, ...conditions].some((key) => isLoadedFrom(directory, target?.[key]))
}

function isNeeded(name, path) {
  if (statSync(path).isDirectory()) return !NOT_RUN.test(name)
  if (NOT_RUN_FILE.test(name)) return false
  // The same as a module, which is what we import.
  if (name.endsWith('.cjs') && existsSync(path.replace(/cjs$/, 'mjs'))) return false
  return (
    /^(license|licence|notice)\b/i.test(name) || /\.((c|m)?js|min\.css)$|^package\.json$/.test(name)
  )
}

function licences(copied) {
  const lines = [...copied].sort().map(([name, directory]) => {
    const { version, license } = manifestOf(directory)
    return `${name} ${version}: ${license}`
  })
  return `The libraries in this package, each with its licence in its own directory:\n\n${lines.join('\n')}\n`
}
