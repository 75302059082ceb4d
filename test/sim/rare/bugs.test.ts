/** Shows that unit tests find deliberate bugs in the shipped code. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { BUGS } from './bugs.ts'

const PLANT = new URL('./plant.ts', import.meta.url).href
const ROOT = join(import.meta.dirname, '../../..')

for (const [name, bug] of Object.entries(BUGS)) {
  test(`a deliberate bug is found: ${name}`, () => {
    const words = ['--import', PLANT, `--test-name-pattern=^${bug.test}`, join(ROOT, bug.testFile)]
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, BUG: name }
    const { status, stdout, stderr } = spawnSync(process.execPath, words, { env, encoding: 'utf8' })
    assert.equal(status, 1, stdout + stderr)
    assert.match(stdout, new RegExp(`✖ ${bug.test}`), stderr)
  })
}
