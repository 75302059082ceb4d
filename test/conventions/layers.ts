/** Who may import whom (ARCHITECTURE.md), as a table and the checks over it. */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { isTest, packageOf, ROOT, type SourceFile } from './sources.ts'
import type { Import } from './syntax.ts'

/** Package directory to the package directories that it may import. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  base: [],
  ring: ['base'],
  protocol: ['base'],
  consensus: ['base', 'ring', 'protocol'],
  io: ['base', 'ring', 'protocol'],
  network: ['base', 'ring', 'protocol'],
  'hot-path': ['base'],
  grpc: ['base', 'protocol'],
  relay: ['base', 'protocol', 'network'],
  engine: ['base', 'ring', 'protocol', 'consensus', 'io', 'network', 'hot-path'],
  'plain-log': ['base', 'ring', 'protocol', 'consensus', 'io', 'engine'],
  store: ['base', 'ring', 'protocol', 'io', 'hot-path', 'plain-log'],
  tier: ['base', 'protocol', 'io'],
  migration: ['base', 'ring', 'protocol', 'io', 'network', 'relay', 'engine', 'plain-log', 'store'],
  settings: ['base', 'protocol', 'network', 'tier'],
  acl: ['base', 'protocol', 'store', 'settings'],
  broker: [
    'tier',
    'base',
    'ring',
    'protocol',
    'consensus',
    'io',
    'network',
    'hot-path',
    'grpc',
    'engine',
    'plain-log',
    'store',
    'relay',
    'migration',
    'settings',
    'acl',
  ],
  messaging: ['base', 'protocol'],
  'name-server': ['base', 'protocol', 'network'],
  'ledger-cli': ['base', 'protocol', 'network', 'io', 'engine'],
  config: ['base', 'network', 'relay', 'settings', 'acl', 'name-server'],
  mqadmin: [
    'base',
    'protocol',
    'network',
    'engine',
    'store',
    'settings',
    'acl',
    'broker',
    'name-server',
    'migration',
    'config',
  ],
  console: ['base', 'protocol', 'network', 'mqadmin'],
  sqs: ['base', 'protocol', 'network', 'grpc', 'mqadmin'],
  cli: [
    'base',
    'protocol',
    'network',
    'relay',
    'settings',
    'broker',
    'name-server',
    'config',
    'mqadmin',
    'console',
    'sqs',
    'messaging',
  ],
}
/**
 * Only files that start a thread bring these together, so that each can be tested and simulated
 * alone.
 */
const AGENT_PACKAGES: readonly string[] = ['consensus', 'io', 'network']
export const PURE = 'packages/consensus/src/core/'

const directoryOfName = new Map<string, string>()
const declared = new Map<string, ReadonlySet<string>>()
/** What others may import of each package: `.`, and parts that load faster alone. */
const entryPoints = new Map<string, ReadonlySet<string>>()
for (const directory of Object.keys(MAY_IMPORT)) {
  const manifest = JSON.parse(readFileSync(`${ROOT}/packages/${directory}/package.json`, 'utf8'))
  directoryOfName.set(manifest.name, directory)
  const names = { ...manifest.dependencies, ...manifest.peerDependencies }
  declared.set(directory, new Set(Object.keys(names)))
  entryPoints.set(directory, new Set(Object.keys(manifest.exports)))
}

/** Every import of `file` that breaks a rule, as `path:line: what, and what to do instead`. */
export function layerProblems(file: SourceFile): string[] {
  const imports = file.imports
  const problems: string[] = []
  for (const one of imports) {
    const problem = checkImport(file, one)
    if (problem !== undefined) problems.push(`${file.path}:${one.line}: ${problem}`)
  }
  const combined = combinedAgents(file, imports)
  if (combined.length > 1 && !mayCombine(file.path)) {
    const what = `brings ${combined.join(' and ')} together`
    problems.push(
      `${file.path}:1: ${what}; only a *.worker.ts file and the engine may (types are free)`,
    )
  }
  return problems
}

function checkImport(file: SourceFile, one: Import): string | undefined {
  const home = packageOf(file.path)
  if (one.specifier.startsWith('.')) return checkRelative(file.path, home, one.specifier)
  if (home === undefined) return undefined
  if (one.specifier.startsWith('node:')) {
    if (!file.path.startsWith(PURE) || isTest(file.path)) return undefined
    return `${one.specifier}: consensus/core has no clock, disk or socket; take an effect or an argument`
  }
  return checkPackage(file.path, home, one)
}

function checkRelative(
  path: string,
  home: string | undefined,
  specifier: string,
): string | undefined {
  // AssemblyScript's compiler puts the ending there automatically.
  const isCompiled = /^packages\/[^/]+\/assembly\//.test(path)
  if (!isCompiled && !/\.(ts|mjs|json)$/.test(specifier)) {
    return `"${specifier}": write the file ending; Node runs the sources as they are`
  }
  const target = posix.join(posix.dirname(path), specifier)
  if (packageOf(target) === home || isTest(path) || home === undefined) return undefined
  // The commands of all packages share it, and it cannot be TypeScript.
  if (target === 'bin/js/launch.mjs') return undefined
  return `"${specifier}" leaves the package; import it by its package name`
}

function checkPackage(path: string, home: string, one: Import): string | undefined {
  const { specifier } = one
  const parts = specifier.split('/')
  const name = parts.slice(0, specifier.startsWith('@') ? 2 : 1).join('/')
  const target = directoryOfName.get(name)
  const testing = isTest(path)
  if (target === undefined) {
    if (testing && name === 'fast-check') return undefined
    if (path.startsWith(PURE)) return `${name}: consensus/core imports base only`
    if (declared.get(home)?.has(name)) return undefined
    return `${specifier} is not in packages/${home}/package.json (builtins start with node:)`
  }
  if (target === home) return `${specifier}: inside a package import the file itself`
  const isFree = target === 'base' || (target === 'protocol' && one.typeOnly)
  if (path.startsWith(PURE) && !isFree)
    return `${name}: consensus/core imports base only (types of protocol are free)`
  if (!MAY_IMPORT[home]?.includes(target)) {
    return `${home} must not import ${target}; it may import ${MAY_IMPORT[home]?.join(', ') || 'none'}`
  }
  if (!declared.get(home)?.has(name)) return `${name} is not in packages/${home}/package.json`
  const subpath = specifier.slice(name.length)
  if (!entryPoints.get(target)?.has(`.${subpath}`))
    return `"${specifier}": import the package's entry point, ${name}`
  if (subpath !== '' && path.startsWith(PURE) && !testing)
    return `${specifier}: consensus/core has no clock, disk or socket; import ${name}`
  return undefined
}

function combinedAgents(file: SourceFile, imports: readonly Import[]): string[] {
  const running = imports.filter((one) => !one.typeOnly)
  const targets = running.map((one) => directoryOfName.get(one.specifier))
  const home = packageOf(file.path)
  return AGENT_PACKAGES.filter((agent) => targets.includes(agent) || agent === home)
}

function mayCombine(path: string): boolean {
  return isTest(path) || path.endsWith('.worker.ts') || !/^packages\/(?!engine\/)/.test(path)
}
