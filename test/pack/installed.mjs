/**
 * What a developer does with the package. It runs in a project that has installed nothing else: on
 * Windows and macOS in the workflows, and on Linux in tarball.test.ts. The argument is a free base
 * port.
 */
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { openLedger } from 'ringledger'
import { startBroker } from 'ringledger/broker'

const PORT = Number(process.argv[2])

function wordsOf(line) {
  const [name, ...args] = line.split(' ')
  return [resolve(`node_modules/ringledger/bin/js/${name}.mjs`), ...args]
}

async function run(line, variables = {}) {
  const env = { ...process.env, ...variables }
  return (await promisify(execFile)(process.execPath, wordsOf(line), { env })).stdout
}

/** On Windows: no inherited entry, and only those of the user, SYSTEM and the administrators. */
function assertPrivate(directory) {
  if (process.platform !== 'win32') return assert.equal(statSync(directory).mode & 0o077, 0)
  const list = execFileSync('icacls', [directory], { encoding: 'utf8' })
  assert.deepEqual(list.match(/:\(\S+/g), Array(3).fill(':(OI)(CI)(F)'), list)
}

/** Starts a command, and waits for a line of its output. */
async function started(context, command, pattern) {
  const child = spawn(process.execPath, wordsOf(command), { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  context.after(() => child.kill('SIGKILL'))
  for await (const line of createInterface({ input: child.stdout })) {
    if (pattern.test(line)) return { child, exited, line }
  }
  assert.fail(`${command} exited with ${await exited}`)
}

test('a killed broker keeps topics of any name, and deletes one after a read', async (context) => {
  const topics = ['orders', 'Orders', 'a|b', 'NUL']
  const declared = topics.map((topic) => `--topic=${topic}`).join(' ')
  const dev = await started(context, `ringledger dev --port=0 --json --dir=dev ${declared}`, /^\{/)
  let broker = JSON.parse(dev.line)
  for (const directory of ['dev', 'dev/store']) assertPrivate(directory)
  const admin = (line) => run(`mqadmin ${line} -n ${broker.nameServer}`)
  for (const topic of topics) await admin(`sendMessage -t ${topic} -p to-${topic}`)
  await assert.rejects(startBroker({ directory: 'dev' }), /in use/)
  dev.child.kill('SIGKILL')
  await dev.exited
  broker = await startBroker({ directory: 'dev' })
  context.after(() => broker.close())
  assert.match(await (await fetch(broker.consoleUrl)).text(), /<html/)
  for (const topic of topics) {
    const consumed = await admin(`consumeMessage -t ${topic}`)
    assert.deepEqual(consumed.match(/to-[\w|]+/g), [`to-${topic}`])
  }
  await admin('deleteTopic -c DefaultCluster -t NUL')
  assert.match(await admin('sendMessage -t orders -p more'), /SEND_OK/)
  assert.equal((await broker.messages('orders')).length, 2)
  await broker.reset()
  assert.deepEqual(await broker.messages('orders'), [])
})

test('the quick start runs with TLS and a bucket, and stops cleanly', async (context) => {
  context.after(() => run('ringledger stop --dir=secure'))
  const options = `--dir=secure --base-port=${PORT} --nodes=1 --secure --tiered`
  assert.match(await run(`ringledger start ${options}`), /web console +http/)
  const file = resolve('secure/certificates/tls.properties')
  const variables = { JAVA_OPT: `-Dtls.enable=true -Dtls.config.file="${file}"` }
  const send = `mqadmin sendMessage -n 127.0.0.1:${PORT} -t TopicTest -p hello`
  assert.match(await run(send, variables), /SEND_OK/)
  assert.match(await run('ringledger status --dir=secure'), /^n0 .* pid \d+/m)
  const follower = await started(context, 'ringledger logs n0 -f --dir=secure', /RingLedger/)
  follower.child.kill()
  await run('ringledger stop --dir=secure')
  const log = readFileSync('secure/logs/n0.log', 'utf8')
  assert.match(log, /INFO {2}closed/)
  assert.doesNotMatch(log, /ERROR|EPERM/)
  assert.notDeepEqual(readdirSync('secure/bucket'), [])
  await run('ringledger clean --dir=secure')
  assert.equal(existsSync('secure'), false)
})

test('mqshutdown lets a server close', async (context) => {
  const settings = `bindAddress=127.0.0.1 listenPort=${PORT} kvConfigPath=namesrv/kv.json`
  const server = await started(context, `mqnamesrv ${settings}`, new RegExp(`${PORT}`))
  assert.match(await run('mqshutdown namesrv'), /has stopped/)
  assert.deepEqual(await server.exited, [0, null])
})

test('a path whose backslashes were read as escapes is rejected', async () => {
  writeFileSync('broker.conf', 'storePathRootDir=C:\\data\\store\n')
  await assert.rejects(run('mqbroker -c broker.conf -p'), /C:datastore: .*write a path/)
})

test('three replicas of a log trim it, and open again', async () => {
  const members = [1, 2, 3].map((at) => ({ id: `n${at}`, host: '127.0.0.1', port: PORT + at * 10 }))
  const open = ({ id }) => openLedger({ directory: id, selfId: id, members, segmentBytes: 2 ** 23 })
  let trimmedIndex = 0
  for (const fill of ['first', 'second']) {
    const ledgers = await Promise.all(members.map(open))
    try {
      assertPrivate('n1/dledger-n1')
      const leaderId = await ledgers[0].waitForLeader()
      const leader = ledgers[members.findIndex(({ id }) => id === leaderId)]
      const body = Buffer.alloc(100_000, fill)
      const { last } = await leader.appendAll(Array(100).fill(body))
      for (const ledger of ledgers) {
        await ledger.catchUp()
        assert.ok(body.equals((await ledger.get(last.index)).body))
      }
      const { firstIndex } = await leader.trimPrefix(last.index)
      assert.ok(firstIndex > trimmedIndex)
      trimmedIndex = firstIndex
    } finally {
      await Promise.all(ledgers.map((ledger) => ledger.close()))
    }
  }
})
