import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { occurrences } from '../mutate.ts'
import { loadWorld } from './loader.ts'
import { BROKER_MUTATIONS, CHANGES } from './mutations.ts'
import type { Scenario } from './settings.ts'

const RUN = new URL('./run.ts', import.meta.url).pathname
const run = promisify(execFile)

const { World, scenarioOf } = await loadWorld('')

test('a seed gives the same run in another process, and after other seeds', async () => {
  const other = await new World(44).run()
  const here = await new World(25).run()
  const { stdout } = await run(process.execPath, [RUN, '--seed', '25', '--json'])
  assert.deepEqual(JSON.parse(stdout), here)
  assert.equal(here.failure, '')
  assert.notEqual(other.digest, here.digest)
})

test('a failure names its seed and the command that replays it', async () => {
  // Many timers, and no clock step that would excuse an early one.
  const suits = ({ favouriteKind, faults, nodes }: Scenario): boolean =>
    favouriteKind === 'timer' && faults.clockStep === 0 && nodes === 1
  let seed = 1
  while (!suits(scenarioOf(seed))) seed++
  const many = [RUN, '--from', `${seed}`, '--seeds', '1', '--jobs', '1', '--mutate', 'timer-early']
  const failed = await run(process.execPath, many).catch((error) => error)
  assert.equal(failed.code, 1)
  assert.match(failed.stdout, new RegExp(`FAILED seed ${seed} at [\\d.]+ s: .* \\d+ ms early`))
  assert.ok(
    failed.stdout.includes(`replay: npm run sim:broker -- --seed ${seed} --mutate timer-early\n`),
  )
})

test('the text that each deliberate bug replaces is there exactly once', () => {
  assert.ok(BROKER_MUTATIONS.length >= 25)
  for (const mutation of CHANGES) {
    assert.equal(occurrences(mutation), 1, `${mutation.name} in ${mutation.file}`)
  }
})
