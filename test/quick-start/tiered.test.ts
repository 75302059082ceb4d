import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runMqadmin } from '../harness/mqadmin.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

async function succeeds(command) {
  const { code, stdout, stderr } = await command
  assert.equal(code, 0, `${stdout}\n${stderr}`)
  return stdout
}

test('with --tiered, the bucket has a message that was sent just before a stop', async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'tiered-'))
  const directory = join(root, 'a cluster')
  const run = (...args) => runCommand(join(ROOT, 'fast-try.sh'), [...args, '--dir', directory])
  context.after(async () => {
    await run('clean')
    rmSync(root, { recursive: true, force: true })
  })
  const basePort = await freeBasePort(QUICK_START_OFFSETS)
  const topic = ['-n', `127.0.0.1:${basePort}`, '-t', 'TopicTest']
  const started = await succeeds(run('start', '--tiered', '--base-port', String(basePort)))
  assert.match(started, /^ {2}bucket +\S.*\/bucket$/m)
  await succeeds(runMqadmin(['sendMessage', ...topic, '-p', 'the last one']))
  await succeeds(run('stop'))

  rmSync(join(directory, 'store'), { recursive: true })
  const config = join(directory, 'broker-n0.conf')
  const restore = ['store', 'restore', '-c', config, '--from', 's3://bucket', '--as', 'new-group']
  await succeeds(runMqadmin(restore))
  await succeeds(run('start'))
  assert.match(await succeeds(runMqadmin(['consumeMessage', ...topic])), /the last one/)
  await succeeds(run('clean'))
  assert.equal(existsSync(directory), false)
})
