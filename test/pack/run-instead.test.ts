/** The launcher with which an old Node.js runs a command on a newer one. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { within } from '../harness/eventually.ts'

const LAUNCHER = new URL('../../bin/js/run-instead.mjs', import.meta.url)
const SERVER = `process.on('SIGTERM', () => process.exit(7))
  setTimeout(() => {}, 300_000)
  console.log('up')`

for (const [signal, exit] of [
  ['SIGTERM', [7, null]],
  ['SIGKILL', [null, 'SIGKILL']],
]) {
  test(`${signal} for the launcher reaches its program`, async () => {
    const code = `import { runInstead } from ${JSON.stringify(LAUNCHER)}
      runInstead(process.execPath, ['-e', ${JSON.stringify(SERVER)}])
      console.error('launched')`
    const launcher = spawn(process.execPath, ['--input-type=module', '-e', code])
    await Promise.all([once(launcher.stdout, 'data'), once(launcher.stderr, 'data')])
    launcher.kill(signal)
    // The output closes only when the program has exited too.
    assert.deepEqual(await within(once(launcher, 'close'), { what: 'the end of both' }), exit)
  })
}
