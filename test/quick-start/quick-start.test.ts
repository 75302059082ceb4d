import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { mqadminAt } from '../harness/mqadmin.ts'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { type CommandResult, ROOT, runCommand } from '../support/run-command.ts'

interface Cluster {
  readonly directory: string
  readonly basePort: number
  run(verb: string, ...args: string[]): Promise<CommandResult>
}

async function newCluster(context: TestContext): Promise<Cluster> {
  const root = mkdtempSync(join(tmpdir(), 'quick-start-'))
  const directory = join(root, 'cluster')
  const run = (verb: string, ...args: string[]) =>
    runCommand(join(ROOT, 'fast-try.sh'), [...verb.split(' '), '--dir', directory, ...args])
  context.after(async () => {
    await run('clean')
    rmSync(root, { recursive: true, force: true })
  })
  return { directory, basePort: await freeBasePort(QUICK_START_OFFSETS), run }
}

/** The rows of the cluster table, as broker id by address. */
function idsOf(output: string): Map<string, number> {
  const rows = output.matchAll(/RaftCluster\s+RaftNode00\s+(\d+)\s+(127\.0\.0\.1:\d+)/g)
  return new Map([...rows].map(([, id, address]) => [address ?? '', Number(id)]))
}

function said({ stdout, stderr }: CommandResult): string {
  return `${stdout}\n${stderr}`
}

test('three nodes start, survive the loss of one, stop, and start again', async (context) => {
  const { directory, basePort, run } = await newCluster(context)
  const first = await run('start', '--base-port', String(basePort))
  assert.equal(first.code, 0, said(first))
  assert.match(first.stdout, /Ready in \d+\.\d s/)
  assert.ok(first.stdout.trimEnd().split('\n').length <= 15, first.stdout)
  const addresses = [10, 20, 30].map((offset) => `127.0.0.1:${basePort + offset}`)
  const ids = idsOf((await run('status')).stdout)
  assert.deepEqual([...ids.keys()].sort(), addresses.sort())
  assert.ok([...ids.values()].includes(0), 'one broker has id 0')

  const again = await run('start')
  assert.equal(again.code, 0, said(again))
  assert.match(again.stdout, /^The cluster is already running\.$/m)

  const killed = await run('kill leader')
  assert.equal(killed.code, 0, said(killed))
  const id = /^(n\d) killed/m.exec(killed.stdout)?.[1] ?? ''
  assert.equal((await run('status')).code, 3)
  const half = await run('start')
  assert.equal(half.code, 1)
  assert.match(half.stderr, new RegExp(`partially running .*; stopped: .*\\n.*restart ${id}`))

  // If this returned before the empty store is admitted, the next majority could not elect.
  rmSync(join(directory, 'store', id), { recursive: true })
  assert.equal((await run(`restart ${id}`)).code, 0)
  for (const node of ['n0', 'n1', 'n2']) await run(`kill ${node}`)
  const alone = await run('restart n0')
  assert.equal(alone.code, 0, said(alone))
  assert.match(alone.stdout, /waiting for a majority/)
  for (const node of ['n1', 'n2']) assert.equal((await run(`restart ${node}`)).code, 0)
  const log = await run(`logs ${id}`)
  assert.match(log.stdout, /is listening/)
  const onTopic = (words: string) =>
    mqadminAt({ nameServer: `127.0.0.1:${basePort}` }, [...words.split(' '), '-t', 'TopicTest'])
  await onTopic('updateTopic -c RaftCluster -r 12 -w 12')
  assert.equal((await run('stop')).code, 0)
  assert.equal((await run('status')).code, 3)

  const second = await run('start')
  assert.equal(second.code, 0, said(second))
  const whole = await run('status')
  assert.equal(whole.code, 0, said(whole))
  assert.equal(idsOf(whole.stdout).size, 3)
  assert.match(await onTopic('topicRoute'), / 12 +12 +RW$/m)
})

test('one node is a group of one; clean leaves nothing', async (context) => {
  const { basePort, directory, run } = await newCluster(context)
  const started = await run('start', '--nodes', '1', '--base-port', String(basePort))
  assert.equal(started.code, 0, said(started))
  assert.deepEqual([...idsOf((await run('status')).stdout).values()], [0])
  const config = readFileSync(join(directory, 'broker-n0.conf'), 'utf8')
  assert.match(config, new RegExp(`^listenPort=${basePort + 10}$`, 'm'))
  const other = await run('start', '--nodes', '3')
  assert.equal(other.code, 1)
  assert.match(other.stderr, /contains a cluster with --nodes 1 on base port/)
  assert.equal((await run('clean')).code, 0)
  assert.equal(existsSync(directory), false)
})

test('a port in use is reported with the process that has it and another base port', async (context) => {
  const { basePort, directory, run } = await newCluster(context)
  const holder = createServer()
  await new Promise<void>((ready) => holder.listen(basePort + 25, '127.0.0.1', ready))
  context.after(() => holder.close())
  const result = await run('start', '--base-port', String(basePort))
  assert.equal(result.code, 1)
  assert.match(result.stderr, new RegExp(`port ${basePort + 25} \\(DLedger n1\\) is in use by`))
  assert.match(result.stderr, new RegExp(`pid ${process.pid} .*\\n.*--base-port \\d+`))
  assert.equal(existsSync(join(directory, 'cluster.json')), false)
})

test('a directory that cannot be written is reported with a way out', async () => {
  const args = ['start', '--dir', '/proc/ringledger', '--base-port', '23456']
  const result = await runCommand(join(ROOT, 'fast-try.sh'), args)
  assert.equal(result.code, 1)
  assert.match(result.stderr, /cannot write to \/proc\/ringledger: .*--dir/)
})

test('commands for a cluster that does not exist say what to do', async (context) => {
  const { run } = await newCluster(context)
  const restarted = await run('restart n0')
  assert.equal(restarted.code, 1)
  assert.match(
    restarted.stderr,
    /there is no cluster in .*; first run: \.\/fast-try\.sh start --dir/,
  )
  assert.equal((await run('stop')).code, 0)
  assert.equal((await run('status')).code, 3)
  const unknown = await run('kill n7')
  assert.match(unknown.stderr, /there is no n7 in this cluster, which has namesrv, n0, n1, n2/)
})

test('every command has a help text', async () => {
  for (const verb of ['', 'start', 'status', 'kill', 'restart', 'logs', 'stop', 'clean']) {
    const result = await runCommand(join(ROOT, 'fast-try.sh'), [
      ...verb.split(' ').filter(Boolean),
      '--help',
    ])
    assert.equal(result.code, 0)
    assert.match(result.stdout, /Usage: fast-try.sh/)
    assert.match(result.stdout, verb === '' ? /base-port/ : /--dir/)
  }
})

test('a cluster with --secure demands its certificates, and stays secure', async (context) => {
  const { directory, basePort, run } = await newCluster(context)
  const options = ['--secure', '--nodes', '1', '--base-port', String(basePort)]
  const started = await run('start', ...options)
  assert.equal(started.code, 0, said(started))
  const [, JAVA_OPT] = /export JAVA_OPT='(.*)'/.exec(started.stdout) ?? []
  const admin = (words: string, env: NodeJS.ProcessEnv = {}) => {
    const args = [...words.split(' '), '-n', `127.0.0.1:${basePort}`, '-t', 'TopicTest']
    return runCommand(join(ROOT, 'bin/mqadmin'), args, { env: { ...process.env, ...env } })
  }
  assert.equal((await admin('sendMessage -p secret', { JAVA_OPT })).code, 0)
  assert.match((await admin('consumeMessage', { JAVA_OPT })).stdout, /secret/)
  const [, keys = ''] = /--credentials (.*)/.exec(started.stdout) ?? []
  const users = ['listUser', '-c', 'RaftCluster', '-n', `127.0.0.1:${basePort}`]
  const list = (...more: string[]) =>
    runCommand(join(ROOT, 'bin/mqadmin'), [...users, ...more], {
      env: { ...process.env, JAVA_OPT },
    })
  assert.match((await list('--credentials', keys)).stdout, /admin/)
  assert.match((await list()).stderr, /username cannot be null/)
  const { stderr: plain } = await admin('consumeMessage')
  assert.match(plain, /it may require TLS \(--tls\) or a client certificate/)
  assert.match((await admin('consumeMessage --tls')).stderr, /not trusted.*trustCertPath/s)
  assert.equal((await run('restart n0')).code, 0)
  assert.equal((await run('status')).code, 0)
  const configFile = join(directory, 'broker-n0.conf')
  const shutdown = () => runCommand(join(ROOT, 'bin/mqshutdown'), ['broker', '-c', configFile])
  assert.match((await shutdown()).stdout, /^mqbroker \d+ is stopping\nmqbroker \d+ has stopped\n$/)
  assert.deepEqual(await shutdown(), { code: 1, stdout: 'no mqbroker is running\n', stderr: '' })
  assert.equal((await run('clean')).code, 0)
  assert.equal(existsSync(directory), false)
})

test('a broker is added to a running cluster, and the first one is removed', async (context) => {
  const { basePort, run } = await newCluster(context)
  const started = await run('start', '--nodes', '1', '--base-port', String(basePort))
  assert.equal(started.code, 0, said(started))
  const added = await run('add')
  assert.equal(added.code, 0, said(added))
  const removed = await run('remove n0')
  assert.equal(removed.code, 0, said(removed))
  assert.equal((await run('stop')).code, 0)
  const again = await run('start')
  assert.equal(again.code, 0, said(again))
  assert.deepEqual([...idsOf((await run('status')).stdout)], [[`127.0.0.1:${basePort + 20}`, 0]])
})
