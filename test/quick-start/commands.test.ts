import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { freeBasePort } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

const BROKER = join(ROOT, 'bin/mqbroker')
const NAME_SERVER = join(ROOT, 'bin/mqnamesrv')

function confWith(context: TestContext, text: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'commands-'))
  context.after(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'server.conf')
  writeFileSync(path, text)
  return path
}

test('-p prints a configuration that reads back as itself', async (context) => {
  const path = confWith(
    context,
    'allowAnonymous=true\nbrokerName=b-1\nbrokerIP1=10.0.0.1\nnamesrvAddr=10.0.0.9:9876\n',
  )
  const first = await runCommand(BROKER, ['-c', path, '-p'])
  assert.equal(first.code, 0, first.stderr)
  assert.match(first.stdout, /^# SYNC_FLUSH is the default here.*\nflushDiskType=SYNC_FLUSH$/m)
  assert.match(first.stdout, /^brokerName=b-1$/m)
  const second = await runCommand(BROKER, ['-c', confWith(context, first.stdout), '-p'])
  assert.equal(second.stdout, first.stdout)
})

test('-p rejects a broker without users that is meant for a network', async (context) => {
  const path = confWith(context, 'brokerName=b-1\nbrokerIP1=10.0.0.1\n')
  const { code, stderr } = await runCommand(BROKER, ['-c', path, '-p'])
  assert.equal(code, 1)
  assert.match(stderr, /:2: brokerIP1=10.0.0.1 .*authenticationEnabled=true.*allowAnonymous=true/)
})

test('-n overrides the file', async (context) => {
  const path = confWith(context, 'allowAnonymous=true\nnamesrvAddr=10.0.0.9:9876\n')
  const { stdout } = await runCommand(BROKER, ['-c', path, '-n', '10.0.0.7:9876', '-p'])
  assert.match(stdout, /^namesrvAddr=10\.0\.0\.7:9876$/m)
})

test('settings after the options override the file, as start scripts use them', async (context) => {
  const path = confWith(context, 'autoCreateTopicEnable=true\nnamesrvAddr=localhost:1\n')
  const args = ['-c', path, '--enable-proxy', '-m', 'autoCreateTopicEnable=false']
  const { code, stdout, stderr } = await runCommand(BROKER, args)
  assert.equal(code, 0, stderr)
  assert.match(stdout, /^autoCreateTopicEnable=false$/m)
  assert.match(stderr, /^warning: --enable-proxy has no effect: .*gRPC.* on listenPort/)
  const wrong = await runCommand(BROKER, ['-c', path, 'broker.conf'])
  assert.equal(wrong.code, 1)
  assert.match(wrong.stderr, /"broker.conf" is neither an option nor a setting/)
})

test('every command works through a symbolic link to it or to its directory', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'links-'))
  context.after(() => rmSync(directory, { recursive: true, force: true }))
  symlinkSync(join(ROOT, 'bin'), join(directory, 'bin'))
  for (const name of ['mqbroker', 'mqnamesrv', 'mqadmin', 'ledger']) {
    symlinkSync(join(ROOT, 'bin', name), join(directory, name))
    for (const program of [join(directory, name), join(directory, 'bin', name)]) {
      const { code, stderr } = await runCommand(program, ['--help'], { cwd: directory })
      assert.equal(code, 0, `${program}: ${stderr}`)
    }
  }
  symlinkSync(join(ROOT, 'fast-try.sh'), join(directory, 'fast-try'))
  const { code, stderr } = await runCommand(join(directory, 'fast-try'), ['--help'])
  assert.equal(code, 0, stderr)
})

test('a rejected configuration exits with 1 and a line that says where and why', async (context) => {
  const path = confWith(context, 'listenPort=10911\ndLedgerSelfId=n0\n')
  const result = await runCommand(BROKER, ['-c', path])
  assert.equal(result.code, 1)
  assert.equal(
    result.stderr,
    `mqbroker: ${path}:2: unknown setting "dLedgerSelfId"; did you mean "dLegerSelfId"?\n`,
  )
})

test('a port in use gives one line, not a stack', async (context) => {
  const port = await freeBasePort([0])
  const text = `listenPort=${port}\nbindAddress=127.0.0.1\nkvConfigPath=${tmpdir()}/commands-kv.json\n`
  const path = confWith(context, text)
  const first = spawn(NAME_SERVER, ['-c', path], { stdio: ['ignore', 'pipe', 'inherit'] })
  context.after(() => first.kill('SIGKILL'))
  await once(first.stdout, 'data')
  const second = await runCommand(NAME_SERVER, ['-c', path])
  assert.equal(second.code, 1)
  assert.match(second.stderr, new RegExp(`^mqnamesrv: .*${port}.*\\n$`))
  first.kill('SIGTERM')
  assert.deepEqual(await once(first, 'exit'), [0, null])
})

test('help names every option', async () => {
  for (const [program, option] of [
    [BROKER, '--namesrvAddr'],
    [NAME_SERVER, '--configFile'],
    [join(ROOT, 'bin/mqadmin'), 'clusterList'],
  ] as const) {
    const { code, stdout } = await runCommand(program, ['--help'])
    assert.equal(code, 0)
    assert.ok(stdout.includes(option), stdout)
  }
})
