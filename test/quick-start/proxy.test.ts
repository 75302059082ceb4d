import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ClientDriver } from '../harness/client-driver.ts'
import { grpcClient, jarsOf } from '../harness/proxy.ts'
import { missingTools } from '../support/external-tools.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

test("RocketMQ's proxy in front of a secure quick start serves who signs, and nobody else", {
  skip: missingTools('java', 'mvn'),
}, async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'quick-start-'))
  const directory = join(root, 'cluster')
  const run = (verb: string, ...args: string[]) =>
    runCommand(join(ROOT, 'fast-try.sh'), [verb, '--dir', directory, ...args])
  context.after(async () => {
    await run('clean')
    rmSync(root, { recursive: true, force: true })
  })
  const basePort = String(await freeBasePort(QUICK_START_OFFSETS))
  const options = ['--nodes', '1', '--base-port', basePort, '--secure']
  const started = await run('start', ...options, '--proxy', jarsOf('proxy'))
  assert.equal(started.code, 0, started.stderr)
  const [, endpoint = ''] = /proxy at (127\.0\.0\.1:\d+)/.exec(started.stdout) ?? []
  assert.match((await run('status')).stdout, /^proxy .* pid \d+$/m)

  const [, keys = ''] = /the credentials in\n(.*)\. In Java/.exec(started.stdout) ?? []
  const secretKey = /secretKey: "(.+)"/.exec(readFileSync(keys, 'utf8'))?.[1]
  const client = (name: string, ROCKETMQ_SECRET_KEY?: string) => {
    const { command, args } = grpcClient(root)
    const credentials = { ROCKETMQ_ACCESS_KEY: 'admin', ROCKETMQ_SECRET_KEY }
    const env = { ...process.env, ...(ROCKETMQ_SECRET_KEY !== undefined && credentials) }
    const program = { command, args: ['-Dssl=true', ...args], env }
    const driver = new ClientDriver(program, endpoint, join(root, `${name}.log`))
    context.after(() => driver.kill())
    return driver
  }
  const message = { topic: 'TopicTest', prefix: 'tried', count: 1 }
  const driver = client('admin', secretKey)
  await driver.call('send', message)
  const stranger = client('stranger')
  await assert.rejects(stranger.call('send', { ...message, once: true }))
  // The client only says that it has failed, and its log says why.
  assert.match(readFileSync(join(root, 'stranger.log'), 'utf8'), /username cannot be null/)
  await driver.call('push', { topic: 'TopicTest', group: 'readers' })
  await driver.until('the message', () => driver.deliveries.length > 0)
  assert.equal(driver.deliveries[0]?.body, 'tried-0')

  assert.equal((await run('stop')).code, 0)
  assert.doesNotMatch((await run('status')).stdout, /pid/)
})
