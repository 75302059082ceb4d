/**
 * Compiles packages/hot-path/assembly to packages/hot-path/hot-path.wasm. That is committed, so
 * this is needed only after a change to the sources. `--check` writes nothing, and fails if the
 * committed module differs from a fresh build.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The exact version: another one may give other bytes. */
const COMPILER = 'assemblyscript@0.28.20'
const PACKAGE = join(dirname(dirname(fileURLToPath(import.meta.url))), 'packages', 'hot-path')
const MODULE = 'hot-path.wasm'
const OPTIONS = [
  '-O3',
  '--converge',
  '--noAssert',
  ...['--runtime', 'stub'],
  ...['--enable', 'threads', '--enable', 'simd'],
  // The thread that allocates the memory decides its size.
  '--importMemory',
  '--sharedMemory',
  ...['--initialMemory', '1', '--maximumMemory', '65536'],
  // Of vectors between the module's own files, and of addresses where they have 64 bits.
  ...['--disableWarning', '112', '--disableWarning', '201'],
]

function compile(target) {
  const args = ['--yes', `--package=${COMPILER}`, 'asc', 'assembly/index.ts', '-o', target]
  const { status, error } = spawnSync('npx', [...args, ...OPTIONS], {
    cwd: PACKAGE,
    stdio: ['ignore', 'inherit', 'inherit'],
  })
  if (error !== undefined) throw error
  if (status !== 0) throw new Error(`the compiler exited with ${status}`)
}

const scratch = mkdtempSync(join(tmpdir(), 'ringledger-wasm-'))
try {
  const [target, committed] = [join(scratch, MODULE), join(PACKAGE, MODULE)]
  compile(target)
  const built = readFileSync(target)
  if (!process.argv.includes('--check')) {
    writeFileSync(committed, built)
    process.stdout.write(`${committed}: ${built.length} bytes\n`)
  } else if (!built.equals(readFileSync(committed))) {
    process.stderr.write(`${MODULE} is out of date; run node scripts/build-wasm.mjs\n`)
    process.exitCode = 1
  }
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
