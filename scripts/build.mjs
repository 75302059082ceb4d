/**
 * Builds the `dist` of any published package, because Node.js does not strip types inside
 * node_modules. The checkout itself needs no build.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { bundleCode } from './bundle-code.mjs'
import { writeDeclarations } from './declarations.mjs'
import { PACKAGES, ROOT } from './published.mjs'

/** `contents` is an entry of published.mjs. Returns the names of the libraries that the code imports. */
export async function build(contents, dist) {
  const whole = { libraries: [], commonJs: [], commands: [], threads: [], copied: [], ...contents }
  const sources = packageSources()
  rmSync(dist, { recursive: true, force: true })
  const [imported] = await Promise.all([
    bundleCode(whole, sources, dist),
    writeDeclarations(whole, sources, dist),
  ])
  for (const name of whole.copied) {
    cpSync(join(PACKAGES, name), join(dist, name), { recursive: true })
  }
  if (whole.copied.includes('console/page')) stripTypes(join(dist, 'console/page'))
  writeFileSync(join(dist, 'commit.txt'), commit())
  return imported
}

/**
 * The source file of every name under which a workspace package can be imported. An install from a
 * git URL has no links to them in node_modules.
 */
function packageSources() {
  const found = {}
  for (const path of globSync('*/package.json', { cwd: PACKAGES })) {
    const { name, exports } = JSON.parse(readFileSync(join(PACKAGES, path), 'utf8'))
    for (const [entry, file] of Object.entries(exports)) {
      if (file.endsWith('.ts')) found[join(name, entry)] = [join(PACKAGES, path, '..', file)]
    }
  }
  return found
}

/** The console's page is TypeScript, which browsers do not run. */
function stripTypes(page) {
  const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } }
  const options = { loader: 'ts', charset: 'utf8', tsconfigRaw }
  rmSync(join(page, 'tsconfig.json'))
  for (const path of globSync('**/*.ts', { cwd: page }).map((name) => join(page, name))) {
    const { code } = transformSync(readFileSync(path, 'utf8'), options)
    writeFileSync(path.replace(/ts$/, 'js'), code)
    rmSync(path)
  }
}

/** For `--version`; empty where the sources are no clone. */
function commit() {
  if (!existsSync(join(ROOT, '.git'))) return ''
  return spawnSync('git', ['rev-parse', 'HEAD'], { cwd: ROOT, encoding: 'utf8' }).stdout ?? ''
}
