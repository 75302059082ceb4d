import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { occurrences } from '../mutate.ts'
import { loadWorld } from './loader.ts'
import { BROKER_MUTATIONS, CHANGES } from './mutations.ts'

const RUN = new URL('./run.ts', import.meta.url).pathname
const run = promisify(execFile)

test('a seed gives the same run in another process, and after other seeds', async () => {
  const { World } = await loadWorld('')
  const other = await new World(44).run()
  const here = await new World(25).run()
  const { stdout } = await run(process.execPath, [RUN, '--seed', '25', '--json'])
  assert.deepEqual(JSON.parse(stdout), here)
  assert.equal(here.failure, '')
  assert.notEqual(other.digest, here.digest)
})

test('a failure names its seed and the command that replays it', async () => {
  const many = [RUN, '--from', '25', '--seeds', '1', '--jobs', '1', '--mutate', 'timer-early']
  const failed = await run(process.execPath, many).catch((error) => error)
  assert.equal(failed.code, 1)
  assert.match(failed.stdout, /FAILED seed 25 at [\d.]+ s: \S+ is delivered \d+ ms early/)
  assert.match(failed.stdout, /replay: npm run sim:broker -- --seed 25 --mutate timer-early\n/)
})

test('the text that each deliberate bug replaces is there exactly once', () => {
  assert.ok(BROKER_MUTATIONS.length >= 25)
  for (const mutation of CHANGES) {
    assert.equal(occurrences(mutation), 1, `${mutation.name} in ${mutation.file}`)
  }
})
