import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { bugNamed } from '../../bugs/registry.ts'
import { loadWorld } from './loader.ts'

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
  // Not every seed shows the bug, and which ones do changes with the code.
  const { name, seeds, suits } = bugNamed('timer-early')
  const options = ['--with', 'quotas', '--mutate', name]
  for (let seed = 1, runs = 0; runs < seeds; seed++) {
    if (!suits(scenarioOf(seed, ['quotas']))) continue
    runs++
    const many = [RUN, '--from', `${seed}`, '--seeds', '1', '--jobs', '1', ...options]
    const { code, stdout } = await run(process.execPath, many).catch((error) => error)
    if (code === undefined) continue
    assert.equal(code, 1)
    assert.match(stdout, new RegExp(`FAILED seed ${seed} at [\\d.]+ s: \\S`))
    assert.ok(
      stdout.includes(`replay: npm run sim:broker -- --seed ${seed} ${options.join(' ')}\n`),
    )
    return
  }
  assert.fail(`no seed shows ${name}`)
})
