/**
 * Builds the installed package if npm ran no script for a git URL. Invariant: an interrupted build
 * leaves nothing that a later start would use.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempDisposableSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '..', '..')
const DIST = join(ROOT, 'dist')

export function buildOrExit() {
  exitUnlessBuildable()
  say('npm ran no install script, so the package is built now (once, up to a minute)')
  try {
    build()
  } catch (error) {
    // Of the commands that start together, only the first can rename its draft.
    if (existsSync(DIST)) return
    const way = `run this command once as the owner of ${ROOT}, with access to the npm registry`
    say(`cannot build the package: ${way}\n  ${error.message}`)
    process.exit(1)
  }
}

/** The build and the tools of a clone need a POSIX system. */
export function exitUnlessBuildable() {
  if (process.platform !== 'win32') return
  say('Windows cannot build the package: run `npm run pack:all` in WSL, and install the tarball')
  process.exit(1)
}

/** In a copy, so that the compiler does not stay in the package. */
function build() {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'ringledger-sources-'))
  const isSource = (path) => path !== join(ROOT, 'node_modules') && !path.startsWith(DIST)
  cpSync(ROOT, copy.path, { recursive: true, filter: isSource })
  const args = ['scripts/build-ringledger.mjs', '--copy']
  const done = spawnSync(process.execPath, args, { cwd: copy.path, encoding: 'utf8' })
  if (done.status !== 0) {
    const lines = `${done.stdout}${done.stderr}`.trim().split('\n')
    throw done.error ?? new Error(lines.slice(-12).join('\n    '))
  }
  const draft = `${DIST}.${process.pid}`
  try {
    cpSync(join(copy.path, 'dist'), draft, { recursive: true })
    renameSync(draft, DIST)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

function say(text) {
  process.stderr.write(`RingLedger: ${text}\n`)
}

if (import.meta.main) buildOrExit()
