/**
 * Installs everything that this checkout needs, given Node.js and npm: pnpm, and the dependencies
 * in the lockfile. A stamp in node_modules makes repeated calls return immediately. With
 * `--runtime` the development tools are left out, unless they are already there. `--start`, for the
 * commands in bin/, also installs only a fresh checkout, because a restarting server must not
 * download anything. An old Node.js must be able to load this file: see check-node.mjs.
 */
import '../bin/js/check-node.mjs'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { dirname, join } from 'node:path'

const { accessSync, constants, existsSync, readFileSync, rmSync, writeFileSync } = fs
const INSTALL_LIMIT_MS = 15 * 60_000
const ROOT = dirname(import.meta.dirname)
const STAMP = join(ROOT, 'node_modules', '.ringledger-stamp')
/** Ends the stamp of an install without development tools. */
const RUNTIME_ONLY = ' runtime'

const NO_REGISTRY =
  'cannot reach the npm registry: check the network, or set a proxy (npm config set proxy …).\n  A server needs no registry: install the package on it, as described in docs/operate/three-servers.md'
const FAILED = 'the install failed'
const ONE_SHORT_TRY = ['--fetch-retries=0', '--fetch-timeout=10000']

/** An error that the user can solve, printed without a stack. */
class Rejection extends Error {}

/** A text that changes whenever an install would fetch or link something else. */
function wantedStamp() {
  const hash = createHash('sha256')
  for (const name of ['pnpm-lock.yaml', 'pnpm-workspace.yaml']) {
    hash.update(readFileSync(join(ROOT, name)))
  }
  return `${hash.digest('hex')} ${process.platform}-${process.arch}`
}

/** What was installed here: the stamp, or nothing. */
function installedStamp() {
  try {
    return readFileSync(STAMP, 'utf8')
  } catch {
    return undefined
  }
}

function checkWritable() {
  const modules = join(ROOT, 'node_modules')
  for (const directory of [ROOT, modules]) {
    if (directory === modules && !existsSync(modules)) continue
    try {
      accessSync(directory, constants.W_OK)
    } catch {
      const way = 'change its owner (chown) or clone RingLedger to a directory of your own'
      throw new Rejection(`cannot write to ${directory}, permission denied: ${way}`)
    }
  }
}

/** Explains the output of a failed install, and what to do. */
function explain(output) {
  const network =
    /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENETUNREACH|META_FETCH_FAIL/
  if (network.test(output)) return NO_REGISTRY
  if (/ENOSPC/.test(output)) return 'the disk is full: free about 400 MB'
  if (/EACCES|EPERM|EROFS/.test(output)) {
    return 'cannot write to the npm or pnpm cache: check the owner of ~/.npm and ~/.local/share/pnpm'
  }
  if (/OUTDATED_LOCKFILE/.test(output)) {
    return 'pnpm-lock.yaml does not match the package.json files: undo the change, or run pnpm install'
  }
  return FAILED
}

/**
 * Prints progress: on a terminal in one line that is overwritten, in a log as a line every 30
 * seconds.
 */
function progressPrinter() {
  const terminal = process.stderr.isTTY
  let lastMs = Date.now()
  return (text) => {
    const nowMs = Date.now()
    if (nowMs - lastMs < (terminal ? 100 : 30_000)) return
    lastMs = nowMs
    process.stderr.write(terminal ? `  ${text}\x1b[K\r` : `  ${text}\n`)
  }
}

/** Runs a program. Returns why it failed, undefined if it did not, and what it printed. */
function call(command, args, onOutput = () => {}) {
  const env = { ...process.env, npm_config_update_notifier: 'false' }
  const child = spawn(command, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  const take = (chunk) => {
    output = (output + chunk).slice(-200_000)
    onOutput(String(chunk))
  }
  child.stdout.on('data', take)
  child.stderr.on('data', take)
  const limit = setTimeout(() => child.kill('SIGKILL'), INSTALL_LIMIT_MS)
  return new Promise((resolve, reject) => {
    child.on('error', (error) => {
      clearTimeout(limit)
      const missing =
        error.code === 'ENOENT'
          ? `${command} was not found: install npm, which comes with Node`
          : ''
      reject(new Rejection(missing || String(error)))
    })
    child.on('close', (code, signal) => {
      clearTimeout(limit)
      if (code === 0) return resolve({ why: undefined, output })
      const why = signal
        ? `it took more than ${INSTALL_LIMIT_MS / 60_000} minutes and was stopped`
        : explain(output)
      resolve({ why, output })
    })
  })
}

function refuse({ why, output }) {
  const tail = output.trim().split('\n').slice(-12).join('\n    ')
  throw new Rejection(`${why}\n    ${tail}`)
}

/**
 * Cached packages are used without contacting the registry. Otherwise one short request checks that
 * it is reachable, because npm and pnpm would retry for minutes.
 */
async function install(pnpm, hasTools) {
  const args = ['install', '--frozen-lockfile', '--reporter=append-only']
  if (!hasTools) args.push('--prod')
  const show = progressPrinter()
  const onOutput = (text) => {
    const progress = /Progress: ([^\n]*)$/m.exec(text.trimEnd())
    if (progress) show(progress[1])
  }
  const fromCache = await call('npx', ['--yes', '--offline', pnpm, ...args, '--offline'], onOutput)
  if (fromCache.why === undefined) return
  // pnpm reports a package that its cache lacks like an unreachable registry.
  if (fromCache.why !== FAILED && fromCache.why !== NO_REGISTRY) refuse(fromCache)
  const question = ['view', pnpm, 'version', '--prefer-online', ...ONE_SHORT_TRY]
  const asked = await call('npm', question)
  if (asked.why === NO_REGISTRY) refuse(asked)
  const installed = await call('npx', ['--yes', pnpm, ...args], onOutput)
  if (installed.why !== undefined) refuse(installed)
}

/** A failure only makes the first start slower. */
function compileAhead() {
  const run = (part) => call(process.execPath, ['scripts/compile-ahead.mjs', part])
  return Promise.allSettled(['programs', 'threads'].map(run))
}

/** Installs everything, unless it is already installed for the present state of the checkout. */
async function installUnlessDone({ isStart = false, needsTools = !isStart }) {
  const wanted = wantedStamp()
  const installed = installedStamp()
  const hasRuntime = installed === wanted + RUNTIME_ONLY
  if (installed === wanted || (hasRuntime && !needsTools)) return
  if (isStart && installed !== undefined) {
    const way = 'run this once, which may fetch packages:\n    node scripts/bootstrap.mjs'
    throw new Rejection(`${ROOT} needs other packages since it was updated; ${way}`)
  }
  const { exitUnlessBuildable } = await import('../bin/js/prepare.mjs')
  exitUnlessBuildable()
  checkWritable()
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const startMs = Date.now()
  const hasTools = needsTools || existsSync(join(ROOT, 'node_modules', '.bin', 'tsc'))
  const what = hasRuntime ? 'development tools' : 'dependencies'
  process.stderr.write(`RingLedger: installing ${what} (once, with ${manifest.packageManager})\n`)
  // The servers must still start if only the tools cannot be fetched.
  if (!hasRuntime) rmSync(STAMP, { force: true })
  await install(manifest.packageManager, hasTools)
  writeFileSync(STAMP, hasTools ? wanted : wanted + RUNTIME_ONLY)
  await compileAhead()
  const seconds = ((Date.now() - startMs) / 1000).toFixed(0)
  process.stderr.write(`  installed in ${seconds} s${process.stderr.isTTY ? '\x1b[K' : ''}\n`)
}

/** Exits with the reason if the install fails. */
export async function bootstrap(options = {}) {
  try {
    await installUnlessDone(options)
  } catch (error) {
    const text = error instanceof Rejection ? error.message : error.stack
    process.stderr.write(`RingLedger: cannot install: ${text}\n`)
    process.exit(1)
  }
}

if (import.meta.main) {
  const isStart = process.argv[2] === '--start'
  void bootstrap({ isStart, needsTools: !isStart && process.argv[2] !== '--runtime' })
}
