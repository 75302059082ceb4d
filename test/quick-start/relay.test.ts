import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

/** The replicas' `groupListenPort`, and the ports 2 below. */
const RELAY_OFFSETS = [11, 13, 21, 23, 31, 33]

async function succeeds(command) {
  const { code, stdout, stderr } = await command
  assert.equal(code, 0, `${stdout}\n${stderr}`)
  return stdout
}

test('with --relay, sends need the relay, and outlive the leader', async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'relay-'))
  const directory = join(root, 'a cluster')
  const run = (...args) => runCommand(join(ROOT, 'fast-try.sh'), [...args, '--dir', directory])
  context.after(async () => {
    await run('clean')
    rmSync(root, { recursive: true, force: true })
  })
  const basePort = await freeBasePort([...QUICK_START_OFFSETS, ...RELAY_OFFSETS])
  const mqadmin = (...args) => runMqadmin([...args, '-n', `127.0.0.1:${basePort}`])
  const send = (body) => mqadmin('sendMessage', '-t', 'TopicTest', '-p', body)
  await succeeds(run('start', '--relay', '--base-port', String(basePort)))
  assert.match(await succeeds(run('status')), new RegExp(`^relay +\\S+:${basePort + 6} +pid`, 'm'))
  await succeeds(send('first'))

  assert.match(await succeeds(run('kill', 'relay')), /restart relay/)
  assert.equal((await send('rejected')).code, 1)
  assert.match((await mqadmin('doctor', '--wait', '0')).stdout, /does not reach RaftNode00/)
  await succeeds(run('restart', 'relay'))

  await succeeds(run('kill', 'leader'))
  await eventually(() => succeeds(send('second')), { what: 'a send to the next leader' })
  assert.match(
    await succeeds(mqadmin('consumeMessage', '-t', 'TopicTest')),
    /^(?=.*first)(?=.*second)/s,
  )
  await succeeds(run('clean'))
  assert.equal(existsSync(directory), false)
})
