/** An injected exception in each kind of server that this package provides. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { Guard, InjectedDefect, InvariantError } from '@ringledger/base'
import { decodeCommand, encodeCommand, RESPONSE_FLAG } from '@ringledger/protocol'
import { RequestRelay } from '../../relay/src/connections/request-relay.ts'
import { RemotingClient } from './client.ts'
import { GroupPort } from './group/group-port.ts'
import { guardedHttp } from './http-guard.ts'
import { dial, listening, signal } from './testing.ts'

const HOST = '127.0.0.1'
const LONG_MS = 600_000
const [GOOD, BAD] = [1, 2]

function inject() {
  throw new InjectedDefect('planned')
}

function echo(connection, buffer, start, end) {
  const { code, opaque } = decodeCommand(buffer.subarray(start, end))
  connection.outbox.write(encodeCommand({ code, opaque, flag: RESPONSE_FLAG }))
}

function failsOnBad(connection, buffer, start, end) {
  if (decodeCommand(buffer.subarray(start, end)).code === BAD) inject()
  echo(connection, buffer, start, end)
}

async function freePort() {
  const probe = createServer().listen(0, HOST)
  await once(probe, 'listening')
  const { port } = probe.address()
  await once(probe.close(), 'close')
  return port
}

async function connected(t, port) {
  const client = new RemotingClient()
  await client.connect(`${HOST}:${port}`)
  t.after(() => client.close())
  return client
}

async function onlyTheBadClientFails(t, port) {
  const [good, bad] = [await connected(t, port), await connected(t, port)]
  assert.equal((await good.request({ code: GOOD }, LONG_MS)).code, GOOD)
  await assert.rejects(bad.request({ code: BAD }, LONG_MS), { code: 'CLOSED' })
  assert.equal((await good.request({ code: GOOD }, LONG_MS)).code, GOOD)
}

test('a listener resets the connection whose frame throws, and logs and counts it', async (t) => {
  const events = []
  const log = (_level, line, event) => events.push(`${event?.code} ${line}`)
  const onContained = t.mock.fn()
  const listener = await listening(t, { onFrame: failsOnBad }, { log, onContained })
  await onlyTheBadClientFails(t, listener.port)
  const failed = events.filter((line) => line.startsWith('request.failed'))
  assert.deepEqual([failed.length, onContained.mock.callCount()], [1, 1])
  assert.match(failed[0], /the connection of 127\.0\.0\.1:\d+ failed: InjectedDefect: planned\n/)
})

test('so it does on the group port', async (t) => {
  const listener = await listening(t, { onFrame: failsOnBad })
  const port = await freePort()
  const options = { host: HOST, port, vipPort: 0, isShared: false, key: 'k', log: () => {} }
  const group = new GroupPort(listener, options)
  await group.listen()
  t.after(() => group.close())
  group.route({ leaderId: 'n0', leads: true, action: 'serve' })
  await onlyTheBadClientFails(t, port)
})

test('a postponed frame that throws does not reach whoever resumes its connection', async (t) => {
  const postponed = signal()
  let onFrame = (connection) => postponed.call(connection) ?? false
  const listener = await listening(t, { onFrame: (connection) => onFrame(connection) })
  const response = (await connected(t, listener.port)).request({ code: GOOD }, LONG_MS)
  const connection = await postponed.promise
  onFrame = inject
  connection.resume()
  await assert.rejects(response, { code: 'CLOSED' })
  assert.throws(() => connection.fail(new InvariantError('broken')), InvariantError)
})

test('exceptions when a connection opens and closes leave nothing behind', async (t) => {
  const closed = signal()
  const onClose = () => inject(closed.call())
  const listener = await listening(t, { onFrame: echo, onOpen: inject, onClose })
  await dial(t, listener.port).catch(() => {})
  await closed.promise
  assert.equal(listener.connections.size, 0)
})

const RELAY_DEFECTS = {
  'a request': { intercept: ({ code }) => (code === BAD ? inject() : undefined) },
  'its own response': {
    intercept: ({ code }) => (code === BAD ? Promise.resolve().then(inject) : undefined),
  },
  "a broker's response": { onResponse: ({ code }) => code === BAD && inject() },
}
for (const [name, defect] of Object.entries(RELAY_DEFECTS)) {
  test(`a relay resets only the connection on which ${name} throws`, async (t) => {
    const broker = await listening(t, { onFrame: echo })
    const port = await freePort()
    const options = { host: HOST, port, vipPort: 0, log: () => {}, intercept: () => undefined }
    const relay = new RequestRelay({ ...options, ...defect })
    await relay.listen()
    t.after(() => relay.close())
    relay.forwardTo({ host: HOST, port: broker.port, key: undefined })
    await onlyTheBadClientFails(t, port)
    assert.deepEqual([relay.guard.count, relay.clientCount], [1, 1])
  })
}

test('an HTTP request that throws gets status 500, or loses its connection', async (t) => {
  const guard = new Guard(() => {})
  const handler = async ({ url }, response) => {
    response.setHeader('content-encoding', url === '/good' ? 'identity' : 'gzip')
    if (url === '/late') response.write('half')
    if (url !== '/good') inject()
    response.end('whole')
  }
  const server = createHttpServer(guardedHttp(guard, handler)).listen(0, HOST)
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const get = async (path) => {
    const response = await fetch(`http://${HOST}:${server.address().port}${path}`)
    return [response.status, await response.text()]
  }
  assert.deepEqual(await get('/early'), [500, "internal error; see the server's log\n"])
  await assert.rejects(get('/late'))
  assert.deepEqual([await get('/good'), guard.count], [[200, 'whole'], 2])
})
