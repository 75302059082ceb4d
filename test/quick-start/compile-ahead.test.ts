import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

/** Lines of Node.js' debug log. */
const STRIPPED = /(?<=no transpile cache for StrippedTypeScript )\S+/g

test('after an install, the quick start strips the types of no file', async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'compile-ahead-'))
  const env = {
    ...process.env,
    NODE_COMPILE_CACHE: join(root, 'cache'),
    NODE_DEBUG_NATIVE: 'COMPILE_CACHE',
  }
  const run = async (program, ...args) => {
    const { code, stdout, stderr } = await runCommand(program, args, { cwd: ROOT, env })
    assert.equal(code, 0, `${stdout}\n${stderr.slice(-2_000)}`)
    return stderr
  }
  const quickStart = (...args) => run('./fast-try.sh', ...args, '--dir', join(root, 'cluster'))
  context.after(async () => {
    await quickStart('clean')
    rmSync(root, { recursive: true, force: true })
  })
  for (const part of ['programs', 'threads']) {
    assert.match(await run(process.execPath, 'scripts/compile-ahead.mjs', part), STRIPPED)
  }
  const own = await quickStart('start', '--base-port', `${await freeBasePort(QUICK_START_OFFSETS)}`)
  const logs = globSync(join(root, 'cluster/logs/*.log')).map((path) => readFileSync(path, 'utf8'))
  assert.equal(logs.length, 5)
  assert.deepEqual([...new Set([own, ...logs].join('\n').match(STRIPPED))], [])
})
