/** `ringledger dev`, `startBroker()` and the examples of docs/develop/testing.md, as installed. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  watch,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { type TestContext, test } from 'node:test'
import { RequestCode, STEER_BROKER } from '@ringledger/protocol'
import { Network, noNamespaces } from '../deploy/namespaces.ts'
import { exampleDirectory } from '../examples/client-examples.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { missingTools } from '../support/external-tools.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { runCommand } from '../support/run-command.ts'
import { EmptyProject, nodesFor } from './empty-project.ts'
import { firstSend } from './first-send.ts'
import { packTarball } from './tarball.ts'

const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)
const root = mkdtempSync(join(tmpdir(), 'ringledger-dev-test-'))
/** The brokers' temporary directory. */
const temporary = join(root, 'tmp')
let project: EmptyProject

function startBroker(options?: object) {
  return createRequire(`${project.directory}/`)('ringledger/broker').startBroker(options)
}

/** Resolves with the first line that the program prints. */
async function started(context: TestContext, [program, ...args]: readonly string[]) {
  const child = spawn(program, args, { cwd: project.directory, stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(child, 'close')
  context.after(async () => {
    child.kill()
    await exited
  })
  const { value } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  assert.ok(value, `${program} exited without a line`)
  return { child, exited, ...JSON.parse(value) }
}

function dev(options: string): string[] {
  return [process.execPath, project.command('ringledger'), 'dev', '--json', ...options.split(' ')]
}

async function runsSideBySide(): Promise<void> {
  const topics = Array.from({ length: 8 }, (_, at) => `topic${at}`)
  const useOne = async (topic: string) => {
    const broker = await startBroker({ topics: [topic] })
    assert.equal((await firstSend(broker.nameServer, topic)).ext.queueOffset, '0')
    return broker
  }
  const brokers = await Promise.all(topics.map(useOne))
  assert.equal(readdirSync(temporary).length, 8)
  await Promise.all(brokers.map((broker) => broker.close()))
  assert.deepEqual(readdirSync(temporary), [])
  for (const { nameServer } of brokers) await assert.rejects(firstSend(nameServer, 'topic0'))
}

async function stopsWithItsParent(context: TestContext): Promise<void> {
  const script = `require('ringledger/broker').startBroker().then(JSON.stringify).then(console.log)`
  const { child, nameServer } = await started(context, [process.execPath, '-e', script])
  await firstSend(nameServer, 'undeclared', 'TBW102')
  assert.equal(readdirSync(temporary).length, 1)
  const watcher = watch(temporary)
  child.kill('SIGKILL')
  while (readdirSync(temporary).length > 0) await once(watcher, 'change')
  watcher.close()
}

async function keepsDirectory(): Promise<void> {
  const directory = join(root, 'kept data')
  const topics = ['orders:fifo', 'chats:LITE']
  const groups = ['billing:FIFO', 'readers,lite.bind.topic=chats']
  for (const offset of ['0', '1']) {
    await using broker = await startBroker({ directory, topics, groups })
    assert.equal((await firstSend(broker.nameServer, 'orders')).ext.queueOffset, offset)
    const read = async (code: number, ext: object) =>
      `${(await ask(broker.endpoint, { code, ext })).body}`
    assert.match(await read(RequestCode.GET_TOPIC_CONFIG, { topic: 'orders' }), /type":"FIFO"/)
    const groupOf = (group: string) => read(RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, { group })
    assert.match(await groupOf('billing'), /"consumeMessageOrderly":true/)
    assert.match(await groupOf('readers'), /"lite.bind.topic":"chats"/)
    if (offset === '1')
      await assert.rejects(startBroker({ directory }), /kept data.*process|process.*kept data/)
  }
  rmSync(join(directory, 'store'), { recursive: true })
  await using emptied = await startBroker({ directory, topics })
  assert.equal((await firstSend(emptied.nameServer, 'orders')).ext.queueOffset, '0')
}

async function authenticates(): Promise<void> {
  const initAuthenticationUser = '{"username":"admin","password":"admin-secret"}'
  const settings = { authenticationEnabled: true, initAuthenticationUser }
  await using broker = await startBroker({ topics: ['orders'], settings })
  await assert.rejects(firstSend(broker.nameServer, 'orders'), /code 16/)
  const admin = { accessKey: 'admin', secretKey: 'admin-secret' }
  assert.match(
    await mqadminAt(broker, ['sendMessage', '-t', 'orders', '-p', 'a'], admin),
    /SEND_OK/,
  )
  assert.equal((await broker.messages('orders')).length, 1)
  assert.equal((await post(`${broker.consoleUrl}/control/reset`)).status, 404)
  await assert.rejects(
    ask(broker.endpoint, { code: STEER_BROKER, ext: { call: 'reset' } }),
    /code 16/,
  )
}

function post(url: string, body = '{}', more = {}): Promise<Response> {
  return fetch(url, {
    method: 'POST',
    body,
    headers: { 'content-type': 'application/json', ...more },
  })
}

async function createsOnDemand(): Promise<void> {
  const route = ({ nameServer }, topic: string, language = 'JAVA') =>
    ask(nameServer, { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic }, language })
  await using broker = await startBroker()
  await assert.rejects(route(broker, 'orders', 'OTHER'), /code 17/)
  const topics = ['orders', 'orders', 'refunds', '%RETRY%billing', '%DLQ%billing']
  await Promise.all(topics.map((topic) => route(broker, topic)))
  for (const topic of ['%RETRY%billing_orders', 'rmq_sys_mine', 'a b']) {
    await assert.rejects(route(broker, topic), /code 17/)
  }
  await using strict = await startBroker({ onDemand: false })
  for (const topic of topics) await assert.rejects(route(strict, topic), /code 17/)
}

async function isSteered(): Promise<void> {
  await using broker = await startBroker({ topics: ['orders'] })
  await firstSend(broker.nameServer, 'orders')
  const reset = `${broker.controlUrl}/reset`
  // After DNS rebinding, a page has the same origin as the server.
  for (const origin of ['https://shop.example', broker.consoleUrl, 'null']) {
    assert.equal((await post(reset, '{}', { origin })).status, 403)
  }
  assert.equal((await post(reset, '{}', { 'content-type': 'text/plain' })).status, 400)
  assert.equal((await fetch(reset)).status, 400)
  for (const body of ['{', '[]', '{"topic":"orders"}', ' '.repeat(100_000)]) {
    assert.equal((await post(reset, body)).status, 400)
  }
  assert.equal((await post(`${broker.controlUrl}/provide`)).status, 404)
  await assert.rejects(broker.advanceTime('30m'), /ms must be a whole number/)
  await assert.rejects(
    broker.waitUntilConsumed('biling', { timeoutMs: 0 }),
    /none of its consumers/,
  )
  assert.partialDeepStrictEqual(await broker.messages('orders'), [
    { state: 'stored', body: 'first' },
  ])
  await broker.reset()
  assert.deepEqual(await broker.messages('orders'), [])
}

async function runsUnderJest(): Promise<void> {
  const modules = CACHE.once('jest-30', [], (made) => {
    CACHE.run('npm', ['install', '--silent', '--ignore-scripts', '--prefix', made, 'jest@30'], made)
  })
  const directory = join(project.directory, 'jest')
  mkdirSync(directory)
  writeFileSync(join(directory, 'package.json'), '{}')
  const source = `let broker
  afterEach(() => broker.close(), 300_000)
  test('lists', async () => {
    jest.useFakeTimers()
    broker = await require('ringledger/broker').startBroker()
    expect(await broker.messages('orders')).toStrictEqual([])
    const orders = (await broker.connect()).topic('orders', { valueEncoding: 'utf8' })
    await expect(orders.send(1)).rejects.toThrow(require('ringledger/messaging').MessagingError)
    await orders.send('first', { properties: { a: 'b' } })
    await new Promise((resolve) => orders.consume({ group: 'billing' }, resolve))
    await new Promise((resolve) => {
      orders.consumeBatches({ group: 'audit', batchSize: 2 }, resolve)
    })
  }, 300_000)`
  writeFileSync(join(directory, 'orders.test.js'), source)
  const jest = join(modules, 'node_modules/jest/bin/jest.js')
  await passes(`node ${jest} -i -c jest/package.json 2>&1`, /1 passed/)
}

async function namesErrors(): Promise<void> {
  await assert.rejects(startBroker({ topic: 'orders' }), /unknown option topic; use topics/)
  await assert.rejects(startBroker({ topics: 'orders' }), /must be arrays of strings/)
  await assert.rejects(startBroker({ topics: ['a:FIFI'] }), /can be NORMAL, FIFO/)
  await assert.rejects(startBroker({ topics: ['a b'] }), /cannot create the topic "a b": the name/)
  await assert.rejects(startBroker({ settings: { logLevl: 'info' } }), /unknown setting "logLevl"/)
  assert.deepEqual(readdirSync(temporary), [])
}

async function runsInForeground(context: TestContext): Promise<void> {
  const broker = await started(context, dev('--port 0 --topic orders'))
  assert.match(await (await fetch(`${broker.consoleUrl}/api/commands/topicList`)).text(), /orders/)
  for (const path of ['/', '/library/preact.js'])
    assert.equal((await fetch(broker.consoleUrl + path)).status, 200)
  const port = broker.endpoint.split(':')[1]
  for (const option of ['--port', '--broker-port', '--console-port']) {
    const [node, ...args] = dev(`--port 0 ${option} ${port}`)
    const { code, stdout, stderr } = await runCommand(node, args)
    assert.deepEqual([code, stdout], [1, ''])
    assert.match(stderr, new RegExp(`port ${port} is in use; choose another one with ${option},`))
  }
  broker.child.kill('SIGINT')
  assert.deepEqual(await broker.exited, [0, null])
  assert.equal(existsSync(broker.directory), false)
}

/** As with Docker's proxy, the client reaches the container only through mapped ports. */
async function worksBehindMapping(context: TestContext): Promise<void> {
  const network = new Network()
  context.after(() => network.remove())
  network.join('container', '10.77.0.2')
  network.join('host', '10.77.0.1')
  const options = '--host 0.0.0.0 --advertise 127.0.0.1:20911 --topic orders'
  await started(context, ['ip', ...network.on('container'), ...dev(options)])
  const onHost = [...network.on('host'), process.execPath]
  const proxy = `const { connect, createServer } = net, { once } = events; (${mapPorts})()`
  await started(context, ['ip', ...onHost, '-e', proxy])
  const run = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await runCommand('ip', [...onHost, ...words], {
      cwd: project.directory,
    })
    assert.equal(code, 0, stdout + stderr)
    return stdout
  }
  const mqadmin = (line: string) =>
    run(project.command('mqadmin'), ...line.split(' '), '-n', '127.0.0.1:19876')
  assert.match(await mqadmin('sendMessage -t orders -p remoting'), /SEND_OK/)
  await run('-e', `(${sendOverGrpc})()`)
  assert.match(await mqadmin('consumeMessage -t orders'), /remoting.*grpc|grpc.*remoting/s)
  const url = 'http://localhost:19877/api/commands/topicStatus?topic=orders'
  assert.match(
    await run('-e', `fetch('${url}').then((one) => one.text()).then(console.log)`),
    /"maxOffset":[12]/,
  )
}

/** Runs in the host's namespace. 30911 is a mapping that the broker knows nothing about. */
async function mapPorts() {
  for (const [outer, inner] of Object.entries({
    19876: 9876,
    19877: 9877,
    20911: 10911,
    30911: 10911,
  })) {
    const server = createServer((client) => {
      const upstream = connect(inner, '10.77.0.2').on('error', () => client.destroy())
      client.on('error', () => upstream.destroy())
      client.pipe(upstream).pipe(client)
    })
    await once(server.listen(Number(outer), '127.0.0.1'), 'listening')
  }
  console.log('{}')
}

async function sendOverGrpc() {
  // biome-ignore lint/correctness/noUnresolvedImports: the test's project installs it
  const { Producer } = require('rocketmq-client-nodejs')
  const options = { namespace: '', topic: 'orders', logger: console, requestTimeout: 30_000 }
  const producer = new Producer({ ...options, endpoints: '127.0.0.1:30911' })
  await producer.startup()
  await producer.send({ topic: 'orders', body: Buffer.from('grpc') })
  await producer.shutdown()
}

async function servesSqs(context: TestContext): Promise<void> {
  const broker = await startBroker({ sqs: true })
  context.after(() => broker.close())
  const call = async (body: string): Promise<string> =>
    (await fetch(broker.sqsEndpoint, { method: 'POST', body })).text()
  await call('Action=CreateQueue&QueueName=jobs')
  await call('Action=SendMessage&QueueUrl=jobs&MessageBody=hello&DelaySeconds=900')
  await broker.advanceTime(900_000)
  assert.match(await call('Action=ReceiveMessage&QueueUrl=jobs&WaitTimeSeconds=20'), />hello</)
}

async function passes(command: string, result: RegExp): Promise<void> {
  const path = `PATH="${project.command('')}${delimiter}$PATH"`
  const { code, stdout, stderr } = await project.type('sh', ['-c', `${path} ${command}`])
  assert.equal(code, 0, stdout + stderr)
  assert.match(stdout, result)
  for (const line of stdout.match(/^.*( took |--- PASS|s call ).*$/gm) ?? []) console.log(line)
}

test('the development broker', async (context) => {
  context.after(() => rmSync(root, { recursive: true, force: true }))
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  project = new EmptyProject(join(root, 'project'), nodes)
  cpSync(exampleDirectory('testing'), project.directory, { recursive: true })
  await project.install(await packTarball(root))
  mkdirSync(temporary)
  process.env.TMPDIR = temporary
  await context.test('runs eight times side by side, and leaves nothing behind', runsSideBySide)
  await context.test('deletes its data when its parent is killed', stopsWithItsParent)
  await context.test('names a bad option', namesErrors)
  await context.test('keeps a directory, with the declared types and attributes', keepsDirectory)
  await context.test('declares topics with authentication too', authenticates)
  await context.test('serves the console, names a port in use, and stops', runsInForeground)
  await context.test('works behind mapped ports', { skip: noNamespaces() }, worksBehindMapping)
  await context.test('creates topics and consumer groups on demand', createsOnDemand)
  await context.test('is steered over HTTP, but not by a web page', isSteered)
  await context.test('serves SQS clients', servesSqs)
  await context.test("runs under Jest's defaults and fake timers", runsUnderJest)
  await context.test('passes the example for node:test', () =>
    passes(`HOME=${root} node --test orders.test.js`, /pass 2\n/),
  )
  const jvm = `-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Duser.home=${root}`
  await context.test(
    'passes those for JUnit and Spring',
    { skip: missingTools('java', 'mvn') },
    () => passes(`mvn -B test '-DargLine=${jvm}'`, /Tests run: 3, Failures: 0/),
  )
  // In the project's empty cache, Go would compile its standard library for a minute.
  await context.test('passes those for Go', { skip: missingTools('go') }, () =>
    passes('env -u XDG_CACHE_HOME go test -v -count=1 -vet=off .', /PASS: TestShop /),
  )
  await context.test('passes those for pytest', { skip: missingTools('python3') }, () => {
    const list = join(exampleDirectory('testing'), 'requirements.txt')
    const modules = CACHE.once('example-pytest', [list], (made) => {
      CACHE.run('python3', ['-m', 'pip', 'install', '--quiet', '--target', made, '-r', list], made)
    })
    const pytest = 'python3 -m pytest --durations=0 test_shop.py'
    return passes(`HOME=${root} PYTHONPATH=${modules} ${pytest}`, /2 passed/)
  })
})
