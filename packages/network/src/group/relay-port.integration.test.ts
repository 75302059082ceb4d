import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { IS_LINUX } from '@ringledger/base'
import { listenOn, probePort } from '../listen.ts'
import { silentLog } from '../log.ts'
import { dial, signal } from '../testing.ts'
import { isPortShared, listenAsRelay, type PortService } from './relay-port.ts'

const skip = !IS_LINUX && 'only Linux shares ports'

async function freePort(context: TestContext) {
  const address = { host: '127.0.0.1', port: await probePort({ host: '127.0.0.1', port: 0 }) }
  const open = async (word: string, service: Partial<PortService> = {}) => {
    const server = createServer((socket) => socket.on('error', () => {}).end(word))
    context.after(() => server.close())
    const usual = { name: 'broker-a', nameServers: ['a:1', 'b:1'], log: silentLog }
    await listenAsRelay(server, address, { ...usual, ...service })
    return server
  }
  const ask = async () => String((await once(await dial(context, address.port), 'data'))[0])
  return { address, open, ask }
}

test('each successor listens beside its predecessor', { skip }, async (context) => {
  const { address, open, ask } = await freePort(context)
  let predecessor = await open('0')
  for (let count = 1; count < 8; count++) {
    assert.equal(await isPortShared(address), false)
    const successor = await open(`${count}`, { nameServers: ['b:1', `new:${count}`] })
    assert.equal(await isPortShared(address), true)
    await once(predecessor.close(), 'close')
    assert.equal(await ask(), `${count}`)
    predecessor = successor
  }
})

test('no port is shared with another broker group, cluster or program', {
  skip,
}, async (context) => {
  const { address, open } = await freePort(context)
  const first = await open('first')
  const message = /relay of process \d+, which serves broker-a of a:1;b:1; stop that/
  await assert.rejects(open('', { name: 'broker-b' }), { code: 'PORT_BUSY', message })
  await assert.rejects(open('', { nameServers: ['c:1'] }), { code: 'PORT_BUSY', message })
  await once(first.close(), 'close')

  const stranger = createServer((socket) => socket.destroy())
  context.after(() => stranger.close())
  await listenOn(stranger, { ...address, reusePort: true })
  await assert.rejects(open(''), { code: 'PORT_BUSY', message: /in use by another process/ })
})

test('a successor gets no client until it serves as well', { skip }, async (context) => {
  const { address, open } = await freePort(context)
  const problems = { old: '', new: 'no leader' }
  const reached = signal()
  await open('old', { readiness: { problem: () => problems.old, reached: Promise.resolve() } })
  const readiness = { problem: () => problems.new, reached: reached.promise, limitMs: 1 }
  await assert.rejects(open('new', { readiness }), /this one cannot replace: no leader/)
  assert.equal(await isPortShared(address), false)

  problems.old = 'no leader'
  await once((await open('as bad', { readiness })).close(), 'close')

  problems.old = ''
  const opened = open('new', { readiness: { ...readiness, limitMs: 600_000 } })
  assert.equal(await isPortShared(address), false)
  problems.new = ''
  reached.call()
  await opened
  assert.equal(await isPortShared(address), true)
})
