/**
 * Packs the published packages (`npm run pack:all -- <directory>`). Each tarball has its libraries,
 * and needs no other tarball.
 */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build } from './build.mjs'
import { buildRingledger } from './build-ringledger.mjs'
import { bundleLibraries } from './bundle-libraries.mjs'
import { adaptExamples } from './packed-examples.mjs'
import { PACKAGES, PARTS, ROOT } from './published.mjs'

const DEFAULT_DIRECTORY = 'tmp/packages'
/** Listed in `files` for a git URL that npm installs without a build. */
const SOURCES = /^(packages|scripts|tsconfig)/
/** What the launcher of a command imports. */
const LAUNCH_FILES = ['bin/js/launch.mjs', 'bin/js/check-node.mjs']

async function main(directory) {
  mkdirSync(directory, { recursive: true })
  await buildRingledger()
  packRingledger(directory)
  for (const folder of Object.keys(PARTS)) await packPart(folder, directory)
  for (const name of globSync('*.tgz', { cwd: directory }).sort()) {
    process.stdout.write(`${join(directory, name)}\n`)
  }
}

const manifestIn = (directory) => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
const newCopy = () => mkdtempDisposableSync(join(tmpdir(), 'ringledger-pack-'))

/** The files and folders of the repository that the tarball `ringledger` has. */
export function packedPaths() {
  const built = manifestIn(ROOT).files.filter((name) => !SOURCES.test(name))
  const names = ['package.json', 'README.md', 'LICENSE', ...built]
  return names.filter((name) => existsSync(join(ROOT, name)))
}

/** Packs the `dist` that `buildRingledger` has written. */
export function packRingledger(directory) {
  using copy = newCopy()
  for (const name of packedPaths()) {
    cpSync(join(ROOT, name), join(copy.path, name), { recursive: true })
  }
  adaptExamples(copy.path)
  pack(copy.path, directory)
}

/** Builds and packs one of `PARTS`. */
export async function packPart(folder, directory) {
  using copy = newCopy()
  const libraries = await build(PARTS[folder], join(copy.path, 'dist'))
  const manifest = manifestOfPart(folder, libraries)
  writeFileSync(join(copy.path, 'package.json'), JSON.stringify(manifest))
  cpSync(join(PACKAGES, folder, 'README.md'), join(copy.path, 'README.md'))
  for (const name of ['LICENSE', ...(manifest.bin ? LAUNCH_FILES : [])]) {
    cpSync(join(ROOT, name), join(copy.path, name))
  }
  pack(copy.path, directory)
}

function manifestOfPart(folder, libraries) {
  const { name, version, description, keywords, license, type, bin } = manifestIn(
    join(PACKAGES, folder),
  )
  const { engines, dependencies } = manifestIn(ROOT)
  const stem = `./dist/${folder}/src/index`
  const hasCommonJs = PARTS[folder].commonJs !== undefined
  const entry = {
    ...(hasCommonJs && { require: { types: `${stem}.d.cts`, default: `${stem}.cjs` } }),
    types: `${stem}.d.ts`,
    default: `${stem}.js`,
  }
  const commands = Object.entries(bin ?? {}).map(([key, path]) => [key, join('dist', folder, path)])
  // The messaging client promises to have no dependency at all.
  const needed = folder === 'messaging' ? libraries : ['@types/node', ...libraries]
  return {
    ...{ name, version, description, keywords, license, type, engines },
    ...(bin && { bin: Object.fromEntries(commands) }),
    ...(hasCommonJs && { main: entry.require.default, types: entry.types }),
    exports: { '.': entry, './package.json': './package.json' },
    dependencies: Object.fromEntries(needed.map((library) => [library, dependencies[library]])),
  }
}

function pack(copy, directory) {
  bundleLibraries(copy, ROOT)
  const args = ['pack', '--ignore-scripts', '--pack-destination', directory]
  execFileSync('npm', [...args, '--loglevel=error'], { cwd: copy, stdio: 'pipe' })
}

/**
 * The `postpack` script. The tarball of a plain `npm pack` would fetch its libraries whole, at
 * twice the size, and pnpm rejects their install scripts.
 */
function replacePlainTarball() {
  const { INIT_CWD = ROOT, npm_config_pack_destination: destination = '' } = process.env
  const directory = resolve(INIT_CWD, destination)
  const name = `ringledger-${process.env.npm_package_version}.tgz`
  const writes = process.env.npm_command === 'pack' && process.env.npm_config_dry_run !== 'true'
  if (!writes || !existsSync(join(directory, name))) return
  packRingledger(directory)
  process.stderr.write(
    `RingLedger: added the libraries to ${name}, so its size and checksum differ from npm's\n`,
  )
}

if (import.meta.main) {
  if (process.argv[2] === '--postpack') replacePlainTarball()
  else await main(resolve(process.argv[2] ?? DEFAULT_DIRECTORY))
}
