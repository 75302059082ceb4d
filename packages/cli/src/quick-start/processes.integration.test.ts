import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { writeConfigFiles } from './config-files.ts'
import { type ClusterLayout, HOST, layoutOf } from './layout.ts'
import { isPortFree, portHolder } from './ports.ts'
import { checkPorts, checkWritable } from './preflight.ts'
import {
  followLog,
  processStart,
  runningPid,
  signalProcess,
  startProcess,
  waitForExit,
} from './processes.ts'
import { killProcess, stopProcess } from './stop.ts'

const notLinux = process.platform === 'linux' ? false : 'only Linux has /proc'

async function listen(port: number): Promise<Server> {
  const server = createServer()
  await new Promise<void>((ready) => server.listen(port, HOST, ready))
  return server
}

/** A free base port that is low enough, because the other ports are above it. */
async function freePort(): Promise<number> {
  for (;;) {
    const port = 12_000 + Math.floor(Math.random() * 15_000)
    if (await isPortFree(HOST, port)) return port
  }
}

/** A layout with a free port for the name server. These tests start no brokers. */
async function scratchLayout(context: TestContext): Promise<ClusterLayout> {
  const root = mkdtempSync(join(tmpdir(), 'quick-start-'))
  context.after(() => rmSync(root, { recursive: true, force: true }))
  const layout = layoutOf(join(root, 'c'), { basePort: await freePort(), together: true, nodes: 1 })
  writeConfigFiles(layout, (action) => action)
  context.after(() => killProcess(layout.nameServer))
  return layout
}

test('a process starts detached, reports when it is listening, and ends on SIGTERM', async (context) => {
  const { nameServer } = await scratchLayout(context)
  assert.equal(runningPid(nameServer), undefined)
  const started = startProcess(nameServer)
  assert.equal(await started.reached('listening'), true)
  started.release()
  assert.equal(runningPid(nameServer), started.pid)
  assert.equal(await isPortFree(HOST, nameServer.port), false)
  assert.equal(await stopProcess(nameServer), true)
  assert.equal(await stopProcess(nameServer), false)
  assert.equal(await isPortFree(HOST, nameServer.port), true)
  assert.match(readFileSync(nameServer.logPath, 'utf8'), /INFO {2}closed/)
})

test('a process that fails to start is noticed', async (context) => {
  const { nameServer } = await scratchLayout(context)
  writeFileSync(nameServer.configPath, 'listenPort=here\n')
  const started = startProcess(nameServer)
  assert.equal(await started.reached('listening'), false)
  started.release()
  assert.match(readFileSync(nameServer.logPath, 'utf8'), /namesrv.conf:1: listenPort="here"/)
})

test('a pid that now belongs to another process gets no signal', async (context) => {
  const { nameServer } = await scratchLayout(context)
  writeFileSync(nameServer.pidPath, JSON.stringify({ pid: process.pid, started: 'long ago' }))
  assert.equal(runningPid(nameServer), undefined)
  assert.equal(signalProcess(nameServer, 'SIGKILL'), false)
  writeFileSync(nameServer.pidPath, '{"pid":')
  assert.equal(runningPid(nameServer), undefined)
})

test('each process has its own start time', () => {
  assert.equal(processStart(process.pid), processStart(process.pid))
  assert.notEqual(processStart(process.pid), undefined)
  assert.notEqual(processStart(process.pid), processStart(process.ppid))
})

test('waiting for the end of a process has a time limit', async (context) => {
  const { nameServer } = await scratchLayout(context)
  const started = processStart(process.pid)
  writeFileSync(nameServer.pidPath, JSON.stringify({ pid: process.pid, started }))
  assert.equal(await waitForExit(nameServer, 1), false)
  rmSync(nameServer.pidPath)
})

test('for a port in use the error names the process and what to do', async (context) => {
  const layout = await scratchLayout(context)
  const other = await listen(layout.nameServer.port)
  context.after(() => other.close())
  await assert.rejects(checkPorts(layout), (error: Error) => {
    assert.match(
      error.message,
      new RegExp(`port ${layout.nameServer.port} \\(name server\\) is in use`),
    )
    assert.match(error.message, /--base-port \d+ --dir/)
    if (process.platform === 'linux') assert.match(error.message, new RegExp(`pid ${process.pid} `))
    return true
  })
})

test('a port of an outgoing connection is not mistaken for a server', {
  skip: notLinux,
}, async (context) => {
  const server = await listen(await freePort())
  const { port } = server.address() as AddressInfo
  const socket = connect(port, HOST)
  context.after(() => {
    socket.destroy()
    server.close()
  })
  await once(socket, 'connect')
  assert.match(portHolder(port) ?? '', new RegExp(`^pid ${process.pid} `))
  const own = portHolder(socket.localPort ?? 0) ?? ''
  assert.match(own, new RegExp(`^an outgoing connection of pid ${process.pid} `))
})

test('a free port has no holder', async () => {
  assert.equal(portHolder(await freePort()), undefined)
})

test('a directory that cannot be created is rejected before the start', async (context) => {
  const { directory } = await scratchLayout(context)
  const file = join(directory, 'file')
  writeFileSync(file, '')
  assert.throws(() => checkWritable(file), /part of the path is a file; choose another directory/)
  assert.throws(() => checkWritable(join(file, 'below')), /part of the path is a file/)
  assert.throws(() => checkWritable('/proc/ringledger'), /cannot write to \/proc\/ringledger/)
})

test('a log is followed from its last lines on, also when it starts again', async (context) => {
  const { nameServer } = await scratchLayout(context)
  writeFileSync(nameServer.logPath, 'one\ntwo\nthree\n')
  const log = followLog(nameServer, 2)
  const next = async () => String((await log.next()).value)
  assert.equal(await next(), 'two\nthree\n')
  appendFileSync(nameServer.logPath, 'four\n')
  assert.equal(await next(), 'four\n')
  writeFileSync(nameServer.logPath, 'new\n')
  assert.equal(await next(), 'new\n')
  await log.return(undefined)
})
